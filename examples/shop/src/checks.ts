/** The results that the parts of the audit contribute to its table. */

export type Check = readonly [name: string, value: string, holds: boolean]

export interface CheckResults {
  readonly checks: readonly Check[]
  /** Fields for the JSON summary. */
  readonly counts: Readonly<Record<string, number>>
}

/** A check that holds if `wrong` is empty, and otherwise lists its elements after the value. */
export function checkNone(name: string, value: number | string, wrong: readonly string[]): Check {
  return [name, [value, ...wrong].join(', '), wrong.length === 0]
}
