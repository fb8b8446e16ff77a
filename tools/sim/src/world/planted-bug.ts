/**
 * The code under simulation, as it is or with one deliberate bug. A bug is a patch of the real
 * source: one snippet, which must be there exactly once, is replaced while the module loads.
 * Modules with a bug are loaded under an address of their own, so many of them live in one process.
 */
import { readFileSync } from 'node:fs'
import { globSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { assert } from '@settee/kit'
import type { SeedResult } from './seeded-world.ts'

export type SimulateSeed = (seed: number) => Promise<SeedResult>

export interface Patch {
  /** From the root of the repository. */
  readonly path: string
  /** Must occur exactly once in the file. */
  readonly from: string
  readonly to: string
}

export interface PlantedBug {
  readonly name: string
  readonly patches: readonly Patch[]
  /** The folders whose modules are loaded again for this bug, from the root of the repository. */
  readonly folders: readonly string[]
}

const key = 'mutant'
const root = new URL('../../../../', import.meta.url).href

const loaded = new Map<string, PlantedBug>()
/** Snippets that were replaced, by mutant. */
const patchCounts = new Map<string, number>()
let isHooked = false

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

type Mutants = Readonly<
  Record<string, readonly [file: string, from: string, to: string, ...unknown[]]>
>

/**
 * Loads `simulateSeed` of `sim/OF/simulate.ts` in the package OF.
 * @param mutants by name; each file is relative to that package's `src`, without the extension.
 * @param name the mutant to apply; undefined for the unchanged code.
 */
export function importSimulation(
  of: string,
  mutants: Mutants,
  name: string | undefined,
): Promise<SimulateSeed> {
  const folder = folderOf(of)
  const url = `${root}${folder}sim/${of}/simulate.ts`
  return importMutant(url, [folder], mutants, name, (file) => `${folder}src/${file}.ts`)
}

/**
 * Like {@link importSimulation}, for the module `url` and for bugs in any of `packages`.
 * @param mutants each file starts with its package, as in `saga/src/core/events`.
 */
export function importAcrossPackages(
  url: string,
  packages: readonly string[],
  mutants: Mutants,
  name: string | undefined,
): Promise<SimulateSeed> {
  const pathOf = (file: string): string =>
    `${file.replace(/^(\w+)\//, (_, of: string) => folderOf(of))}.ts`
  return importMutant(url, packages.map(folderOf), mutants, name, pathOf)
}

async function importMutant(
  url: string,
  folders: readonly string[],
  mutants: Mutants,
  name: string | undefined,
  pathOf: (file: string) => string,
): Promise<SimulateSeed> {
  let bug: PlantedBug | undefined
  if (name !== undefined) {
    if (!Object.hasOwn(mutants, name)) {
      throw new Error(`no mutant is called ${name}; there are ${Object.keys(mutants).join(', ')}`)
    }
    const [file, from, to] = mutants[name]!
    bug = { name, patches: [{ path: pathOf(file), from, to }], folders }
  }
  const [module] = await importWith(bug, [url])
  return (module as { simulateSeed: SimulateSeed }).simulateSeed
}

function folderOf(of: string): string {
  const [home] = globSync(`packages/*/${of}`, { cwd: new URL(root) })
  return `${home!.replaceAll(sep, '/')}/`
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

function patch(url: string, { name, patches }: PlantedBug): string {
  const file = new URL(url)
  file.search = ''
  let source = readFileSync(fileURLToPath(file), 'utf8')
  for (const { path, from, to } of patches) {
    if (file.href !== root + path) continue
    const count = source.split(from).length - 1
    assert(count === 1, `mutant ${name}: its snippet is ${count} times in ${path}:\n${from}`)
    source = source.replace(from, () => to)
    patchCounts.set(name, (patchCounts.get(name) ?? 0) + 1)
  }
  return source
}
