/**
 * Turns the driver's connections and pools into routed connections and pools, which have no socket.
 * The application uses the driver's API unchanged (callbacks, events and promises), and every call
 * ends in `addCommand`.
 */
import { PassThrough } from 'node:stream'
import { override } from '@settee/drivers/internal'
import { cacheIfPrepare, type Mysql2Command, type Mysql2Pool } from '@settee/drivers/internal/mysql'
import { currentContext } from '@settee/kit/internal'
import { ignore, bindWaiter } from '../pending-work.ts'
import type { Router } from '../ports.ts'
import { copyWith, type Connection } from './link.ts'
import { RoutedMysql2 } from './connection.ts'

type Method = (...args: unknown[]) => unknown

export interface DriverPool extends Mysql2Pool {
  readonly config: Mysql2Pool['config'] & {
    /** 0 means no limit. */
    readonly connectionLimit: number
    readonly maxIdle: number
  }
  readonly _allConnections: Mysql2Pool['_allConnections'] & {
    push(connection: Connection): unknown
  }
  readonly _closed: boolean
  end(callback?: (error?: unknown) => void): void
  promise(PromiseClass?: unknown): object
}

/** Options with which the driver neither opens a socket nor waits for a handshake. */
export const socketlessOptions = { stream: (): PassThrough => new PassThrough(), connectTimeout: 0 }

const routedConnections = new WeakMap<object, RoutedMysql2>()

/** @param connection a new connection, created with {@link socketlessOptions}. */
export function adoptConnection(connection: Connection, router: Router): void {
  const routed = new RoutedMysql2(connection, router)
  routedConnections.set(connection, routed)
  const { close, execute, prepare } = connection as unknown as Record<
    'close' | 'execute' | 'prepare',
    Method
  >
  /**
   * `execute` adds two commands, PREPARE and EXECUTE, which must run on the same shard connection.
   */
  let isExecuting = false
  let pendingPrepare: Mysql2Command | undefined
  const members = {
    _command: undefined,
    _handshakePacket: {},
    authorized: true,
    addCommand(command: Mysql2Command) {
      cacheIfPrepare(command)
      if (isExecuting && pendingPrepare === undefined) return (pendingPrepare = command)
      const prepareCommand = pendingPrepare
      pendingPrepare = undefined
      isExecuting = false
      routed.add(command, prepareCommand)
      return command
    },
    execute(sql: unknown, values: unknown, callback: unknown) {
      // The flag is reset in `finally`, because a closed connection never reaches this
      // `addCommand`: the driver replaces that method and calls the callback itself.
      isExecuting = true
      try {
        return execute.call(connection, sql, values, callback)
      } finally {
        isExecuting = false
      }
    },
    prepare: (options: unknown, callback: Method = ignore) =>
      prepare.call(connection, options, (error: unknown, statement: { query: string }) => {
        if (error) return callback(error)
        // The statement belongs to a shard connection and would bypass the routed session, so it is
        // wrapped. It stays prepared for reuse.
        const run: Method = (...args) => members.execute(statement.query, args[0], args[1])
        return callback(null, copyWith(statement, { execute: run, close: ignore }))
      }),
    unprepare(options: unknown) {
      for (const link of routed.session.links) link.connection.unprepare(options)
    },
    pause: () => routed.pause(),
    resume: () => routed.resume(),
    close() {
      close.call(connection)
      routed.end()
    },
  }
  for (const [name, member] of Object.entries(members)) override(connection, name, member)
  process.nextTick(() => connection.emit('connect', members._handshakePacket))
}

/**
 * Creates a routed pool with the settings of `template`.
 * @param maxSize the size of the smallest shard pool. Each routed connection keeps one connection
 *   of every shard, so a larger pool could deadlock.
 * @param afterEnd runs when all connections of the pool have ended.
 */
export function createPoolLike(
  template: DriverPool,
  router: Router,
  maxSize: number,
  afterEnd: () => Promise<void>,
): DriverPool {
  const size = Math.min(template.config.connectionLimit || Infinity, maxSize)
  const config = copyWith(template.config, {
    connectionConfig: copyWith(template.config.connectionConfig, socketlessOptions),
    connectionLimit: size === Infinity ? 0 : size,
  })
  const pool = new (template.constructor as new (options: object) => DriverPool)({ config })
  const allConnections = pool._allConnections
  const push = allConnections.push.bind(allConnections)
  const end = pool.end.bind(pool)
  const getConnection = pool.getConnection.bind(pool)
  const releaseConnection = pool.releaseConnection.bind(pool)
  override(allConnections, 'push', (connection: Connection) => {
    adoptConnection(connection, router)
    return push(connection)
  })
  override(pool, 'getConnection', (callback: Parameters<typeof getConnection>[0]) => {
    // A free connection is handed out in the next tick, which has the caller's context.
    const needsNoBinding = pool._freeConnections.length > 0 && currentContext().xid === undefined
    getConnection(needsNoBinding ? callback : bindWaiter(callback))
  })
  override(pool, 'releaseConnection', (connection: Connection) => {
    routedConnections.get(connection)?.release()
    releaseConnection(connection)
  })
  override(pool, 'end', (callback: (error?: unknown) => void = ignore) => {
    end((error) => void afterEnd().then(() => process.nextTick(callback, error), callback))
  })
  return pool
}

export function isPoolClosed(pool: DriverPool): boolean {
  return pool._closed
}
