/**
 * Generates the source files that only re-export, and that git ignores:
 *
 * - `deprecated-entries/` of each package, from the table in deprecated-entries.yaml.
 * - `src/entries/` of the package `settee`, through which `settee/NAME` re-exports `@settee/NAME`.
 *
 * Installing and packing run this file, so it needs neither git nor a development dependency.
 */
import { globSync } from 'node:fs'
import { join, posix, sep } from 'node:path'
import { parse } from 'yaml'
import { generatedFolders, type Repository, type Workspace } from '../tidy/repository.ts'
import { rootDirectory } from '../tool.ts'
import { relativeSpecifier, writeFolder } from './folders.ts'
import { openManifests, packagesOf } from './packages.ts'

/** The comma-separated names of an entry point, by the module that they come from. */
type Sources = Readonly<Record<string, string | null>>

export const tableFile = 'scripts/pack/deprecated-entries.yaml'

const mainFolder = 'packages/product/settee'
const namePattern = /^(?<binding>(?:type )?(?<local>\w+)(?<alias> as \w+)?)(?: -> (?<entry>\S+))?$/

if (import.meta.main) writeEntryFiles()

/** Also deletes the files that are no longer needed. A file that is up to date is not touched. */
export function writeEntryFiles(root: string = rootDirectory): void {
  const files = [...deriveEntryFiles(openManifests(root))]
  const folders = new Set([
    ...globSync(generatedFolders, { cwd: root }).map((path) => `${path.replaceAll(sep, '/')}/`),
    ...files.map(([path]) => /^.*?entries\//.exec(path)![0]),
  ])
  for (const folder of folders) {
    const own = files
      .filter(([path]) => path.startsWith(folder))
      .map(([path, text]) => [path.slice(folder.length), text] as const)
    writeFolder(join(root, folder), new Map(own))
  }
}

/** The rows of the table, by the specifier of the entry point. */
export function readDeprecatedEntries(repository: Repository): Map<string, Sources> {
  return new Map(Object.entries(parse(repository.read(tableFile)!) as Record<string, Sources>))
}

/** The text of every generated file, by its path from the root. */
export function deriveEntryFiles(repository: Repository): Map<string, string> {
  const packages = packagesOf(repository)
  const table = readDeprecatedEntries(repository)
  const files = new Map<string, string>()
  for (const [specifier, sources] of table) {
    const { directory, path } = locate(specifier, packages)
    const statements = Object.entries(sources).map(([source, names]) => {
      const isOwn = source.startsWith('.')
      const from = isOwn ? relativeSpecifier(path, posix.join(directory, source)) : source
      if (names === null) return `import '${from}'\n`
      return `export {\n${names.split(',').map(formatName).join('')}} from '${from}'\n`
    })
    files.set(path, `// Written by \`npm run entries\` from ${tableFile}.\n${statements.join('')}`)
  }
  const { exports = {} } = packages.find(({ directory }) => directory === mainFolder)!.manifest
  for (const [key, { '@settee/source': source }] of Object.entries(exports)) {
    if (source?.startsWith('./src/entries/') !== true) continue
    const path = posix.join(mainFolder, source)
    const specifier = posix.join('settee', key)
    const from = table.has(specifier)
      ? relativeSpecifier(path, locate(specifier, packages).path)
      : `@${specifier}`
    files.set(path, formatMainEntry(from))
  }
  return files
}

/** Finds the package of a deprecated entry point, and the file that its manifest names. */
function locate(
  specifier: string,
  packages: readonly Workspace[],
): { directory: string; path: string } {
  const owner = packages.find(({ manifest }) => `${specifier}/`.startsWith(`${manifest.name}/`))
  const key = `.${specifier.slice(owner?.manifest.name.length)}`
  // The manifest of `settee` names the file in `src/entries`, which re-exports this one.
  const source =
    owner?.directory === mainFolder
      ? `./src/deprecated-entries/${key}.ts`
      : owner?.manifest.exports?.[key]?.['@settee/source']
  if (owner === undefined || source?.includes('/deprecated-entries/') !== true) {
    throw new Error(`${tableFile} lists ${specifier}: point its manifest at deprecated-entries/`)
  }
  return { directory: owner.directory, path: posix.join(owner.directory, source) }
}

function formatName(text: string): string {
  const { binding, local, alias, entry } = namePattern.exec(text.trim())?.groups ?? {}
  if (binding === undefined) throw new Error(`${tableFile} has the invalid name "${text.trim()}"`)
  let advice = 'Not part of the supported API.'
  if (alias !== undefined) advice += ` Renamed to \`${local}\`.`
  if (entry !== undefined) advice = `Import it from \`${entry}\`.`
  return `  /** @deprecated ${advice} */\n  ${binding},\n`
}

function formatMainEntry(from: string): string {
  return `// Written by \`npm run entries\`.
import '@settee/kit/internal/node-version'

export * from '${from}'
`
}
