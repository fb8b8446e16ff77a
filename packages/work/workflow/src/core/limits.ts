/** The limits of one generation of a workflow. Each leaves room for clean-up and compensation. */
export interface Limits {
  /** Steps, sleeps, waits, children and signals. */
  readonly maxOperations: number
  /** The operations that may follow after the code was told about `maxOperations`. */
  readonly reservedOperations: number
  /** The characters of all entries. Beyond it, only small results are stored. */
  readonly maxLength: number
  /** Further steps wait for their turn. */
  readonly maxRunningSteps: number
  /** A worker does not keep a shorter history while it waits, because a replay is cheaper. */
  readonly minCachedEntries: number
}

export const defaultLimits: Limits = {
  maxOperations: 100_000,
  reservedOperations: 1000,
  maxLength: 80 * 2 ** 20,
  maxRunningSteps: 100,
  minCachedEntries: 40,
}
