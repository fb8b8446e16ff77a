/**
 * Writes the project of one side: its build of Settee, and what both sides share. The project lies
 * outside the repository, so that no import can reach the working tree.
 */
import { cpSync, existsSync, globSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { copyDependencies, root } from '../installed.ts'
import type { Build } from './builds.ts'
import type { NamedProcess } from './load.ts'

export interface Project {
  readonly folder: string
  readonly build: Build
}

const hookPath = 'src/against/own-code-hook.ts'
const loadProcessPath = 'src/against/load-process.ts'
const sharedPaths = ['loads', 'src/harness.ts', hookPath, loadProcessPath]
const drivers = ['pg', 'mysql2']

/** @param baseline supplies the shop, because a later shop may use features that it lacks. */
export function writeProject(folder: string, build: Build, baseline: Build): Project {
  const copy = (from: string, to: string): void =>
    cpSync(from, join(folder, to), { recursive: true, filter: isNeeded })
  copy(join(build.folder, 'settee'), 'node_modules/settee')
  copyDependencies(root, drivers, folder)
  for (const path of sharedPaths) copy(join(root, 'bench', path), path)
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }\n')
  copy(join(baseline.folder, 'demo'), 'demo')
  // The shop imports the workspaces `@settee/NAME`, which the package offers as `settee/NAME`.
  for (const path of globSync('demo/**/*.js', { cwd: folder })) {
    const file = join(folder, path)
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll("'@settee/", "'settee/"))
  }
  return { folder: realpathSync(folder), build }
}

/** Declarations and source maps are most of the files, and no process reads them. */
function isNeeded(path: string): boolean {
  return !/\.(d\.[cm]?ts|map)$/.test(path)
}

export function loadProcessOf({ folder }: Project): URL {
  return pathToFileURL(join(folder, loadProcessPath))
}

/**
 * The words before a Node command of the project. They remove the user's settings, and replace the
 * option that selects the sources with the hook, which child processes then inherit.
 */
export function environmentWordsOf({ folder }: Pick<Project, 'folder'>): string[] {
  const settings = Object.keys(process.env).filter((name) => /^(SETTEE_|PG)/.test(name))
  const hook = pathToFileURL(join(folder, hookPath)).href
  return ['env', ...settings.flatMap((name) => ['-u', name]), `NODE_OPTIONS=--import=${hook}`]
}

/** Throws unless each process has loaded the project's Settee, as the hook has recorded. */
export function verifyOwnCode(
  { folder }: Pick<Project, 'folder'>,
  processes: readonly NamedProcess[],
): void {
  const stranger = processes.find(({ pid }) => !existsSync(join(folder, 'loaded', String(pid))))
  if (stranger !== undefined)
    throw new Error(`The process "${stranger.name}" has not loaded Settee from ${folder}.`)
}
