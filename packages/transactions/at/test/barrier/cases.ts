/** Test cases for the barrier of `tx` on every driver. They are here because they need `at`. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createMemoryJournal } from '@settee/journal/internal'
import { createTx, tcc, type Barrier, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'

export const schema =
  'CREATE TABLE counter (id INT PRIMARY KEY, n INT); INSERT INTO counter VALUES (1, 0), (2, 0)'
export const addOne = 'UPDATE counter SET n = n + 1 WHERE id = 1'

export interface TestSetup<Connection> {
  readonly once: Barrier<Connection>
  readonly run: (connection: Connection, sql: string) => unknown
  /** Runs a query outside of the barrier and returns its rows. */
  readonly query: (sql: string) => Promise<unknown>
  /** A statement whose failure also ends its transaction. */
  readonly fatal?: string
}

export async function startTx(): Promise<Tx> {
  const journal = createMemoryJournal()
  const server = createTxServer({ port: 0, journal, onFailed: assert.ifError })
  await server.start()
  const tx = createTx({ applicationId: 'shipping', address: server.address })
  after(() => tx.close().then(() => server.stop()))
  return tx
}

/** Registers a test after which the work has been committed `count` times. */
export function counting({ query }: Pick<TestSetup<unknown>, 'query'>) {
  return (name: string, count: number, body: () => Promise<unknown>): void => {
    test(name, async () => {
      await query('UPDATE counter SET n = 0')
      await body()
      const [row] = (await query('SELECT n FROM counter WHERE id = 1')) as { n: number }[]
      await query('DELETE FROM settee_barrier')
      assert.equal(row!.n, count)
    })
  }
}

export function testBarrier<Connection>(tx: Tx, setup: TestSetup<Connection>): void {
  testKeys(setup)
  testStatements(setup)
  testEscapes(setup)
  testBranches(tx, setup)
}

function testEscapes<Connection>(setup: TestSetup<Connection>): void {
  const { once, run } = setup
  const counts = counting(setup)
  const add = async (db: Connection) => run(db, addOne)

  counts('what failed work has left running cannot write', 1, async () => {
    const failed = Promise.withResolvers<void>()
    let late: Promise<unknown> | undefined
    const failing = once('k', (db) => {
      late = failed.promise.then(() => add(db))
      throw new Error('wanted')
    })
    await assert.rejects(failing, /wanted/)
    failed.resolve()
    await assert.rejects(late!)
    await once('k', add)
  })

  counts('work cannot end its transaction, even if it catches the refusal', 1, async () => {
    for (const sql of ['BEGIN', 'COMMIT', 'ROLLBACK']) {
      const ending = once('k', async (db) => {
        await add(db)
        await assert.rejects(async () => run(db, sql))
      })
      await assert.rejects(ending, { code: 'SETTEE_TX_UNSUPPORTED_SQL' })
    }
    await once('k', add)
  })

  counts('a nested call is refused instead of waiting for the outer one', 0, async () => {
    const nesting = once('k', (db) => add(db).then(() => once('k', 'fee', add)))
    await assert.rejects(nesting, { code: 'SETTEE_TX_BAD_OPTION' })
  })
}

function testStatements<Connection>(setup: TestSetup<Connection>): void {
  const { once, run } = setup
  const counts = counting(setup)
  const add = (db: Connection) => run(db, addOne)

  counts('one statement runs once, and shares its record with a function', 3, async () => {
    const statement = { sql: addOne }
    const results = await Promise.all([1, 2, 3].map(() => once('k', statement)))
    assert.deepEqual(results.filter(Boolean), [true])
    assert.deepEqual([await once('k', add), await once('other', add)], [false, true])
    assert.deepEqual(
      [await once('other', statement), await once('k', 'pay', statement)],
      [false, true],
    )
  })

  counts('one statement that fails leaves no record', 1, async () => {
    await assert.rejects(
      once('k', { sql: 'INSERT INTO counter VALUES (1, 0)' }),
      /duplicate|unique/i,
    )
    await assert.rejects(once('k', { sql: 'UPDATE missing SET n = 1' }), /missing/)
    await assert.rejects(once('k', { text: addOne } as never), { code: 'SETTEE_TX_BAD_OPTION' })
    assert.equal(await once('k', { sql: addOne }), true)
  })

  counts('one statement is refused after its compensation', 0, async () => {
    assert.equal(await once({ idempotencyKey: 'back', undoes: 'k' }, { sql: addOne }), false)
    await assert.rejects(once('k', { sql: addOne }), { code: 'SETTEE_TX_BARRIER_REFUSED' })
  })
}

