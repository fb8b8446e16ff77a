/**
 * The members of `mysql2` that AT mode uses, as structural types: the driver belongs to the
 * application and is not a dependency of this package. Private members of the driver are declared
 * here; they are the same in all supported releases.
 */
import type { EventEmitter } from 'node:events'

type Emit = EventEmitter['emit']

/** `(error)`, or `(null, rows, fields)`. */
export type ResultCallback = (error: unknown, rows?: unknown, fields?: unknown) => void

/** A command that the connection sends to the server. Callers use it as an EventEmitter. */
export interface Mysql2Command extends EventEmitter {
  emit: Emit
  onResult?: ResultCallback | undefined
  /** Called with each packet of the response. */
  execute: (packet: Mysql2Packet | null | undefined, connection: Mysql2Connection) => boolean
}

/** COM_QUERY. The values are already formatted into `sql`. */
export interface QueryCommand extends Mysql2Command {
  sql: string
  values?: unknown
  namedPlaceholders?: boolean | undefined
  /** The caller's arguments, before the values were written into the text. */
  readonly _queryOptions: {
    readonly sql: string
    readonly values?: unknown
    readonly timeout?: unknown
    readonly attributes?: unknown
  }
  /** Opens the file for LOAD DATA LOCAL INFILE. */
  _streamFactory?: unknown
}

/** The driver's class for COM_QUERY, with the members that a subclass needs. */
export type QueryClass = new (
  options: object,
  callback: ResultCallback,
) => Omit<QueryCommand, 'emit' | 'execute'> & {
  emit(name: string | symbol, ...args: unknown[]): boolean
  execute(packet: Mysql2Packet | null | undefined, connection: Mysql2Connection): boolean
  /** The method that handles the next packet. */
  readonly next: unknown
  /** Handles a row, or the end of the rows. Returns the method for the next packet. */
  row(packet: Mysql2Packet, connection: Mysql2Connection): unknown
  /** Called when the response is complete. */
  done(): null
}

/** COM_STMT_EXECUTE. */
export interface ExecuteCommand extends Mysql2Command {
  sql?: string | undefined
  /** Set when the preceding PREPARE has succeeded. */
  statement?: PreparedStatement | undefined
  parameters?: unknown
  readonly _executeOptions: object
  _streamFactory?: unknown
}

export interface PreparedStatement {
  readonly query: string
}

export interface Mysql2Packet {
  readonly buffer: Buffer
  readonly offset: number
  readonly end: number
  isEOF(): boolean
  eofStatusFlags(): number
  eofWarningCount(): number
  readLengthCodedString(encoding: string): string | null
  readLengthCodedBuffer(): Buffer | null
}

/** The OK packet of a statement without rows. */
export interface ResultHeader {
  readonly affectedRows: number | string
  readonly insertId: number | string
  readonly info: string
  readonly serverStatus: number
  readonly warningStatus: number
}

export interface ColumnDefinition {
  readonly name: string
  readonly columnType: number
  readonly characterSet: number
  readonly encoding: string
}

export interface Mysql2Config {
  readonly host?: string | undefined
  readonly port?: number | string | undefined
  readonly database?: string | undefined
  /** A custom formatter. If it is set, the meaning of the placeholders is unknown. */
  readonly queryFormat?: unknown
  readonly compress?: boolean
  readonly clientFlags?: number
  /** A connected socket, or a function that creates one. */
  readonly stream?: unknown
}

export interface QueryFactory {
  new (options: { config: Mysql2Config }): Mysql2Connection
  readonly createQuery: (
    options: object,
    values: undefined,
    callback: ResultCallback,
    config: object,
  ) => QueryCommand
}

