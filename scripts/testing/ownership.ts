/**
 * Selects the slow checks for a change by ownership. Selecting by dependencies would not help,
 * because the slow tests depend on nearly everything. Effects on other packages are left to the
 * complete run.
 */
import { posix } from 'node:path'
import { isTestFile, packageNameOf, type Repository } from '../tidy/repository.ts'
import { tierOf } from './tiers.ts'
import { readUsedFiles } from './used-files.ts'

export interface SelectedCheck {
  readonly kind: 'system' | 'integration' | 'long' | 'sim' | 'interop'
  /** The path of a test file, or the name of a program. */
  readonly name: string
  readonly reason: string
}

/** They guard the promise to users, which a change in any package can break. */
const alwaysSelected: readonly string[] = [
  'releases/test/names.test.ts',
  'releases/test/signatures.test.ts',
]

/** The packages that do nothing by themselves, each with those whose checks run its code. */
const testedThrough: Readonly<Record<string, readonly string[]>> = {
  durable: ['saga', 'workflow', 'runtime'],
}

/** The code that other systems' clients and servers talk to. */
const protocolFile =
  /^packages\/codecs\/|\/src\/(.+\/)?(protocol|bolt|dubbo|grpc|http1|http2|nacos|remoting|rocketmq|seata|sofa|wire|xds|xxl|zookeeper)\//

/** The examples, the tools, and the commands of a tool. */
const ownedBySubfolder = /^(examples|tools|scripts\/(docs|sim))\//

/** A file's package; otherwise `docs`, a tool, `shop`, or its folder in the root. */
export function ownerOf(path: string): string {
  if (path.endsWith('.md')) return 'docs'
  const [top = '', second = ''] = path.split('/')
  return packageNameOf(path) ?? (ownedBySubfolder.test(path) ? second : top)
}

/** The names in a first line such as `// covers: mq tx`; undefined without that line. */
export function declaredOwnersOf(source: string): string[] | undefined {
  return /^\/\/ covers: (.+)/.exec(source)?.[1]!.split(' ')
}

/** @param changed the paths of the changed, added and deleted files. */
export function selectChecks(
  repository: Repository,
  testFiles: readonly string[],
  changed: readonly string[],
): SelectedCheck[] {
  // A changed test runs by itself, and is no reason to run the others of its package.
  const sources = changed.filter((path) => !/\.test\.ts$|\/test\/support\//.test(path))
  const owners = new Set(
    sources.map(ownerOf).flatMap((name) => [name, ...(testedThrough[name] ?? [])]),
  )
  const tests = testFiles.flatMap((name): SelectedCheck[] => {
    const kind = tierOf(name)
    if (kind === 'unit') return []
    const reason = findTestReason(repository, name, changed, owners)
    return reason === undefined ? [] : [{ kind, name, reason }]
  })
  return [...tests, ...selectSimulations(repository, owners), ...selectInterop(repository, sources)]
}

function findTestReason(
  repository: Repository,
  test: string,
  changed: readonly string[],
  owners: ReadonlySet<string>,
): string | undefined {
  if (alwaysSelected.includes(test)) return 'it always runs'
  if (changed.includes(test)) return 'it has changed'
  const covered = declaredOwnersOf(repository.read(test)!) ?? [ownerOf(test)]
  const owner = covered.find((name) => owners.has(name))
  if (owner !== undefined) return `it covers ${owner}`
  const used = readUsedFiles(repository, test)
  const support = changed.find((path) => isTestFile(path) && used.has(path))
  return support === undefined ? undefined : `it uses ${support}`
}

function selectSimulations(repository: Repository, owners: ReadonlySet<string>): SelectedCheck[] {
  return repository.files
    .filter((path) => /^packages(\/[^/]+){2}\/sim\/[^/.]+\.ts$/.test(path))
    .flatMap((path) => {
      const owner = [ownerOf(path), 'sim'].find((name) => owners.has(name))
      if (owner === undefined) return []
      return { kind: 'sim', name: posix.basename(path, '.ts'), reason: `it covers ${owner}` }
    })
}

/** An interop program runs if a file that it owns or uses has changed, or a protocol that it covers. */
function selectInterop(repository: Repository, changed: readonly string[]): SelectedCheck[] {
  return repository.files
    .filter((path) => /^interop\/suites\/[^/.]+\.ts$/.test(path))
    .flatMap((program) => {
      const name = posix.basename(program, '.ts')
      const covered = declaredOwnersOf(repository.read(program)!) ?? []
      const used = readUsedFiles(repository, program)
      const cause = changed.find(
        (path) =>
          (path.startsWith('interop/suites/') && used.has(path)) ||
          path.startsWith(`interop/suites/${name}/`) ||
          covered.some((owner) => path.startsWith(`interop/${owner}/`)) ||
          (protocolFile.test(path) && covered.includes(ownerOf(path))),
      )
      return cause === undefined ? [] : { kind: 'interop', name, reason: `${cause} has changed` }
    })
}
