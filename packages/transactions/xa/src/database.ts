/**
 * The database operations that the XA protocol (resource.ts) uses. Any method may reject, whether
 * or not it took effect.
 */
import type { Long } from '@settee/wire/internal'

export interface XaBranch {
  readonly xid: string
  readonly branchId: Long
  /**
   * MySQL only: the XA id under which the work started, if it started before the global transaction
   * had an xid.
   */
  readonly alias?: string | undefined
}

/**
 * The value in a branch's proof row. The first transaction that writes the row decides the value.
 */
export type Ending = 'committed' | 'rolled back'

export interface PreparedBranch extends XaBranch {
  readonly ageMs: number
}

export interface ProofRow {
  readonly id: string
  readonly name: string
}

/** An open local transaction, on a connection of the application. */
export interface XaWork {
  /**
   * Writes the proof row `committed` in the work's transaction, then prepares it so that any
   * connection can end it. Rejects if the branch already has a row.
   *
   * @returns false, with nothing prepared, if the transaction is read-only.
   */
  prepare(branch: XaBranch): Promise<boolean>
  /** Rolls the work back unless it is prepared. Never rejects. */
  discard(): Promise<void>
}

/** A database, accessed through connections that are separate from the application's pool. */
export interface XaDatabase {
  /**
   * Ends a prepared branch. Returns false if the database has no such branch that this connection
   * can end.
   *
   * @param hasProof false if the client may have written no proof row, as is the case for Java
   *   clients. Default true.
   */
  end(branch: XaBranch, ending: Ending, hasProof?: boolean): Promise<boolean>
  /**
   * Commits a proof row for the branch, unless it already has one.
   *
   * @returns the row's value; undefined while an open or prepared transaction has locked the row.
   */
  claim(branch: XaBranch, ending: Ending): Promise<Ending | undefined>
  /** Returns the value of the branch's committed proof row; undefined if there is none. */
  read(branch: XaBranch): Promise<Ending | undefined>
  /**
   * Whether the branch is prepared. True even while the connection that prepared the branch still
   * holds it.
   */
  isPrepared(branch: XaBranch): Promise<boolean>
  /** Lists this database's prepared branches that have ids in Seata's format. */
  listPrepared(): Promise<readonly PreparedBranch[]>
  /** Lists proof rows older than `days`, the oldest first. */
  listExpired(days: number, limit: number, offset: number): Promise<readonly ProofRow[]>
  forget(ids: readonly string[]): Promise<void>
  close(): Promise<void>
}
