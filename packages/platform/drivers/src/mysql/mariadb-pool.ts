/**
 * AT mode on the pools of `mariadb`, with either API. A connection is intercepted when the pool
 * hands it out. The pool is modified in place.
 */
import { branchXid } from '@settee/kit/internal'
import {
  bindCallbacks,
  runOutside,
  trackAcquisition,
  trackStatement,
  withCaller,
} from '../caller-context.ts'
import { interceptConnection, refuseImport } from './mariadb-connection.ts'
import {
  emitterBehind,
  type MariadbCluster,
  type MariadbConnection,
  type MariadbPool,
  type MariadbWrapper,
} from './mariadb-driver.ts'
import { addressOf } from './mariadb-session.ts'
import { replaceMethods } from './replace-methods.ts'
import type { ConnectAt, MysqlAddress, MysqlSource, OwnSession } from './session.ts'
import { setRole } from '../guard/handles.ts'
import { guardWrites } from '../guard/install.ts'
import { guardMariadbPoolMethod } from '../guard/mariadb.ts'

const sources = new WeakMap<MariadbPool, MysqlSource>()

/** @param address undefined if the options of the pool are not known. */
export function interceptPool(
  pool: MariadbPool,
  connectAt: ConnectAt,
  address: MysqlAddress | undefined,
): MysqlSource {
  const existing = sources.get(pool)
  if (existing !== undefined) return existing
  guardWrites(pool)
  setRole(pool, 'wrapped')
  let open: (() => Promise<OwnSession>) | undefined
  const { batch, execute, getConnection, query } = pool
  const removeListeners = pool.removeAllListeners.bind(pool)

  function listen(): void {
    pool.prependListener('acquire', (connection: MariadbConnection) => {
      open ??= createOpener(connection)
      interceptConnection(connection, connectAt)
    })
    pool.prependListener('release', (connection: MariadbConnection) => {
      interceptConnection(connection, connectAt).rollBackIfOpen()
    })
  }

  /**
   * Saves the caller's context, because a waiting call resumes in the context of the call that
   * frees a connection.
   */
  const withCallerContext =
    (method: MariadbPool['query']): MariadbPool['query'] =>
    (sql, ...rest) => {
      const isSqlString = typeof sql === 'string'
      const sqlWithCaller =
        isSqlString || isObject(sql) ? withCaller(isSqlString ? { sql } : sql) : sql
      const boundRest = bindCallbacks(rest)
      const result: unknown = runOutside(() => method.call(pool, sqlWithCaller, ...boundRest))
      if (!(result instanceof Promise)) return result
      return trackStatement(
        isSqlString ? sql : (sql as { readonly sql?: unknown } | null)?.sql,
        result,
      )
    }
  listen()
  replaceMethods(pool, {
    query: guardMariadbPoolMethod('query', withCallerContext(query)),
    execute: guardMariadbPoolMethod('execute', withCallerContext(execute)),
    batch: guardMariadbPoolMethod('batch', withCallerContext(batch)),
    importFile: getConnection.length === 0 ? importWithPromises : importWithCallbacks,
    getConnection: (...args) =>
      trackAcquisition(args[0], (callback) => runOutside(() => getConnection.call(pool, callback))),
    removeAllListeners: (...args) => {
      removeListeners(...args)
      listen()
      return pool
    },
  })
  const source: MysqlSource = {
    address,
    isAlone: false,
    connect: async () => {
      if (open === undefined) await borrowOnce(pool)
      return runOutside(open!)
    },
  }
  sources.set(pool, source)
  return source
}

/** Replaces the pool's `importFile`, which would lose the caller's context. */
async function importWithPromises(this: MariadbPool, options: unknown): Promise<void> {
  const connection = (await this.getConnection()) as MariadbPooled
  try {
    await connection.importFile(options)
  } finally {
    await connection.release()
  }
}

function importWithCallbacks(this: MariadbPool, options: unknown, ...rest: unknown[]): void {
  const [done = () => {}] = rest as [((error: unknown) => void)?]
  this.getConnection((failure: unknown, connection?: MariadbPooled) => {
    if (connection === undefined) {
      done(failure)
      return
    }
    void connection.importFile(options, (error: unknown) => {
      void connection.release()
      done(error)
    })
  })
}

/**
 * Wraps the module's `importFile`, which opens its own connection, to refuse it in a transaction.
 */
export function wrapImportFile<Import extends (...args: unknown[]) => unknown>(
  run: Import,
): Import {
  return ((options: unknown, callback?: (error: unknown) => void) => {
    if (branchXid() === undefined) return run(options, callback)
    const error = refuseImport()
    return callback === undefined ? Promise.reject(error) : callback(error)
  }) as Import
}

/** Takes and releases one connection, to learn the pool's connection options. */
async function borrowOnce(pool: MariadbPool): Promise<void> {
  const connection = await new Promise<MariadbPooled>((resolve, reject) => {
    const returned = pool.getConnection((error: unknown, borrowed: MariadbPooled) => {
      if (borrowed === undefined) reject(error as Error)
      else resolve(borrowed)
    })
    if (returned instanceof Promise) returned.then(resolve, reject)
  })
  await connection.release()
}

/** The members that a pooled connection has in both APIs. */
interface MariadbPooled {
  importFile(options: unknown, callback?: (error: unknown) => void): unknown
  release(): unknown
}

/** Intercepts the pool of each node when the cluster creates it. */
export function interceptCluster(
  wrapper: MariadbWrapper,
  attach: (pool: MariadbPool, address: MysqlAddress, settings: object) => void,
): void {
  const cluster = emitterBehind(wrapper) as MariadbCluster
  const { _createPool: createPool } = cluster
  replaceMethods(cluster, {
    _createPool: (options) => {
      const pool = createPool.call(cluster, options)
      attach(pool, addressOf(options.connOptions), options.connOptions)
      return pool
    },
  })
}

export function interceptSingle(wrapper: MariadbWrapper, connectAt: ConnectAt): MysqlSource {
  const connection = emitterBehind(wrapper) as MariadbConnection
  interceptConnection(connection, connectAt)
  const open = createOpener(connection)
  return {
    address: addressOf(connection.opts),
    isAlone: false,
    connect: () => runOutside(open),
  }
}

/** Opens connections for phase two, with the options that `connection` has now. */
function createOpener(connection: MariadbConnection): () => Promise<OwnSession> {
  const Connection = connection.constructor as new (options: object) => MariadbConnection
  // The options object is also an emitter, whose listeners must not be copied.
  const options = Object.entries(connection.opts).filter(([name]) => !name.startsWith('_'))
  const phaseTwoOptions = {
    ...Object.fromEntries(options),
    charset: undefined,
    collation: undefined,
    initSql: undefined,
    queryTimeout: 0,
    sessionVariables: undefined,
    timezone: undefined,
  }
  return async () => {
    const newConnection = new Connection(phaseTwoOptions)
    newConnection.on('error', () => {})
    await newConnection.connect()
    return createPhaseTwoSession(newConnection)
  }
}

function createPhaseTwoSession(connection: MariadbConnection): OwnSession {
  const { session } = interceptConnection(connection, () => {
    throw new Error('a phase-two connection must not run statements of the application')
  })
  return Object.assign(session, {
    release: (isBroken = false) => {
      const ignore = (): void => {}
      if (isBroken) session.destroy()
      else connection.end({ sql: '' }, ignore, ignore)
    },
    setIdle: (isIdle: boolean) => {
      if (isIdle) connection.socket?.unref()
      else connection.socket?.ref()
    },
  })
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}
