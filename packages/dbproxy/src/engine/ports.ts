/**
 * Between the engine and its doors. A door has a {@link Session} for each of its clients, and gives
 * it connections to databases ({@link Link}); the engine knows neither a driver nor a protocol.
 *
 *     driver's API ─► door in the process ─┐                     ┌─► link: a connection of the pool
 *                                          ├─► Session ─► Shard ─┤
 *     socket ───────► door on the wire ────┘                     └─► link: a socket
 *
 * A statement of one shard is sent and answered by the door itself, as it is. All others come back
 * as a {@link Reader}, whose rows the links have made: the engine only orders, counts and drops them.
 */
import type { KeyType } from '../core/rules.ts'

export type DialectName = 'postgres' | 'mysql'

/** A value in the server's text form. */
export type Cell = string | null

export interface Statement {
  readonly text: string
  /** Of `$1`, `$2` … or of each `?`, in the door's own form. The engine adds only texts. */
  readonly values: readonly unknown[]
}

/** A statement of a client. */
export interface Call<Form> extends Statement {
  /** How the client wants rows: formats, parsers. Only links read it. */
  readonly form: Form
  /**
   * MySQL, when there are values: the text with them written in, which is safe under any sql_mode.
   * Statements that are rewritten have no parameters there.
   */
  inline?(): string
}

export interface Column {
  readonly name: string
  /** The OID in PostgreSQL, the code of the protocol in MySQL. */
  readonly type: number
  /** MySQL alone. */
  readonly flags?: number
  readonly decimals?: number
}

/** What a server says at the end of a statement. */
export interface Summary {
  /** PostgreSQL: the tag without its numbers, as `INSERT` or `CREATE TABLE`. */
  readonly command: string
  /** Rows that were changed, or returned; undefined when the tag of PostgreSQL has no number. */
  readonly count: number | undefined
  /** MySQL, in decimal digits. */
  readonly insertId?: string
  readonly warningCount?: number
  /** MySQL, as `Rows matched: 1  Changed: 1  Warnings: 0`. */
  readonly info?: string
}

/** The answer to a statement, in bounded memory: the server waits while nobody reads. */
export interface Reader<Row, Head = unknown> {
  /** The description of the columns for the client, in the door's form; undefined without rows. */
  readonly head: Head | undefined
  /** The next rows, about 1 MiB at most unless one is larger; none at the end. */
  read(): Promise<readonly Row[]>
  /** Known when `read` has given the end. */
  readonly summary: Summary
  /** Drops the rest, and resolves when its connections are free. Never rejects; needed after errors too. */
  close(): Promise<void>
}

/** A row of a link: `row` without the hidden columns, which are in `hidden`. */
export interface LinkRow<Row> {
  readonly row: Row
  readonly hidden: readonly Cell[]
  readonly sizeBytes: number
}

export interface LinkReader<Row, Head> extends Reader<LinkRow<Row>, Head> {
  readonly hiddenColumns: readonly Column[]
  /** The names of the other columns, joined: shards must agree on them. */
  readonly signature: string
}

/** One connection to one server. It is given one statement at a time. */
export interface Link<Form = unknown, Row = unknown, Head = unknown> {
  /** True once its connection has ended or cannot be trusted. */
  readonly isClosed: boolean
  /**
   * Runs a statement; resolves when its columns are known. Errors of the server, here or from `read`,
   * are Errors with `code` (the SQLSTATE in PostgreSQL) or `errno` (MySQL), as the drivers have them.
   *
   * @param shape undefined for a statement of the engine, all of whose columns are hidden and of
   *   which there may be several in one text for PostgreSQL. Else the last `hiddenCount` are.
   *   Hidden cells are texts, whatever the form says.
   */
  open(
    statement: Statement,
    shape: { readonly form: Form; readonly hiddenCount: number } | undefined,
  ): Promise<LinkReader<Row, Head>>
  /** @param isClean false when its session has state, so that nobody else may get it. */
  close(isClean: boolean): void
}

/** A database server: the primary of a shard, or a replica. */
export interface Server {
  /** For people, without secrets: `s1 (db2:5432/shop)`. */
  readonly name: string
  /** The Pool of `pg`, or the pool of `mysql2` with callbacks. */
  readonly pool: object
  /**
   * Runs texts in turn on one connection beside the pool, outside of any transaction, within 60 s.
   * @returns the rows of the last. @throws errors of the server, SETTEE_DBPROXY_UNAVAILABLE.
   */
  ask(...texts: readonly string[]): Promise<readonly (readonly Cell[])[]>
  /** A connection beside the pool for the caller alone. @param limitMs for each text; default 10 min. */
  connect(limitMs?: number): Promise<HeldConnection>
}

export interface HeldConnection {
  readonly run: (text: string) => Promise<readonly (readonly Cell[])[]>
  /** Ends it at once, and with it its transaction and locks. */
  close(): void
}

export interface Door<DoorLink> {
  /** A new connection, which is the session's until it closes it. */
  openLink(server: Server): Promise<DoorLink>
  /**
   * What a parameter means as a key, or as a LIMIT (`integer`): a text as the server would get it, a
   * number, a bigint or null; for `= ANY($1)` an array of them, or its text; else undefined.
   */
  readValue(value: unknown, type: KeyType): unknown
  /**
   * True in a process, where a statement belongs to the global transaction of its async context.
   * Says whether the pool is under `at()` or `xa()`, which then see to that.
   */
  isGoverned?(server: Server): boolean
}

export type Outcome<DoorLink, Row, Head> =
  /** The door sends the call itself, and tells an error to {@link Session.fail}. */
  | { readonly kind: 'pass'; readonly link: DoorLink }
  /** The door reads it to its end, or closes it. The session knows of its errors. */
  | { readonly kind: 'read'; readonly reader: Reader<Row, Head> }
  /** Several statements: the door runs them in turn, in PostgreSQL within `beginImplicit`. */
  | { readonly kind: 'many'; readonly texts: readonly string[] }

/** What a client takes for one connection. A door gives it one call at a time, to its end. */
export interface Session<Form, Row, Head, DoorLink extends Link<Form, Row, Head>> {
  /** The hot path: the link to pass a statement to, if that needs no wait. Else `run`. Never throws. */
  route(text: string, values: readonly unknown[]): DoorLink | undefined
  /** @throws errors of Settee and of servers; the session knows of them. */
  run(call: Call<Form>): Promise<Outcome<DoorLink, Row, Head>>
  /** A link that knows the tables of a statement, to describe or prepare it. */
  linkToDescribe(text: string): Promise<DoorLink>
  /** An error that the client gets, and the engine has not seen: it may end the transaction. */
  fail(error: unknown): void
  /** As the status of ReadyForQuery: idle, in a transaction, in one that has failed. */
  readonly status: 'I' | 'T' | 'E'
  /** MySQL. */
  readonly isAutocommit: boolean
  /** MySQL: another database is in use than that of the shards, and no rule holds there. */
  readonly isElsewhere: boolean
  /** PostgreSQL: what follows is one transaction, unless one is open or it says BEGIN itself. */
  beginImplicit(): void
  /** Commits that, or rolls it back when it has failed. */
  endImplicit(): Promise<void>
  /** Those that are open, the first shard's first: for a cancel. */
  readonly links: readonly DoorLink[]
  /** Gives up transaction, state and links, at any time. Afterwards the session is as new. */
  reset(): void
}
