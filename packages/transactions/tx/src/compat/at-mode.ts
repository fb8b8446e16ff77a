/**
 * AT mode as `tx` offered it in the first release. Adds `at` and `atDriver` to `Tx`.
 *
 * AT mode now lives in `@settee/at`, which depends on this package. This file therefore declares
 * the types of release 0157875 itself, and loads the code only when a program calls it. The
 * manifest lists `@settee/at` as an optional dependency, so that package managers install it.
 */
import { createRequire } from 'node:module'
import type { DatabaseSync } from 'node:sqlite'
import { addMembers, systemClock, warnDeprecated } from '@settee/kit/internal'
import type { Clock, Random, SetteeError } from '@settee/kit/internal'
import type { Long } from '@settee/wire/internal'
import type * as Api from '../api.ts'
import type { BranchPort, TransactionHost } from '../client/resource.ts'
import { SeataTx } from '../client/tx.ts'
import { badOption } from '../errors.ts'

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
interface AtMethods {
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
  /** @deprecated Use `atDriver(tx, module)` of `@settee/at/postgres` or `@settee/at/mysql`. */
  atDriver<Module extends PgModuleLike | MysqlModuleLike>(
    module: Module,
    options?: PostgresClientAtOptions | MysqlAtOptions,
  ): Module
}

declare module '../client/tx.ts' {
  interface Tx extends AtMethods {}
  interface SeataTx extends AtMethods {}
}

addMembers(SeataTx, {
  at(target: object, legacyOptions: object = {}) {
    const { maxUndoBytes, ...options }: SqliteAtOptions = legacyOptions
    const renamedOptions = maxUndoBytes === undefined ? {} : { maxUndoLength: maxUndoBytes }
    const dialect = loadAt(dialectOf(target), 'tx.at()', 'at(tx, target)')
    return dialect.at(this, target, { ...options, ...renamedOptions }) as never
  },
  atDriver(module, options = {}) {
    const isMysql = 'createPool' in module && 'createConnection' in module
    if (!isMysql && !('Client' in module && 'Pool' in module)) {
      throw badOption('atDriver() takes the module of pg, mysql2 or mariadb')
    }
    const dialect = loadAt(isMysql ? 'mysql' : 'postgres', 'tx.atDriver()', 'atDriver(tx, module)')
    return dialect.atDriver(this, module, options) as typeof module
  },
})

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
