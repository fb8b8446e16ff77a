/** An ORM reaches its driver only some ticks after a call, when the caller may have returned. */
import assert from 'node:assert/strict'
import type { OpenLibrary, Write } from './library.ts'
import type { Setup } from './setup.ts'

const firstId = 1_000_000
/** These wait for a timer before their first statement, which Settee cannot see. */
const delayedForms = ['batchInsert', 'a transaction of an extended client']

/** Starts each form of write as the last action of a global transaction, and does not await it. */
export async function checkMissingAwait(setup: Setup, open: OpenLibrary): Promise<void> {
  const write = Object.values(open.writes)[0]!
  const forms: Record<string, Write<unknown>> = { ...open.writes }
  for (const [name, transaction] of Object.entries(open.transactions))
    forms[name] = (_, id) =>
      transaction(async (local) => {
        await write(local, id)
      })
  const committed: string[] = []
  for (const [index, [name, form]] of Object.entries(forms).entries()) {
    if (delayedForms.includes(name)) continue
    // Settee cannot see a wait in the own pool of Sequelize or Knex, so a connection must be free.
    await open.rowsOf(open.db, 'SELECT 1')
    let forgotten: Promise<unknown> | undefined
    const run = setup.tx.run({ name }, () => {
      forgotten = Promise.allSettled([form(open.db, firstId + index * 10)])
    })
    await run.then(
      () => committed.push(name),
      (error) => assert.equal(error.code, 'SETTEE_TX_NOT_AWAITED'),
    )
    await forgotten
  }
  assert.deepEqual(committed, [])
  await setup.untilAllEnded()
  const text = `SELECT id FROM entry WHERE id >= ${firstId}`
  assert.deepEqual(await (setup.database?.query(text) ?? open.rowsOf(open.db, text)), [])
}
