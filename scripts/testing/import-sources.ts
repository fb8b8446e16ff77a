/**
 * Imports test files without Node's resolution of Settee's own sources, which is a third of their
 * load time. Tests load several releases of one
 * third-party package, so only relative `.ts` paths and the names of workspaces are shortened.
 */
import { registerHooks, type ModuleHooks, type ResolveFnOutput } from 'node:module'

/** The test files, and the sources that they have reached. */
const sources = new Set<string | undefined>()
const workspaceEntries = new Map<string, ResolveFnOutput>()
let hooks: ModuleHooks | undefined
let loadingCount = 0

/** The hook is removed once all files have loaded, so the tests themselves run without it. */
export async function importSources(url: string): Promise<void> {
  sources.add(url)
  if (loadingCount++ === 0) hooks = addHooks()
  try {
    await import(url)
  } finally {
    if (--loadingCount === 0) hooks!.deregister()
  }
}

function addHooks(): ModuleHooks {
  return registerHooks({
    resolve(specifier, context, nextResolve) {
      if (!sources.has(context.parentURL)) return nextResolve(specifier, context)
      if (specifier.startsWith('.') && specifier.endsWith('.ts')) {
        const url = new URL(specifier, context.parentURL).href
        sources.add(url)
        return { url, format: 'module-typescript', shortCircuit: true }
      }
      if (!specifier.startsWith('@settee/')) return nextResolve(specifier, context)
      let entry = workspaceEntries.get(specifier)
      if (entry === undefined) {
        entry = { ...nextResolve(specifier, context), shortCircuit: true }
        workspaceEntries.set(specifier, entry)
        sources.add(entry.url)
      }
      return entry
    },
  })
}
