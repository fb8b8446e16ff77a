/** Rules about the public API: which entry points exist, what they export, and who imports them. */
import { docCommentOf } from '../api/doc-comments.ts'
import {
  isInternalEntry,
  listSupportedEntries,
  readPublicApi,
  summaryOf,
} from '../api/entry-points.ts'
import { supportedEntries } from '../pack/supported-entries.ts'
import { isTestFile, packageFiles, type Problem, type Repository } from './repository.ts'
import { packageOf, parseSource } from './source-text.ts'

const listFile = 'scripts/pack/supported-entries.ts'
const maxSupportedEntries = 70

/** Each entry point is supported or internal. */
export function checkEntryPoints(repository: Repository): Problem[] {
  const specifiers = readPublicApi(repository).entryPoints.map(({ specifier }) => specifier)
  const listed = Object.keys(supportedEntries)
  return [
    ...specifiers
      .filter((name) => !isInternalEntry(name) && summaryOf(name) === undefined)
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
    .filter((path) => !isTestFile(path) && !path.includes('/src/entries/'))
    .flatMap((path) =>
      parseSource(repository, path).imports.flatMap(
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
