/** Rules about test files. */
import { posix } from 'node:path'
import { tierOf } from '../testing/tiers.ts'
import { isTestFile, type Problem, type Repository } from './repository.ts'
import { packageOf, parseSource } from './source-text.ts'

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
    for (const { specifier, isTypeOnly } of parseSource(repository, path).imports) {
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

/** A chain of calls from the definition of a control plane to `.start(`. */
const directStart =
  /\b(createControlPlane\(|createApp\(\{ name: 'settee').*(\n\s*\.use\(.*)*\s*\.start\(/
const ownUntil = /\bfunction until\b|\bconst until = (async )?[(<]/
/** The fixtures themselves, and programs that a test spawns. */
const needsNoFixtures = /^(tools\/test-support|scripts)\/|\/(templates|fixtures)\/|-process\.ts$/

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
