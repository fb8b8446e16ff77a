/** Reads a module's imports, and keeps its `import.meta` right when its code moves to another file. */
import { posix } from 'node:path'
import { parseSync } from 'oxc-parser'

export interface Imports {
  /** The modules that it imports by relative paths, statically or with `import()`. */
  readonly paths: readonly string[]
  readonly readsMeta: boolean
  /** Whether it has no statement, bare import or re-export at its top level. */
  readonly onlyDeclares: boolean
}

/** Stands for the path from a merged file to the root of the bundle, which is known only later. */
export const rootMark = '__BUNDLE_ROOT__/'

export function readImports(path: string, code: string): Imports {
  const { module, program } = parseSync(path, code)
  const { staticImports, staticExports, dynamicImports, importMetas } = module
  const requests = [
    ...staticImports,
    ...staticExports.flatMap(({ entries }) => entries),
    ...dynamicImports,
  ]
  const paths = requests
    .map(({ moduleRequest: at }) => (at === null ? '' : code.slice(at.start + 1, at.end - 1)))
    .filter((specifier) => /^\.\.?\//.test(specifier))
    .map((specifier) => posix.join(posix.dirname(path), specifier))
  const onlyDeclares = program.body.every((node) => {
    if (node.type === 'ImportDeclaration') return node.specifiers.length > 0
    if (node.type === 'ExportNamedDeclaration') return node.declaration !== null
    return /^(Variable|Function|Class)Declaration$/.test(node.type)
  })
  return { paths, readsMeta: importMetas.length > 0, onlyDeclares }
}

/**
 * Makes `import.meta.url`, `filename` and `dirname` name the module's own path, whichever file holds
 * its code. The result contains {@link rootMark}.
 */
export function pinImportMeta(path: string, code: string): string {
  const urlOf = (target: string): string => `new URL("${rootMark}${target}", import.meta.url)`
  const fileOf = (target: string): string => `__fileURLToPath(${urlOf(target)})`
  const values = new Map([
    ['url', `${urlOf(path)}.href`],
    ['filename', fileOf(path)],
    ['dirname', fileOf(posix.dirname(path))],
  ])
  let result = code
  for (const { start, end } of parseSync(path, code).module.importMetas.toReversed()) {
    // A package name resolves in the same way from a merged file.
    if (/^\.resolve\(['"][^.]/.test(code.slice(end))) continue
    const name = /^\.(\w+)/.exec(code.slice(end))?.[1] ?? ''
    const value = values.get(name)
    if (value === undefined)
      throw new Error(`${path} uses import.meta.${name}, which would be wrong in a merged file`)
    result = result.slice(0, start) + value + result.slice(end + 1 + name.length)
  }
  return `${result}\nimport { fileURLToPath as __fileURLToPath } from 'node:url'\n`
}
