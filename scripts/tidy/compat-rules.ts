/** The rule that keeps the names of earlier releases at the edge of each package. */
import { posix } from 'node:path'
import { packagesOf } from '../pack/packages.ts'
import {
  codeFiles,
  isAliasFile,
  isTestFile,
  type Problem,
  type Repository,
  type Workspace,
} from './repository.ts'
import { importsOf } from './source-text.ts'

/** Compatibility code is in `compat/`, only entry points import it, and bundlers do not drop it. */
export function checkCompatCode(repository: Repository): Problem[] {
  return packagesOf(repository).flatMap((workspace) =>
    codeFiles(repository, workspace.directory)
      .filter((path) => !isTestFile(path) && !isAliasFile(path))
      .flatMap((path) => checkFile(workspace, path, repository.read(path)!)),
  )
}

function checkFile({ directory, manifest }: Workspace, path: string, source: string): Problem[] {
  if (/\/(compat|deprecated)\.ts$/.test(path)) return [`${path} belongs in the folder compat/`]
  const isEntryPoint = Object.values(manifest.exports ?? {}).some(
    (target) => posix.join(directory, target['@settee/source'] ?? '') === path,
  )
  return importsOf(source).flatMap(({ specifier }) => {
    const target = posix.join(posix.dirname(path), specifier)
    if (!isAliasFile(target)) return []
    if (!isEntryPoint) return `${path} imports ${specifier}, which only an entry point may import`
    if (!source.includes(`import '${specifier}'`)) return []
    // A bundler skips an entry point without side effects, together with its bare imports.
    return [path, target]
      .map((file) => posix.relative(directory, file).replace(/^src(.*)ts$/, './*$1*'))
      .filter((pattern) => !(manifest.sideEffects || []).includes(pattern))
      .map((pattern) => `${directory}/package.json must list "${pattern}" in sideEffects`)
  })
}
