/** The interface of the store for data that has left the replicated state. */

/** Three integers from 0 to `Number.MAX_SAFE_INTEGER`. */
export interface RowKey {
  readonly owner: number
  readonly part: number
  /**
   * Unique to the write. Choose it at random: epochs and journal indexes repeat after a restore or
   * a repair, while rows that were written with them may remain.
   */
  readonly writeId: number
}

export interface StoredRow extends RowKey {
  readonly bytes: Uint8Array
}

export type RowContent = Uint8Array | 'missing' | 'damaged'

/**
 * Immutable rows of any size, each with a checksum. Only the leader uses the store. A call rejects
 * if the store cannot be reached or read, or with SETTEE_JOURNAL_NOT_LEADER; neither is ever
 * reported as a missing row.
 */
export interface RowStore {
  /** See `Tables.isFailing`. */
  readonly isFailing?: boolean
  /**
   * Stores all rows or none, and resolves when they are durable. After a rejection they may still
   * appear. A key that exists is an error, so a retry needs a new `writeId`.
   */
  put(rows: readonly StoredRow[]): Promise<void>
  /** Returns the content for each key, in the same order. */
  get(keys: readonly RowKey[]): Promise<RowContent[]>
  /** Returns up to `limit` keys that follow `after`, in ascending order. Fewer mean the end. */
  scan(after: RowKey | undefined, limit: number): Promise<RowKey[]>
  /**
   * Reports that the applied state does not refer to these rows, and that no command in flight
   * will. The store may remove them later, or forget the request; `scan` lists them until they are
   * gone.
   */
  remove(keys: readonly RowKey[]): Promise<void>
}

export function compareRowKeys(left: RowKey, right: RowKey): number {
  return left.owner - right.owner || left.part - right.part || left.writeId - right.writeId
}

export function formatRowKey({ owner, part, writeId }: RowKey): string {
  return `${owner}/${part}/${writeId}`
}
