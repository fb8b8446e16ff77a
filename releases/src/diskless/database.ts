/** What the fixture needs from PostgreSQL and MySQL alike. */
import type { transactions } from 'settee'

export type Tx = ReturnType<typeof transactions>
export type Rows = Record<string, unknown>[]

/** The schema of the control plane. In MySQL that is a database. */
export const journalSchema = 'control'

/** One connection of the application, in AT mode. */
export interface AtSession extends AsyncDisposable {
  query(sql: string, values?: string[]): Promise<unknown>
}

export interface Database {
  readonly kind: 'postgres' | 'mysql'
  readonly journalUrl: string
  /** Runs statements in the application's database, without AT mode. */
  query(sql: string): Promise<Rows>
  /** Resolves with the SQL for what {@link dumpBank} leaves out, such as triggers. */
  createBank(): Promise<string>
  dumpBank(): Promise<string>
  dumpJournal(): Promise<string>
  connect(tx: Tx, options: { readonly resourceId?: string }): Promise<AtSession>
  /** Statements whose undo logs have the forms that only this database has. */
  listWrites(round: string): readonly string[]
  /** The texts by which the undo logs of each round show these forms. */
  readonly undoTexts: readonly string[]
}
