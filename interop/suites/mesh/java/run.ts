/** SOFARPC and Dubbo with Seata's filters, as caller and as provider, through two sidecars. */
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { checkCalls } from './calls.ts'
import { startPeers, type Client } from './peers.ts'
import { checkTriple, checkUpgrades } from './upgrades.ts'

export { buildPeers as build } from './peers.ts'

const usualClients: readonly Client[] = [
  { name: 'sofarpc', transport: 'bolt' },
  { name: 'dubbo', transport: 'dubbo' },
]
const furtherClients: readonly Client[] = [
  // Dubbo 3.3 uses Hessian by default, and 3.2 fastjson2.
  { name: 'fastjson2', transport: 'dubbo', parameters: { 'prefer.serialization': 'fastjson2' } },
]
const triple: Client = { name: 'triple', transport: 'tri' }

export async function runTestSet(report: Report, { all }: TestSetOptions): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const peers = await startPeers(
    stack,
    all ? [...usualClients, ...furtherClients, triple] : usualClients,
  )
  report.peer('SOFARPC', '5.13.2, and Dubbo 3.3.7, with Seata 2.6.0')
  await checkCalls(report, peers, all)
  await checkUpgrades(report.group('java, plaintext'), peers, 'plaintext')
  if (!all) return
  await checkUpgrades(report.group('java, mutual TLS'), peers, 'mtls')
  await checkTriple(report.group('java, triple'), peers, triple)
}
