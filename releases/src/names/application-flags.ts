/** Reads the flags of applications from the generated reference, since no command lists them all. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Names } from './names.ts'

export function readApplicationFlags(root: string): Names {
  const path = join(root, 'docs', 'reference', 'settings.md')
  const [, section] = readFileSync(path, 'utf8').split('\n## Applications\n')
  const applicationFlags = section?.match(/(?<=^\| `)--[\w.-]+/gm)
  if (!applicationFlags) throw new Error(`${path} lists no flags of applications`)
  return { applicationFlags }
}
