/** The reference of the public API: an index, and a page for each supported entry point. */
import { docCommentOf } from '../../../../scripts/api/doc-comments.ts'
import {
  listSupportedEntries,
  readPublicApi,
  summaryOf,
  type PublicApi,
} from '../../../../scripts/api/entry-points.ts'
import { openRepository } from '../../../../scripts/tidy/repository.ts'
import { rootDirectory } from '../pages.ts'
import { code, renderPage, renderTable } from './markdown.ts'
import { createSignaturePrinter } from './signatures.ts'

export const apiFolder = 'docs/reference/api'

/** The text of each page, by its path. */
export function renderEntryPoints(): Map<string, string> {
  const repository = openRepository(rootDirectory)
  const api = readPublicApi(repository)
  const documented = listSupportedEntries(api).flatMap((each) => [...api.exportsOf(each).keys()])
  using signatures = createSignaturePrinter(repository, new Set(documented))
  const pages = new Map([['docs/reference/entry-points.md', renderIndex(api)]])
  for (const entryPoint of listSupportedEntries(api)) {
    const sections = [...api.exportsOf(entryPoint)]
      .toSorted(([a], [b]) => a.localeCompare(b, 'en'))
      .flatMap(([name, declarations]) => [
        `## ${code(name)}`,
        `\`\`\`ts\n${signatures.print(name, declarations)}\n\`\`\``,
        renderComment(docCommentOf(repository, declarations)),
      ])
    const page = renderPage(
      code(entryPoint.specifier),
      `${summaryOf(entryPoint.specifier)} See also [all entry points](../entry-points.md).`,
      ...sections,
    )
    pages.set(`${apiFolder}/${fileNameOf(entryPoint.specifier)}`, page)
  }
  return pages
}

function fileNameOf(specifier: string): string {
  return `${specifier.replace(/^settee\//, '').replaceAll('/', '-')}.md`
}

function renderIndex(api: PublicApi): string {
  const rows = listSupportedEntries(api).map(({ specifier }) => [
    `[${code(specifier)}](api/${fileNameOf(specifier)})`,
    summaryOf(specifier)!,
  ])
  return renderPage(
    'Entry points',
    'These entry points are the public API of Settee. A program that uses them keeps working in the next release, unless the changelog names a step. Most applications need only `settee`, `settee/testing`, and the entry point for their database.',
    renderTable(['Entry point', 'Purpose'], rows),
    'With the [separate packages](applications/packaging.md#separate-packages), `settee/NAME` is also `@settee/NAME`. `settee/bin` is the file of the `settee` command, for a program that starts it as a child process.',
    '## Internal entry points',
    "Settee's packages import each other through `@settee/NAME/internal` and the paths below it. Do not import these: any release may change them.",
  )
}

/** Turns the tags of a doc comment into paragraphs. Its text is Markdown already. */
function renderComment(comment: string): string {
  return comment
    .replaceAll(/^@format\b.*/gm, '')
    .replaceAll(/\{@link ([^\s}]+)\s*\}/g, '`$1`')
    .replaceAll(/^@(?:param|typeParam) (\S+) /gm, '\n**`$1`:** ')
    .replaceAll(/^@([a-z])(\w+) ?/gm, (_, first: string, rest: string) => {
      return `\n**${first.toUpperCase()}${rest}:** `
    })
    .replaceAll(/\n{3,}/g, '\n\n')
    .trim()
}
