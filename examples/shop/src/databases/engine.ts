/** The interface that the shop needs from each kind of database. */
import type { DatabaseName } from '../contracts.ts'

export type Row = Readonly<Record<string, unknown>>

/** One database per service, all of the same kind. */
export interface DatabaseEngine {
  /** Shown in the table that is printed at startup. */
  readonly description: string
  readonly dialect: 'sqlite' | 'postgres' | 'mysql'
  /**
   * Statements that create the undo log and barrier tables. Empty if they are created
   * automatically.
   */
  readonly ddl: readonly string[]
  urlOf(name: DatabaseName): string
  /** Runs SQL directly, for seeding and audits. */
  query(name: DatabaseName, sql: string): Promise<readonly Row[]>
  close(): Promise<void>
}

/** Returns the URL of another database on the same server. */
export function withDatabase(serverUrl: string, database: string): string {
  const url = new URL(serverUrl)
  url.pathname = `/${database}`
  return url.href
}
