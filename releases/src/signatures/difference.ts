/** What the rules that compare two types share. */
import type { Type } from 'typescript/sync'
import type { TypeReader } from './type-reader.ts'

/**
 * An `input` goes from the program to Settee, as an argument or the result of a callback. An
 * `output` goes from Settee to the program, as a result or the argument of a callback.
 */
export type Direction = 'input' | 'output'

export interface Pair {
  readonly released: Type
  readonly current: Type
  readonly direction: Direction
}

export interface Difference {
  /** The way from the compared type to the change, such as `(options).retry.limit`. */
  readonly path: string
  /** All paths to one change share this object. The text costs time, and is often not needed. */
  readonly cause: { describe(): string }
}

export interface Comparer {
  readonly types: TypeReader
  compare(released: Type, current: Type, direction: Direction): readonly Difference[]
}

export function reverse(direction: Direction): Direction {
  return direction === 'input' ? 'output' : 'input'
}

export function differ(describe: () => string): Difference[] {
  return [{ path: '', cause: { describe } }]
}

export function describeChange(types: TypeReader, { released, current }: Pair): Difference[] {
  return differ(() => `was ${types.format(released)} and is ${types.format(current)}`)
}

export function below(step: string, differences: readonly Difference[]): Difference[] {
  return differences.map(({ path, cause }) => ({ path: step + path, cause }))
}

/** Nothing if one candidate matches, and otherwise the differences of the closest one. */
export function findClosest<Candidate>(
  candidates: readonly Candidate[],
  compare: (candidate: Candidate) => readonly Difference[],
): readonly Difference[] {
  let closest: readonly Difference[] | undefined
  for (const candidate of candidates) {
    const differences = compare(candidate)
    if (differences.length === 0) return differences
    if (closest === undefined || differences.length < closest.length) closest = differences
  }
  return closest ?? differ(() => 'is removed')
}

/** For a type whose direction is unknown. */
export function compareEitherWay(
  comparer: Comparer,
  released: Type,
  current: Type,
): readonly Difference[] {
  return findClosest(['output', 'input'] as const, (direction) =>
    comparer.compare(released, current, direction),
  )
}
