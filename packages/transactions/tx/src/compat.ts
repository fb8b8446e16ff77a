/**
 * The names of earlier releases that `tx` keeps working; see docs/contributing/deprecated-names.md.
 *
 * AT mode now lives in `@settee/at`, which depends on this package. This file therefore declares
 * the types of release 0157875 itself, and loads the code only when a program calls it. The
 * manifest lists `@settee/at` as an optional dependency, so that package managers install it.
 */
import { createRequire } from 'node:module'
import type { DatabaseSync } from 'node:sqlite'
import { currentContext, systemClock, warnDeprecated } from '@settee/kit/internal'
import type { Clock, Random, SetteeError } from '@settee/kit/internal'
import { Call, Calls, type Long } from '@settee/wire/internal'
import type * as Api from './api.ts'
import { runWithXid } from './client/propagation-context.ts'
import type { BranchPort, ResourceHost, TransactionHost } from './client/resource.ts'
import type * as ReadModel from './core/read-model.ts'
import { badOption } from './errors.ts'
import type { SeataCall, SeataPeer } from './protocol/peer.ts'
import type { RepairRequest, ResolveRequest, RetryRequest } from './server/operator-actions.ts'

const require = createRequire(import.meta.url)

// ---- AT mode: types ---------------------------------------------------------------------------

interface BranchKey {
  readonly xid: string
  readonly branchId: Long
}

interface DirtyReport extends BranchKey {
  readonly error: SetteeError
  readonly rows: readonly Api.DirtyRow[]
}

/** @deprecated Use `SeataNamespace` of `@settee/at/postgres` or `@settee/at/mysql`. */
export type SeataNamespace = 'org.apache.seata' | 'io.seata'

interface DatabaseOptions {
  readonly resourceId?: string
  readonly lockWaitMs?: number
  readonly onDirty?: (report: DirtyReport) => void
  /** The `Tx` supplies these three options. */
  readonly port?: never
  readonly clock?: never
  readonly random?: never
}

interface ServerDatabaseOptions extends DatabaseOptions {
  readonly undoLogTable?: string
  readonly undoNamespace?: SeataNamespace
  readonly lockWaitWithRowLocksMs?: number
  readonly maxRows?: number
  readonly maxUndoLength?: number
  readonly tableTtlMs?: number
  readonly rollbackLockTimeoutMs?: number
}

/** @deprecated Use `PostgresAtOptions` of `@settee/at/postgres`. */
export interface PostgresClientAtOptions extends ServerDatabaseOptions {
  readonly maxPlanBytes?: number
}

/** @deprecated Use `PostgresAtOptions` of `@settee/at/postgres`. */
export type PostgresAtOptions<_Pool extends PgPool> = PostgresClientAtOptions & {
  /** The pool is the first argument of `at`. */
  readonly pool?: never
}

/** @deprecated Use `MysqlAtOptions` of `@settee/at/mysql`. */
export interface MysqlAtOptions extends ServerDatabaseOptions {
  readonly database?: string
  readonly maxPlans?: number
}

/** @deprecated Use `SqliteAtOptions` of `@settee/at/sqlite`. */
export interface SqliteAtOptions extends DatabaseOptions {
  /** The database is the first argument of `at`. */
  readonly database?: never
  readonly queueWaitMs?: number
  readonly maxWaiting?: number
  readonly transactionMs?: number
  readonly busyMs?: number
  /** Its successor is `maxUndoLength`. */
  readonly maxUndoBytes?: number
  readonly statementCacheSize?: number
}

interface PgPool {
  connect(): Promise<object>
  query(...args: never[]): unknown
  readonly options: object
}

interface PgClientLike {
  query(...args: never[]): unknown
  connect(...args: never[]): unknown
  end(...args: never[]): unknown
}

interface PgModuleLike {
  readonly Client: abstract new (...args: never[]) => PgClientLike
  readonly Pool: abstract new (...args: never[]) => object
}

interface PostgresJsLike {
  (...args: never[]): unknown
  unsafe(...args: never[]): unknown
  begin(...args: never[]): unknown
  reserve(...args: never[]): unknown
}

/** The first overload of `connect`, which `pg` declares before the one with a callback. */
type ClientOf<Pool extends PgPool> = Pool['connect'] extends {
  (): Promise<infer Client>
  (...args: never[]): unknown
}
  ? Client
  : never

