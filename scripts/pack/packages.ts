/** The published packages of this checkout. Git is not asked, because an image is built without it. */
import { globSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { workspacesOf, type Repository, type Workspace } from '../tidy/repository.ts'
import { rootDirectory } from '../tool.ts'

export function readPackages(): Workspace[] {
  return packagesOf(openManifests())
}

/** A repository that lists only the manifests of the packages. */
export function openManifests(root: string = rootDirectory): Repository {
  const manifests = globSync('packages/*/*/package.json', { cwd: root })
  return {
    files: manifests.map((path) => path.replaceAll(sep, '/')).toSorted(),
    read: (path) => readFileSync(join(root, path), 'utf8'),
  }
}

export function packagesOf(repository: Repository): Workspace[] {
  return workspacesOf(repository).filter(({ directory }) => directory.startsWith('packages/'))
}

/** The compiled entry points of a package: `[specifier, path in the package]`. */
export function builtEntriesOf({ manifest }: Workspace): [specifier: string, path: string][] {
  return Object.entries(manifest.exports ?? {}).flatMap(([key, target]) =>
    target['default'] === undefined ? [] : [[manifest.name + key.slice(1), target['default']]],
  )
}
