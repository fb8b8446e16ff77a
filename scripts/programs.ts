/**
 * Simulations, benches and interop programs live with the package that they are about and are found
 * by path: `packages/PACKAGE/bench/NAME.ts` is what `npm run bench -- NAME` runs. A program that
 * spans several services is `tools/KIND/suites/NAME.ts`. Its other files are in folders beside it.
 */
import { globSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'

const root = join(import.meta.dirname, '..')

/** Loads a program by its name. */
export async function loadProgram<Program>(
  kind: 'sim' | 'bench' | 'interop',
  name = '',
): Promise<Program> {
  const paths = globSync([`packages/*/${kind}/*.ts`, `tools/${kind}/suites/*.ts`], {
    cwd: root,
  }).toSorted()
  const found = paths.filter((path) => basename(path, '.ts') === name)
  if (found.length === 1) {
    return (await import(pathToFileURL(join(root, found[0]!)).href)) as Program
  }
  if (found.length > 1) throw new Error(`rename one of ${found.join(' and ')}`)
  const names = paths
    .map((path) => basename(path, '.ts'))
    .toSorted()
    .join(', ')
  const what = name === '' ? 'needs a name' : `does not know "${name}"`
  throw new Error(`npm run ${kind} ${what}; choose one of: ${names}`)
}
