/** How an adapter tells AT mode the end and the result of a read that the driver sends unchanged. */

export interface ReadResult {
  /** The names of the columns. */
  readonly names: readonly string[]
  /** Arrays, or objects with those names. */
  readonly rows: readonly unknown[]
}

/** Call it when the read has ended, with its result if that is complete. */
export interface EndRead {
  (result?: ReadResult): void
  /** Whether the result is of any use. */
  needsRows?: boolean
}

/** A result with more rows is of no use. */
export const maxReadRows = 1000

/** Describes the rows that a driver has returned. Returns undefined if they are something else. */
export function readResultOf(rows: unknown, names: unknown): ReadResult | undefined {
  const isResult = Array.isArray(rows) && Array.isArray(names)
  return isResult && names.every((one) => typeof one === 'string') ? { rows, names } : undefined
}
