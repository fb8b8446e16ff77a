/** The rule about the groups of packages: dependencies and imports point only to earlier groups. */
import {
  codeFiles,
  isTestFile,
  workspacesOf,
  type Manifest,
  type Problem,
  type Repository,
  type Workspace,
} from './repository.ts'
import { packageOf, parseSource } from './source-text.ts'

/** The folders of `packages/`. A package may import from its own group and from earlier ones. */
const groups: readonly string[] = [
  'base',
  'codecs',
  'platform',
  'calls',
  'transactions',
  'work',
  'data',
  'sidecars',
  'product',
]

/** The place of each workspace in the order of the groups, by its npm name. */
type Ranks = ReadonlyMap<string, number>

/**
 * A package depends on and imports only its own group and earlier ones, and the dependencies have no
 * cycle. Tests and simulations are exempt. Pages in `web/` are compiled into the
 * console, so they may use its components.
 */
export function checkGroups(repository: Repository): Problem[] {
  const workspaces = workspacesOf(repository)
  const packages = workspaces.filter(({ directory }) => directory.startsWith('packages/'))
  const ranks = new Map(workspaces.map((each) => [each.manifest.name, rankOf(each)]))
  return [
    ...checkFolders(repository),
    ...packages.flatMap((workspace) => checkPackage(repository, workspace, ranks)),
    ...findCycles(packages.map(({ manifest }) => manifest)),
  ]
}

/** The workspaces outside `packages/` stand above all groups. */
function rankOf({ directory }: Workspace): number {
  const [parent, group = ''] = directory.split('/')
  return parent === 'packages' && groups.includes(group) ? groups.indexOf(group) : groups.length
}

function checkFolders({ files }: Repository): Problem[] {
  const folders = new Set(files.flatMap((path) => /^packages\/([^/]+)\//.exec(path)?.[1] ?? []))
  return [...folders].flatMap((folder) => {
    if (!groups.includes(folder)) {
      return `packages/${folder} is not a group; the groups are ${groups.join(', ')}`
    }
    const readme = `packages/${folder}/README.md`
    return files.includes(readme) ? [] : `${readme} is missing`
  })
}

function checkPackage(repository: Repository, workspace: Workspace, ranks: Ranks): Problem[] {
  const { directory, manifest } = workspace
  const isLater = (name: string): boolean => (ranks.get(name) ?? 0) > rankOf(workspace)
  const problems = requiredDependencies(manifest)
    .filter(isLater)
    .map((name) => `${directory} depends on ${name}, which is in a later group`)
  for (const path of codeFiles(repository, directory)) {
    if (isTestFile(path) || path.startsWith(`${directory}/sim/`)) continue
    for (const { specifier } of parseSource(repository, path).imports) {
      const name = packageOf(specifier) ?? ''
      if (name === '@settee/console' && path.startsWith(`${directory}/web/`)) continue
      if (isLater(name)) problems.push(`${path} imports ${specifier}, which is in a later group`)
    }
  }
  return problems
}

function requiredDependencies({ dependencies, peerDependencies }: Manifest): string[] {
  return Object.keys({ ...dependencies, ...peerDependencies })
}

function findCycles(manifests: readonly Manifest[]): Problem[] {
  const dependencies = new Map(
    manifests.map((manifest) => [manifest.name, requiredDependencies(manifest)]),
  )
  const seen = new Set<string>()
  const visit = (name: string, path: readonly string[]): Problem[] => {
    if (path.includes(name)) {
      return [`${[...path.slice(path.indexOf(name)), name].join(' -> ')} is a cycle`]
    }
    if (seen.has(name)) return []
    seen.add(name)
    return (dependencies.get(name) ?? []).flatMap((next) => visit(next, [...path, name]))
  }
  return [...dependencies.keys()].flatMap((name) => visit(name, []))
}
