/** Collects all public names of a checkout. */
import { readApplicationFlags } from './application-flags.ts'
import { readCommands } from './commands.ts'
import { readExports } from './exports.ts'
import type { Names } from './names.ts'
import { readRoutes } from './routes.ts'

export async function readNames(root: string): Promise<Names> {
  return {
    ...readExports(root),
    ...(await readCommands(root)),
    ...readApplicationFlags(root),
    ...(await readRoutes(root)),
  }
}
