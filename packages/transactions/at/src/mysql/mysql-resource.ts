/**
 * A MySQL or MariaDB database under global transactions, through the application's own pool or
 * connection of `mysql2` or `mariadb`.
 *
 * ```ts
 * const pool = createMysqlResource({ pool: mysql.createPool(…), port, register })
 * await pool.query('UPDATE account SET money = money - ? WHERE id = ?', [30, 1])
 * ```
 *
 * Inside a global transaction (an xid in the context) INSERT, REPLACE, UPDATE and DELETE become
 * branches, SELECT … FOR UPDATE waits for global locks, and statements that cannot be undone are
 * refused. The pool is modified in place, so existing references cannot bypass AT mode. The
 * database needs the table `undo_log` ({@link mysqlUndoLogDdl}).
 */
import { answerLimitOf, refuse, type DatabaseIdentity } from '@settee/drivers/internal'
import {
  createMysqlIdentity,
  createOwnConnections,
  createRotatingSource,
  interceptModule,
  interceptMysql,
  resourceIdOf,
  withSession,
  type Attach,
  type ConnectAt,
  type MysqlAddress,
  type MysqlSession,
  type MysqlSource,
  type MysqlTarget,
  type OwnConnections,
  type RotatingSource,
} from '@settee/drivers/internal/mysql'
import { createPlanner } from '@settee/drivers/internal/mysql-statements'
import { countRange } from '@settee/kit/internal'
import type { BranchPort, Resource } from '@settee/tx/internal/resource'
import {
  atOption,
  branchEnvironmentOf,
  createAtResource,
  createReadTracker,
  preparedStatementsOf,
  rollbackLockTimeoutOf,
  tableTtlOf,
  type AtOptions,
} from '../resource.ts'
import { withIdentity } from '../database-resource.ts'
import { OutsideLocks } from '../outside-locks.ts'
import { OutsideWriteMonitor } from '../outside-writes.ts'
import type { BranchKey } from '../undo/undo-log.ts'
import { analyzeMysql } from './analyze-sql.ts'
import { createAtConnection } from './at-connection.ts'
import type { AtEnvironment } from './environment.ts'
import { createReadCatalog } from './read-catalog.ts'
import { RoutineCache } from './routines.ts'
import { createTableCache } from './table-meta.ts'
import { createUndoDialect } from './undo-dialect.ts'
import { createUndoSource } from './undo-source.ts'
import { checkUndoLogTable, createUndoTable } from './undo-table.ts'

export interface MysqlDriverOptions extends MysqlOptions {
  /** Called with each new resource. */
  readonly register: (resource: Resource) => void
}

export interface MysqlResourceOptions<Pool extends MysqlTarget> extends MysqlDriverOptions {
  /** The application's pool or connection. The application is responsible for ending it. */
  readonly pool: Pool
}

export interface MysqlOptions extends AtOptions {
  /** The name of the pool's database, for a driver that does not expose it. */
  readonly database?: string
  /** Default `undo_log`, in the database with which the pool connects. */
  readonly undoLogTable?: string
  /** Maximum number of cached statement plans. Default 2,000. */
  readonly maxPlans?: number
}

/** Puts a MySQL or MariaDB database under global transactions. */
export function createMysqlResource<Pool extends MysqlTarget>(
  options: MysqlResourceOptions<Pool>,
): Pool {
  const { pool, register } = options
  const outsideWrites = new OutsideWriteMonitor(options)
  attach(pool, undefined, outsideWrites, (source, address) => {
    const openedResource = openResource(options, source, address, outsideWrites)
    if (openedResource.resource !== undefined) register(openedResource.resource)
    return openedResource
  })
  return pool
}

/**
 * Wraps a driver module for an ORM that opens its own connections. Each login to a database becomes
 * a resource when its first connection is opened. Modules in one process, such as `mysql2` and
 * `mysql2/promise`, share these resources.
 */
