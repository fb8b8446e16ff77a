/** Finds the entry points of a checkout, and the source file behind each. */
import { globSync } from 'node:fs'
import { join, sep } from 'node:path'
import { listPackageFolders } from './packages.ts'
import { readJson } from './releases.ts'

interface Manifest {
  readonly name: string
  readonly private?: boolean
  readonly exports?: Readonly<Record<string, string | Readonly<Record<string, string>>>>
}

/** Only Settee's own packages import these entry points, and all of them have the same version. */
export function isInternal(entry: string): boolean {
  return /\/internal(\/|$)/.test(entry)
}

export interface EntryPoint {
  /** The import specifier, such as `@settee/raft/core`. */
  readonly entry: string
  readonly file: string
  readonly packageName: string
  /** The folder of the package. */
  readonly folder: string
}

/** The entry points of all published packages. A pattern with `*` gives one for each file. */
export function findEntryPoints(root: string): EntryPoint[] {
  const found = new Map<string, EntryPoint>()
  for (const folder of listPackageFolders(root)) {
    const manifest = readJson<Manifest>(join(folder, 'package.json'))
    if (manifest.private === true) continue
    for (const [subpath, target] of Object.entries(manifest.exports ?? {})) {
      const source =
        typeof target === 'string' ? target : (target['@settee/source'] ?? target['default']!)
      const isPattern = subpath.includes('*')
      for (const match of isPattern ? findMatches(folder, source) : ['']) {
        const entry = manifest.name + subpath.slice(1).replace('*', match)
        if (isPattern && found.has(entry)) continue
        const file = join(folder, source.replace('*', match))
        found.set(entry, { entry, file, packageName: manifest.name, folder })
      }
    }
  }
  return [...found.values()]
}

/** Each text that can replace the `*` of a pattern such as `./src/*.ts`. It may contain slashes. */
function findMatches(folder: string, pattern: string): string[] {
  const [start, end] = pattern.split('*') as [string, string]
  return globSync(`**/*${end}`, { cwd: join(folder, start) }).map((path) =>
    path.slice(0, path.length - end.length).replaceAll(sep, '/'),
  )
}
