/** The tests of a step's SQL that every database must pass. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Barrier, Step } from '../../src/index.ts'
import { startStepTest, stepKinds } from './step-kinds.ts'

export const createPayments = 'CREATE TABLE payments (id VARCHAR(50))'

/** @param run returns the driver's own result. The database has the table `payments`. */
export function testStepSql<Db>(
  once: Barrier<Db>,
  run: (db: Db, sql: string) => unknown,
  select: (sql: string) => Promise<unknown>,
): void {
  const valueOf = (attempt: number) => ({
    attempt,
    cents: 2n ** 70n,
    at: new Date(1_700_000_000_123),
    bytes: Buffer.from([0, 39, 92, 255]),
    text: `'"\\?$1 :a 借😀\0\ud800`.repeat(300),
  })
  for (const kind of stepKinds)
    test(`a repeated step of a ${kind.name} gets the first result of its SQL`, async () => {
      const seen = new Map<string, unknown[]>()
      const works: Readonly<Record<string, (db: Db, step: Step) => unknown>> = {
        typed: (_, { attempt }) => valueOf(attempt),
        nothing() {},
        // Needs several statements.
        large: (_, { attempt }) => `${attempt}借`.repeat(50_000),
        write: (db) => run(db, "DELETE FROM payments WHERE id = 'none'"),
        read: (db) => run(db, "SELECT 'rows' AS found"),
        unstorable: () => () => {},
        forgotten: () => 1,
      }
      await using tested = await startStepTest(kind, {
        async run(step) {
          const { id, attempt } = step
          const result = await kind.sql(once, step, async (db) => {
            await run(db, `INSERT INTO payments VALUES ('${id}')`)
            return works[id]!(db, step)
          })
          seen.set(id, [...(seen.get(id) ?? []), result])
          if (id === 'forgotten')
            await select("DELETE FROM settee_barrier WHERE name LIKE 'result %'")
          if (attempt === 1) throw new Error('lost after the commit')
          return id === 'large' ? undefined : result
        },
      })
      await tested.addWorker()
      const ends: Record<string, { status: string; result?: unknown }> = {}
      const mistakes: Record<string, RegExp> = {
        unstorable: /is a function/,
        forgotten: /is done, but its result is missing/,
      }
      for (const id of Object.keys(works)) {
        await tested.start(id)
        if (id in mistakes) await tested.incident(mistakes[id]!)
        else ends[id] = await tested.end(id)
      }
      assert.deepEqual(ends['typed']!.result, valueOf(1))
      for (const id of ['typed', 'nothing', 'large', 'write', 'read']) {
        const [first, ...later] = seen.get(id)!
        assert.deepEqual([ends[id]!.status, later], ['succeeded', [first]], id)
      }
      assert.equal(seen.get('large')![1], '1借'.repeat(50_000))
      assert.match(JSON.stringify(ends['read']!.result), /\[\{"found":"rows"\}\]/)
      const rows = (await select('SELECT id FROM payments ORDER BY id')) as { id: string }[]
      assert.equal(rows.map(({ id }) => id).join(), 'forgotten,large,nothing,read,typed,write')
      await select('DELETE FROM payments')
    })
}
