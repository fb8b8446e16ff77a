/** The entry points of the published packages, and what they export. */
import { posix } from 'node:path'
import { Declarations, type Declaration } from '../../releases/src/names/declarations.ts'
import { supportedEntries } from '../pack/supported-entries.ts'
import { workspacesOf, type Repository } from '../tidy/repository.ts'

export interface EntryPoint {
  /** Such as `@settee/rpc/java` or `settee/rpc/java`. */
  readonly specifier: string
  /** The source file, from the root of the repository. */
  readonly file: string
}

export interface PublicApi {
  readonly entryPoints: readonly EntryPoint[]
  /** The declarations behind each export of an entry point, by the exported name. */
  exportsOf(entryPoint: EntryPoint): ReadonlyMap<string, readonly Declaration[]>
}

export function readPublicApi(repository: Repository): PublicApi {
  const entryPoints = workspacesOf(repository)
    .filter(({ directory }) => directory.startsWith('packages/'))
    .flatMap(({ directory, manifest }) =>
      Object.entries(manifest.exports ?? {}).flatMap(([key, target]) => {
        const source = target['@settee/source']
        if (source === undefined) return []
        return { specifier: manifest.name + key.slice(1), file: posix.join(directory, source) }
      }),
    )
  const files = new Map(entryPoints.map(({ specifier, file }) => [specifier, file]))
  const declarations = new Declarations(files, (file) => repository.read(file) ?? '')
  return { entryPoints, exportsOf: ({ file }) => declarations.exportsOf(file) }
}

/** Whether only Settee's own packages may import the entry point, such as `@settee/rpc/internal`. */
export function isInternalEntry(specifier: string): boolean {
  return /^@settee\/[^/]+\/internal(\/|$)/.test(specifier)
}

/** The sentence that describes a supported entry point; undefined for any other. */
export function summaryOf(specifier: string): string | undefined {
  const name = specifier.replace(/^@/, '')
  return Object.hasOwn(supportedEntries, name) ? supportedEntries[name] : undefined
}

export function listSupportedEntries({ entryPoints }: PublicApi): EntryPoint[] {
  return Object.keys(supportedEntries).flatMap((name) =>
    entryPoints.filter(({ specifier }) => specifier === name),
  )
}