function testKeys<Connection>(setup: TestSetup<Connection>): void {
  const { once, run, query, fatal } = setup
  const counts = counting(setup)
  const add = (db: Connection) => run(db, addOne)

  counts('each name of a key has its own record, whatever the collation', 4, async () => {
    for (const isFirst of [true, false]) {
      assert.equal(await once('k', add), isFirst)
      for (const name of ['pay', 'Pay', 'pay ']) assert.equal(await once('k', name, add), isFirst)
    }
    const undo = { idempotencyKey: 'back', undoes: 'k' }
    assert.deepEqual(
      [await once(undo, 'pay', () => {}), await once(undo, 'other', add)],
      [true, false],
    )
  })

  counts('a caller that waits for a failing attempt does the work', 1, async () => {
    const claimed = Promise.withResolvers<void>()
    const second = claimed.promise.then(() => once('k', add))
    const first = once('k', async (db) => {
      claimed.resolve()
      await add(db)
      throw new Error('wanted')
    })
    await assert.rejects(first, /wanted/)
    assert.equal(await second, true)
  })

  counts('of concurrent and later attempts, only one does the work', 1, async () => {
    const slowly = (db: Connection) => new Promise(setImmediate).then(() => add(db))
    const done = await Promise.all(Array.from({ length: 6 }, () => once('k', slowly)))
    assert.equal(done.filter(Boolean).length, 1)
    assert.equal(await once({ idempotencyKey: 'k' }, add), false)
  })

  const long = 'x'.repeat(4000)
  const keys = ['a', 'A', 'a ', 'ä', '😀', '😁', '\ud800', '\ud801', "\\'?$1\0", long, `${long}y`]
  counts('keys differ by case, space, accent and their far end', keys.length, async () => {
    for (const key of [...keys, ...keys]) await once(key, add)
  })

  if (fatal !== undefined) {
    counts('work that swallows a fatal error has failed', 1, async () => {
      const swallowing = once('k', async (db) => {
        await add(db)
        await assert.rejects(async () => run(db, fatal))
      })
      await assert.rejects(swallowing, /aborted its transaction|roll the transaction back/)
      await once('k', add)
    })
  }

  counts('old rows are forgotten, and no others', 3, async () => {
    await once('old', add)
    await query("UPDATE settee_barrier SET created_at = '2001-01-01'")
    const more = Array.from(
      { length: 1000 },
      (_, i) => `('${`${i}`.padStart(64, '0')}', '', '', '2001-01-01')`,
    )
    await query(`INSERT INTO settee_barrier VALUES ${more.join()}`)
    await once('new', add)
    assert.equal(await once.forget({ olderThanDays: 36_500 }), 0)
    assert.equal(await once.forget({ olderThanDays: 0.1 }), 1001)
    assert.deepEqual([await once('old', add), await once('new', add)], [true, false])
  })
}

function testBranches<Connection>(tx: Tx, setup: TestSetup<Connection>): void {
  const { once, run } = setup
  const counts = counting(setup)
  const add = (db: Connection) => run(db, addOne)
  const take = (db: Connection) => run(db, addOne.replace('+', '-'))

  counts('a compensation undoes what was done, once, and keeps its step out', 0, async () => {
    await once({ idempotencyKey: 'done', undoes: undefined }, add)
    for (const undoes of ['done', 'late']) {
      const undo = () => once({ idempotencyKey: `${undoes} back`, undoes }, take)
      assert.deepEqual([await undo(), await undo()], [undoes === 'done', false])
      await assert.rejects(once(undoes, add), { code: 'SETTEE_TX_BARRIER_REFUSED' })
    }
  })

  counts('in tx.run only a try is allowed, and its branch ends it', 2, async () => {
    const action = tcc(tx, {
      name: crypto.randomUUID(),
      try: (_, step) => once(step, add),
      confirm: (_, step) => once(step, add),
      cancel: (_, step) => once(step, take),
    })
    const reserve = () => action({})
    await tx.run({ name: 'commits' }, reserve)
    const refused = tx.run({ name: 'fails' }, () => reserve().then(() => once('k', add)))
    await assert.rejects(refused, { code: 'SETTEE_TX_PROPAGATION' })
  })

  counts('work that has outlasted a global transaction runs outside it', 1, async () => {
    const ended = Promise.withResolvers<void>()
    const { late } = await tx.run({ name: 'checkout' }, () => ({
      late: ended.promise.then(() => once('k', add)),
    }))
    ended.resolve()
    assert.equal(await late, true)
  })

  counts('it works under tx.globalLock', 1, () =>
    tx.globalLock(() => once('k', add).then(() => once('k', add))),
  )
}
