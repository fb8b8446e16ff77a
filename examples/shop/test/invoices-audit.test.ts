/** The audit of invoices notices a request that was lost or ran twice, and a broken limit. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { until } from '@settee/test-support/until'
import { openTaxOffice } from '../src/external/tax-office.ts'
import { auditInvoices, type AskedInvoice } from '../src/invoices-audit.ts'

/** The order "a" has got the number 1. `answers` are those for the order "b". */
function findViolations({
  answers = [2, 2] as AskedInvoice['answers'],
  filed = [['a'], ['b']] as readonly (readonly string[])[],
  last = 2,
  peakCallCount = 2,
}): string {
  const asked: AskedInvoice[] = [
    { seller: 's', orderId: 'a', answers: [1, 1] },
    { seller: 's', orderId: 'b', answers },
  ]
  const records = new Map(filed.map((orders, index) => [`s/${index + 1}`, new Set(orders)]))
  const { checks } = auditInvoices(asked, new Map([['s', last]]), { records, peakCallCount })
  return checks.flatMap(([, value, holds]) => (holds ? [] : [value])).join()
}

it('two invoices in a row pass', () => assert.equal(findViolations({}), ''))

for (const [name, changes, message] of [
  ['a request without an answer', { answers: [{ code: 'LOST' }, 2] }, /b got .*LOST/],
  ['a repetition with another answer', { answers: [2, 3] }, /b got \[2,3\]/],
  ['a gap', { answers: [3, 3] }, /b got \[3,3\]/],
  ['a number for two orders', { filed: [['a', 'b'], ['b']] }, /filed for a and b/],
  ['an answer without its step', { filed: [['a']] }, /filed for nothing/],
  ['a handler that ran twice', { filed: [['a'], ['b'], ['b']] }, /3 invoices are filed/],
  ['a book that has forgotten an invoice', { last: 1 }, /ends at 1 instead of 2/],
] as const) {
  it(`the audit reports ${name}`, () => assert.match(findViolations(changes), message))
}

it('the audit reports three calls that overlap at the tax office', async () => {
  await using office = await openTaxOffice(true, true)
  const calls = [1, 2, 3].map((id) => fetch(`${office.url}/file?id=${id}`, { method: 'POST' }))
  await until(() => office.records.size === 3)
  office.resume()
  await Promise.all(calls)
  assert.equal(findViolations({ peakCallCount: office.peakCallCount }), '3 of at most 2')
})
