/** A coordinator, a client and a database with accounts, for the tests of isolation on any driver. */
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { createMemoryJournal } from '@settee/journal/internal'
import { until } from '@settee/test-support/until'
import { createTx, runWithXid } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'

/** Runs work as another request of the application does. */
export const elsewhere = AsyncLocalStorage.snapshot()

export const conflict = { code: 'SETTEE_TX_LOCK_CONFLICT' }

/** A local transaction by BEGIN and COMMIT, as an ORM runs it. */
export async function byHand(connection, query, work) {
  try {
    await query(connection, 'BEGIN')
    const result = await work((sql, values) => query(connection, sql, values))
    await query(connection, 'COMMIT')
    return result
  } catch (error) {
    await query(connection, 'ROLLBACK')
    throw error
  } finally {
    await connection.release()
  }
}

/**
 * @param open returns `{ query, transaction, close }` for an empty database with an undo table. The
 *   pool has three connections, and `query` takes `$1` and returns rows.
 */
export async function openBank(open, serverOptions = {}) {
  const stack = new AsyncDisposableStack()
  const options = {
    phaseTwo: { cleanUpPeriodMs: 0 },
    journal: createMemoryJournal(),
    onFailed: assert.ifError,
    ...serverOptions,
  }
  let coordinator = createTxServer({ port: 0, ...options })
  await coordinator.start()
  stack.defer(() => coordinator.stop())
  const connect = (applicationId) => createTx({ applicationId, address: coordinator.address })
  const [tx, caller] = [connect('bank'), connect('caller')]
  const database = await open(tx)
  const { query } = database
  stack.defer(() => database.close())
  stack.defer(() => Promise.all([tx.close(), caller.close()]))
  await query('CREATE TABLE account (id INT PRIMARY KEY, owner VARCHAR(9) UNIQUE, money INT)')
  await query('CREATE TABLE entry (id INT PRIMARY KEY, account_id INT, amount INT)')
  await query('CREATE VIEW rich AS SELECT id FROM account WHERE money > 500')

  /** Begins a transaction that runs `first`, and stays open until `commit` or `rollBack`. */
  async function hold(first) {
    const [ready, ending] = [Promise.withResolvers(), Promise.withResolvers()]
    const run = elsewhere(() =>
      tx.run({ name: 'holder' }, async () => {
        await (typeof first === 'string' ? query(first) : first())
        ready.resolve(tx.currentXid())
        return (await ending.promise)?.()
      }),
    )
    run.catch(ready.reject)
    // After a failed assertion, an open transaction would keep the client from closing.
    stack.defer(() => ending.resolve(undefined))
    const xid = await ready.promise
    return {
      xid,
      /** @param last runs in the transaction before its commit. */
      commit: (last) => (ending.resolve(last), run),
      async rollBack() {
        ending.reject(new Error('the cheque has bounced'))
        await assert.rejects(run, /bounced/)
      },
    }
  }

  return {
    ...database,
    tx,
    hold,
    state: () => coordinator.state,
    async restartCoordinator() {
      const port = Number(coordinator.address.split(':')[1])
      await coordinator.stop()
      coordinator = createTxServer({ port, ...options })
      await coordinator.start()
    },
    /** Runs `work` as a service that another application has called in its transaction. */
    call: (work, last = async () => {}) =>
      caller.run({ name: 'call' }, async () => {
        const xid = caller.currentXid()
        await elsewhere(() => runWithXid(xid, async () => work()))
        await last()
      }),
    async reset() {
      await query('DELETE FROM entry')
      await query('DELETE FROM account')
      await query("INSERT INTO account VALUES (1, 'ada', 100), (2, 'bob', 100), (3, 'eve', 100)")
      await query('INSERT INTO entry VALUES (1, 1, 5), (2, 2, 5)')
    },
    money: async () =>
      (await query('SELECT money FROM account ORDER BY id')).map((row) => row.money),
    untilLockWaiters: (count) => until(() => coordinator.lockWaiterCount === count),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  }
}
