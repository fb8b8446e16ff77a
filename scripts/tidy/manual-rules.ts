/** Rules about the form of the manual: its indexes, its size, and what a page may contain. */
import { posix } from 'node:path'
import { withoutFences } from './document-rules.ts'
import type { Problem, Repository } from './repository.ts'

const maxCorePages = 40
const maxCoreWords = 60_000
const maxWarnings = 2
const maxCellLength = 200

/** The pages that a TypeScript team reads. Every other folder of `docs` is a book. */
const corePage =
  /^docs\/(README\.md|(start|concepts|guides|operations)\/|reference\/(README|limits|errors)\.md)/

/** CONTRIBUTING.md is the index of these books, and the users' navigation omits them. */
const contributorPage = /^docs\/(internals|contributing)\//

/** The sections of the manual in which every page has a Chinese translation. */
const translatedSections = /^docs\/(start|concepts|operations)\//

/** Every page is in its index, and the required translations exist. */
export function checkManual(repository: Repository): Problem[] {
  return pagesOf(repository)
    .filter(({ path }) => !/^docs\/(zh\/|README\.md)/.test(path))
    .filter(({ text }) => !text.startsWith('This page has moved to '))
    .flatMap(({ path }) => {
      const index = indexOf(path)
      const link = posix.relative(posix.dirname(index), path)
      const isListed = repository.read(index)?.includes(`](${link})`) === true
      const translation = path.replace('docs/', 'docs/zh/')
      const lacksChinese = translatedSections.test(path) && !repository.files.includes(translation)
      return [
        ...(isListed ? [] : [`${index} does not link to ${link}`]),
        ...(lacksChinese ? [`${translation} is missing`] : []),
      ]
    })
}

function indexOf(path: string): string {
  if (path.startsWith('docs/reference/api/')) return 'docs/reference/entry-points.md'
  if (path.startsWith('docs/reference/cli/')) return 'docs/reference/cli.md'
  const [, folder = ''] = path.split('/')
  const bookIndex = `docs/${folder}/README.md`
  const isBook = !/^(start|concepts|guides|operations|.*\.md)$/.test(folder)
  if (isBook && path !== bookIndex) return bookIndex
  return contributorPage.test(path) ? 'CONTRIBUTING.md' : 'docs/README.md'
}

/** The core stays short enough to read. Words are counted as by `wc -w`. */
export function checkCoreSize(repository: Repository): Problem[] {
  const pages = pagesOf(repository).filter(({ path }) => corePage.test(path))
  const wordCount = pages.reduce((sum, { text }) => sum + (text.match(/\S+/g)?.length ?? 0), 0)
  const excess = (count: number, max: number, unit: string): Problem[] =>
    count > max ? [`the core of the manual has ${count} ${unit}; at most ${max} are allowed`] : []
  return [
    ...excess(pages.length, maxCorePages, 'pages'),
    ...excess(wordCount, maxCoreWords, 'words'),
  ]
}

/** The only kind of box is a warning, and a page has so few that each stands out. */
export function checkBoxes(repository: Repository): Problem[] {
  return pagesOf(repository).flatMap(({ path, text }) => {
    const kinds = Array.from(withoutFences(text).matchAll(/^\s*> *\[!(\w+)\]/gm), ([, kind]) =>
      kind!.toUpperCase(),
    )
    const warningCount = kinds.filter((kind) => kind === 'WARNING').length
    return [
      ...(warningCount > maxWarnings
        ? [`${path} has ${warningCount} warning boxes; at most ${maxWarnings} are allowed`]
        : []),
      ...kinds
        .filter((kind) => kind !== 'WARNING')
        .map((kind) => `${path} has a box of the kind ${kind}: make it a sentence`),
    ]
  })
}

/** No table cell of a hand-written page holds a paragraph. */
export function checkTableCells(repository: Repository): Problem[] {
  return pagesOf(repository)
    .filter(({ text }) => !text.includes('<!-- Generated from the code'))
    .flatMap(({ path, text }) =>
      (withoutFences(text).match(/^ *\|.*/gm) ?? [])
        .filter((row) => !/^[\s|:-]*$/.test(row))
        .flatMap((row) => row.split(/(?<!\\)\|/).map(visibleTextOf))
        .filter((cell) => cell.length > maxCellLength)
        .map(
          (cell) =>
            `${path} has a table cell of ${cell.length} characters ("${cell.slice(0, 40)}…"); at most ${maxCellLength} are allowed`,
        ),
    )
}

/**
 * A word of 7 to 12, or 40, hexadecimal digits. A word of decimal digits counts only if it cannot
 * be an ordinary number because it starts with 0.
 */
const commitHash =
  /(?<![\w.#%/:=-])(?!ed25519)(?=\d*[a-f]|0)(?=[a-f]*\d)(?:[\da-f]{7,12}|[\da-f]{40})(?![\w-])/g

/** Pages for users name a release by its version. */
export function checkCommitHashes(repository: Repository): Problem[] {
  return pagesOf(repository)
    .filter(({ path }) => !path.startsWith('docs/contributing/'))
    .flatMap(({ path, text }) =>
      Array.from(
        new Set(withoutFences(text).match(commitHash)),
        (hash) => `${path} names the commit ${hash}: name the release by its version`,
      ),
    )
}

const historyPage = /^docs\/reference\/(upgrades|stored-formats|deprecated)\.md$/

/** Only the pages on upgrades, stored formats and deprecated names tell users of old releases. */
export function checkOldReleases(repository: Repository): Problem[] {
  const headings = repository.read('CHANGELOG.md')!.matchAll(/^## (\d+\.\d+\.\d+)/gm)
  const oldVersions = new Set(Array.from(headings, ([, version]) => version!).slice(1))
  return pagesOf(repository)
    .filter(({ path }) => !contributorPage.test(path) && !historyPage.test(path))
    .flatMap(({ path, text }) => {
      const versions = new Set(text.match(/(?<![\w.@^/])\d+(\.\d+)+/g))
      return Array.from(
        versions.intersection(oldVersions),
        (version) => `${path} names the old release ${version}`,
      )
    })
}

/** No two pages of one language have the same title. */
export function checkTitles(repository: Repository): Problem[] {
  const titled = pagesOf(repository).flatMap(({ path, text }) => {
    const [, title] = /^# (.+)/m.exec(withoutFences(text)) ?? []
    return title === undefined ? [] : [{ path, title: visibleTextOf(title) }]
  })
  const groups = Map.groupBy(
    titled,
    ({ path, title }) => `${path.startsWith('docs/zh/')} ${title.toLowerCase()}`,
  )
  return [...groups.values()]
    .filter((pages) => pages.length > 1)
    .map(
      (pages) =>
        `${pages.map(({ path }) => path).join(' and ')} have the same title "${pages[0]!.title}"`,
    )
}

function pagesOf(repository: Repository): { path: string; text: string }[] {
  return repository.files
    .filter((path) => /^docs\/.*\.md$/.test(path))
    .map((path) => ({ path, text: repository.read(path)! }))
}

function visibleTextOf(markdown: string): string {
  return markdown
    .replaceAll(/!?\[([^\]]*)\]\([^)]*\)/g, '$1')
    .replaceAll(/`|\*\*|\\(?=\W)/g, '')
    .trim()
}