/** @deprecated Use `AtPool` of `@settee/at/postgres`. */
export type AtPool<Pool extends PgPool> = Pool & {
  transaction<Result>(work: (client: ClientOf<Pool>) => Promise<Result>): Promise<Result>
}

/** @deprecated Use `MysqlTarget` of `@settee/at/mysql`. */
export type MysqlTarget = MysqlPoolLike | MysqlConnectionLike

interface MysqlQueries {
  query(...args: never[]): unknown
  execute(...args: never[]): unknown
}

interface MysqlPoolLike extends MysqlQueries {
  getConnection(...args: never[]): unknown
}

interface MysqlConnectionLike extends MysqlQueries {
  beginTransaction(...args: never[]): unknown
}

/** @deprecated Use `MysqlModuleLike` of `@settee/at/mysql`. */
export interface MysqlModuleLike {
  createConnection(...args: never[]): unknown
  createPool(...args: never[]): unknown
}

/** @deprecated Use `SqliteQueries` of `@settee/at/sqlite`. */
export interface SqliteQueries {
  query<Row = Record<string, unknown>>(
    text: string,
    values?: readonly unknown[],
  ): Promise<{
    readonly rows: Row[]
    readonly rowCount: number | null
    readonly fields: readonly { readonly name: string }[]
  }>
}

/** @deprecated Use `SqliteClient` of `@settee/at/sqlite`. */
export interface SqliteClient extends SqliteQueries {
  release(): void
}

/** @deprecated Use `SqlitePool` of `@settee/at/sqlite`. */
export interface SqlitePool extends SqliteQueries {
  connect(): Promise<SqliteClient>
  transaction<Result>(run: (client: SqliteQueries) => Promise<Result>): Promise<Result>
  end(): Promise<void>
}

// ---- AT mode: code ----------------------------------------------------------------------------

/** What this file calls in the entry points of `@settee/at`. */
interface AtEntries {
  readonly postgres: Dialect & { postgresUndoLogDdl(table?: string): string }
  readonly mysql: Dialect & { mysqlUndoLogDdl(table?: string): string }
  readonly sqlite: Pick<Dialect, 'at'>
  readonly internal: {
    readonly retryOnConflict: typeof retryOnConflict
    readonly reportFailed: typeof reportFailed
    createUndoDeletion(clock: Clock, remove: RemoveUndoLogs): UndoDeletion
  }
}

interface Dialect {
  at(tx: TransactionHost, target: object, options: object): unknown
  atDriver(tx: TransactionHost, module: object, options: object): unknown
}

/** The specifiers are literals, so that bundling can rewrite them. */
const loaders: Readonly<Record<keyof AtEntries, () => unknown>> = {
  postgres: () => require('@settee/at/postgres'),
  mysql: () => require('@settee/at/mysql'),
  sqlite: () => require('@settee/at/sqlite'),
  internal: () => require('@settee/at/internal'),
}

/** Warns that `name` has moved to `entry`, and loads that entry point. */
function loadAt<Entry extends keyof AtEntries>(
  entry: Entry,
  name: string,
  successor = name,
): AtEntries[Entry] {
  warnDeprecated(`${name} of @settee/tx`, `use ${successor} of @settee/at/${entry}`)
  try {
    return loaders[entry]() as AtEntries[Entry]
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code !== 'MODULE_NOT_FOUND' || !message.includes(`@settee/at/${entry}`)) throw error
    throw badOption(`${name} needs the package "@settee/at"; install it beside "@settee/tx"`)
  }
}

/** The methods that `Tx` had in earlier releases. */
export abstract class DeprecatedTx {
  abstract readonly resources: ResourceHost

  /** @deprecated Use `at(tx, pool)` of `@settee/at/postgres`. */
  at<Pool extends PgPool>(pool: Pool, options?: PostgresAtOptions<Pool>): AtPool<Pool>
  /** @deprecated Use `at(tx, connection)` of `@settee/at/postgres`. */
  at<Connection extends PgClientLike | PostgresJsLike>(
    connection: Connection,
    options?: PostgresClientAtOptions,
  ): Connection
  /** @deprecated Use `at(tx, target)` of `@settee/at/mysql`. */
  at<Target extends MysqlTarget>(target: Target, options?: MysqlAtOptions): Target
  /** @deprecated Use `at(tx, database)` of `@settee/at/sqlite`. */
  at(database: DatabaseSync, options?: SqliteAtOptions): SqlitePool
  at(target: object, legacyOptions: object = {}): unknown {
    const { maxUndoBytes, ...options }: SqliteAtOptions = legacyOptions
    const renamedOptions = maxUndoBytes === undefined ? {} : { maxUndoLength: maxUndoBytes }
    const dialect = loadAt(dialectOf(target), 'tx.at()', 'at(tx, target)')
    return dialect.at(this, target, { ...options, ...renamedOptions })
  }

