/** Reports damaged files and lost messages, for `settee mq quarantine` and `settee repair`. */
import { formatInstant, formatTable } from '@settee/boot/internal/cli'
import { printableLine, several } from '@settee/kit/internal'
import type { Quarantined } from '../api.ts'

export function renderDamagedFiles(files: Quarantined['files']): string[] {
  return files.map(
    ({ file, ranges, lostRecordCount: count }) =>
      `${file}: damage at ${ranges}${count > 0 ? `, in ${several(count, 'record')}` : ''}`,
  )
}

export function renderLost({ lost, lostCount }: Quarantined): string[] {
  if (lostCount === 0) return ['No message is lost.']
  const table = formatTable(
    ['topic', 'offset', 'time', 'id', 'keys', 'unfinished by'],
    lost.map(({ topic, state, offset, at, id, keys, groups }) => [
      topic,
      offset === null ? state : `@${offset}`,
      at > 0 ? formatInstant(at) : '?',
      printableLine(id || '?'),
      printableLine(keys.join()),
      groups.join(),
    ]),
  )
  const more = lost.length < lostCount ? ' To list all, run `settee mq lost TIME`.' : ''
  return [
    `Lost: ${several(lostCount, 'message')}. The ids and keys were read from damaged bytes, and may be wrong.${more}`,
    table,
    'Send each message again with a new id, because its old id would be treated as a duplicate.',
  ]
}
