/**
 * The interfaces between the engine and its frontends. A frontend has a {@link Session} for each
 * client, and supplies the session with database connections ({@link Link}). The engine does not
 * depend on any driver or protocol.
 *
 *     driver's API ─► in-process frontend ─┐                     ┌─► Link: a pooled connection
 *                                          ├─► Session ─► Shard ─┤
 *     socket ───────► wire frontend ───────┘                     └─► Link: a socket
 *
 * The frontend itself forwards a single-shard statement and its result unchanged. All other results
 * come back as a {@link Reader}. The connections create the reader's rows; the engine only orders,
 * counts and drops rows.
 */
import type { Resource } from '@settee/tx/internal/resource'
import type { KeyType } from '../core/rules.ts'
import type { Cell, Link, LinkReader, RoutedSession } from '../routed/ports.ts'
export type { Call, Cell, CellSource, Column, Link, LinkReader, LinkRow } from '../routed/ports.ts'
export type { Reader, RouteOutcome as Outcome, Statement, Summary } from '../routed/ports.ts'

export type DialectName = 'postgres' | 'mysql'

/** A database server: the primary of a shard, or a replica. */
export interface Server {
  /** The name for messages, without secrets: `s1 (db2:5432/shop)`. */
  readonly name: string
  /** The Pool of `pg`, or the pool of `mysql2` with callbacks. */
  readonly pool: object
  /**
   * Runs the texts in order on one connection outside the pool, without a transaction, within 60 s.
   * @returns the rows of the last text that is not `COMMIT`.
   * @throws errors of the server, SETTEE_DBPROXY_UNAVAILABLE.
   */
  runQuery(...texts: readonly string[]): Promise<readonly (readonly Cell[])[]>
  /**
   * Opens a dedicated connection outside the pool.
   * @param limitMs the timeout for each text. Default 10 min.
   */
  connect(limitMs?: number): Promise<HeldConnection>
}

export interface HeldConnection {
  readonly run: (text: string) => Promise<readonly (readonly Cell[])[]>
  /** Closes the connection immediately, which ends its transaction and releases its locks. */
  close(): void
}

/** Sends several statements to a MySQL server in one write. None of them may return rows. */
export interface Pipeline {
  /**
   * Sends the statement in front of the next one. The server runs that one even if the deferred
   * statement fails; its result is then replaced by the error, and the connection is closed.
   */
  defer(text: string): void
  readonly hasDeferred: boolean
  /** Runs the deferred statement now, if there is one. */
  runDeferred(): Promise<void>
  /** The server stops at the first error. The texts must contain no SQL of a client. */
  runAll(texts: readonly string[]): Promise<{ readonly isInTransaction: boolean }>
}

export interface Frontend<FrontendLink> {
  /** Opens a connection. The session owns the connection and closes it. */
  openLink(server: Server): Promise<FrontendLink>
  pipelineOf?(link: FrontendLink): Pipeline | undefined
  /**
   * Reads a parameter as a shard key, or as a LIMIT (with the type `integer`). Returns a number, a
   * bigint, null, or the text that the server would receive. For `= ANY($1)`, returns an array of
   * such values, or the array's text. Returns undefined for any other value.
   */
  readValue(value: unknown, type: KeyType): unknown
  /**
   * Whether the server's pool is wrapped by `at()` or `xa()`, which then handle global
   * transactions. Only in-process frontends define this method, because only in an application does
   * a statement join the global transaction of its async context.
   */
  isIntercepted?(server: Server): boolean
  /** Set for the clients of a proxy that may join global transactions. */
  readonly joins?: Joins | undefined
}

export type BranchMode = 'at' | 'xa'

/** The global transaction that a client of the proxy has joined. */
export interface Joined {
  readonly xid: string
  readonly mode: BranchMode
  readonly joins: Joins
}

export interface Joins {
  /** The modes that clients may use. The first is the default. */
  readonly modes: readonly BranchMode[]
  /** Whether the global transaction still accepts branches. */
  isOpen(xid: string): Promise<boolean>
  /** Until the returned function has resolved, the global transaction can only roll back. */
  holdCommit(xid: string): Promise<() => Promise<void>>
  /** Puts an open local transaction that has not written under AT mode. */
  openAt(
    xid: string,
    connection: { readonly shard: number; readonly server: Server; readonly link: Link },
    local: Ending,
  ): Promise<AtBranch>
}

/** Ends a local transaction. */
export interface Ending {
  commit(): Promise<void>
  /** Rejects if the connection cannot be used again. */
  rollback(): Promise<void>
}

/** AT mode on one server. */
export interface AtDatabase {
  readonly resource: Resource
  openBranch(xid: string, link: Link, local: Ending): Promise<AtBranch>
}

/** A local transaction under AT mode. */
export interface AtBranch {
  /**
   * Like `Link.open`, but records what is needed to undo the statement. Returns undefined for a
   * statement that changes and locks no rows, which the caller must then send itself.
   */
  run(...args: Parameters<Link['open']>): Promise<LinkReader<unknown, unknown> | undefined>
  /** Registers the branch, writes its undo log and commits. */
  commit(): Promise<void>
}

/**
 * What a client sees as one connection. A frontend must finish each call before it makes the next.
 */
export interface Session<
  Form,
  Row,
  Head,
  FrontendLink extends Link<Form, Row, Head>,
> extends RoutedSession<Form, Row, Head, FrontendLink> {
  /**
   * MySQL: whether the client has selected a database other than the sharded database, so that no
   * rule applies.
   */
  readonly usesOtherDatabase: boolean
  /**
   * Returns the connection to the first shard's primary. If a transaction is open, the connection
   * joins it.
   */
  linkToFirst(): Promise<FrontendLink>
  /** Whether any word of the text names a table that has rows outside the first shard. */
  namesShardedTable(text: string): Promise<boolean>
}
