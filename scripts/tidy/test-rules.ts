/** Rules about test files. */
import { posix } from 'node:path'
import { tierOf } from '../testing/tiers.ts'
import type { Problem, Repository } from './repository.ts'
import { importsOf, packageOf } from './source-text.ts'

/**
 * Unit and system tests must run after a plain `npm ci`, which omits the peer dependencies of
 * `tools`. CI installs those first, so its test runs would not notice. Relative imports are followed.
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