export function createMysqlDriver<Module extends object>(
  options: MysqlDriverOptions & { readonly module: Module },
): Module {
  const { module, port, register } = options
  // Validates the options now, rather than when a connection is opened.
  const { outsideWrites } = createEnvironment(options, {
    address: undefined,
    refusal: undefined,
    resourceId: '',
  })
  const sharedState: SharedDriverState = driverStates.get(port) ?? {
    logins: new Map(),
    replaced: new WeakMap(),
  }
  driverStates.set(port, sharedState)
  const { logins, replaced } = sharedState
  const attachTo: Attach = (target, knownAddress, login) => {
    attach(target, knownAddress, outsideWrites, (newSource, address) => {
      const key = JSON.stringify([
        address?.host,
        address?.port,
        options.database ?? address?.database,
        login,
      ])
      const known = logins.get(key)
      if (!newSource.isAlone) known?.source.add(newSource)
      if (known !== undefined) return known
      const source = createRotatingSource(newSource)
      const opened = openResource(options, source, address, outsideWrites, () => logins.delete(key))
      if (opened.resource !== undefined) {
        register(opened.resource)
        logins.set(key, { ...opened, source })
      }
      return opened
    })
  }
  return interceptModule(module, attachTo, replaced)
}

/** The state that driver modules share when they use the same coordinator. */
interface SharedDriverState {
  /** By address and user. */
  readonly logins: Map<string, OpenedDatabase & { readonly source: RotatingSource }>
  /** The wrapper of each function or class of a module. */
  readonly replaced: WeakMap<object, object>
}

const driverStates = new WeakMap<BranchPort, SharedDriverState>()

/** It has only an environment if AT mode refuses all changes. */
interface OpenedDatabase {
  readonly environment: AtEnvironment
  readonly resource?: Resource
  readonly identity?: DatabaseIdentity<MysqlSession>
}

/** Opens the resource of a pool or connection as soon as its address is known. */
function attach(
  target: MysqlTarget,
  knownAddress: MysqlAddress | undefined,
  outsideWrites: OutsideWriteMonitor,
  open: (source: MysqlSource, address: MysqlAddress | undefined) => OpenedDatabase,
): void {
  let opened: OpenedDatabase | undefined
  const connectAt: ConnectAt = (session) => {
    const { environment, identity } = (opened ??= open(source, session.address))
    const readStamp = identity && (() => identity.stampOf(session, session))
    return createAtConnection({ ...environment, readStamp }, session)
  }
  const source = interceptMysql(target, Object.assign(connectAt, { outsideWrites }), knownAddress)
  if (source.address !== undefined) opened = open(source, source.address)
}

/** Creates the resource of a source's database, without intercepting any connection. */
export function openMysqlDatabase(
  options: MysqlOptions,
  source: MysqlSource,
): { environment: AtEnvironment; resource: Resource } {
  const outsideWrites = new OutsideWriteMonitor(options)
  const { environment, resource } = openResource(options, source, source.address, outsideWrites)
  if (resource === undefined) throw refusalOf(resourceIdOf(options, source.address), source)!
  return { environment, resource }
}

