/**
 * The interface between a routed connection, which is a driver's object without a socket, and the
 * engine that decides on which servers its statements run.
 */

/** A value in the server's text form. */
export type Cell = string | null

export interface Statement {
  readonly text: string
  /**
   * The values of `$1`, `$2` … or of each `?`, as the caller passed them. The engine adds only
   * strings.
   */
  readonly values: readonly unknown[]
}

/** A statement of a client. */
export interface Call<Form> extends Statement {
  /** The client's row formats and parsers. Only the shard connections ({@link Link}) read them. */
  readonly form: Form
}

export interface Column {
  readonly name: string
  /** The type OID in PostgreSQL, or the protocol's type code in MySQL. */
  readonly type: number
  /** MySQL only. */
  readonly flags?: number
  readonly decimals?: number
}

/** The server's summary at the end of a statement. */
export interface Summary {
  /** PostgreSQL only: the command tag without its numbers, such as `INSERT` or `CREATE TABLE`. */
  readonly command: string
  /**
   * The number of rows that were changed or returned; undefined if PostgreSQL's command tag has no
   * number.
   */
  readonly count: number | undefined
  /** MySQL only: the first generated key, in decimal digits. */
  readonly insertId?: string
  readonly warningCount?: number
  /** MySQL only: the server's info text, such as `Rows matched: 1  Changed: 1  Warnings: 0`. */
  readonly info?: string
}

/**
 * The result of a statement, in bounded memory: the server is paused while the rows are not read.
 */
export interface Reader<Row, Head = unknown> {
  /** The description of the columns for the client, in the caller's form; undefined without rows. */
  readonly head: Head | undefined
  /** The next rows: at most about 1 MiB, unless a single row is larger. Empty at the end. */
  read(): Promise<readonly Row[]>
  /** Valid once `read` has returned no more rows. */
  readonly summary: Summary
  /**
   * Discards the remaining rows, and resolves when the connections are free. Never rejects. Call it
   * after errors too.
   */
  close(): Promise<void>
}

/**
 * A row from a shard connection. `row` has the visible columns, and `hidden` has the hidden
 * columns.
 */
export interface LinkRow<Row> {
  readonly row: Row
  readonly hidden: readonly Cell[]
  readonly sizeBytes: number
}

export interface LinkReader<Row, Head> extends Reader<LinkRow<Row>, Head> {
  readonly hiddenColumns: readonly Column[]
  /** The names of the visible columns, joined. They must be the same on all shards. */
  readonly signature: string
  /** MySQL: the number of decimals of each visible column. */
  readonly scales?: readonly number[]
  /** Builds a row for the client. The result must have been opened with `isPartial`. */
  assemble?(sources: readonly CellSource<Row>[]): Row
}

/** A decimal number, NULL, or a partial row whose visible cell at the same position is copied. */
export type CellSource<Row> = string | null | LinkRow<Row>

export interface RowShape<Form> {
  readonly form: Form
  readonly hiddenCount: number
  /** The rows are only input for {@link LinkReader.assemble}, and do not reach the client. */
  readonly isPartial?: boolean
}

/** A link is one connection to one server, such as a shard. It runs one statement at a time. */
export interface Link<Form = unknown, Row = unknown, Head = unknown> {
  /** True once its connection has ended or cannot be trusted. */
  readonly isClosed: boolean
  /** Whether a statement has been sent, and has not ended. */
  readonly isBusy: boolean
  /** The process id (PostgreSQL) or connection id (MySQL) that the server sent at the login. */
  readonly backendId: number
  /**
   * Runs a statement; resolves when its columns are known. Server errors, here or from `read`, are
   * the drivers' Errors, with `code` (the SQLSTATE in PostgreSQL) or `errno` (MySQL).
   *
   * @param shape undefined for an internal statement of the engine: all of its columns are hidden,
   *   and in PostgreSQL its text may contain several statements. Otherwise the last `hiddenCount`
   *   columns are hidden. Hidden cells are always text, regardless of `form`.
   */
  open(statement: Statement, shape: RowShape<Form> | undefined): Promise<LinkReader<Row, Head>>
  /** @param isClean false if the session has state, so that the connection must not be reused. */
  close(isClean: boolean): void
}

export type RouteOutcome<OwnLink, Row, Head> =
  /** The caller sends the call itself, and reports an error to {@link RoutedSession.fail}. */
  | { readonly kind: 'pass'; readonly link: OwnLink }
  /** The caller must read the reader to its end, or close it. The session records its errors. */
  | { readonly kind: 'read'; readonly reader: Reader<Row, Head> }
  /** Several statements: the caller runs them in order, in PostgreSQL after `beginImplicit`. */
  | { readonly kind: 'many'; readonly texts: readonly string[] }

/** The engine's side of one connection. It handles one call at a time. */
export interface RoutedSession<Form, Row, Head, OwnLink extends Link<Form, Row, Head>> {
  /**
   * The hot path: returns the shard connection for a statement if it is available without waiting.
   * Otherwise returns undefined, and the caller uses `run`. Never throws.
   */
  route(text: string, values: readonly unknown[]): OwnLink | undefined
  /** @throws errors of Settee and of the servers, which the session has already recorded. */
  run(call: Call<Form>): Promise<RouteOutcome<OwnLink, Row, Head>>
  /**
   * A connection to a server that has the statement's tables, for describing or preparing the
   * statement.
   */
  linkToDescribe(text: string): Promise<OwnLink>
  /**
   * Records an error that the client gets but the engine has not seen. It may end the transaction.
   */
  fail(error: unknown): void
  /** Called when the application has received the whole result of its call. */
  finish(): void
  /**
   * The status as in ReadyForQuery: `I` idle, `T` in a transaction, `E` in a failed transaction.
   */
  readonly status: 'I' | 'T' | 'E'
  /** MySQL only. */
  readonly isAutocommit: boolean
  /**
   * PostgreSQL: runs the following statements in one transaction, unless an explicit transaction is
   * open.
   */
  beginImplicit(): void
  /** Commits the implicit transaction, or rolls it back if it has failed. */
  endImplicit(): Promise<void>
  /** The open shard connections in shard order, for cancelling a statement. */
  readonly links: readonly OwnLink[]
  /**
   * Discards the transaction, the session state and the shard connections. May be called at any
   * time.
   */
  reset(): void
}

/** The driver operations that a session needs. Each server is identified by its pool. */
export interface LinkSource<OwnLink> {
  openLink(server: { readonly pool: object }): Promise<OwnLink>
  /** A parameter in the form that the server would receive; undefined if that is unknown. */
  readValue(value: unknown): unknown
  /** Whether the pool is under `at()` or `xa()`. */
  isIntercepted(server: { readonly pool: object }): boolean
}

/** The routing engine. */
export interface Router {
  readonly limits: { readonly connectTimeoutMs: number }
  openSession<Form, Row, Head, OwnLink extends Link<Form, Row, Head>>(
    source: LinkSource<OwnLink>,
  ): RoutedSession<Form, Row, Head, OwnLink>
  /** The error for a call that cannot be routed. */
  refuse(reason: string, remedy: string): Error
}