  /** @deprecated Use `atDriver(tx, module)` of `@settee/at/postgres` or `@settee/at/mysql`. */
  atDriver<Module extends PgModuleLike | MysqlModuleLike>(
    module: Module,
    options: PostgresClientAtOptions | MysqlAtOptions = {},
  ): Module {
    const isMysql = 'createPool' in module && 'createConnection' in module
    if (!isMysql && !('Client' in module && 'Pool' in module)) {
      throw badOption('atDriver() takes the module of pg, mysql2 or mariadb')
    }
    const dialect = loadAt(isMysql ? 'mysql' : 'postgres', 'tx.atDriver()', 'atDriver(tx, module)')
    return dialect.atDriver(this, module, options) as Module
  }
}

/** Only chooses the entry point, which validates the target itself. */
function dialectOf(target: object): 'postgres' | 'mysql' | 'sqlite' {
  if ('prepare' in target && 'location' in target) return 'sqlite'
  if ('getConnection' in target || 'beginTransaction' in target) return 'mysql'
  if (typeof target === 'function' || 'connect' in target) return 'postgres'
  throw badOption(
    'at() takes a pool or connection of pg, postgres, mysql2 or mariadb, or a database of ' +
      'node:sqlite; for an ORM that opens its own, give the module of its driver to atDriver()',
  )
}

/** @deprecated Use `postgresUndoLogDdl` of `@settee/at/postgres`. */
export function postgresUndoLogDdl(table?: string): string {
  return loadAt('postgres', 'postgresUndoLogDdl()').postgresUndoLogDdl(table)
}

/** @deprecated Use `mysqlUndoLogDdl` of `@settee/at/mysql`. */
export function mysqlUndoLogDdl(table?: string): string {
  return loadAt('mysql', 'mysqlUndoLogDdl()').mysqlUndoLogDdl(table)
}

// ---- The xid in HTTP headers and gRPC metadata ------------------------------------------------

/** @deprecated Use `httpMiddleware` of `@settee/boot`, which reads the headers itself. */
export type ArrivedHeaders =
  | Readonly<Record<string, string | readonly string[] | undefined>>
  | { get(name: string): string | null }

/**
 * The headers plus the xid of the surrounding transaction, if there is one.
 * @deprecated Use `contextHeaders` or `createFetch` of `@settee/boot`.
 */
export function injectXid<Fields extends Readonly<Record<string, unknown>>>(
  headers: Fields,
): Fields | (Fields & { readonly TX_XID: string }) {
  warnDeprecated('injectXid()', 'use contextHeaders() or createFetch() of @settee/boot')
  const { xid } = currentContext()
  return xid === undefined ? headers : { ...headers, TX_XID: xid }
}

/**
 * The xid that a request came with; the first of several.
 * @deprecated Use `httpMiddleware` of `@settee/boot`, then `currentContext().xid`.
 */
export function xidOf(headers: ArrivedHeaders): string | undefined {
  warnDeprecated('xidOf()', 'use httpMiddleware() of @settee/boot, then currentContext().xid')
  return readXid(headers)
}

/**
 * An Express middleware: later handlers join the transaction of the request.
 * @deprecated Use `httpMiddleware` of `@settee/boot`.
 */
export function joinTransaction(
  request: { readonly headers: ArrivedHeaders },
  _response: unknown,
  next: () => void,
): void {
  warnDeprecated('joinTransaction()', 'use httpMiddleware() of @settee/boot')
  // Return nothing: for an asynchronous `next`, runWithXid would return a promise that no code
  // awaits.
  runWithXid(readXid(request.headers), () => {
    next()
  })
}

function readXid(headers: ArrivedHeaders): string | undefined {
  if (typeof headers.get === 'function') return headers.get('TX_XID') ?? undefined
  const value = (headers as Exclude<ArrivedHeaders, { get: unknown }>)['tx_xid']
  return typeof value === 'string' ? value : value?.[0]
}

