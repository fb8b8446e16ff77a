/**
 * Extra connections for a pool of `mariadb`; see ../pool-queues.ts. The driver's queue is private,
 * so a call cannot leave it. The call is therefore made again on a temporary pool of one connection.
 * Whichever gets its connection first runs, and the other returns its connection unused.
 */
import { runOutside } from '../caller-context.ts'
import { enterQueue, maxExtraConnections } from '../pool-queues.ts'
import type { MariadbParameters, MariadbPool } from './mariadb-driver.ts'

/** Returns whether the attempt that has got a connection is the one that may use it. */
export type Claim = () => boolean
/** Has the form of the driver's callbacks. */
export type Done = (error: unknown, ...results: unknown[]) => void
/** Makes a call on `target`. It must not use its connection unless `claim` returns true. */
export type Attempt = (target: MariadbPool, claim: Claim, done: Done) => void

/** The member of a statement's options that has its {@link Claim}. */
export const claimKey: unique symbol = Symbol('claim')

/** How long a temporary pool tries to connect, in ms. */
const connectTimeoutMs = 3000
/** How often a temporary pool is checked for its end, in ms. `destroy` causes no event. */
const endCheckMs = 10

/** Call it before a statement is sent. If it returns an error, fail the statement with that. */
export function claimStatement(parameters: MariadbParameters | undefined): Error | undefined {
  const claim = parameters?.opts?.[claimKey] as Claim | undefined
  return claim?.() === false ? new Error('the statement has run on another connection') : undefined
}

export class ExtraPools {
  /** Those of the pool's connections; undefined until it has lent one. */
  connectionOptions: object | undefined
  readonly #pool: MariadbPool
  #count = 0

  constructor(pool: MariadbPool) {
    this.#pool = pool
  }

  /** Makes a call that may have to queue, and calls `done` once. */
  call(attempt: Attempt, done: Done): void {
    const pool = this.#pool
    let winner: MariadbPool | undefined
    let extra: 'started' | 'failed' | undefined
    const claim = (target: MariadbPool): boolean => {
      leaveQueue()
      return (winner ??= target) === target
    }
    const start = (target: MariadbPool, onEnd?: () => void): void =>
      attempt(
        target,
        () => claim(target),
        (...outcome) => {
          onEnd?.()
          // If the extra connection cannot be opened, the call stays in the queue.
          if (target !== pool && winner === undefined) extra = 'failed'
          else if (claim(target)) done(...outcome)
        },
      )
    const leaveQueue = enterQueue(() => {
      if (extra !== undefined) return extra === 'started'
      if (pool.taskQueueSize() === 0) return true
      if (this.connectionOptions === undefined || this.#count >= maxExtraConnections) return false
      extra = 'started'
      runOutside(() => {
        const target = this.#open()
        start(target, () => this.#endAfterUse(target))
      })
      return true
    })
    try {
      runOutside(() => start(pool))
    } catch (error) {
      leaveQueue()
      throw error
    }
  }

  #open(): MariadbPool {
    const Pool = this.#pool.constructor as new (options: object) => MariadbPool
    const extra = new Pool({
      connOptions: this.connectionOptions,
      connectionLimit: 1,
      minimumIdle: 1,
      acquireTimeout: connectTimeoutMs,
      initializationTimeout: connectTimeoutMs,
      pingTimeout: connectTimeoutMs,
      minDelayValidation: connectTimeoutMs,
      idleTimeout: 0,
      leakDetectionTimeout: 0,
    })
    this.#count++
    extra.on('error', () => {})
    // These events install AT mode, and let the application set up the session.
    for (const name of ['connection', 'acquire', 'release'])
      extra.on(name, (connection: unknown) => this.#pool.emit(name, connection))
    return extra
  }

  #endAfterUse(extra: MariadbPool): void {
    const timer = setInterval(() => {
      if (extra.activeConnections() > 0) return
      clearInterval(timer)
      this.#count--
      Promise.resolve(extra.end()).catch(() => {})
    }, endCheckMs)
  }
}
