/**
 * The members of `mariadb` that AT mode uses, as structural types: the driver belongs to the
 * application and is not a dependency of this package. Both of its APIs are thin wrappers,
 * recreated on each checkout, around one object with callbacks, the {@link MariadbConnection}. That
 * object is intercepted, because all calls reach it: promises, callbacks, pools, clusters and
 * prepared statements. It is not a public API; `interop/drivers` tests it at both ends of the
 * supported range.
 */
import type { EventEmitter } from 'node:events'
import type { Readable } from 'node:stream'

export type Resolve = (outcome?: unknown) => void
export type Reject = (error: unknown) => void

/** A call of either API as it reaches the connection. */
export interface MariadbParameters {
  readonly sql: string
  readonly values?: unknown
  /** The options of this call, which repeat `sql` and `values`. */
  readonly opts?: Readonly<Record<string | symbol, unknown>> | undefined
}

type Method = (parameters: MariadbParameters, resolve: Resolve, reject: Reject) => void

export interface MariadbOk {
  readonly affectedRows: number
  readonly insertId: bigint | number | string
  readonly warningStatus: number
}

export interface MariadbColumn {
  readonly columnType: number
  readonly collation: { readonly index: number } | undefined
  name(): string
  /** `string` and `buffer` read the value; only for use in `typeCast`. */
  string(): string | null
  buffer(): Buffer | null
}

export interface MariadbPrepared {
  readonly query: string
  /** The default database when the statement was prepared. */
  readonly database?: string | null
  /** The names of its placeholders, if it was prepared with names. */
  readonly _placeHolderIndex?: readonly string[]
}

/** A command that the driver sends to the server. */
export interface MariadbCommand extends EventEmitter {
  emit: EventEmitter['emit']
  resolve?: Resolve | null
  reject?: Reject | null
  onPacketReceive?: unknown
  handleNewRows: (row: unknown) => void
  successEnd: (outcome: unknown) => void
  readonly cmdParam: MariadbParameters
  /** The stream that receives the rows, if there is one. */
  inStream?: Readable | undefined
  /** The prepared statement, if the command executes one. */
  readonly prepare?: MariadbPrepared | null
}

export interface MariadbOptions {
  readonly host: string
  readonly port: number
  readonly database?: string | undefined
}

export interface MariadbConnection extends EventEmitter {
  readonly opts: MariadbOptions & Readonly<Record<string, unknown>>
  /** `status` has the status bits of the server's last response. */
  readonly info: {
    readonly status: number | null
    readonly serverVersion?: { readonly mariaDb: boolean; readonly raw?: string }
    readonly threadId?: number | null
  }
  readonly socket: { ref(): void; unref(): void } | undefined
  addCommand: (command: MariadbCommand, expectsResponse: boolean) => void
  query: Method
  prepare: Method
  prepareExecute: Method
  batch: Method
  /** COMMIT and ROLLBACK, which are sent only when a transaction is open. */
  changeTransaction: Method
  executePromise: (
    parameters: MariadbParameters,
    prepared: MariadbPrepared,
    resolve: Resolve,
    reject: Reject,
  ) => void
  importFile: Method
  changeUser: Method
  reset: Method
  end: Method
  release?: (callback: (error?: unknown) => void) => unknown
  connect(): Promise<MariadbConnection>
  destroy: () => void
  isValid: () => boolean
  escape: (value: unknown) => string
}

/**
 * A pool of either API. Its `acquire` event passes the connection that is about to be handed out.
 */
export interface MariadbPool extends EventEmitter {
  getConnection: (...args: unknown[]) => unknown
  query: (sql: unknown, ...rest: unknown[]) => unknown
  execute: (sql: unknown, ...rest: unknown[]) => unknown
  batch: (sql: unknown, ...rest: unknown[]) => unknown
  importFile: (options: unknown, ...rest: unknown[]) => unknown
  activeConnections(): number
  idleConnections(): number
  taskQueueSize(): number
  end(): unknown
}

export interface MariadbCluster extends EventEmitter {
  _createPool: (options: { readonly connOptions: MariadbOptions }) => MariadbPool
}

/** The public connection or cluster object that an application holds. */
export type MariadbWrapper = Pick<EventEmitter, 'on' | 'once'>

/**
 * Finds the internal emitter behind a wrapper. The wrapper forwards its listeners to that emitter,
 * so a listener receives the emitter as `this`.
 */
export function emitterBehind(wrapper: MariadbWrapper): EventEmitter {
  const emitters: EventEmitter[] = []
  const ignore = (): void => {}
  wrapper.once('newListener', function (this: EventEmitter) {
    emitters.push(this)
  })
  wrapper.on('settee', ignore)
  emitters[0]!.removeListener('settee', ignore)
  return emitters[0]!
}
