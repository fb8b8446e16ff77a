/** Checks a database handle that the deprecated `tx.at` or `tx.atDriver` has made. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { createMemoryJournal } from '@settee/journal/internal'
import { createTx, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'

export const createItems = 'CREATE TABLE items (id INT PRIMARY KEY)'

export interface Handle {
  query(text: string): Promise<unknown>
  end(): Promise<unknown>
}

/** Inserts a row in a global transaction that fails, and asserts that the row came and went. */
export async function assertRollsBack(
  t: TestContext,
  open: (tx: Tx) => Handle | Promise<Handle>,
  countRows: () => Promise<number>,
): Promise<void> {
  t.mock.method(process, 'emitWarning', () => {})
  await using stack = new AsyncDisposableStack()
  const journal = createMemoryJournal()
  const coordinator = createTxServer({
    port: 0,
    phaseTwo: { cleanUpPeriodMs: 0 },
    journal,
    onFailed: assert.ifError,
  })
  await stack.adopt(coordinator, (one) => one.stop()).start()
  const tx = createTx({ applicationId: 'shop', address: coordinator.address })
  const handle = stack.adopt(await open(tx), (one) => one.end().then(() => {}))
  stack.defer(() => tx.close())
  const failing = tx.run({ name: 'purchase' }, async () => {
    await handle.query('INSERT INTO items VALUES (1)')
    throw new Error(`${await countRows()} row is visible`)
  })
  await assert.rejects(failing, { message: '1 row is visible' })
  assert.equal(await countRows(), 0)
}
