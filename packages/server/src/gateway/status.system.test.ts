import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startSites } from '../../test/support/sites.ts'

test('the gateways of two sites open a link', async () => {
  await using stack = new AsyncDisposableStack()
  const { shop } = await startSites(stack, {
    bank: { file: { exports: { topics: { paid: 'shop' } } } },
  })
  assert.deepEqual(shop.gateway.links.of('bank')[0]!.offer.topics, ['paid'])
})
