/**
 * The interface between a PostgreSQL adapter and a mode (AT or XA), which turns statements into
 * branches.
 */
import type { Conflict, ConflictRetry, Outcome } from '../lock-conflict.ts'
import type { SeesOutsideWrites } from '../outside-writes.ts'
import type { EndRead } from '../read-result.ts'
import type { Watched } from '../watch-statement.ts'
import type { Connection, PgClient, PgQuery, PgResult } from './pg-driver.ts'

/** The outcome of a statement; undefined if the driver should send it unchanged. */
export type Handled = Outcome<PgResult> | undefined

/**
 * A statement's plan. Adapters know only the kinds `PASS` (unchanged) and `MANY` (multi-statement).
 */
interface PlanKind {
  readonly kind: string
}

/** Receives what the adapter must call when a read that it sends unchanged has ended. */
export type OnRead = (end: EndRead) => void

/** A mode on one connection. `AtClient` documents the members. */
export interface ClientMode extends Watched {
  readonly isOpen: boolean
  readonly conflict?: Conflict | undefined
  readonly failure?: Error | undefined
  planOf(text: string, xid?: string): PlanKind | Promise<PlanKind>
  handle(
    query: PgQuery,
    xid: string | undefined,
    options?: { readonly isPooled?: boolean; readonly plan?: PlanKind; readonly onRead?: OnRead },
  ): Promise<Handled>
  checkReads(text: unknown, xid: string | undefined): Promise<void>
  /** Whether a statement can run without the mode seeing it or its result. Default: never. */
  ignores?(text: string, xid: string | undefined): Promise<boolean>
  /**
   * Runs a `COPY … FROM STDIN` whose data comes from the application's stream. That stream ends with
   * the outcome of this call. Without this method, the mode sees the stream in {@link checkReads}.
   * @param send sends the statement and its data, and settles when the server is ready again. It can
   *   be called only once, because the data is not kept.
   */
  runCopy?(text: string, xid: string | undefined, send: () => Promise<void>): Promise<void>
  fail(error: Error): void
  /** The application has released the connection with an open transaction. ROLLBACK follows. */
  noteRelease?(): void
}

/** A mode on a connection of `postgres`. */
export interface SqlClientMode extends ClientMode {
  /** Rolls back the local transaction, if one is open. */
  rollBack(error: unknown): Promise<void>
}

/** A mode on one database, used through `postgres`. */
export interface SqlMode extends PgMode, SeesOutsideWrites {
  readonly openClient: (session: PgClient) => SqlClientMode
  /**
   * Whether the driver may send a statement of a global transaction unchanged, on any connection.
   * @throws SETTEE_TX_UNSUPPORTED_SQL for a statement that cannot run on a pool.
   */
  readonly passesOnPool: (pool: Connection, query: PgQuery, onRead: OnRead) => Promise<boolean>
}

/** A mode on one database. */
export interface PgMode extends ConflictRetry, Watched {
  /** @param session runs statements on the connection, bypassing the interception. */
  readonly openClient: (session: PgClient) => ClientMode
}
