/**
 * A merged file gets all that its modules import, and an index imports all that it re-exports. So that
 * an application loads no code that only servers use, its modules import trimmed copies of the indexes.
 */
import { posix } from 'node:path'
import { rolldown, type InputOptions, type Plugin } from 'rolldown'

const copyMark = '.trimmed.js'
const reExport = /^export (?:\*|\{[^}]*\}) from ['"](.*)['"];?$/gm
const passesOn = /^export [*{]/m

/**
 * Returns a plugin that must come before all others.
 * @param modules the code by path.
 * @param used the modules whose imports are trimmed, from {@link findUsedModules}.
 */
export function trimIndexes(
  modules: ReadonlyMap<string, string>,
  used: ReadonlySet<string>,
): Plugin {
  const indexes = new Set(modules.keys().filter((path) => isIndex(modules.get(path)!)))
  const resolve = (importer: string, specifier: string): string =>
    posix.join(posix.dirname(importer), specifier)
  return {
    name: 'trim-indexes',
    resolveId(specifier, importer, { kind }) {
      if (importer === undefined || kind !== 'import-statement') return undefined
      const path = resolve(importer, specifier)
      const isUsed = used.has(importer) || importer.endsWith(copyMark)
      return isUsed && indexes.has(path) ? path + copyMark : undefined
    },
    load(id) {
      if (!id.endsWith(copyMark)) return undefined
      const code = modules.get(id.slice(0, -copyMark.length))!
      return code.replaceAll(reExport, (statement, specifier: string) => {
        const path = resolve(id, specifier)
        // A module without code of its own may still pass on the names of used modules.
        const isNeeded = used.has(path) || (modules.get(path)?.search(passesOn) ?? 0) >= 0
        return isNeeded ? statement : ''
      })
    },
  }
}

/** Whether the module has only re-exports and bare imports, so that a copy of it is harmless. */
function isIndex(code: string): boolean {
  const withoutComments = code.replaceAll(/\/\*[^]*?\*\/|^\/\/.*|^import ['"].*/gm, '')
  return withoutComments.replaceAll(reExport, '').trim() === ''
}

/** Returns the modules that have side effects, or that any export of a returned module refers to. */
export async function findUsedModules(
  roots: readonly string[],
  options: InputOptions,
): Promise<ReadonlySet<string>> {
  const withoutDynamicImports: Plugin = {
    name: 'without-dynamic-imports',
    resolveId: (id, _importer, { kind }) =>
      kind === 'dynamic-import' ? { id, external: true } : undefined,
  }
  for (let used = new Set(roots); ;) {
    const input = Object.fromEntries(used.values().map((path) => [path, path]))
    const plugins = [withoutDynamicImports, options.plugins]
    await using build = await rolldown({
      ...options,
      input,
      plugins,
      optimization: { inlineConst: false },
    })
    const { output } = await build.generate({ comments: false })
    const found = output
      .flatMap((one) => (one.type === 'chunk' ? Object.entries(one.modules) : []))
      .filter(([path, { renderedLength }]) => renderedLength > 0 && !/^[/\0]|:/.test(path))
    const next = used.union(new Set(found.map(([path]) => path)))
    if (next.size === used.size) return used
    used = next
  }
}
