/** Reads the versions of the peers that are installed in this folder. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

export const modules: string = join(import.meta.dirname, 'node_modules')

export function versionOfPeer(packageName: string): string {
  const manifest = readFileSync(join(modules, packageName, 'package.json'), 'utf8')
  return (JSON.parse(manifest) as { version: string }).version
}
