/**
 * What is asked for at least once happens exactly once. The one rule: work commits together with a
 * row of its name, and who finds that row taken does nothing. Of two attempts at once the second
 * waits at the primary key for the outcome of the first. Original: the sub-transaction barrier of dtm.
 *
 *     BEGIN ─► claim the row ─► ours: work ─► still ours? ─► COMMIT
 *                               another's: nothing to do
 *
 * A cancel first claims the row of its try. If it gets it, there is nothing to cancel (an empty
 * rollback), and a try that comes late (hanging) finds its row taken.
 */
import { randomUUID } from 'node:crypto'
import { currentContext, trackWork } from '@settee/kit'
import type { BranchKey } from '../client/function-branch.ts'
import { runWithXid } from '../client/propagation-context.ts'
import { badOption, txError } from '../errors.ts'
import { databaseOf, rolledBack } from './drivers.ts'
import type { BarrierDatabase, ConnectionOf, Driver } from './drivers.ts'
import { hasCode, isTableMissing, rowOf, statementsOf, type Row } from './table.ts'
import { mysqlBarrierDdl, postgresBarrierDdl, sqliteDdl } from './table.ts'

/** Names work within its database: any text, a message of the queue, or a branch. */
export type BarrierKey = string | { readonly idempotencyKey: string } | BranchKey

type Work<Connection> = (connection: Connection) => unknown

/** Made by {@link barrier}. */
export interface Barrier<Connection> {
  /**
   * Runs `work` in a local transaction, unless one with this key has committed. Only what it does
   * through its connection happens once, and it must not end the transaction. After any error, also
   * a connection lost at COMMIT, it is right to call again.
   *
   * @returns whether this call has done the work.
   * @throws what `work` and the driver throw; SETTEE_TX_BARRIER_MISSING, with the DDL;
   *   SETTEE_TX_BARRIER_ROLLED_BACK; SETTEE_TX_BAD_OPTION for an empty key; SETTEE_TX_PROPAGATION
   *   inside of `tx.run`, whose rollback could undo work that a second attempt has taken for done.
   */
  (key: BarrierKey, work: Work<Connection>): Promise<boolean>
  /**
   * The same, but never after `cancel`. Allowed in `tx.run`, yet its work is outside of that: nothing
   * but `cancel` undoes it, and a message that it sends leaves at once.
   */
  readonly try: (key: BarrierKey, work: Work<Connection>) => Promise<boolean>
  /** The same, but only if `try` has done its work. */
  readonly cancel: (key: BarrierKey, work: Work<Connection>) => Promise<boolean>
  /**
   * Deletes old rows, 1,000 in a transaction; nothing else ever does. Their work would be done again,
   * so take an age beyond every replay, dead letter and open branch.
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
 *   also as `at` returns it; for an ORM a {@link BarrierDatabase}. It stays yours to close.
 * @throws SETTEE_TX_BAD_OPTION for anything else.
 */
export function barrier<Connection>(database: BarrierDatabase<Connection>): Barrier<Connection>
export function barrier<Database extends Driver>(
  database: Database,
): Barrier<ConnectionOf<Database>>
export function barrier(given: object): Barrier<unknown> {
  const database = databaseOf(given)

  async function transact<Result>(run: (attempt: Attempt) => Promise<Result>): Promise<Result> {
    if (currentContext().xid !== undefined) {
      const sentence = 'a barrier commits for good, and cannot be a part of a global transaction'
      throw txError('SETTEE_TX_PROPAGATION', `${sentence}; call it outside of tx.run`)
    }
    let outcome: { readonly result: Result } | undefined
    await database.transaction(async (connection) => {
      outcome = { result: await run(new Attempt(database, connection)) }
    })
    if (outcome !== undefined) return outcome.result
    throw badOption('transaction of a barrier must wait for its function, and fail when that does')
  }

  async function pass(step: 'do' | 'try' | 'cancel', key: BarrierKey, work: Work<unknown>) {
    const parts = partsOf(key)
    const row = rowOf(parts, step)
    return transact(async (attempt) => {
      const isEmpty = step === 'cancel' && (await attempt.claim(rowOf(parts, 'try')))
      if (!(await attempt.claim(row)) || isEmpty) return false
      await work(attempt.connection)
      await attempt.checkHeld(row)
      return true
    })
  }

  const others: Pick<Barrier<unknown>, 'try' | 'cancel' | 'forget'> = {
    try(key, work) {
      const trying = runWithXid(undefined, () => pass('try', key, work))
      return trackWork('the try of a barrier', trying)
    },
    cancel: (key, work) => pass('cancel', key, work),
    async forget({ olderThanDays: days }) {
      if (!(days > 0 && days <= maxDays)) {
        throw badOption(`olderThanDays must be above 0 and at most ${maxDays}, not ${days}`)
      }
      for (let total = 0; ; total += forgetBatchCount) {
        const count = await transact((attempt) => attempt.deleteOld(Math.ceil(days * 86_400)))
        if (count < forgetBatchCount) return total + count
        // SQLite would let nothing else run meanwhile.
        await new Promise(setImmediate)
      }
    },
  }
  return Object.assign((key: BarrierKey, work: Work<unknown>) => pass('do', key, work), others)
}

/** A body in the place of its message must not become one key for all. */
function partsOf(key: BarrierKey): readonly string[] {
  const {
    idempotencyKey = key,
    xid,
    branchId,
  } = Object(key) as Partial<BranchKey> & {
    readonly idempotencyKey?: unknown
  }
  if (typeof idempotencyKey === 'string' && idempotencyKey !== '') return [idempotencyKey]
  if (typeof xid === 'string' && branchId !== undefined) return [xid, String(branchId)]
  throw badOption('the key of a barrier must be a message, a branch, or a text that is not empty')
}

/** The table within one local transaction. */
class Attempt {
  readonly connection: unknown
  readonly #database: BarrierDatabase<unknown>
  readonly #sql: ReturnType<typeof statementsOf>
  readonly #id = randomUUID()

