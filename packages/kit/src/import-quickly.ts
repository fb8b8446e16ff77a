/**
 * Loads hundreds of our own files without asking the disk where each is.
 *
 * For every import statement Node looks at the file, follows its links and finds the manifest above it:
 * a third of the start of the control plane. Within our packages the answers are known: a relative import
 * names its file in full, and a package means the same to all files of another. Every file is still read,
 * and nothing outlives the call, so there is nothing that could be stale.
 *
 * It imports nothing of kit, which would be loaded the slow way.
 */
import module, { type ResolveFnOutput, type ResolveHookSync } from 'node:module'

/**
 * Runs `load`, which imports from `parentUrl`: `importQuickly(import.meta.url, () => import('./cli.ts'))`.
 * For the main file of a process or thread of Settee's own: hooks that were registered before are not
 * asked where its files are. Imports of other packages' files are left to Node.
 */
export async function importQuickly<Loaded>(
  parentUrl: string,
  load: () => Promise<Loaded>,
): Promise<Loaded> {
  const hooks = module.registerHooks({ resolve: createResolver(parentUrl) })
  try {
    return await load()
  } finally {
    hooks.deregister()
  }
}

const formats: Readonly<Record<string, string>> = { '.js': 'module', '.ts': 'module-typescript' }

/** What the names of packages mean to the files that were reached from one entry point. */
type Scope = Map<string, ResolveFnOutput>

function createResolver(firstUrl: string): ResolveHookSync {
  const scopes = new Map<string | undefined, Scope>([[firstUrl, new Map()]])
  return (specifier, context, askNode) => {
    const scope = scopes.get(context.parentURL)
    if (scope === undefined) return askNode(specifier, context)
    if (specifier.startsWith('.')) {
      const format = formats[specifier.slice(-3)]
      if (format === undefined) return askNode(specifier, context)
      const url = new URL(specifier, context.parentURL).href
      scopes.set(url, scope)
      return { url, format, shortCircuit: true }
    }
    const found = scope.get(specifier) ?? { ...askNode(specifier, context), shortCircuit: true }
    scope.set(specifier, found)
    if (specifier.startsWith('@settee/') && !scopes.has(found.url)) scopes.set(found.url, new Map())
    return found
  }
}
