/** The audit of returns notices each way in which money or stock could be wrong. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Row } from '../src/databases/engine.ts'
import { auditReturns } from '../src/returns-audit.ts'

const id = { order_id: 'one' }
const [restock, refund] = [
  { ...id, quantity: 1 },
  { ...id, amount: 100 },
]
/** Two items were returned, and the second was damaged. */
const correct: Record<string, readonly Row[]> = {
  orders: [{ ...id, quantity: 2, amount: 200 }],
  order_returns: [id],
  restocks: [restock, restock, { ...id, quantity: -1 }],
  refunds: [refund, refund, { ...id, amount: -100 }],
  closed_returns: [{ ...id, accepted: 1, rejected: 1 }],
}
const expired = { restocks: [], refunds: [], closed_returns: [{ ...id, accepted: 0, rejected: 0 }] }

async function findViolations(changes: typeof correct, endedCount: number, received = ['one']) {
  const tables = { ...correct, ...changes }
  const query = async (_: string, sql: string) => tables[sql.split(' ').at(-1)!]!
  const { checks } = await auditReturns({ query }, new Set(received), endedCount)
  return checks.flatMap(([, value, holds]) => (holds ? [] : [value])).join()
}

it('a completed return passes, and so does one whose parcel was late', async () => {
  assert.equal(await findViolations({}, 3), '')
  assert.equal(await findViolations(expired, 1, []), '')
})

for (const [name, changes, endedCount, message] of [
  [
    'a refund that was not taken back',
    { refunds: [refund, refund] },
    3,
    /refunded 200 instead of 100/,
  ],
  ['a lost restock', { restocks: [] }, 3, /restocked 0 instead of 1/],
  ['a workflow without a committed return', { order_returns: [] }, 3, /announced 0/],
  ['a return that was never closed', { closed_returns: [] }, 3, /closed 0/],
  ['an ignored parcel', expired, 1, /accepted 0 instead of 1/],
  ['a workflow that has not ended', {}, 2, /2 of 3/],
] as const) {
  it(`the audit reports ${name}`, async () => {
    assert.match(await findViolations(changes, endedCount), message)
  })
}
