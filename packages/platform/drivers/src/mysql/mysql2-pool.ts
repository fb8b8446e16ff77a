/**
 * AT mode on the pools of `mysql2`: every connection is intercepted before the pool hands it out.
 * The pool is modified in place. Only `getConnection` and `releaseConnection` are replaced, because
 * all other methods call them.
 */
import { tolerateLostConnection } from '@settee/kit/internal'
import { runOutside, trackAcquisition } from '../caller-context.ts'
import { maxExtraConnections, type Bypass } from '../pool-queues.ts'
import { interceptConnection, type Mysql2Interception } from './mysql2-connection.ts'
import type {
  ConnectionCallback,
  Mysql2Cluster,
  Mysql2Config,
  Mysql2Connection,
  Mysql2Pool,
  PoolFactory,
  QueryFactory,
} from './mysql2-driver.ts'
import { addressOf } from './mysql2-session.ts'
import { replaceMethods } from './replace-methods.ts'
import type { ConnectAt, MysqlSource, OwnSession } from './session.ts'
import { setRole } from '../guard/handles.ts'
import { guardWrites } from '../guard/install.ts'

const sources = new WeakMap<Mysql2Pool, MysqlSource>()

/** Whether a pool, of either API, is under global transactions already. */
export function isIntercepted(pool: object): boolean {
  return sources.has(('pool' in pool ? pool.pool : pool) as Mysql2Pool)
}

export function interceptPool(pool: Mysql2Pool, connectAt: ConnectAt): MysqlSource {
  const existing = sources.get(pool)
  if (existing !== undefined) return existing
  guardWrites(pool)
  setRole(pool, 'wrapped')
  const { getConnection, releaseConnection } = pool
  const interceptions = new WeakMap<Mysql2Connection, Mysql2Interception>()

  function acquire(callback: ConnectionCallback): void {
    const call = (): void =>
      getConnection.call(pool, (error, connection) => {
        if (connection !== undefined) {
          // The driver's own listener takes only the first error of a connection.
          tolerateLostConnection(connection)
          interceptions.set(connection, interceptConnection(connection, connectAt))
        }
        callback(error, connection)
      })
    // `acquire` listeners run in the caller's context. A new connection is set up in an empty
    // context.
    if (pool._freeConnections.length > 0) call()
    else runOutside(call)
  }

  /** Call it directly after `acquire`, which has put its caller last in the queue or served it. */
  function findBypass(): Bypass {
    const { config, _connectionQueue: queue } = pool
    const callback = queue.peekBack()
    return () => {
      const [index, limit] = [queue.toArray().indexOf(callback!), config.connectionLimit]
      if (index === -1) return true
      if (pool._allConnections.length >= limit + maxExtraConnections) return false
      queue.removeOne(index)
      config.connectionLimit = Infinity
      runOutside(() => getConnection.call(pool, callback!))
      config.connectionLimit = limit
      return true
    }
  }

  function release(connection: Mysql2Connection): void {
    const interception = interceptions.get(connection)
    if (interception?.isInUse !== true) {
      if (!closeIfExtra(pool, connection)) releaseConnection.call(pool, connection)
      return
    }
    void interception.rollBackIfOpen().then(() => releaseConnection.call(pool, connection))
  }

  replaceMethods(pool, {
    getConnection: (callback) =>
      void trackAcquisition(callback, (bound) => acquire(bound as ConnectionCallback), findBypass),
    releaseConnection: release,
  })
  const source = sourceBeside(pool)
  sources.set(pool, source)
  return source
}

/** Returns false unless the pool has more connections than its limit allows. */
function closeIfExtra(pool: Mysql2Pool, connection: Mysql2Connection): boolean {
  const { _allConnections: connections, config } = pool
  if (config.connectionLimit === 0 || connections.length <= config.connectionLimit) return false
  const index = connections.toArray().indexOf(connection)
  if (index === -1) return false
  // If the driver removed it, the first caller in the queue would go to its end.
  connections.removeOne(index)
  Object.assign(connection, { _pool: null }).destroy()
  return true
}

