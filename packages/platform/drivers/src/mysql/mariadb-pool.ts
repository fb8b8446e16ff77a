/**
 * AT mode on the pools of `mariadb`, with either API. A connection is intercepted when the pool
 * hands it out. The pool is modified in place.
 */
import { branchXid, currentContext } from '@settee/kit/internal'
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
import { claimKey, ExtraPools, type Attempt, type Done } from './mariadb-extra-pools.ts'
import { addressOf } from './mariadb-session.ts'
import { replaceMethods } from './replace-methods.ts'
import type { ConnectAt, MysqlAddress, MysqlSource, OwnSession } from './session.ts'
import { setOwner, setRole } from '../guard/handles.ts'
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
  const extraPools = new ExtraPools(pool)
  const hasPromises = getConnection.length === 0
  const removeListeners = pool.removeAllListeners.bind(pool)

  function listen(): void {
    pool.prependListener('acquire', (connection: MariadbConnection) => {
      open ??= createOpener(connection)
      extraPools.connectionOptions ??= copyOptions(connection)
      interceptConnection(connection, connectAt)
    })
    pool.prependListener('release', (connection: MariadbConnection) => {
      interceptConnection(connection, connectAt).rollBackIfOpen()
    })
  }

  const caller = { pool, extraPools, hasPromises }
  listen()
  replaceMethods(pool, {
    query: guardMariadbPoolMethod('query', wrapStatementMethod(caller, query)),
    execute: guardMariadbPoolMethod('execute', wrapStatementMethod(caller, execute)),
    batch: guardMariadbPoolMethod('batch', wrapStatementMethod(caller, batch)),
    importFile: hasPromises ? importWithPromises : importWithCallbacks,
    getConnection: wrapGetConnection(caller, getConnection),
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

interface PoolCaller {
  readonly pool: MariadbPool
  readonly extraPools: ExtraPools
  /** Whether the pool has the promise API. */
  readonly hasPromises: boolean
}

/**
 * Saves the caller's context, because a waiting call resumes in the context of the call that frees
 * a connection.
 */
function wrapStatementMethod(
  caller: PoolCaller,
  method: MariadbPool['query'],
): MariadbPool['query'] {
  return (sql, ...rest) => {
    const given = typeof sql === 'string' ? { sql } : sql
    const options = isObject(given) ? withCaller(given) : undefined
    const boundRest = bindCallbacks(rest)
    const values = boundRest.filter((one) => typeof one !== 'function')
    const attempt: Attempt = (target, claim, done) =>
      callMethod(caller, done, (...callback) =>
        method.call(target, { ...options, [claimKey]: claim }, ...values, ...callback),
      )
    const result: unknown =
      options !== undefined && mayQueue(caller)
        ? callWithExtras(
            caller,
            attempt,
            boundRest.find((one) => typeof one === 'function'),
          )
        : runOutside(() => method.call(caller.pool, options ?? sql, ...boundRest))
    if (!(result instanceof Promise)) return result
    return trackStatement((given as { readonly sql?: unknown } | null)?.sql, result)
  }
}

function wrapGetConnection(
  caller: PoolCaller,
  getConnection: MariadbPool['getConnection'],
): MariadbPool['getConnection'] {
  const { pool, hasPromises } = caller
  const attempt: Attempt = (target, claim, done) => {
    const onConnection: Done = (error, result) => {
      const connection = result as MariadbPooled | undefined
      if (connection !== undefined) setOwner(connection.info, pool)
      if (connection !== undefined && !claim()) void connection.release()
      done(error, connection)
    }
    callMethod(caller, onConnection, (...callback) => getConnection.call(target, ...callback))
  }
  const acquire = (callback: unknown): unknown =>
    mayQueue(caller) && (hasPromises || typeof callback === 'function')
      ? callWithExtras(caller, attempt, callback)
      : runOutside(() => getConnection.call(pool, callback))
  return (...args) => trackAcquisition(args[0], acquire)
}

function mayQueue({ pool }: PoolCaller): boolean {
  return currentContext().xid !== undefined && pool.idleConnections() === 0
}

/** Makes a call of either API, and passes its outcome to `done`. */
function callMethod(
  { hasPromises }: PoolCaller,
  done: Done,
  call: (...callback: Done[]) => unknown,
): void {
  if (hasPromises) (call() as Promise<unknown>).then((result) => done(null, result), done)
  else call(done)
}

/** Returns the outcome as the pool's API does. */
function callWithExtras(
  { extraPools, hasPromises }: PoolCaller,
  attempt: Attempt,
  callback: unknown,
): Promise<unknown> | undefined {
  if (!hasPromises) {
    extraPools.call(attempt, (callback ?? (() => {})) as Done)
    return undefined
  }
  const { promise, resolve, reject } = Promise.withResolvers<unknown>()
  extraPools.call(attempt, (error, result) => (error === null ? resolve(result) : reject(error)))
  return promise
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
  readonly info: object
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

function copyOptions({ opts }: MariadbConnection): object {
  // The options object is also an emitter, whose listeners must not be copied.
  return Object.fromEntries(Object.entries(opts).filter(([name]) => !name.startsWith('_')))
}

/** Opens connections for phase two, with the options that `connection` has now. */
function createOpener(connection: MariadbConnection): () => Promise<OwnSession> {
  const Connection = connection.constructor as new (options: object) => MariadbConnection
  const phaseTwoOptions = {
    ...copyOptions(connection),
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
