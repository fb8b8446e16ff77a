/** The audit must detect each way in which a payment or a delivery can go wrong. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createFileOwner } from '@settee/test-support/owner'
import { createDatabases } from '../src/databases.ts'
import { auditDeliveries, auditPayments } from '../src/external-audit.ts'
import { openCardBank } from '../src/external/card-bank.ts'
import { seedSql } from '../src/purchases.ts'

const folder = createTemporaryFolder(createFileOwner())
const databases = await createDatabases('sqlite', folder, {
  ...seedSql,
  order: "INSERT INTO orders VALUES ('a', 'ada', 'product-1', 1, 7, '')",
})

const paid = 'hold 1 a 7, capture 1'
for (const [requests, ...wrong] of [
  [`${paid}, ${paid}, release 1`],
  [`${paid}, release 2, hold 2 b 5, capture 2`],
  ['hold 1 a 7', 'a (held 7, ordered 7)'],
  ['hold 1 a 7, release 1', 'a (ordered 7)'],
  ['hold 1 a 77, capture 1', 'a (charged 77, ordered 7)'],
  [`${paid}, hold 2 a 7, capture 2`, 'a (charged 7, charged 7, ordered 7)'],
  [`${paid}, hold 2 b 5`, 'b (held 5)'],
  [`${paid}, hold 2 b 5, capture 2`, 'b (charged 5)'],
] as const) {
  test(`after ${requests} the audit finds ${wrong[0] ?? 'nothing'}`, async () => {
    await using bank = await openCardBank()
    for (const request of requests.split(', ')) {
      const [verb, id, reference = '', amount = ''] = request.split(' ')
      const url = `${bank.url}/${verb}?id=${id}&reference=${reference}&amount=${amount}`
      await fetch(url, { method: 'POST' })
    }
    assert.deepEqual((await auditPayments(databases, bank.records)).wronglyCharged, wrong)
  })
}

const bookings = {
  booked: { hasCome: false, isCancelled: false },
  came: { hasCome: true, isCancelled: false },
  cancelled: { hasCome: false, isCancelled: true },
  ignored: { hasCome: true, isCancelled: true, answeredAfterMs: 1 },
}
for (const [id, scans, courier, deliveredCompensatedWrong] of [
  ['a', 'packed sent', 'came', [1, 0, 0]],
  ['a', 'packed unpacked', 'cancelled', [0, 1, 0]],
  ['a', 'packed', 'came', [0, 0, 1]],
  ['a', 'packed sent sent', 'came', [0, 0, 1]],
  ['a', 'packed sent unpacked', 'cancelled', [0, 0, 1]],
  ['a', 'packed unpacked unpacked', 'cancelled', [0, 0, 1]],
  ['a', 'packed sent', 'booked', [0, 0, 1]],
  ['a', 'packed unpacked', 'booked', [0, 0, 1]],
  ['a', 'packed unpacked', 'ignored', [0, 0, 1]],
  ['b', 'packed sent', 'came', [0, 0, 2]],
] as const) {
  test(`the audit judges parcel ${id}: ${scans}, courier ${courier}`, async () => {
    const rows = scans.split(' ').map((scan) => `('${id}', '${scan}', NULL)`)
    const sql = `DELETE FROM parcel_scans; INSERT INTO parcel_scans VALUES ${rows.join()}`
    await databases.query('shipping', sql)
    const booking = bookings[courier]
    const audit = await auditDeliveries(databases, new Map([[id, booking]]))
    assert.deepEqual(
      [audit.deliveredCount, audit.compensatedCount, audit.wronglyDelivered.length],
      deliveredCompensatedWrong,
    )
  })
}
