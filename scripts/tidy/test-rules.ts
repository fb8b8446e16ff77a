/** Rules about test files. */
import { posix } from 'node:path'
import { declaredOwnersOf, ownerOf } from '../testing/ownership.ts'
import { tierOf } from '../testing/tiers.ts'
import { isTestFile, type Problem, type Repository } from './repository.ts'
import { importsOf, packageOf } from './source-text.ts'

/**
 * Unit and system tests must run after a plain `npm ci`, which omits the peer dependencies of
 * `tools`. CI installs those before the system tests, which would not notice. Relative imports are followed.
 */
export function checkTestImports(repository: Repository): Problem[] {
  const omitted = findOmittedPackages(repository)
  const pending = repository.files.filter(
    (path) => path.endsWith('.test.ts') && ['unit', 'system'].includes(tierOf(path)),
  )
  const testOf = new Map(pending.map((path) => [path, path]))
  const problems: Problem[] = []
  for (const path of pending) {
    for (const { specifier, isTypeOnly } of importsOf(repository.read(path) ?? '')) {
      if (isTypeOnly) continue
      const name = packageOf(specifier)
      if (name !== undefined && omitted.has(name))
        problems.push(`${testOf.get(path)} needs ${name} through ${path}, but npm ci omits it`)
      const next = posix.join(posix.dirname(path), specifier)
      if (!specifier.startsWith('.') || testOf.has(next)) continue
      testOf.set(next, testOf.get(path)!)
      pending.push(next)
    }
  }
  return problems
}

/** The lockfile marks the packages that only peer dependencies need. */
function findOmittedPackages(repository: Repository): ReadonlySet<string> {
  const { packages = {} } = JSON.parse(repository.read('package-lock.json') ?? '{}') as {
    readonly packages?: Readonly<Record<string, { readonly peer?: boolean }>>
  }
  const names = Object.keys(packages)
    .filter((path) => packages[path]!.peer === true)
    .map((path) => path.slice('node_modules/'.length))
  return new Set(names)
}

/** Slow tests here, and the interop programs, start several packages. */
const spansPackages = /^(packages\/product\/(server|settee)|examples\/shop|releases)\/.*\.test\.ts$/
const interopProgram = /^interop\/suites\/[^/.]+\.ts$/

/** A check that spans packages names those whose changes `.ci/run --changed` runs it for. */
export function checkTestOwners(repository: Repository): Problem[] {
  const javaProjects = repository.files.flatMap(
    (path) => /^interop\/(java\/[^/]+)\//.exec(path)?.[1] ?? [],
  )
  const known = new Set([...repository.files.map(ownerOf), ...javaProjects])
  return repository.files
    .filter((path) => path.endsWith('.ts') && !/\/(templates|fixtures)\//.test(path))
    .flatMap((path) => {
      const source = repository.read(path)!
      const owners = declaredOwnersOf(source)
      if (owners !== undefined) {
        const unknown = owners.filter((name) => !known.has(name))
        return unknown.map((name) => `${path} covers "${name}", which does not exist`)
      }
      const needsOwners = interopProgram.test(path)
        ? !/export const (needsClones|isLongOnly) = true/.test(source)
        : spansPackages.test(path) && tierOf(path) !== 'unit'
      return needsOwners ? [`${path} names no owners`] : []
    })
}

/** A chain of calls from the definition of a control plane to `.start(`. */
const directStart =
  /\b(createControlPlane\(|createApp\(\{ name: 'settee').*(\n\s*\.use\(.*)*\s*\.start\(/
const ownUntil = /\bfunction until\b|\bconst until = (async )?[(<]/
/** The fixtures themselves, programs that a test spawns, and tests of the defaults of a release. */
const needsNoFixtures =
  /^(tools\/test-support|scripts)\/|\/(templates|fixtures)\/|-process\.ts$|\/compat\.system\.test\.ts$/

/** Tests start control planes and poll with the shared fixtures. Only the usual forms are found. */
export function checkTestFixtures(repository: Repository): Problem[] {
  return repository.files
    .filter((path) => path.endsWith('.ts') && isTestFile(path) && !needsNoFixtures.test(path))
    .flatMap((path) => {
      const source = repository.read(path)!
      return [
        ...(directStart.test(source)
          ? [`${path} calls start() itself: use startControlPlane`]
          : []),
        ...(ownUntil.test(source) ? [`${path} defines its own until: use until or untilWith`] : []),
      ]
    })
}
