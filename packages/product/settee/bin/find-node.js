// Finds a Node that can run Settee, or fetches one through npm.
// Plain JavaScript, because it runs on a Node that is too old for the rest.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const oldestNode = '26.10'
export const fetchedNode = '26.15.0'

const isWindows = process.platform === 'win32'
const program = isWindows ? 'node.exe' : 'node'
const system = `${isWindows ? 'win' : process.platform}-${process.arch}`
/** The npm package that holds the official build of Node for this system. */
const nodePackage = system === 'darwin-arm64' ? `node-bin-${system}` : `node-${system}`

export class NodeNotFound extends Error {}

export function isSupported(version) {
  const [major, minor] = version.split('.').map(Number)
  const [oldestMajor, oldestMinor] = oldestNode.split('.').map(Number)
  return major > oldestMajor || (major === oldestMajor && minor >= oldestMinor)
}

/** The version of the Node at `path`, or undefined if it does not run. */
export function readVersion(path) {
  const { stdout } = spawnSync(path, ['--version'], { encoding: 'utf8', timeout: 30_000 })
  return /^v(\d+\.\d+\.\d+)/.exec(stdout ?? '')?.[1]
}

/** Every `node` on PATH, in the order of PATH. */
export function listNodesOnPath() {
  const folders = (process.env.PATH ?? '').split(delimiter).filter(Boolean)
  return folders.map((folder) => join(folder, program)).filter((path) => existsSync(path))
}

/**
 * Looks in the surrounding node_modules, on PATH and in the user's cache, and downloads Node into
 * that cache if none of them has a supported version.
 *
 * @param onFetch is called with the target folder before a download begins.
 * @returns `{ path, version }`.
 * @throws NodeNotFound with the reason why the download failed.
 */
export function findNode(onFetch) {
  const installed = firstSupported([...listInstalledNodes(), ...listNodesOnPath()])
  if (installed !== undefined) return installed
  try {
    const path = join(cacheFolder(), `node-${fetchedNode}-${system}`, program)
    const cached = firstSupported([path])
    if (cached !== undefined) return cached
    onFetch(dirname(path))
    fetchNode(path)
    return { path, version: fetchedNode }
  } catch (error) {
    throw new NodeNotFound(error.message, { cause: error })
  }
}

function firstSupported(paths) {
  for (const path of new Set(paths)) {
    const version = path !== process.execPath && existsSync(path) ? readVersion(path) : undefined
    if (version !== undefined && isSupported(version)) return { path, version }
  }
  return undefined
}

function listInstalledNodes() {
  const paths = []
  let folder = fileURLToPath(import.meta.url)
  while (folder !== dirname(folder)) {
    folder = dirname(folder)
    paths.push(programIn(folder))
  }
  return paths
}

function programIn(project) {
  return join(project, 'node_modules', nodePackage, 'bin', program)
}

function cacheFolder() {
  const chosen = process.env.XDG_CACHE_HOME || (isWindows && process.env.LOCALAPPDATA)
  return join(chosen || join(homedir(), '.cache'), 'settee')
}

/** The program appears by one rename, so an interrupted or concurrent download does no harm. */
function fetchNode(target) {
  mkdirSync(dirname(target), { recursive: true })
  const scratch = mkdtempSync(join(dirname(target), 'download-'))
  try {
    const wanted = `${nodePackage}@${fetchedNode}`
    const flags = '--no-save --no-global --no-dry-run --ignore-scripts --no-audit --loglevel=error'
    const npm = spawnSync(`npm install ${wanted} --prefix=. ${flags}`, {
      cwd: scratch,
      shell: true,
      encoding: 'utf8',
    })
    if (npm.status !== 0) {
      const [reason] = (npm.error?.message ?? npm.stderr).trim().split('\n')
      throw new Error(`"npm install ${wanted}" failed (${reason || npm.signal})`)
    }
    if (readVersion(programIn(scratch)) === undefined) {
      throw new Error(`the Node in "${wanted}" does not run on this system`)
    }
    renameSync(programIn(scratch), target)
  } finally {
    rmSync(scratch, { recursive: true, force: true })
  }
}
