/** Leaves refused writes unhandled, then another error, and sends the first error that is fatal. */
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { barrier, createTx } from '../src/index.ts'
import { defineBranch } from '../src/resource.ts'

process.once('uncaughtException', (error) => process.send!(error.message))
const tx = createTx({ applicationId: 'late', address: process.argv[2]!, onWarning: () => {} })
const write = defineBranch(tx, { name: 'write', confirm() {} })
const wrappers = [
  (error: Error) => error,
  (error: Error) => new Error('the query has failed', { cause: error }),
  (error: Error) => new Error(`the query has failed: ${error.message}`),
]
const database = new DatabaseSync(process.argv[3]!)
const once = barrier(database)
for (const listener of [
  async () => database.exec('CREATE TABLE t (n)'),
  () => once('k', () => {}),
]) {
  const emitting = tx.run({ name: 'checkout' }, () => void listener())
  await assert.rejects(emitting, { code: 'SETTEE_TX_NOT_AWAITED' })
}
const ended = Promise.withResolvers<void>()
await tx.run({ name: 'checkout' }, () => {
  for (const wrap of wrappers)
    void ended.promise.then(() => write({})).catch((error) => Promise.reject(wrap(error)))
})
ended.resolve()
await new Promise(setImmediate)
void Promise.reject(new Error('unrelated'))
