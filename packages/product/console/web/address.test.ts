import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { fillAddress, readAddress } from './address.ts'

const addresses: readonly (readonly [pattern: string, fields: object, address: string])[] = [
  ['/', {}, '/'],
  ['/transactions', {}, '/transactions'],
  ['/transactions', { state: 'failed', text: 'a b' }, '/transactions?state=failed&text=a+b'],
  ['/transactions/:xid', { xid: '127.0.0.1:8091:42' }, '/transactions/127.0.0.1:8091:42'],
  [
    '/services/:dataId',
    { dataId: 'shop.Account:1.0@bolt', tab: 'users' },
    '/services/shop.Account:1.0@bolt?tab=users',
  ],
]

for (const [pattern, fields, address] of addresses) {
  test(`${address} is written and read`, () => {
    assert.equal(fillAddress(pattern, { ...fields }), address)
    assert.deepEqual(readAddress(pattern, address), fields)
  })
}

test('empty fields are omitted', () => {
  assert.equal(fillAddress('/transactions', { state: undefined, text: '' }), '/transactions')
})

test('an address of another pattern has no fields', () => {
  assert.equal(readAddress('/transactions/:xid', '/transactions'), undefined)
  assert.equal(readAddress('/transactions/:xid', '/transactions/'), undefined)
  assert.equal(readAddress('/transactions/:xid', '/services/7'), undefined)
})

test('a broken escape is taken literally', () => {
  assert.deepEqual(readAddress('/transactions/:xid', '/transactions/%zz'), { xid: '%zz' })
})

test('any id survives a round trip through an address', async () => {
  await fc.assert(
    fc.property(fc.string({ minLength: 1 }), fc.string({ minLength: 1 }), (xid, text) => {
      const address = fillAddress('/transactions/:xid', { xid, text })
      assert.deepEqual(readAddress('/transactions/:xid', address), { xid, text })
    }),
    { seed: 1, numRuns: 300 },
  )
})
