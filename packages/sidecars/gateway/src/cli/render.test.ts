import assert from 'node:assert/strict'
import { test } from 'node:test'
import { summarize } from '../server/gateway-kind.ts'
import { TestSite } from '../../test/support/site.ts'
import { renderGateways, renderList } from './render.ts'

test("list and show name a site that has not dialed, and escape another site's text", async () => {
  await using stack = new AsyncDisposableStack()
  const [bank, shop] = [new TestSite(stack, 'bank'), new TestSite(stack, 'shop')]
  const { gateway } = await bank.startGateway({ listen: 0, sites: { shop: shop.entry() } })
  const text = 'a\nforged\u001b[2J'
  const call = { kind: 'call', direction: 'in', site: 'shop', outcome: 'refused' } as const
  const texts = { caller: text, resource: text, method: text, detail: text, traceId: '' }
  gateway.audit.record({ ...call, ...texts, code: 'X', durationMs: 0 })
  const identity = { name: 'gateway', namespace: 'default', id: 'g1', ip: '', zone: '' }
  const status = { version: '', state: 'serving', reportedAt: 0, report: gateway.report() } as const
  const answer = { gateways: [{ ...identity, ...status }], omittedCount: 0 }
  const list = (report) =>
    renderList({ ...answer, gateways: [summarize({ ...identity, ...status, report })] })
  assert.match(list(status.report), /g1: no link to shop/)
  const linked = {
    ...status.report,
    sites: status.report.sites.map((one) => ({ ...one, linkCount: 1 })),
    imports: [{ kind: 'service', name: 'a', as: 'a', from: 'shop', state: 'notOffered' } as const],
    topics: [{ site: 'shop', topic: 'orders', backlog: 1, problem: 'it is not imported' }],
  }
  assert.match(list(linked), /g1: imports not offered: 1; topics stopped: 1/)
  const shown = renderGateways(answer)
  assert.match(shown, /shop +down +in .*\n +└ no gateway of that site has connected/)
  assert.match(shown, /└ X: a.*forged/)
  assert.doesNotMatch(shown, /^forged/m)
  assert.ok(!shown.includes('\u001b'))
  const sites = status.report.sites.map((one) => ({ ...one, id: 'store' }))
  const gateways = [{ ...identity, ...status, report: { ...status.report, sites } }]
  assert.match(renderGateways({ ...answer, gateways }), /shop \(id store\) +down/)
})
