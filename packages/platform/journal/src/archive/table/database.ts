/** The archive's use of the control plane's tables. */
import type { TableAnswer } from '../../tables/database.ts'
import type { Tables } from '../../tables/tables.ts'

export type Row = TableAnswer['rows'][number]
export type SqlValue = string | number | Uint8Array | null
/** Runs one statement, whose text has a `?` for each value. */
export type Query = (text: string, values?: readonly SqlValue[]) => Promise<readonly Row[]>

export interface ArchiveDatabase {
  readonly tables: Tables
  readonly dialect: Tables['dialect']
  readonly cluster: string
  /** Only for reading. */
  readonly query: Query
  /** @param partitions see `Tables.transaction`. */
  transaction<Result>(
    work: (query: Query) => Promise<Result>,
    partitions?: readonly Tables[],
  ): Promise<Result>
}

export function createDatabase(tables: Tables): ArchiveDatabase {
  return {
    tables,
    dialect: tables.dialect,
    cluster: tables.cluster,
    query: async (text, values) => (await tables.query('search', text, values)).rows,
    transaction: (work, partitions = []) =>
      tables.transaction(
        (query) => work(async (text, values) => (await query(text, values)).rows),
        { purpose: 'archive', partitions },
      ),
  }
}