/** @deprecated Use `Metadata` of `@grpc/grpc-js`. */
export interface GrpcMetadata {
  get(key: string): readonly (string | Uint8Array)[]
  set(key: string, value: string): void
}

/** @deprecated Use `grpcClientInterceptor` of `@settee/boot`, which takes the module itself. */
export interface GrpcModule<Metadata, Listener, NextCall, Call> {
  readonly InterceptingCall: new (
    nextCall: NextCall,
    requester: {
      readonly start: (
        metadata: Metadata,
        listener: Listener,
        next: (metadata: Metadata, listener: Listener) => void,
      ) => void
    },
  ) => Call
}

/** @deprecated Use `grpcClientInterceptor` of `@settee/boot`. */
export function injectXidIntoMetadata(metadata: GrpcMetadata): void {
  warnDeprecated('injectXidIntoMetadata()', 'use grpcClientInterceptor() of @settee/boot')
  writeXid(metadata)
}

/** @deprecated Use `grpcServerInterceptor` of `@settee/boot`. */
export function xidOfMetadata(metadata: Pick<GrpcMetadata, 'get'>): string | undefined {
  warnDeprecated('xidOfMetadata()', 'use grpcServerInterceptor() of @settee/boot')
  const [value] = metadata.get('tx_xid')
  return typeof value === 'string' ? value : undefined
}

/** @deprecated Use `grpcClientInterceptor` of `@settee/boot`. */
export function createXidInterceptor<Metadata extends GrpcMetadata, Listener, Options, Next, Made>(
  grpc: GrpcModule<Metadata, Listener, Next, Made>,
): (options: Options, nextCall: (options: Options) => Next) => Made {
  warnDeprecated('createXidInterceptor()', 'use grpcClientInterceptor() of @settee/boot')
  return (options, nextCall) =>
    new grpc.InterceptingCall(nextCall(options), {
      start(metadata, listener, next) {
        writeXid(metadata)
        next(metadata, listener)
      },
    })
}

function writeXid(metadata: GrpcMetadata): void {
  const { xid } = currentContext()
  if (xid === undefined) return
  metadata.set('tx_xid', xid)
  metadata.set('tx_branch_type', 'AT')
}

// ---- @settee/tx/server ------------------------------------------------------------------------

/** @deprecated Use `RepairChoice` of `@settee/tx/api`. */
export type RepairChoice = Api.RepairChoice

/** @deprecated Use `RepairRequest`. */
export type RepairOrder = RepairRequest

/** @deprecated Use `RetryRequest`. */
export type RetryOrder = RetryRequest

/** @deprecated Use `ResolveRequest`. */
export type ResolveOrder = ResolveRequest

/** @deprecated Use `TransactionCounts` of `@settee/tx/api`. */
export interface TransactionCounts {
  readonly activeCount: number
  readonly retryingCount: number
  readonly failedCount: number
  readonly committedTotal: number
  readonly rolledBackTotal: number
  readonly lockCount: number
  readonly lockWaiterCount: number
}

/** @deprecated Use the parameters of `GET /api/v1/tx/transactions`. */
export interface TransactionQuery {
  readonly state?: Api.TransactionState
  readonly text?: string
  readonly limit?: number
  readonly before?: string
}

/** @deprecated Use `TransactionSummary` of `@settee/tx/api`. */
export interface TransactionSummary {
  readonly xid: string
  readonly name: string
  readonly application: string
  readonly state: Api.TransactionState
  readonly status: string
  readonly beganAt: number
  readonly endedAt: number | null
  readonly timeoutMs: number
  readonly branchCount: number
  readonly lockCount: number
  readonly waitingFor: string | null
  readonly waitingTarget: string | null
  readonly waitingSince: number | null
}

/** @deprecated Use `TransactionPage` of `@settee/tx/api`. */
export interface TransactionPage {
  readonly items: readonly TransactionSummary[]
  readonly next: string | null
  readonly historyLimit: number
}

/** @deprecated Use `TransactionDetail` of `@settee/tx/api`. */
export interface TransactionDetail extends TransactionSummary {
  readonly branches: readonly Api.Branch[]
  readonly locks: readonly Api.Lock[]
  readonly timeline: readonly Api.TimelineEntry[]
}

