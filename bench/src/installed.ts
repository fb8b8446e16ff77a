/** Builds Settee as users install it. Run from its sources, a process needs more time and memory. */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'

export const root: string = join(import.meta.dirname, '../..')

interface Manifest {
  readonly version: string
  readonly bin: { readonly settee: string }
  readonly dependencies?: Readonly<Record<string, string>>
}

/**
 * Writes a project with the files that `npm pack` puts into the package, and returns its folder.
 * It is below the repository's node_modules, from which it gets its dependencies.
 */
export function installSettee(benchName: string): string {
  buildSettee(root)
  const project = join(root, 'node_modules', '.cache', `bench-${benchName}`)
  const installed = join(project, 'node_modules', 'settee')
  rmSync(project, { recursive: true, force: true })
  mkdirSync(installed, { recursive: true })
  copySettee(root, installed)
  return project
}

/** Runs the script with which `npm pack` builds a checkout. */
export function buildSettee(checkout: string): void {
  execFileSync(process.execPath, ['scripts/lifecycle.js'], {
    cwd: checkout,
    env: { ...process.env, npm_lifecycle_event: 'prepack' },
    stdio: ['ignore', 'ignore', 'inherit'],
  })
}

/** Copies the code of the package from a built checkout. */
export function copySettee(checkout: string, target: string): void {
  for (const path of ['package.json', 'bundle', dirname(readManifest(checkout).bin.settee)])
    cpSync(join(checkout, path), join(target, path), { recursive: true })
}

/** Copies packages with all that they need, in the versions that a checkout has installed. */
export function copyDependencies(checkout: string, names: readonly string[], target: string): void {
  const folders = new Set(names.map((name) => findPackage(name, checkout)))
  // The loop also visits the folders that it adds.
  for (const folder of folders) {
    cpSync(folder, join(target, relative(checkout, folder)), { recursive: true })
    for (const name of Object.keys(readManifest(folder).dependencies ?? {}))
      folders.add(findPackage(name, folder))
  }
}

function findPackage(name: string, from: string): string {
  const folder = join(from, 'node_modules', name)
  if (existsSync(folder)) return folder
  if (dirname(from) === from) throw new Error(`"${name}" is not installed; run "npm ci"`)
  return findPackage(name, dirname(from))
}

export function readManifest(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest
}

/** Returns the words that start the command `settee` of a project. */
export function setteeCommandOf(project: string): string[] {
  const installed = join(project, 'node_modules', 'settee')
  return [process.execPath, join(installed, readManifest(installed).bin.settee)]
}
