/** What the shop asks of a kind of database, whichever it is. */
import type { DatabaseName } from '../contracts.ts'

export type Row = Readonly<Record<string, unknown>>

/** One database a service, all of one kind. */
export interface DatabaseEngine {
  /** For the start table. */
  readonly description: string
  /** Creates the tables of AT mode and the barrier; empty where they do it themselves. */
  readonly ddl: readonly string[]
  urlOf(name: DatabaseName): string
  /** Runs SQL beside the services, for filling and checking. */
  query(name: DatabaseName, sql: string): Promise<readonly Row[]>
  close(): Promise<void>
}

/** The same server, another database. */
export function withDatabase(serverUrl: string, database: string): string {
  const url = new URL(serverUrl)
  url.pathname = `/${database}`
  return url.href
}