/** @param source connections for phase two. */
function openResource(
  options: MysqlOptions,
  source: MysqlSource,
  address: MysqlAddress | undefined,
  outsideWrites: OutsideWriteMonitor,
  onClose?: () => void,
): OpenedDatabase {
  const resourceId = resourceIdOf(options, address)
  const refusal = refusalOf(resourceId, source)
  let openConnections: OwnConnections | undefined
  const input = { address, refusal, resourceId: resourceId ?? '', outsideWrites }
  const baseEnvironment = createEnvironment(options, input, () => openConnections)
  if (refusal !== undefined) return { environment: baseEnvironment }
  const [lockTimeoutMs, limit] = [rollbackLockTimeoutOf(options), answerLimitOf(options)]
  const phaseTwoConnections = createOwnConnections(source, lockTimeoutMs, limit)
  // These connections are separate, so that phase two never queues behind the application's reads.
  const lookAhead = createOwnConnections(source, lockTimeoutMs, limit, 4)
  openConnections = lookAhead
  const environment = { ...baseEnvironment, lookAhead }
  const { undoTable } = environment
  const undoRows = {
    delete: (branches: readonly BranchKey[]) =>
      withSession(phaseTwoConnections, (session) => undoTable.delete(session, branches)),
    deleteOld: (saveDays: number, limit: number) =>
      withSession(phaseTwoConnections, (session) => undoTable.deleteOld(session, saveDays, limit)),
    find: (ageMs: number, limit: number) =>
      withSession(phaseTwoConnections, (session) => undoTable.findOld(session, ageMs, limit)),
  }
  const dialect = createUndoDialect(environment, phaseTwoConnections)
  const end = (): void => {
    openConnections = undefined
    phaseTwoConnections.close()
    lookAhead.close()
    onClose?.()
  }
  const [table, database = options.database ?? address?.database] = undoTable.name
    .split('.')
    .toReversed()
  const identity = createMysqlIdentity(
    phaseTwoConnections,
    environment.clock,
    `${database}.${table}`,
  )
  const phaseTwo = createAtResource(environment, dialect, undoRows, { ...options, end })
  environment.outsideLocks.readStamp = (session) => identity.stampOf(session, session)
  const resource = withIdentity(phaseTwo, {
    ...options,
    environment,
    identity,
    createDialect: (rethrow) =>
      createUndoDialect(environment, catchAll(phaseTwoConnections, rethrow)),
  })
  return { environment, identity, resource }
}

function catchAll(connections: OwnConnections, rethrow: (error: unknown) => never): OwnConnections {
  return {
    ...connections,
    async connect() {
      const session = await connections.connect()
      const run = session.run.bind(session)
      session.run = (sql, values) => run(sql, values).catch(rethrow)
      return session
    },
  }
}

interface EnvironmentInput {
  readonly resourceId: string
  readonly address: MysqlAddress | undefined
  /** If set, every change is refused with this error. */
  readonly refusal: Error | undefined
  readonly outsideWrites?: OutsideWriteMonitor
}

function createEnvironment(
  options: MysqlOptions,
  { address, refusal, resourceId, outsideWrites }: EnvironmentInput,
  ownConnections: () => OwnConnections | undefined = () => undefined,
): AtEnvironment {
  const { undoLogTable = 'undo_log' } = options
  checkUndoLogTable(undoLogTable)
  const database = options.database ?? address?.database
  const ttlMs = tableTtlOf(options)
  const baseEnvironment = branchEnvironmentOf(options, resourceId, 'mysql', outsideWrites)
  const { clock, random } = baseEnvironment
  const undoTable = createUndoTable({ name: undoLogTable, database, random })
  const tables = createTableCache({ ttlMs, maxTables: 10_000, database, undoTable, refusal, clock })
  const routines = new RoutineCache({ ttlMs, maxNames: 10_000, clock })
  baseEnvironment.outsideWrites.schemaListeners
    .add(() => tables.clear())
    .add(() => routines.clear())
  const source = createUndoSource({ ...baseEnvironment.limits, tables, undoTable, ownConnections })
  return {
    ...baseEnvironment,
    tables,
    outsideLocks: new OutsideLocks(baseEnvironment, source),
    routines,
    reads: createReadTracker(options, baseEnvironment, createReadCatalog(tables, resourceId)),
    undoTable,
    preparedStatements: preparedStatementsOf(options),
    planOf: createPlanner(atOption('maxPlans', options.maxPlans, 2000, countRange), analyzeMysql),
  }
}

/**
 * Returns the error with which all changes on this connection are refused, if any. The connection
 * itself does not fail, because most statements only read.
 */
function refusalOf(resourceId: string | undefined, source: MysqlSource): Error | undefined {
  if (resourceId === undefined) {
    return refuse(
      'a change',
      'the connection was opened without a database, so AT mode cannot locate the undo log table',
      'name the database when you open the connection, or set the option `database`',
    )
  }
  if (!source.isAlone) return undefined
  return refuse(
    'a change',
    'the connection uses a socket that the application passed in, so a rollback could not open ' +
      'a second connection',
    'set the option `stream` to a function that opens a socket',
  )
}
