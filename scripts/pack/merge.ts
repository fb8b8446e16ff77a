/**
 * Merges the JavaScript modules of the single package into few files, because Node spends more time
 * on finding and linking a small module than on running it. Every module exists once, names are
 * kept, and a dynamic import stays lazy.
 */
import { posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import { rolldown, type InputOptions, type Plugin } from 'rolldown'
import { pinImportMeta, readImports, rootMark } from './module-text.ts'
import { findUsedModules, trimIndexes } from './trim-indexes.ts'

export interface MergeOptions {
  /** The modules that other code imports by their paths. */
  readonly entries: readonly string[]
  /** The folder of the merged files. */
  readonly chunkFolder: string
  /**
   * The modules under each name become one file, with all that they import statically and that no
   * earlier file has. Other modules share a file if the same entries need them. A folder, with
   * a final slash, stands for those of its modules that the listed modules use.
   */
  readonly chunks: Readonly<Record<string, readonly string[]>>
  /** Modules outside those files that a start loads too, so that their imports are also trimmed. */
  readonly startModules?: readonly string[]
  /** Third-party packages of one file each, whose used parts are merged too. */
  readonly copiedPackages: readonly string[]
}

/**
 * Three kinds of modules can still be loaded from their paths: the entries, the programs (which no
 * module imports, such as a worker's main file), and the modules that read `import.meta`.
 *
 * @param modules the code by path. Modules import each other by relative paths.
 * @returns the code of the new files by path.
 */
export async function mergeModules(
  modules: ReadonlyMap<string, string>,
  { entries, chunkFolder, chunks, startModules = [], copiedPackages }: MergeOptions,
): Promise<Map<string, string>> {
  const roots = [...Object.values(chunks).flat(), ...startModules].filter(
    (one) => !one.endsWith('/'),
  )
  const missing = roots.filter((path) => !modules.has(path))
  if (missing.length > 0) throw new Error(`a chunk names ${missing[0]}, which is not built`)
  const imports = new Map([...modules].map(([path, code]) => [path, readImports(path, code)]))
  const imported = new Set([...imports.values()].flatMap(({ paths }) => paths))
  const kept = [...imports]
    .filter(([path, { readsMeta }]) => entries.includes(path) || !imported.has(path) || readsMeta)
    .map(([path]) => path)
  const plugin: Plugin = {
    name: 'settee',
    resolveId(specifier, importer) {
      if (importer === undefined) return specifier
      if (copiedPackages.includes(specifier)) return fileURLToPath(import.meta.resolve(specifier))
      if (!specifier.startsWith('.')) return { id: specifier, external: true }
      const path = posix.join(posix.dirname(importer), specifier)
      return modules.has(path) ? path : { id: rootMark + path, external: true }
    },
    load(path) {
      const code = modules.get(path)
      // The code of a program stays in its own file, where it may read the query of its URL.
      if (code === undefined || !imported.has(path)) return code
      const { readsMeta, onlyDeclares } = imports.get(path)!
      // The bundler would take any call in a constant's value for a side effect.
      return {
        code: readsMeta ? pinImportMeta(path, code) : code,
        ...(onlyDeclares && { moduleSideEffects: false }),
      }
    },
  }
  const options: InputOptions = {
    platform: 'neutral',
    preserveEntrySignatures: 'strict',
    treeshake: { moduleSideEffects: 'no-external' },
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    experimental: { attachDebugInfo: 'none' },
    plugins: [plugin],
  }
  const used = await findUsedModules(roots, options)
  await using build = await rolldown({
    ...options,
    input: Object.fromEntries(kept.map((path) => [path, path])),
    plugins: [trimIndexes(modules, used), plugin],
  })
  const groups = Object.entries(chunks).map(([name, paths], index, { length }) => ({
    name,
    test: (path: string) => used.has(path) && paths.some((one) => path.startsWith(one)),
    priority: length - index,
  }))
  const { output } = await build.generate({
    entryFileNames: '[name]',
    chunkFileNames: `${chunkFolder}/[name].js`,
    codeSplitting: { groups },
    comments: false,
    keepNames: true,
    minifyInternalExports: false,
  })
  return new Map(
    output.map((chunk) => {
      if (chunk.type !== 'chunk') throw new Error(`${chunk.fileName} is not JavaScript`)
      const root = posix.relative(posix.dirname(chunk.fileName), '.')
      return [chunk.fileName, chunk.code.replaceAll(rootMark, `${root}/`)]
    }),
  )
}
