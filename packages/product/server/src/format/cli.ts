/** `settee format`. */
import { formatAge, paragraphs, renderTable, type ModuleCli } from '@settee/boot/internal/cli'
import { previousRelease } from '@settee/kit/internal'
import type { formatApi, FormatStatus } from './api.ts'

function render({ version, newestVersion, waitsFor, risesInMs }: FormatStatus): string {
  if (version === newestVersion) return `The format version is ${version}, which is the newest.`
  return paragraphs(
    `The format version is ${version}, so you can still go back to ${previousRelease}.`,
    risesInMs === null
      ? [`It cannot rise to ${newestVersion} yet:`, ...waitsFor].join('\n  ')
      : `It rises to ${newestVersion} in ${formatAge(risesInMs)}, or when you run settee format raise.`,
  )
}

export const cli: ModuleCli<typeof formatApi.methods> = {
  summary: 'The format version of the stored data, which makes an upgrade final.',
  methods: {
    list: {
      render: (versions) =>
        renderTable(versions, {
          columns: {
            version: (one) => `${one.version}${one.isCurrent ? ' (current)' : ''}`,
            'opened by': (one) => `${one.oldestRelease} and later`,
          },
        }),
    },
    show: { render },
    raise: { render },
  },
}
