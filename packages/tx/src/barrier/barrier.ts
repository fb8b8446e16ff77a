/** What is asked for at least once happens exactly once. The rule is in rule.ts. */
import { currentContext } from '@settee/kit'
import { badOption, txError } from '../errors.ts'
import { databaseOf, type BarrierDatabase, type ConnectionOf, type Driver } from './drivers.ts'
import { redisStore, type RedisDriver, type RedisScript } from './redis.ts'
import { hasWorked, type FenceKey, type Passage, type Store } from './rule.ts'
import { sqlStore } from './sql.ts'

/** Names work within its store: any text, a message, the run of a job, a step of a saga or of `tcc`. */
export type BarrierKey =
  | string
  | {
      readonly idempotencyKey: string
      /** The work runs only if that of this key was done, which is refused from then on. */
      readonly undoes?: string | undefined
      /** The work is refused unless that of this key was done, which cannot be undone from then on. */
      readonly confirms?: string | undefined
    }

/** Under this a key may have an {@link Overseer}. */
export const oversee: unique symbol = Symbol.for('settee.barrier.oversee')

/** Stands around each passage with its key, and says where the record is. */
export type Overseer = (
  source: object,
  canFence: boolean,
  pass: (fence?: FenceKey) => Promise<boolean>,
) => Promise<boolean>

/** Made by {@link barrier}. */
export interface Barrier<Connection, Work = (connection: Connection) => unknown> {
  /**
   * Runs `work` in a local transaction, unless one with this key has committed. Only what it does
   * through its connection happens once, and it must not end the transaction. After any error, also
   * a connection lost at COMMIT, it is right to call again.
   *
   * @returns whether this call has done the work.
   * @throws what `work` and the driver throw; SETTEE_TX_BARRIER_MISSING, with the DDL;
   *   SETTEE_TX_BARRIER_REFUSED, see {@link BarrierKey}; SETTEE_TX_BARRIER_TORN in Redis;
   *   SETTEE_TX_BARRIER_ROLLED_BACK; SETTEE_TX_BAD_OPTION for an empty key, and on `pg` for work that
   *   has ended the transaction; SETTEE_TX_PROPAGATION
   *   inside of `tx.run`, whose rollback could undo work that a second attempt has taken for done.
   */
  (key: BarrierKey, work: Work): Promise<boolean>
  /**
   * Deletes old rows, 1,000 in a transaction; nothing else ever does. Their work would be done again,
   * and not undone, so take an age beyond every replay, dead letter, open branch and running saga.
   * @returns how many it has found.
   */
  readonly forget: (options: { readonly olderThanDays: number }) => Promise<number>
}

const forgetBatchCount = 1000
const maxDays = 36_500

/**
 * Makes work in a database happen exactly once, however often its message or branch comes.
 *
 * ```ts
 * const once = barrier(pool)
 * consume(orders, (order, message) =>
 *   once(message, (db) => db.query('INSERT INTO shipments VALUES ($1)', [order.id])))
 * ```
 *
 * The database needs the table that {@link postgresBarrierDdl} or {@link mysqlBarrierDdl} prints; in
 * SQLite it is made by itself. On a plain DatabaseSync works take turns, and wait up to 30,000 ms;
 * while one awaits, statements of others would run in its transaction, so share only a pool of `at`.
 *
 * @param database a pool of `pg`, `mysql2/promise` or `mariadb`, or a DatabaseSync, each
 *   also as `at` returns it; for an ORM a {@link BarrierDatabase}; or a client of `redis` or
 *   `ioredis`, where work is a {@link RedisScript}. It stays yours to close.
 * @throws SETTEE_TX_BAD_OPTION for anything else.
 */
export function barrier<Connection>(database: BarrierDatabase<Connection>): Barrier<Connection>
export function barrier(database: RedisDriver): Barrier<never, RedisScript>
export function barrier<Database extends Driver>(
  database: Database,
): Barrier<ConnectionOf<Database>>
export function barrier(given: object): Barrier<never, never> {
  const store: Store<never> = redisStore(given) ?? sqlStore(databaseOf(given))

  function once(key: BarrierKey, work: never): Promise<boolean> {
    const pass = async (fence?: FenceKey): Promise<boolean> => {
      const passage = { ...passageOf(key), fence }
      checkOutside()
      return hasWorked(passage, await store.pass(passage, work))
    }
    const overseer = (Object(key) as { [oversee]?: Overseer })[oversee]
    return overseer?.(given, store.canFence, pass) ?? pass()
  }

  async function forget({ olderThanDays: days }: { olderThanDays: number }): Promise<number> {
    if (!(days > 0 && days <= maxDays)) {
      throw badOption(`olderThanDays must be above 0 and at most ${maxDays}, not ${days}`)
    }
    checkOutside()
    let total = 0
    for await (const count of store.forget(Math.ceil(days * 86_400), forgetBatchCount))
      total += count
    return total
  }
  return Object.assign(once, { forget })
}

function checkOutside(): void {
  if (currentContext().xid === undefined) return
  const sentence = 'a barrier commits for good, and cannot be a part of a global transaction'
  throw txError('SETTEE_TX_PROPAGATION', `${sentence}; call it outside of tx.run, or in tcc()`)
}

/** A body in the place of its message must not become one key for all. */
function passageOf(given: BarrierKey): Passage {
  const { idempotencyKey = given, undoes, confirms } = Object(given) as Record<string, unknown>
  const key = undoes ?? confirms ?? idempotencyKey
  if (typeof key !== 'string' || key === '') {
    throw badOption('the key of a barrier must be a message, a step, or a text that is not empty')
  }
  if (key === undoes) return { key, phase: 'cancel' }
  return { key, phase: key === confirms ? 'confirm' : 'do' }
}
