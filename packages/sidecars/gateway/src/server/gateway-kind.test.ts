import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ReportDirectory } from '@settee/boot/internal/reports'
import { createManualClock, processLogger } from '@settee/kit'
import { TestSite } from '../../test/support/site.ts'
import { gatewayKind } from './gateway-kind.ts'

test('a shortened list keeps the unhealthy gateways, and stays sorted', async () => {
  await using stack = new AsyncDisposableStack()
  const [bank, shop] = [new TestSite(stack, 'bank'), new TestSite(stack, 'shop')]
  const { gateway } = await bank.startGateway({ listen: 0, sites: { shop: shop.entry() } })
  const unlinked = gateway.report()
  const healthy = { ...unlinked, sites: unlinked.sites.map((site) => ({ ...site, linkCount: 1 })) }
  const identity = { name: 'gateway', namespace: '', zone: '', version: '', ip: '', labels: {} }
  const processes: { instance: typeof identity & { id: string } }[] = []
  const clock = createManualClock()
  const directory = new ReportDirectory(gatewayKind, () => processes, { clock, log: processLogger })
  const connect = (id: string, report: unknown): void => {
    const instance = { ...identity, id }
    processes.push({ instance })
    directory.record(report, instance)
  }
  connect('x-silent', healthy)
  clock.advance(11_000)
  connect('x-unlinked', unlinked)
  connect('x-audit', { ...healthy, auditProblem: 'the disk is full' })
  connect('x-file', {
    ...healthy,
    configuration: { appliedAt: 0, refusal: { reason: 'a', at: 0 } },
  })
  connect('x-topic', {
    ...healthy,
    topics: [{ site: 'shop', topic: 'a', backlog: 1, problem: 'a' }],
  })
  for (let number = 100; number < 200; number++) connect(`g${number}`, healthy)

  const unhealthyIds = ['x-audit', 'x-file', 'x-silent', 'x-topic', 'x-unlinked']
  const listed = directory.list(0)
  assert.equal(listed.omittedCount, 5)
  assert.deepEqual(
    listed.views.slice(-6).map(({ id }) => id),
    ['g194', ...unhealthyIds],
  )
  const shown = directory.show('gateway')
  assert.equal(shown.omittedCount, 95)
  assert.deepEqual(
    shown.views.slice(-6).map(({ id }) => id),
    ['g104', ...unhealthyIds],
  )
})
