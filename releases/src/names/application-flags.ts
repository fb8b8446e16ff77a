/** Reads the flags of applications from the generated reference, since no command lists them all. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Names } from './names.ts'

export function readApplicationFlags(root: string): Names {
  const path = join(root, 'docs', 'reference', 'settings.md')
  // The first two releases have no such page.
  if (!existsSync(path)) return {}
  const [, section] = readFileSync(path, 'utf8').split('\n## Applications\n')
  const applicationFlags = section?.match(/(?<=^\| `)--[\w.-]+/gm)
  if (!applicationFlags) throw new Error(`${path} lists no flags of applications`)
  return { applicationFlags }
}
