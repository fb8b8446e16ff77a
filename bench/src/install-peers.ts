/** Installs the peers that have their own lock file in `bench/peers`. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export function installPeers(folder: string): void {
  const lock = readFileSync(join(folder, 'package-lock.json'), 'utf8')
  const stamp = join(folder, 'node_modules', '.installed-lock')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === lock) return
  console.log(`Installing the peers: npm ci in ${folder}`)
  // Under `npm run`, npm passes the omit=peer of our .npmrc on. Restate's script would report the
  // installation.
  const words = ['ci', '--include=peer', '--ignore-scripts', '--no-audit', '--no-fund']
  execFileSync('npm', words, { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] })
  writeFileSync(stamp, lock)
}