  constructor(database: BarrierDatabase<unknown>, connection: unknown) {
    this.connection = connection
    this.#database = database
    this.#sql = statementsOf(database.dialect)
  }

  /** Writes the row unless it is there, and says whether it is ours. */
  async claim(row: Row): Promise<boolean> {
    await this.#run(this.#sql.insert(row, this.#id))
    const [holder = ''] = await this.#select(this.#sql.selectAttempt(row))
    // What cannot be read must not pass for another attempt: the work would be left out.
    if (/^[\da-f-]{36}$/.test(holder)) return holder === this.#id
    throw unreadable()
  }

  /** After an error that the work has caught, a COMMIT may commit nothing and still not fail. */
  async checkHeld(row: Row): Promise<void> {
    const [holder] = await this.#select(this.#sql.selectAttempt(row)).catch((error: unknown) => {
      throw hasCode(error, inFailedTransaction) ? rolledBack(error) : error
    })
    if (holder !== this.#id) throw rolledBack()
  }

  async deleteOld(seconds: number): Promise<number> {
    const ids = await this.#select(this.#sql.selectOld(seconds, forgetBatchCount))
    if (!ids.every((id) => /^[\da-f]{64}$/.test(id))) throw unreadable()
    if (ids.length > 0) await this.#run(this.#sql.deleteOld(seconds, ids))
    return ids.length
  }

  /** The one column, however the driver was told to name it. */
  async #select(sql: string): Promise<string[]> {
    const rows = await this.#run(sql)
    if (!Array.isArray(rows)) throw unreadable()
    return Array.from(rows, (row: object) => String(Object.values(row)[0]))
  }

  async #run(sql: string): Promise<unknown> {
    const database = this.#database
    try {
      return await database.rowsOf(this.connection, sql)
    } catch (cause) {
      if (!isTableMissing(cause)) throw cause
      if (database.dialect !== 'sqlite') {
        const ddl = database.dialect === 'mysql' ? mysqlBarrierDdl() : postgresBarrierDdl()
        const sentence = `the table settee_barrier does not exist; create it with:\n${ddl}`
        throw txError('SETTEE_TX_BARRIER_MISSING', sentence, { cause })
      }
    }
    for (const ddl of sqliteDdl) await database.rowsOf(this.connection, ddl)
    return database.rowsOf(this.connection, sql)
  }
}

/** SQLSTATE of PostgreSQL. */
const inFailedTransaction = '25P02'

function unreadable(): Error {
  return badOption(
    'a barrier cannot read its row: settee_barrier must be as its DDL says, and a SELECT (rowsOf) ' +
      'must give an array of flat rows',
  )
}
