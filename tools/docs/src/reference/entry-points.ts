/** The reference of the public API: an index, and a page for each supported entry point. */
import type { Declaration } from '../../../../releases/src/names/declarations.ts'
import { docCommentOf } from '../../../../scripts/api/doc-comments.ts'
import {
  isInternalEntry,
  listSupportedEntries,
  readPublicApi,
  summaryOf,
  type PublicApi,
} from '../../../../scripts/api/entry-points.ts'
import { openRepository, type Repository } from '../../../../scripts/tidy/repository.ts'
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
    const exported = [...api.exportsOf(entryPoint)]
      .toSorted(([a], [b]) => a.localeCompare(b, 'en'))
      .map(([name, declarations]) => ({ name, ...describeExport(repository, declarations) }))
    const sections = exported
      .filter(({ isDeprecated }) => !isDeprecated)
      .flatMap(({ name, declarations, comment }) => [
        `## ${code(name)}`,
        `\`\`\`ts\n${signatures.print(name, declarations)}\n\`\`\``,
        renderComment(comment),
      ])
    const aliases = exported
      .filter(({ isDeprecated }) => isDeprecated)
      .map(({ name, comment }) => [code(name), renderComment(comment.split('@deprecated')[1]!)])
    const page = renderPage(
      code(entryPoint.specifier),
      `${summaryOf(entryPoint.specifier)} See also [all entry points](../entry-points.md).`,
      ...sections,
      aliases.length === 0 ? '' : '## Deprecated names',
      renderTable(['Name', 'Replacement'], aliases),
    )
    pages.set(`${apiFolder}/${fileNameOf(entryPoint.specifier)}`, page)
  }
  return pages
}

interface ExportDescription {
  readonly declarations: readonly Declaration[]
  readonly comment: string
  readonly isDeprecated: boolean
}

/** Leaves out deprecated overloads. An export is deprecated if no documented declaration remains. */
function describeExport(repository: Repository, all: readonly Declaration[]): ExportDescription {
  const current = all.filter((one) => !/^@deprecated/m.test(docCommentOf(repository, [one])))
  const isDeprecated = current.length < all.length && docCommentOf(repository, current) === ''
  const declarations = isDeprecated ? all : current
  return { declarations, comment: docCommentOf(repository, declarations), isDeprecated }
}

function fileNameOf(specifier: string): string {
  return `${specifier.replace(/^settee\//, '').replaceAll('/', '-')}.md`
}

function renderIndex(api: PublicApi): string {
  const rows = listSupportedEntries(api).map(({ specifier }) => [
    `[${code(specifier)}](api/${fileNameOf(specifier)})`,
    summaryOf(specifier)!,
  ])
  const specifiers = api.entryPoints.map(({ specifier }) => specifier)
  const deprecated = specifiers
    .filter((specifier) => summaryOf(specifier) === undefined && !isInternalEntry(specifier))
    .filter((specifier) => !specifier.startsWith('@') || !specifiers.includes(specifier.slice(1)))
    .toSorted()
  return renderPage(
    'Entry points',
    'These entry points are the public API of Settee. A program that uses them keeps working in every later release. Most applications need only `settee`, `settee/testing`, and the entry point for their database.',
    renderTable(['Entry point', 'Purpose'], rows),
    'Where a page names `@settee/NAME`, import `settee/NAME`, unless you have installed the [separate packages](applications/packaging.md#separate-packages). `settee/bin` is the file of the `settee` command, for a program that starts it as a child process.',
    '## Deprecated entry points',
    'Earlier releases also published the entry points below. They keep working with their published names, but get no new ones, and your editor marks their names as deprecated. If a supported entry point exports the same name, the mark says which.',
    `${deprecated.map(code).join(', ')}.`,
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
