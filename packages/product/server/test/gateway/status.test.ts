import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Incident } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import type { GatewayRow, GatewayView } from '@settee/gateway/internal/api'
import { createManualClock } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { startSites } from '../support/sites.ts'

test("the control plane shows a gateway's links, imports, refusals and incidents", async () => {
  await using stack = new AsyncDisposableStack()
  const components = () => []
  const { shop, bank } = await startSites(stack, {
    shop: { components, file: { imports: { bank: { topics: ['paid', 'unknown'] } } } },
    bank: { components, file: { exports: { topics: { paid: 'shop' } } } },
  })
  const get = async <Body>(path: string) => (await ask(shop.url, `/api/v1${path}`)).json<Body>()
  const call = { kind: 'call', direction: 'in', site: 'bank', caller: 'loans' } as const
  const rest = { resource: 'a.B', method: 'get', code: 'X', durationMs: 0, traceId: '', detail: '' }
  shop.gateway.audit.record({ ...call, ...rest, outcome: 'refused' })
  await shop.update({ listen: 0 })
  const { id, state } = await until(async () => {
    const { gateways } = await get<{ gateways: GatewayRow[] }>('/gateway/gateways')
    return gateways.find(({ report }) => report?.configuration.refusal)
  })
  assert.equal(state, 'serving')
  const { report } = (await get<{ gateways: GatewayView[] }>(`/gateway/gateways/${id}`))
    .gateways[0]!
  const { address, direction, certificate } = report!.links[0]!
  assert.deepEqual(
    [address, direction, certificate!.name],
    [bank.gateway.links.address, 'out', 'gateway.bank'],
  )
  assert.deepEqual(
    report!.imports.map((one) => one.state),
    ['offered', 'notOffered'],
  )
  assert.deepEqual([report!.totals.refused, report!.refusals[0]!.caller], [1, 'loans'])
  assert.equal((await ask(shop.url, '/api/v1/gateway/gateways/other')).status, 404)
  await until(async () => {
    const incidents = await get<Incident[]>('/system/incidents')
    return incidents.some(({ message }) => message.includes('listen cannot change'))
  })

  const clock = createManualClock()
  const { gateway } = await shop.site.startGateway(shop.file, { clock })
  clock.advance(0)
  await until(() => gateway.links.of('bank')[0])
  assert.deepEqual(gateway.incidents(), [])
  await until(() => {
    clock.advance(1000)
    return gateway.incidents().some(({ kind }) => kind === 'gatewayImportNotOffered')
  })
})

test('the control plane shows the id of a site, which need not be its name', async () => {
  await using stack = new AsyncDisposableStack()
  const { shop } = await startSites(stack, { shop: { otherSite: { id: 'fund' } }, bank: {} })
  await until(async () => {
    const response = await ask(shop.url, '/api/v1/gateway/gateways')
    const { gateways } = response.json<{ gateways: GatewayRow[] }>()
    return gateways[0]?.report?.sites.some(({ name, id }) => name === 'bank' && id === 'fund')
  })
})
