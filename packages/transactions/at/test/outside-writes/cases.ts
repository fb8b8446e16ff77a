/** What writes outside of global transactions and `retryOnLockConflict` must do on every driver. */
import { retryOnLockConflict } from '@settee/at/sqlite'
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { test } from 'node:test'
import { createMemoryJournal } from '@settee/journal/internal'
import { messageOf, processLogger } from '@settee/kit'
import { runWithContext } from '@settee/kit/internal'
import { createTx, rollbackOf, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'

export type Run = (sql: string) => Promise<unknown>

export interface AtSettings {
  readonly respectGlobalLocks?: boolean
  readonly outsideTables?: readonly string[]
  readonly lockWaitMs?: number
  readonly maxRows?: number
}

/** An empty database with an undo table, under `at()`. */
export interface Opened {
  readonly run: Run
  /** A local transaction by BEGIN and COMMIT, as an ORM runs it. */
  readonly transaction: (work: (run: Run) => Promise<void>) => Promise<unknown>
  /** Borrows a connection. */
  readonly connect: () => Promise<{ query: Run; release(): unknown }>
  readonly rowsOf: (sql: string) => Promise<readonly object[]>
  readonly close: () => Promise<unknown>
}

export type Open = (tx: Tx, settings: AtSettings) => Promise<Opened>
export type Dialect = 'postgres' | 'mysql' | 'sqlite'

/** What another request of the application does meanwhile. */
const outside = AsyncLocalStorage.snapshot() as <Result>(work: () => Result) => Result
export const conflict = { code: 'SETTEE_TX_LOCK_CONFLICT' }
export const addSeven = 'UPDATE account SET money = money + 7 WHERE id = 1'
const addToOther = 'UPDATE account SET money = money + 1 WHERE id = 2'

export async function openBank(open: Open, settings: AtSettings) {
  const stack = new AsyncDisposableStack()
  const coordinator = createTxServer({
    port: 0,
    phaseTwo: { cleanUpPeriodMs: 0 },
    journal: createMemoryJournal(),
    onFailed: assert.ifError,
  })
  await coordinator.start()
  stack.defer(() => coordinator.stop())
  const warnings: string[] = []
  const log = {
    ...processLogger,
    warn: (warning: unknown) => void warnings.push(messageOf(warning)),
  }
  const tx = createTx({ applicationId: 'bank', address: coordinator.address, log, onWarning() {} })
  const { port } = tx.resources
  const registerBranch = port.registerBranch.bind(port)
  let onWait = (): void => {}
  port.registerBranch = (branch) => {
    const registering = registerBranch(branch)
    if (branch.lockWaitMs > 0) onWait()
    return registering
  }
  const opened = await open(tx, { lockWaitMs: 60_000, ...settings })
  stack.defer(() => opened.close().then(() => {}))
  stack.defer(() => tx.close())
  await opened.run('CREATE TABLE account (id INT NOT NULL PRIMARY KEY, money INT)')

  return {
    ...opened,
    tx,
    coordinator,
    warnings,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
    /** Resolves when a caller has queued for a lock. */
    nextWait: () => new Promise<void>((resolve) => (onWait = resolve)),
    async reset() {
      await opened.run('DELETE FROM account')
      await opened.run('INSERT INTO account VALUES (1, 100), (2, 100)')
    },
    async read() {
      const rows = await opened.rowsOf('SELECT id, money FROM account ORDER BY id')
      return rows.map((row) => Object.values(row).join(':')).join(' ')
    },
    /** A global transaction takes row 1, and rolls back when `work` waits for it or has ended. */
    async beside(work: () => Promise<unknown>, { isHeldToEnd = false } = {}) {
      let working: Promise<unknown> | undefined
      const failure = await tx
        .run({ name: 'holder', timeoutMs: 600_000 }, async () => {
          await opened.run('UPDATE account SET money = 50 WHERE id = 1')
          await new Promise<void>((resolve) => {
            onWait = isHeldToEnd ? () => {} : resolve
            working = outside(work)
            working.then(
              () => resolve(),
              () => resolve(),
            )
          })
          throw new Error('rolls back')
        })
        .catch((error: unknown) => error)
      await working
      return rollbackOf(failure)?.status
    },
  }
}

/** Statements that meet row 1, and the table after each has waited for the rollback. */
function writesOf(dialect: Dialect): readonly (readonly [sql: string, after: string])[] {
  const upsert = dialect === 'mysql' ? 'ON DUPLICATE KEY UPDATE' : 'ON CONFLICT (id) DO UPDATE SET'
  return [
    [`/* refund */ ${addSeven}`, '1:107 2:100'],
    ['DELETE FROM account', ''],
    [`INSERT INTO account VALUES (1, 0) ${upsert} money = account.money + 7`, '1:107 2:100'],
    // A global transaction would refuse the changed key.
    ['UPDATE account SET id = 9 WHERE id = 1', '2:100 9:100'],
  ]
}

export function testOutsideWrites(driver: string, dialect: Dialect, open: Open): void {
  testWaiting(driver, dialect, open)
  testQueue(driver, open)
  testLimits(driver, dialect, open)
  testOutage(driver, open)
  testUnknownRows(driver, dialect, open)
  testRetry(driver, dialect, open)
}

function testWaiting(driver: string, dialect: Dialect, open: Open): void {
  test(`${driver}: a write outside waits until the holder has rolled back`, async () => {
    await using bank = await openBank(open, {
      ...(dialect !== 'sqlite' && { maxRows: 1 }),
    })
    for (const [sql, after] of writesOf(dialect)) {
      await bank.reset()
      assert.equal(await bank.beside(() => bank.run(sql)), 'finished', sql)
      assert.equal(await bank.read(), after, sql)
      await bank.reset()
      const local = () =>
        bank.transaction(async (run) => {
          await run('UPDATE account SET money = money WHERE id = 2')
          await run(sql)
        })
      // SQLite has one writer, so a transaction cannot wait while it is open.
      const work = dialect === 'sqlite' ? () => retryOnLockConflict(local) : local
      assert.equal(await bank.beside(work), 'finished', `${sql} in a transaction`)
      assert.equal(await bank.read(), after, `${sql} in a transaction`)
    }
    if (dialect !== 'sqlite') {
      await bank.reset()
      const readThenWrite = () =>
        bank.transaction(async (run) => {
          await run('SELECT money FROM account WHERE id = 1 FOR UPDATE')
          await run(addSeven)
        })
      assert.equal(await bank.beside(readThenWrite), 'finished')
      assert.equal(await bank.read(), '1:107 2:100')
    }
    assert.deepEqual(bank.warnings, [])
  })
}

function testQueue(driver: string, open: Open): void {
  test(`${driver}: a transaction outside keeps its place among global ones that wait`, async () => {
    await using bank = await openBank(open, {})
    await bank.reset()
    const purchase = (work: () => Promise<unknown>) =>
      bank.tx.run({ name: 'purchase', timeoutMs: 600_000 }, work)
    const waiting: Promise<unknown>[] = []
    const enqueue = async (work: () => Promise<unknown>): Promise<void> => {
      const waits = bank.nextWait()
      waiting.push(outside(work))
      await waits
    }
    // Its second write must not wait for the purchase behind it, which waits for its row lock.
    const twice = () =>
      bank.transaction(async (run) => {
        await run(addSeven)
        await run('SAVEPOINT nested')
        await run(addSeven)
        await run('RELEASE SAVEPOINT nested')
      })
    const double = () =>
      bank.transaction(async (run) => {
        await run('UPDATE account SET money = 2 * money WHERE id = 1')
      })
    await purchase(async () => {
      await bank.run('UPDATE account SET money = 50 WHERE id = 1')
      await enqueue(() => retryOnLockConflict(twice))
      await enqueue(() => purchase(() => retryOnLockConflict(double)))
    })
    await Promise.all(waiting)
    assert.equal(await bank.read(), '1:128 2:100')
    // What one transaction has checked does not count for the next on its connection.
    assert.equal(await bank.beside(() => retryOnLockConflict(twice)), 'finished')
    assert.equal(await bank.read(), '1:142 2:100')
  })
}

function testLimits(driver: string, dialect: Dialect, open: Open): void {
  test(`${driver}: a row that stays held fails the write, and other rows are free`, async () => {
    await using bank = await openBank(open, { lockWaitMs: 0 })
    await bank.reset()
    const work = async (): Promise<void> => {
      await assert.rejects(bank.run(addSeven), conflict)
      const local = bank.transaction(async (run) => {
        await run(addToOther)
        await run(addSeven)
      })
      await assert.rejects(local, conflict)
      await bank.run(addToOther)
    }
    assert.equal(await bank.beside(work, { isHeldToEnd: true }), 'finished')
    assert.equal(await bank.read(), '1:100 2:101')
  })

  test(`${driver}: migrations and seeds need neither a coordinator nor the undo table`, async () => {
    await using bank = await openBank(open, {})
    await bank.coordinator.stop()
    await bank.reset()
    await bank.tx.close()
    await bank.run(addSeven)
    if (dialect !== 'sqlite') await bank.run('DROP TABLE undo_log')
    await bank.transaction(async (run) => {
      await run('CREATE TABLE note (line VARCHAR(9))')
      await run("INSERT INTO note VALUES ('no key')")
      await run('ALTER TABLE account ADD COLUMN owner INT')
      await run(addSeven)
    })
    assert.equal(await bank.read(), '1:114 2:100')
    assert.equal((await bank.rowsOf('SELECT * FROM note')).length, 1)
    if (dialect !== 'sqlite') await bank.run('TRUNCATE TABLE note')
  })

  test(`${driver}: with respectGlobalLocks false, a write does not wait`, async () => {
    await using bank = await openBank(open, { respectGlobalLocks: false })
    await bank.reset()
    assert.equal(await bank.beside(() => bank.run(addSeven)), 'failed')
  })
}

function testOutage(driver: string, open: Open): void {
  test(`${driver}: without the coordinator, only the rows and values of open branches are held`, async () => {
    await using bank = await openBank(open, { lockWaitMs: 0 })
    await bank.reset()
    await bank.run(
      'CREATE TABLE card (id INT NOT NULL PRIMARY KEY, owner INT, code INT UNIQUE, ' +
        'FOREIGN KEY (owner) REFERENCES account (id))',
    )
    await bank.run('INSERT INTO card VALUES (1, NULL, 11)')
    const xid = await bank.tx.begin({ name: 'holder', timeoutMs: 600_000 })
    await runWithContext({ xid }, () =>
      bank.transaction(async (run) => {
        await run('UPDATE account SET money = 50 WHERE id = 1')
        await run('INSERT INTO account VALUES (3, 0)')
        await run('DELETE FROM card WHERE id = 1')
      }),
    )
    await bank.coordinator.stop()
    await bank.run(addToOther)
    await bank.transaction(async (run) => {
      await run(addToOther)
      await run('INSERT INTO card VALUES (2, 2, 12)')
    })
    // A closed client fails at once, which spares the wait for a late answer.
    await bank.tx.close()
    const away = { ...conflict, message: /the coordinator cannot be reached/ }
    await assert.rejects(bank.run(addSeven), away)
    for (const values of ['1, NULL, 13', '3, 3, 13', '3, NULL, 11'])
      await assert.rejects(bank.run(`INSERT INTO card VALUES (${values})`), away, values)
    assert.equal(await bank.read(), '1:50 2:102 3:0')
  })
}

function testUnknownRows(driver: string, dialect: Dialect, open: Open): void {
  test(`${driver}: a write whose rows are unknown waits for the branches of its tables`, async () => {
    await using bank = await openBank(open, {})
    await bank.run('CREATE TABLE note (line VARCHAR(9))')
    const emptyAccounts = () =>
      dialect === 'sqlite'
        ? retryOnLockConflict(() =>
            bank.transaction(async (run) => {
              await run('DELETE FROM account')
              await run('ALTER TABLE account ADD COLUMN owner INT')
            }),
          )
        : bank.run('TRUNCATE TABLE account')
    await bank.reset()
    const emptyNotes = () => bank.run(`${dialect === 'sqlite' ? 'DELETE FROM' : 'TRUNCATE'} note`)
    assert.equal(await bank.beside(emptyNotes, { isHeldToEnd: true }), 'finished')
    assert.equal(await bank.beside(emptyAccounts), 'finished')
    assert.equal(await bank.read(), '')
    if (dialect === 'sqlite') return
    const body = dialect === 'mysql' ? addSeven : `LANGUAGE plpgsql AS 'BEGIN ${addSeven}; END'`
    await bank.rowsOf(`CREATE PROCEDURE refund () ${body}`)
    await bank.run('CREATE VIEW wallet AS SELECT * FROM account')
    for (const sql of ['CALL refund()', addSeven.replace('account', 'wallet')]) {
      await bank.reset()
      assert.equal(await bank.beside(() => bank.run(sql)), 'finished', sql)
      assert.equal(await bank.read(), '1:107 2:100', sql)
    }
    // The undo log of a committed transaction stays for a moment, and holds nothing.
    await bank.tx.run({ name: 'purchase' }, () => bank.run(addSeven))
    await bank.run('CALL refund()')
    assert.equal(await bank.read(), '1:121 2:100')
  })
}

function testRetry(driver: string, dialect: Dialect, open: Open): void {
  const noWaitAtCommit = dialect === 'sqlite' ? {} : { lockWaitWithRowLocksMs: 0 }
  test(`${driver}: a local transaction on a held row runs again, unless it has committed`, async () => {
    await using bank = await openBank(open, { respectGlobalLocks: false, ...noWaitAtCommit })
    const { tx, transaction } = bank
    const change = (sql: string) =>
      transaction(async (run) => {
        await run(sql)
      })
    const purchase = (work: () => Promise<unknown>) => () =>
      tx.run({ name: 'purchase', timeoutMs: 600_000 }, work)
    await bank.reset()
    // As an ORM that drops the cause.
    const wrapped = () => change(addSeven).catch(() => Promise.reject(new Error('Failed query')))
    assert.equal(await bank.beside(purchase(() => retryOnLockConflict(wrapped))), 'finished')
    assert.equal(await bank.read(), '1:107 2:100')

    let runs = 0
    const twoInOne = async (): Promise<void> => {
      runs++
      await change(addToOther)
      await change(addSeven)
    }
    const refused = async (): Promise<void> => {
      await assert.rejects(purchase(() => retryOnLockConflict(twoInOne))(), conflict)
      await assert.rejects(purchase(() => change(addSeven))(), /retryOnConflict of tx.run/)
    }
    await bank.beside(refused, { isHeldToEnd: true })
    assert.equal(runs, 1)
    assert.equal(await bank.read(), '1:107 2:100')
    assert.deepEqual(bank.warnings, [])
  })
}

/** {@link Opened.transaction} on a connection that has `query` and `release`. */
export async function byHand(
  connection: { query(sql: string): Promise<unknown>; release(): unknown },
  work: (run: Run) => Promise<void>,
): Promise<void> {
  try {
    await connection.query('BEGIN')
    await work((sql) => connection.query(sql))
    await connection.query('COMMIT')
  } catch (error) {
    await connection.query('ROLLBACK')
    throw error
  } finally {
    await connection.release()
  }
}