/** A connection of the callback API; the promise API keeps one in `connection`. */
export interface Mysql2Connection extends EventEmitter {
  readonly config: Mysql2Config
  readonly stream: {
    readonly destroyed: boolean
    readonly bytesRead?: number
    ref(): void
    unref(): void
  }
  readonly _handshakePacket?: { readonly connectionId: number; readonly serverVersion: string }
  /** The pool that owns the connection, if any. */
  readonly _pool?: unknown
  addCommand: <Command extends Mysql2Command>(command: Command) => Command
  prepare: (
    options: object,
    callback: (error: unknown, statement?: PreparedStatement) => void,
  ) => Mysql2Command
  unprepare?(options: object): unknown
  escape(value: unknown): string
  connect(callback: (error: unknown) => void): void
  close: () => void
  /** True between `pause` and `resume`. */
  readonly _paused?: boolean
  resume: () => void
  destroy(): void
  end(callback?: (error?: unknown) => void): unknown
  /** Really closes a pooled connection, whose `end` only releases it. */
  _realEnd?(): unknown
  /** Passes a fatal connection error to every command. */
  _notifyError: (error: Error) => void
  /** Turns `:name` into `?` in place. */
  _resolveNamedPlaceholders?(options: {
    sql: string
    values?: unknown
    namedPlaceholders?: boolean | undefined
  }): void
}

/** The members of a connection with which a command sends its request. */
export interface PacketWriter {
  _bumpSequenceId(count: number): void
  write(bytes: Buffer): void
}

export interface Mysql2Pool extends EventEmitter {
  query: (...args: never[]) => unknown
  execute: (...args: never[]) => unknown
  readonly config: { readonly connectionConfig: Mysql2Config; connectionLimit: number }
  readonly _allConnections: Denque<Mysql2Connection>
  /** The callers that wait for a connection. */
  readonly _connectionQueue: Denque<ConnectionCallback>
  readonly _freeConnections: { readonly length: number }
  getConnection: (callback: ConnectionCallback) => void
  releaseConnection: (connection: Mysql2Connection) => void
}

interface Denque<Item> {
  readonly length: number
  peekBack(): Item | undefined
  toArray(): Item[]
  removeOne(index: number): unknown
}

export type PoolFactory = new (options: {
  config: Mysql2Pool['config'] & { readonly [option: string]: unknown }
}) => Mysql2Pool

export type ConnectionCallback = (error: unknown, connection?: Mysql2Connection) => void

/** Pools of several servers. */
export interface Mysql2Cluster extends EventEmitter {
  /** Every method of the cluster that gets a connection calls this method. */
  _getConnection: (node: { readonly pool: Mysql2Pool }, callback: ConnectionCallback) => unknown
}

export function isQuery(command: Mysql2Command): command is QueryCommand {
  return '_queryOptions' in command
}

export function isExecute(command: Mysql2Command): command is ExecuteCommand {
  return '_executeOptions' in command
}

export function isPrepare(command: Mysql2Command): boolean {
  return 'parameterDefinitions' in command
}

/**
 * Makes a PREPARE command use the driver's cache, in which `unprepare` finds the statement. From
 * 3.25.0 on it caches only for `execute`, so each `prepare` would leave a statement on the server.
 */
export function cacheIfPrepare(command: Mysql2Command): void {
  if (isPrepare(command)) Object.assign(command, { useCache: true })
}

/**
 * Whether the command is COM_CHANGE_USER or COM_RESET_CONNECTION, after which the server rolls back
 * and discards the session state.
 */
export function resetsSession(command: Mysql2Command): boolean {
  return 'currentConfig' in command || 'resetConnectionResponse' in command
}

/** COM_REGISTER_SLAVE and COM_BINLOG_DUMP. */
export function readsBinaryLog(command: Mysql2Command): boolean {
  return 'registerResponse' in command || 'binlogData' in command
}

/** The SQL text of a command; undefined for commands such as a ping. */
export function sqlOf(command: Mysql2Command): string | undefined {
  if (isQuery(command)) return command.sql
  if (isExecute(command)) return command.sql ?? command.statement?.query
  return undefined
}

/**
 * Returns the callback pool, unwrapping a promise pool if necessary; undefined for any other value.
 */
export function callbackPoolOf(value: unknown): Mysql2Pool | undefined {
  const pool: unknown = (value as { pool?: unknown } | undefined)?.pool ?? value
  const isPool = typeof pool === 'object' && pool !== null && '_allConnections' in pool
  return isPool ? (pool as unknown as Mysql2Pool) : undefined
}