/** Loaded on demand, because every client imports this file and none needs the coordinator. */
function loadReadModel(name: string, route: string): typeof ReadModel {
  warnDeprecated(name, `use GET /api/v1/tx/${route}`)
  return (require('@settee/tx/internal') as { readonly readModel: typeof ReadModel }).readModel
}

/** @deprecated Use `GET /api/v1/tx/overview`. */
export const countTransactions: typeof ReadModel.countTransactions = (...args) =>
  loadReadModel('countTransactions()', 'overview').countTransactions(...args)

/** @deprecated Use `GET /api/v1/tx/transactions`. */
export const listTransactions: typeof ReadModel.listTransactions = (...args) =>
  loadReadModel('listTransactions()', 'transactions').listTransactions(...args)

/** @deprecated Use `GET /api/v1/tx/transactions/{xid}`. */
export const describeTransaction: typeof ReadModel.describeTransaction = (...args) =>
  loadReadModel('describeTransaction()', 'transactions/{xid}').describeTransaction(...args)

// ---- @settee/tx/internal ----------------------------------------------------------------------

interface LockEnvironment {
  readonly resourceId: string
  readonly port: BranchPort
  readonly clock: Clock
  readonly random: Random
  readonly limits: { readonly lockWaitMs: number }
}

/** @deprecated Use `LockEnvironment` of `@settee/at/internal`. */
export interface AtEnvironment extends LockEnvironment {
  readonly tables: object
  readonly functions: object
  readonly undoTable: object
  readonly limits: {
    readonly lockWaitMs: number
    readonly lockWaitWithRowLocksMs: number
    readonly maxRows: number
    readonly maxUndoLength: number
  }
  readonly undoNamespace: SeataNamespace
  readonly planOf: (client: never, text: string) => Promise<unknown>
}

interface Conflict {
  readonly error: SetteeError
  readonly lockKeys: string
  readonly isRead: boolean
}

/** @deprecated Use `Outcome` of `@settee/at/internal`. */
export type Outcome<Result> = { readonly result: Result } | { readonly conflict: Conflict }

/** @deprecated Use `retryOnConflict` of `@settee/at/internal`. */
export function retryOnConflict<Result>(
  environment: LockEnvironment,
  xid: string,
  attempt: () => Promise<Outcome<Result>>,
): Promise<Result> {
  return loadAt('internal', 'retryOnConflict()').retryOnConflict(environment, xid, attempt)
}

/** @deprecated Use `reportFailed` of `@settee/at/internal`. */
export function reportFailed(
  environment: LockEnvironment,
  xid: string,
  branchId: Long,
): Promise<void> {
  return loadAt('internal', 'reportFailed()').reportFailed(environment, xid, branchId)
}

type RemoveUndoLogs = (branches: readonly BranchKey[]) => Promise<void>

interface UndoDeletion {
  add(branch: BranchKey): Promise<void>
  close(): Promise<void>
}

/** @deprecated Use `createUndoDeletion` of `@settee/at/internal`, which also takes a clock. */
export function createUndoDeletion(remove: RemoveUndoLogs): UndoDeletion {
  return loadAt('internal', 'createUndoDeletion()').createUndoDeletion(systemClock, remove)
}

/** The fields that `SeataCall` had in earlier releases. */
export abstract class DeprecatedSeataCall extends Call {
  /** @deprecated Keep the peer in a field of your own. */
  declare peer: SeataPeer | undefined

  static {
    // An accessor on the prototype costs a call no memory, and a subclass may still use the name.
    Object.defineProperty(this.prototype, 'peer', {
      get(this: Call) {
        warnDeprecated('SeataCall.peer', 'keep the peer in a field of your own')
        return this.owner instanceof Calls ? this.owner.peer : undefined
      },
      set(this: Call, value: unknown) {
        Object.defineProperty(this, 'peer', { value, writable: true, enumerable: true })
      },
    })
  }
}

/** The methods that `SeataPeer` had in earlier releases. */
export abstract class DeprecatedSeataPeer {
  /**
   * Fails a pending call with SETTEE_WIRE_TIMEOUT.
   * @deprecated Use `cancel`, which forgets the call without failing it.
   */
  giveUp(call: SeataCall): void {
    warnDeprecated('SeataPeer.giveUp()', 'use cancel()')
    call.expire()
  }
}
