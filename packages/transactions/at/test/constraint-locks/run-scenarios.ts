/** Runs the scenarios of constraint locks on a database, against the real coordinator. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { createMemoryJournal } from '@settee/journal/internal'
import { isSetteeError } from '@settee/kit'
import { createTx, rollbackOf, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import type { AtSettings } from '../outside-writes/cases.ts'
import { scenarios, type Dialect, type Scenario } from './scenarios.ts'

/** An empty database with an undo table, under `at()`. */
interface Database {
  query(sql: string): Promise<unknown>
  close(): Promise<unknown>
}

type Open = (tx: Tx, settings: AtSettings) => Promise<Database>
type Fixture = Awaited<ReturnType<typeof openFixture>>
type Ending = 'commit' | 'rollback'

async function openFixture(open: Open) {
  const stack = new AsyncDisposableStack()
  const coordinator = createTxServer({
    port: 0,
    phaseTwo: { cleanUpPeriodMs: 0 },
    journal: createMemoryJournal(),
    onFailed: assert.ifError,
  })
  await coordinator.start()
  stack.defer(() => coordinator.stop())
  const tx = createTx({ applicationId: 'shop', address: coordinator.address })
  const { port } = tx.resources
  const registerBranch = port.registerBranch.bind(port)
  let onWait = (): void => {}
  port.registerBranch = (branch) => {
    if (!branch.holdsRowLocks && branch.lockWaitMs > 0) onWait()
    return registerBranch(branch).catch((error: unknown) => {
      if (isSetteeError(error, 'SETTEE_TX_LOCK_CONFLICT')) onWait()
      throw error
    })
  }
  const database = await open(tx, { respectGlobalLocks: true, lockWaitMs: 60_000 })
  stack.defer(async () => {
    await database.close()
  })
  stack.defer(() => tx.close())
  let schemaCount = 0
  // Each schema gets its own tables and indexes.
  const query = (sql: string): Promise<unknown> =>
    database.query(sql.replace(/\b(?:parent|child|item)(?:_code)?\b/g, `$&${schemaCount}`))
  return {
    tx,
    query,
    close: () => stack.disposeAsync(),
    nextWait: () => new Promise<'waits'>((resolve) => (onWait = () => resolve('waits'))),
    async create(schema: string) {
      schemaCount++
      for (const sql of schema.split(';')) await query(sql)
    },
    /** Runs `sql` in a global transaction, and returns the function that ends it. */
    async hold(sql: string) {
      const [held, ending] = [Promise.withResolvers<unknown>(), Promise.withResolvers<Ending>()]
      const running = tx.run({ name: 'first', timeoutMs: 600_000 }, async () => {
        held.resolve(await query(sql))
        if ((await ending.promise) === 'rollback') throw new Error('rolls back')
      })
      await Promise.race([held.promise, running])
      return async (how: Ending) => {
        ending.resolve(how)
        if (how === 'commit') return running
        const failure = await running.catch((error: unknown) => error)
        assert.equal(rollbackOf(failure)?.status, 'finished')
      }
    },
  }
}

async function runScenario(
  fixture: Fixture,
  { schema, first, second, waits }: Scenario,
  isGlobal: boolean,
): Promise<void> {
  const { tx, query } = fixture
  await fixture.create(schema)
  const tables = Array.from(schema.matchAll(/CREATE TABLE (\w+)/g), ([, name]) => name)
  const dump = () => Promise.all(tables.map((name) => query(`SELECT * FROM ${name} ORDER BY id`)))
  const runBoth = async (ending: Ending): Promise<string> => {
    const endFirst = await fixture.hold(first)
    const waiting = fixture.nextWait()
    const running = isGlobal ? tx.run({ name: 'second' }, () => query(second)) : query(second)
    const outcome = running.then(() => 'done', String)
    const whileHeld = await Promise.race([waiting, outcome])
    await endFirst(ending)
    assert.equal(whileHeld, waits ? 'waits' : 'done')
    return outcome
  }
  const rowsBefore = await dump()
  const afterRollback = await runBoth('rollback')
  if (!waits) return
  // The database's own error; the drivers have no code in common.
  assert.match(afterRollback, /constraint|duplicate/i)
  assert.deepEqual(await dump(), rowsBefore)
  assert.equal(await runBoth('commit'), 'done')
}

export function testConstraintLocks(dialect: Dialect, open: Open): void {
  describe(`constraint locks on ${dialect}`, () => {
    let fixture: Fixture
    before(async () => void (fixture = await openFixture(open)))
    after(() => fixture.close())

    for (const scenario of scenarios[dialect]) {
      const behaviour = `${scenario.waits ? 'waits' : 'does not wait'} for ${scenario.name}`
      test(`a global transaction ${behaviour}`, () => runScenario(fixture, scenario, true))
      test(`a write with respectGlobalLocks ${behaviour}`, () =>
        runScenario(fixture, scenario, false))
    }

    test('one statement frees five unique values in each of 10,000 rows', async () => {
      const digits = `(${Array.from({ length: 100 }, (_, n) => `SELECT ${n} AS n`).join(' UNION ALL ')})`
      await fixture.create(`
        CREATE TABLE item (id INT PRIMARY KEY, a INT UNIQUE, b INT UNIQUE, c INT UNIQUE, d INT UNIQUE, e INT UNIQUE);
        INSERT INTO item SELECT n, n, n, n, n, n FROM (SELECT x.n * 100 + y.n + 1 AS n FROM ${digits} x, ${digits} y) z`)
      const endFirst = await fixture.hold('UPDATE item SET a = -a, b = -b, c = -c, d = -d, e = -e')
      const waiting = fixture.nextWait()
      const inserting = fixture.query('INSERT INTO item (id, e) VALUES (0, 10000)')
      const whileHeld = await Promise.race([waiting, inserting])
      await endFirst('commit')
      await inserting
      assert.equal(whileHeld, 'waits')
    })
  })
}
