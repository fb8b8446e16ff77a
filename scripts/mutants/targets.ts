/** Reads the `mutants.json` of each package: what `npm run mutants` changes there, and exceptions. */
import { globSync, readFileSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { rootDirectory } from '../tool.ts'
import type { Mutant } from './draw.ts'

/** The options of one name of `npm run mutants -- NAME`. A package without any has the defaults. */
export interface Target {
  /** Whether a run without names includes it. */
  readonly isDefault?: boolean
  /** A regular expression for the paths of the mutated files and their tests. Default: `src/core/`. */
  readonly core?: string
  /** Test files of other packages that also count, from the root of the repository. */
  readonly moreTests?: readonly string[]
  /** For a target that spans packages: all its files and tests, from the root of the repository. */
  readonly files?: readonly string[]
  readonly tests?: readonly string[]
}

/** A surviving mutant that no test can detect. In the file, `file` is relative to the package. */
export interface AcceptedSurvivor extends Pick<Mutant, 'file' | 'before' | 'after'> {
  readonly reason: string
}

/** The tests must detect at least 90 % of the mutants. */
export function maxSurvivorsOf(mutantCount: number): number {
  return Math.floor(mutantCount / 10)
}

interface MutantsFile {
  readonly targets?: Readonly<Record<string, Target>>
  readonly accepted?: readonly AcceptedSurvivor[]
}

const files = globSync('packages/*/*/mutants.json', { cwd: rootDirectory })
  .toSorted()
  .map((path) => {
    const content = JSON.parse(readFileSync(join(rootDirectory, path), 'utf8')) as MutantsFile
    return { directory: dirname(path).replaceAll(sep, '/'), ...content }
  })

export const targets: ReadonlyMap<string, Target> = new Map(
  files.flatMap((file) => Object.entries(file.targets ?? {})),
)

export const acceptedSurvivors: readonly AcceptedSurvivor[] = files.flatMap(
  ({ directory, accepted = [] }) =>
    accepted.map((one) => ({ ...one, file: `${directory}/${one.file}` })),
)