/**
 * Opens separate connections with the configuration of a callback pool, without changing the pool.
 */
export function sourceBeside(pool: Mysql2Pool): MysqlSource {
  const { connectionConfig } = pool.config
  return sourceOf(connectionConfig, () => openSeparate(pool, phaseTwoConfig(connectionConfig)))
}

/** Intercepts the pool of each node before its first connection is taken. */
export function interceptCluster(cluster: Mysql2Cluster, attach: (pool: Mysql2Pool) => void): void {
  const connect = cluster._getConnection
  const attached = new WeakSet<Mysql2Pool>()
  replaceMethods(cluster, {
    _getConnection: (node, callback) => {
      if (!attached.has(node.pool)) attach(node.pool)
      attached.add(node.pool)
      return connect.call(cluster, node, callback)
    },
  })
}

export function interceptSingle(connection: Mysql2Connection, connectAt: ConnectAt): MysqlSource {
  interceptConnection(connection, connectAt)
  const Connection = connection.constructor as unknown as QueryFactory
  // Copy the configuration now, because the application may later change the user and the database
  // of its connection.
  const config = phaseTwoConfig(connection.config)
  return sourceOf(connection.config, async () => {
    const newConnection = new Connection({ config })
    newConnection.on('error', () => {})
    await new Promise<void>((resolve, reject) => {
      newConnection.connect((error) => {
        if (error === null || error === undefined) resolve()
        else reject(error as Error)
      })
    })
    return newConnection
  })
}

/**
 * Phase two needs its own connections, because all of the application's connections may be waiting
 * for a transaction that phase two has to end.
 */
function sourceOf(config: Mysql2Config, open: () => Promise<Mysql2Connection>): MysqlSource {
  return {
    address: addressOf({ config }),
    isAlone: typeof config.stream === 'object' && config.stream !== null,
    connect: async () => createPhaseTwoSession(await runOutside(open)),
  }
}

/** A copy of the configuration with the character set utf8mb4, and without the pool. */
function phaseTwoConfig(config: Mysql2Config): Mysql2Config {
  const copy = Object.create(
    Object.getPrototypeOf(config) as object,
    Object.getOwnPropertyDescriptors(config),
  ) as Mysql2Config
  return Object.assign(copy, { charsetNumber: utf8mb4, pool: undefined })
}

/** utf8mb4_general_ci, which every server knows. */
const utf8mb4 = 45

/**
 * Opens a separate connection through a temporary pool, since only a pool knows the connection
 * class.
 */
function openSeparate(pool: Mysql2Pool, connectionConfig: Mysql2Config): Promise<Mysql2Connection> {
  const temporaryPool = new (poolClassOf(pool))({
    config: { ...pool.config, connectionConfig, connectionLimit: 0, maxIdle: 0, queueLimit: 0 },
  })
  return new Promise((resolve, reject) => {
    temporaryPool.getConnection((error, connection) => {
      if (connection === undefined) reject(error as Error)
      else resolve(connection)
    })
  })
}

/**
 * Finds the driver's own pool class, because an application's subclass may take other arguments.
 */
function poolClassOf(pool: Mysql2Pool): PoolFactory {
  let poolClass = pool.constructor
  for (
    let prototype = Object.getPrototypeOf(pool) as object | null;
    prototype !== null;
    prototype = Object.getPrototypeOf(prototype) as object | null
  ) {
    if (Object.hasOwn(prototype, 'getConnection')) poolClass = prototype.constructor
  }
  return poolClass as unknown as PoolFactory
}

function createPhaseTwoSession(connection: Mysql2Connection): OwnSession {
  const { session } = interceptConnection(connection, () => {
    throw new Error('a phase-two connection must not run statements of the application')
  })
  return Object.assign(session, {
    release: (isBroken = false) => {
      if (isBroken) session.destroy()
      // Use `_realEnd` for a pooled connection, because its `end` only releases it to the pool.
      else if (connection._realEnd === undefined) connection.end()
      else connection._realEnd()
    },
    setIdle: (isIdle: boolean) => {
      if (isIdle) connection.stream.unref()
      else connection.stream.ref()
    },
  })
}
