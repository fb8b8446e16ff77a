/** What SQLite, PostgreSQL and MySQL each provide for the control plane's tables. */
import { isSetteeError, messageOf, type SetteeError } from '@settee/kit/internal'
import { tableError } from './errors.ts'

export type TableDialect = 'sqlite' | 'postgres' | 'mysql'

/**
 * Each purpose has a share of the connections, so a short `read` does not wait for a `write`, or
 * for a `search`, which is any read that may take long. An `archive` cannot use up the others' share.
 */
export type Purpose = 'read' | 'write' | 'search' | 'archive'

/** The time limit of one statement, and of the wait for a connection, in ms. */
export const timeLimitsMs: Readonly<Record<Purpose, number>> = {
  read: 10_000,
  write: 30_000,
  search: 30_000,
  archive: 10_000,
}

export interface TableAnswer {
  /** Convert a BIGINT with `Number`, because PostgreSQL returns it as a string. */
  readonly rows: readonly Readonly<Record<string, unknown>>[]
  /** The number of affected rows. */
  readonly count: number
}

export type TableValue = string | number | Uint8Array | null

/**
 * Runs one statement, which has a `?` for each value. Each distinct text stays prepared, so the
 * number of texts must be bounded.
 */
export type Query = (text: string, values?: readonly TableValue[]) => Promise<TableAnswer>

/** Repeats the first item, so that few prepared statements serve lists of all lengths. */
export function padToPowerOfTwo<Item>(items: readonly Item[]): Item[] {
  const length = 2 ** Math.ceil(Math.log2(items.length))
  return Array.from({ length }, (_, i) => items[i] ?? items[0]!)
}

export interface TableDatabase {
  readonly dialect: TableDialect
  /** The `?cluster=` name; empty for SQLite. */
  readonly cluster: string
  /** The file or address, without user and password. */
  readonly shown: string
  /** Identifies the connections, if other partitions use them too. */
  readonly pool?: object
  /** Whether it is certain, without opening anything, that no table was ever created. */
  isUnused(): boolean
  /** Whether the database has a problem that an incident of its own reports. */
  readonly isFailing?: boolean
  /**
   * Lends a connection. If `work` rejects, its open transaction is rolled back. If its first
   * statement finds an idle connection lost, it is repeated only if it is a SELECT or a BEGIN.
   *
   * @param isOptional keeps a failure from raising an incident of the database.
   */
  use<Result>(
    purpose: Purpose,
    work: (query: Query) => Promise<Result>,
    isOptional?: boolean,
  ): Promise<Result>
  /**
   * Like `checkServer`. It takes no lock.
   * @throws SETTEE_JOURNAL_NOT_LEADER unless the lease names this process now.
   */
  checkLeader(query: Query): Promise<void>
  /**
   * @param others have the same `pool`, and their journals are checked too.
   * @throws SETTEE_JOURNAL_TABLE_AWAY unless the server has the journal as this process knows it.
   */
  checkServer?(query: Query, others?: readonly TableDatabase[]): Promise<void>
  /** Skips `prepare` if another partition in this database is running it, or has just done so. */
  prepareOnce?(key: string, prepare: () => Promise<void>): Promise<void>
  /** Closes the connections when their work has ended. Later work opens and closes its own. */
  close(): Promise<void>
}

export type TableProblem = 'away' | 'full' | 'noTable' | 'denied' | 'damaged'

/** Returns the error for a statement that has failed. */
export function explainProblem(shown: string, problem: TableProblem, cause: unknown): SetteeError {
  const text = `the tables in ${shown} cannot be used: ${messageOf(cause)}`
  const options = { cause, details: { problem } }
  if (problem === 'away') return tableError('SETTEE_JOURNAL_TABLE_AWAY', text, options)
  if (problem === 'full')
    return tableError('SETTEE_JOURNAL_TABLE_FULL', `${text}; free disk space`, options)
  const remedy =
    problem === 'denied'
      ? 'grant the missing right to the user of the control plane, or correct its login'
      : 'bring back what is missing or damaged, or restore a backup (for a SQLite file, see settee repair)'
  return tableError('SETTEE_JOURNAL_TABLE_UNUSABLE', `${text}; ${remedy}`, options)
}

export function hasProblem(error: unknown, problem: TableProblem): boolean {
  return isSetteeError(error) && error.details?.['problem'] === problem
}
