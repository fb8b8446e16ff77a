/** Rules about the public API: which entry points exist, what they export, and who imports them. */
import { docCommentOf } from '../api/doc-comments.ts'
import {
  isInternalEntry,
  listSupportedEntries,
  readPublicApi,
  readReleasedEntries,
  summaryOf,
} from '../api/entry-points.ts'
import { supportedEntries } from '../pack/supported-entries.ts'
import {
  isAliasFile,
  isGeneratedFile,
  isTestFile,
  packageFiles,
  type Problem,
  type Repository,
} from './repository.ts'
import { blankNonCode, importsOf, packageOf } from './source-text.ts'

const listFile = 'scripts/pack/supported-entries.ts'
const maxSupportedEntries = 70

/** Each entry point is supported, internal, or kept for an earlier release. */
export function checkEntryPoints(repository: Repository): Problem[] {
  const released = readReleasedEntries(repository)
  const specifiers = readPublicApi(repository).entryPoints.map(({ specifier }) => specifier)
  const listed = Object.keys(supportedEntries)
  return [
    ...specifiers
      .filter((name) => !isInternalEntry(name) && summaryOf(name) === undefined)
      .filter((name) => !released.has(name))
      .map((name) => `${name} is not in ${listFile}: list it, or put it below /internal`),
    ...listed
      .filter((name) => !specifiers.includes(name))
      .map((name) => `${listFile} lists ${name}, which does not exist`),
    ...(listed.length > maxSupportedEntries
      ? [`${listFile} lists ${listed.length} entry points; the limit is ${maxSupportedEntries}`]
      : []),
  ]
}

/** Every export of a supported entry point has a doc comment. */
export function checkDocComments(repository: Repository): Problem[] {
  const api = readPublicApi(repository)
  return listSupportedEntries(api).flatMap((entryPoint) =>
    [...api.exportsOf(entryPoint)]
      .filter(([, declarations]) => docCommentOf(repository, declarations) === '')
      .map(
        ([name, [first]]) =>
          `${first!.file}: ${name} of ${entryPoint.specifier} has no doc comment`,
      ),
  )
}

/** A deprecated entry point exports only released names, and marks each of them as deprecated. */
export function checkDeprecatedEntries(repository: Repository): Problem[] {
  const api = readPublicApi(repository)
  const released = readReleasedEntries(repository)
  const added = api.entryPoints
    .filter(({ specifier }) => isDeprecatedEntry(specifier, released))
    .flatMap((entryPoint) => {
      const { specifier, file } = entryPoint
      const names = [...api.exportsOf(entryPoint).keys()]
      return [
        ...(isGeneratedFile(file) || names.length === 0
          ? []
          : [`${specifier} is not supported, so its file belongs in deprecated-entries/`]),
        ...names
          .filter((name) => !released.get(specifier)!.has(name))
          .map((name) => `${specifier} is deprecated, but has the new export ${name}`),
      ]
    })
  const unmarked = packageFiles(repository)
    .filter((path) => path.includes('/deprecated-entries/') && !isTestFile(path))
    .flatMap((path) => findUnmarkedExports(path, repository.read(path)!))
  return [...added, ...unmarked]
}

function isDeprecatedEntry(specifier: string, released: ReadonlyMap<string, unknown>): boolean {
  return released.has(specifier) && !isInternalEntry(specifier) && !summaryOf(specifier)
}

/** TypeScript honours the tag on a name in the braces or on a declaration, but not on `export *`. */
function findUnmarkedExports(path: string, source: string): Problem[] {
  const marker = 'deprecated!'
  const marked = source.replaceAll(/\/\*\*(?:(?!\*\/)[^])*@deprecated[^]*?\*\/\s*/g, marker)
  const code = blankNonCode(marked, false)
  const listed = [...code.matchAll(/\bexport (?:type )?\{([^}]*)\}/g)].flatMap(([, names]) =>
    names!.split(',').map((name) => name.trim()),
  )
  const declared = code.match(/(?:deprecated!)?\bexport (?:\*|(?!type \{)[a-z]+ \w+)/g) ?? []
  return [...listed, ...declared]
    .filter((text) => text !== '' && (!text.startsWith(marker) || text.endsWith('*')))
    .map((text) => `${path}: "${text.replace(marker, '')}" is not marked @deprecated`)
}

/** The packages of the product assemble the others, partly in the way that users do. */
function findImportProblem(path: string, specifier: string): Problem | undefined {
  if (!specifier.startsWith('@settee/')) return undefined
  const isProduct = path.startsWith('packages/product/')
  if (!isInternalEntry(specifier)) {
    if (isProduct && summaryOf(specifier) !== undefined) return undefined
    return `${path} imports ${specifier}: use ${packageOf(specifier)}/internal`
  }
  if (isProduct || !/^@settee\/at\/internal(?!\/proxy)/.test(specifier)) return undefined
  return `${path} imports ${specifier}: move what it needs to drivers, sql or tx`
}

/**
 * The source of a package imports other packages through their internal entry points, so that
 * nothing becomes public because another package needs it. The manual uses only supported ones.
 */
export function checkEntryImports(repository: Repository): Problem[] {
  const sources = packageFiles(repository)
    .filter((path) => /^packages(\/[^/]+){2}\/(src|web)\//.test(path))
    .filter((path) => !isTestFile(path) && !isAliasFile(path) && !path.includes('/src/entries/'))
    .flatMap((path) =>
      importsOf(repository.read(path)!).flatMap(
        ({ specifier }) => findImportProblem(path, specifier) ?? [],
      ),
    )
  const pages = repository.files
    .filter((path) => /^(README.*|docs\/(?!internals\/|reference\/api\/).*)\.md$/.test(path))
    .flatMap((path) =>
      [...repository.read(path)!.matchAll(/(?<=(?:from |import\(?) ?')@?settee\/[^']+/g)]
        .filter(([specifier]) => summaryOf(specifier) === undefined)
        .map(([specifier]) => `${path} imports ${specifier}, which is not supported`),
    )
  return [...sources, ...pages]
}
