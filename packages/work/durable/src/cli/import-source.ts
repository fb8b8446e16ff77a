/** Imports an application's module for the `check` commands. */
import { existsSync } from 'node:fs'
import module from 'node:module'
import { pathToFileURL } from 'node:url'
import { messageOf } from '@settee/kit/internal'

/** Imports a module. Its relative imports may name the files that a compiler would write. */
export async function importSource(
  file: string,
  badOption: (message: string) => Error,
): Promise<unknown> {
  const hooks = module.registerHooks({
    resolve(specifier, context, nextResolve) {
      try {
        return nextResolve(specifier, context)
      } catch (error) {
        for (const source of sourcesOf(specifier)) {
          if (existsSync(new URL(source, context.parentURL))) return nextResolve(source, context)
        }
        throw error
      }
    },
  })
  try {
    return await import(pathToFileURL(file).href)
  } catch (error) {
    const advice = /\.[cm]?tsx?$/.test(file)
      ? '; if the project needs a compiler, build it and check the compiled file'
      : ''
    throw badOption(`${file}: the file cannot be imported: ${messageOf(error)}${advice}`)
  } finally {
    hooks.deregister()
  }
}

/** Returns the TypeScript files that a relative import may stand for. */
function sourcesOf(specifier: string): string[] {
  if (!specifier.startsWith('.')) return []
  if (/\.[cm]?js$/.test(specifier)) return [specifier.replace(/js$/, 'ts')]
  return [`${specifier}.ts`, `${specifier}/index.ts`]
}
