/**
 * The code under simulation, as it is or with one deliberate bug. A bug is a patch of the real
 * source: one snippet, which must be there exactly once, is replaced while the module loads.
 * Modules with a bug are loaded under an address of their own, so many of them live in one process.
 *
 * A module that uses this one must export its bugs as `mutants`. `planted-bug.test.ts` finds these
 * modules, and verifies that each snippet still matches the source.
 */
import { globSync, readFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { sep } from 'node:path'
import { assert } from '@settee/kit'

export interface Patch {
  /** From the root of the repository. */
  readonly path: string
  /** Must occur exactly once in the file. */
  readonly from: string
  readonly to: string
}

/** How the simulation detects a bug. Without `breaks` and `caughtBy`, any invariant counts. */
export interface Detection {
  /** The invariant that a seed must break. Seeds that break another one are passed over. */
  readonly breaks?: string
  /** The invariants that may report it. The test fails if a seed breaks another one. */
  readonly caughtBy?: readonly string[]
  /** Seeds that have shown the bug. The test tries them first, which only saves time. */
  readonly knownSeeds?: readonly number[]
}

export interface PlantedBug extends Detection {
  readonly name: string
  readonly patches: readonly Patch[]
  /** The folders whose modules are loaded again for this bug, from the root of the repository. */
  readonly folders: readonly string[]
}

type PatchRow = readonly [file: string, from: string, to: string]
type BugRow = readonly [
  ...PatchRow,
  details?: Detection & { readonly morePatches?: readonly PatchRow[] },
]

const key = 'mutant'
const root = new URL('../../../../', import.meta.url).href

const loaded = new Map<string, PlantedBug>()
/** Snippets that were replaced, by mutant. */
const patchCounts = new Map<string, number>()
let isHooked = false
let packageFolders: readonly string[] | undefined

/** The modules at `urls`; without a bug, as they are. */
export async function importWith(
  bug: PlantedBug | undefined,
  urls: readonly string[],
): Promise<unknown[]> {
  if (bug === undefined) return Promise.all(urls.map((url) => import(url)))
  const { name, patches } = bug
  hook()
  loaded.set(name, bug)
  const modules = await Promise.all(urls.map((url) => import(`${url}?${key}=${name}`)))
  const count = patchCounts.get(name) ?? 0
  assert(
    count === patches.length,
    `${count} of ${patches.length} patches of ${name} found their file`,
  )
  return modules
}

/**
 * Turns a table of bugs by name into a list.
 * @param packages are loaded again for each bug, as is the package of each patched file.
 * @param table each file has no extension. It is relative to `src` of the first package, or starts
 *   with its own package, as in `saga/src/core/events`.
 */
export function defineBugs(
  packages: readonly [string, ...string[]],
  table: Readonly<Record<string, BugRow>>,
): readonly PlantedBug[] {
  return Object.entries(table).map(([name, [file, from, to, details = {}]]) => {
    const { morePatches = [], ...detection } = details
    const folders = new Set(packages.map(folderOf))
    const patches = [[file, from, to] as const, ...morePatches].map((row) => {
      const [, owner = packages[0], inSource] = /^(?:(\w+)\/src\/)?(.+)$/.exec(row[0])!
      folders.add(folderOf(owner))
      return { path: `${folderOf(owner)}src/${inSource}.ts`, from: row[1], to: row[2] }
    })
    return { name, patches, folders: [...folders], ...detection }
  })
}

/** @throws if no bug has this name. */
export function findBug<Bug extends { readonly name: string }>(
  bugs: readonly Bug[],
  name: string,
): Bug {
  const bug = bugs.find((one) => one.name === name)
  if (bug !== undefined) return bug
  const names = bugs.map((one) => one.name).join(', ')
  throw new Error(`no mutant is called ${name}; there are ${names}`)
}

/**
 * Returns the source of the file `path` with the bug's patches for it.
 * @throws unless each of their snippets occurs exactly once.
 */
export function readPatched(
  path: string,
  { name, patches }: Pick<PlantedBug, 'name' | 'patches'>,
): string {
  let source = readFileSync(new URL(path, root), 'utf8')
  for (const { from, to } of patches.filter((one) => one.path === path)) {
    const count = source.split(from).length - 1
    assert(
      count === 1,
      `mutant ${name}: its snippet is ${count} times in ${path}; update the planted bug so that it matches once:\n${from}`,
    )
    source = source.replace(from, () => to)
  }
  return source
}

function folderOf(of: string): string {
  packageFolders ??= globSync('packages/*/*', { cwd: new URL(root) }).map(
    (folder) => `${folder.replaceAll(sep, '/')}/`,
  )
  const folder = packageFolders.find((one) => one.endsWith(`/${of}/`))
  assert(folder !== undefined, `there is no package ${of}`)
  return folder
}

function hook(): void {
  if (isHooked) return
  isHooked = true
  registerHooks({
    resolve(specifier, context, nextResolve) {
      const resolved = nextResolve(specifier, context)
      const name = mutantOf(context.parentURL)
      if (name === null || !isMutable(resolved.url, name) || resolved.url.includes('?'))
        return resolved
      return { ...resolved, url: `${resolved.url}?${key}=${name}` }
    },
    load(url, context, nextLoad) {
      const name = mutantOf(url)
      if (name === null) return nextLoad(url, context)
      const source = patch(url, loaded.get(name)!)
      return { format: 'module-typescript', source, shortCircuit: true }
    },
  })
}

function isMutable(url: string, name: string): boolean {
  return loaded.get(name)!.folders.some((folder) => url.startsWith(root + folder))
}

function mutantOf(url: string | undefined): string | null {
  return url?.includes(`?${key}=`) === true ? new URL(url).searchParams.get(key) : null
}

function patch(url: string, bug: PlantedBug): string {
  const path = url.slice(root.length, url.indexOf('?'))
  const count = bug.patches.filter((one) => one.path === path).length
  patchCounts.set(bug.name, (patchCounts.get(bug.name) ?? 0) + count)
  return readPatched(path, bug)
}
