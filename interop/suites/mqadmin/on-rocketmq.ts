/** The shared scenarios against the original server, which shows that they expect the right things. */
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { buildRocketMq, rocketMqVersion, startRemotingRocketMq } from '../rocketmq/server.ts'
import { buildPeers, playScenarios } from './play.ts'
import { sharedScenarios } from './scenarios.ts'

export function build(options: TestSetOptions): void {
  buildRocketMq()
  buildPeers(options)
}

export async function runTestSet(report: Report): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const rocketMq = await startRemotingRocketMq(stack, {}, { mappedFileSizeCommitLog: 64 * 2 ** 20 })
  const keys = { accessKey: 'rocketmq', secret: 'not checked' }
  const server = { ...rocketMq, ...keys, name: 'RocketMQ' as const }
  report.peer('RocketMQ', rocketMqVersion)
  await playScenarios(
    report,
    { name: server.name, server, keys, versions: [rocketMqVersion] },
    sharedScenarios,
  )
}
