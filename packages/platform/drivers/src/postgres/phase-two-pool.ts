/**
 * Provides connections for phase two from a `pg` pool: an idle connection of the pool if there is
 * one, and otherwise a separate connection. Phase two must not wait for the pool, because all of
 * the pool's connections may be waiting for a transaction that phase two has to end. Also, while
 * the database is unresponsive, phase two must not occupy the pool's slots.
 */
import { Lease, type Loan } from '../pool/lease.ts'
import { borrowIdle, borrowOwn } from './driver-pool-loans.ts'
import type { LeasingPool } from './limited-pool.ts'
import { ignoreError, type PgClient, type PgPool } from './pg-driver.ts'
import { setRole } from '../guard/handles.ts'

/** The members of `pg-pool` 3 that this file uses. */
interface DriverPool extends PgPool {
  readonly Client: unknown
  readonly idleCount: number
  readonly waitingCount: number
  readonly options: PgPool['options'] & { readonly password?: unknown }
  emit(event: 'connect', client: unknown): unknown
  on(event: 'connect' | 'error', listener: (client: never) => void): unknown
  end(): Promise<void>
}

type PoolClass = new (options: object, Client: unknown) => DriverPool

export interface PhaseTwoPool extends Omit<PgPool, 'query'> {
  /** Ends the separate connection. The application's pool stays open. */
  end(): Promise<void>
}

/** @param connectTimeoutMs maximum wait for the separate connection, in ms. */
export function createPhaseTwoPool(
  target: PgPool,
  connectTimeoutMs: number,
): PhaseTwoPool & LeasingPool {
  const pool = target as DriverPool
  let separatePool: PhaseTwoPool | undefined
  const hasIdle = (): boolean => pool.waitingCount === 0 && pool.idleCount > 0
  const separate = (): PhaseTwoPool => (separatePool ??= openLike(pool, connectTimeoutMs))
  const borrowSeparate = (): Promise<Loan<PgClient>> => borrowOwn(separate())

  return {
    options: pool.options,
    connect: () => (hasIdle() ? pool : separate()).connect(),
    acquire: async () =>
      new Lease(await (hasIdle() ? borrowIdle(pool, borrowSeparate) : borrowSeparate())),
    end: async () => separatePool?.end(),
  }
}

/**
 * Creates a pool of `max` connections that are set up like those of `target` and do not keep the
 * process alive.
 */
export function openLike(target: PgPool, connectionTimeoutMillis: number, max = 1): PhaseTwoPool {
  const pool = target as DriverPool
  const { password } = pool.options
  const overrides = { max, min: 0, allowExitOnIdle: true, connectionTimeoutMillis }
  const options = { ...pool.options, password, ...overrides }
  const newPool = new (classOf(pool))(options, pool.Client)
  setRole(newPool, 'outside')
  // The application may change its credentials at any time.
  for (const name of ['user', 'password', 'connectionString']) {
    const get = (): unknown => Reflect.get(pool.options, name)
    Object.defineProperty(newPool.options, name, { get })
  }
  newPool.on('error', ignoreError)
  newPool.on('connect', (client: PgClient) => {
    // A separate function, because borrowers remove `ignoreError` when they have finished.
    client.on('error', () => {})
    pool.emit('connect', client)
  })
  return newPool
}

/**
 * Finds the driver's own pool class, because an application's subclass may take other arguments.
 */
function classOf(pool: DriverPool): PoolClass {
  let prototype = Object.getPrototypeOf(pool) as object
  while (!Object.hasOwn(prototype, 'newClient')) {
    prototype = Object.getPrototypeOf(prototype) as object
  }
  return prototype.constructor as PoolClass
}
