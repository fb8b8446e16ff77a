/**
 * Derives two manifests from those of the other packages:
 *
 * - `settee` exports `settee/NAME` for each `@settee/NAME` that is not internal.
 * - The root, which is packed as the single package, has the third-party dependencies of all
 *   packages. A database driver is an optional peer there.
 *
 * `npm run entries` writes these files, and `npm run check` fails if they are out of date.
 */
import { isInternalEntry } from '../api/entry-points.ts'
import {
  entryFolder,
  type Manifest,
  type Problem,
  type Repository,
  type Workspace,
} from '../tidy/repository.ts'
import { deriveEntryFiles } from './entry-files.ts'
import { builtEntriesOf, packagesOf } from './packages.ts'

const ownManifest = 'packages/product/settee/package.json'

/** Their files are written by hand, because they replace an export of `@settee/NAME`. */
const extendedEntries: ReadonlySet<string> = new Set(['mq'])

type Ranges = Record<string, string>

/** The text of both manifests, by their paths from the root. */
export function deriveManifests(repository: Repository): Map<string, string> {
  const packages = packagesOf(repository)
  const scoped = packages.filter(({ manifest }) => manifest.name !== 'settee')
  const names = scoped
    .flatMap(builtEntriesOf)
    .flatMap(([name]) => (isInternalEntry(name) ? [] : name.replace('@settee/', '')))
  const read = (path: string): Manifest => JSON.parse(repository.read(path)!) as Manifest
  return new Map([
    [ownManifest, manifestText(withEntries(read(ownManifest), scoped, names))],
    ['package.json', manifestText(withOutsideDependencies(read('package.json'), packages))],
  ])
}

/** The manifests and the generated files are as `npm run entries` would write them. */
export function checkEntries(repository: Repository): Problem[] {
  const derived = new Map([...deriveManifests(repository), ...deriveEntryFiles(repository)])
  const stale = [...derived].filter(([path, text]) => repository.read(path) !== text)
  const extra = repository.files.filter(
    (path) => path.startsWith(`${entryFolder}/`) && !derived.has(path),
  )
  return [...stale.map(([path]) => path), ...extra].map((path) => `${path} is out of date`)
}

function manifestText(manifest: object): string {
  return `${JSON.stringify(manifest, undefined, 2)}\n`
}

function withEntries(
  own: Manifest,
  scoped: readonly Workspace[],
  names: readonly string[],
): object {
  const exported = Object.entries(own.exports ?? {}).filter(
    ([, target]) => target['@settee/source']?.startsWith('./src/entries/') !== true,
  )
  for (const name of names.toSorted()) {
    if (extendedEntries.has(name)) continue
    if (exported.some(([key]) => key === `./${name}`)) {
      throw new Error(`"settee/${name}" exists already, so "@settee/${name}" needs another name`)
    }
    const built = `./dist/entries/${name}`
    const source = `./src/entries/${name}.ts`
    exported.push([
      `./${name}`,
      { '@settee/source': source, types: `${built}.d.ts`, default: `${built}.js` },
    ])
  }
  const ours = scoped
    .filter((workspace) => builtEntriesOf(workspace).some(([name]) => !isInternalEntry(name)))
    .map(({ manifest }): [string, string] => [manifest.name, manifest.version])
  const dependencies = sorted({ ...own.dependencies, ...Object.fromEntries(ours) })
  return { ...own, exports: Object.fromEntries(exported), dependencies }
}

function withOutsideDependencies(root: Manifest, packages: readonly Workspace[]): object {
  const peers = collect(packages, 'peerDependencies')
  const required = Object.entries(collect(packages, 'dependencies'))
  return {
    ...root,
    dependencies: Object.fromEntries(required.filter(([name]) => !Object.hasOwn(peers, name))),
    peerDependencies: peers,
    peerDependenciesMeta: Object.fromEntries(
      Object.keys(peers).map((name) => [name, { optional: true }]),
    ),
  }
}

function collect(
  packages: readonly Workspace[],
  kind: 'dependencies' | 'peerDependencies',
): Ranges {
  const own = new Set(packages.map(({ manifest }) => manifest.name))
  const ranges: Ranges = {}
  for (const { directory, manifest } of packages) {
    for (const [name, range] of Object.entries(manifest[kind] ?? {})) {
      if (own.has(name) || (ranges[name] ??= range) === range) continue
      throw new Error(`${directory} wants ${name} ${range}, but another package ${ranges[name]}`)
    }
  }
  return sorted(ranges)
}

function sorted(ranges: Ranges): Ranges {
  return Object.fromEntries(Object.entries(ranges).toSorted(([a], [b]) => (a < b ? -1 : 1)))
}
