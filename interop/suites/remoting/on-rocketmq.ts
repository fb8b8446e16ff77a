/** The shared scenarios against the original server, which shows that they expect the right things. */
import { randomUUID } from 'node:crypto'
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { buildRocketMq, rocketMqVersion, startRemotingRocketMq } from '../rocketmq/server.ts'
import type { Server } from './fixture.ts'
import { choosePeers, playScenarios, sharedScenarios } from './play.ts'

export function build(options: TestSetOptions): void {
  buildRocketMq()
  for (const peer of choosePeers(options)) peer.build()
}

export async function runTestSet(report: Report, options: TestSetOptions): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const user = { username: 'rocketmq', password: randomUUID() }
  const rocketMq = await startRemotingRocketMq(
    stack,
    { user },
    {
      mappedFileSizeCommitLog: 64 * 2 ** 20,
      enablePropertyFilter: true,
      transactionTimeOut: 1000,
      transactionCheckInterval: 1000,
      transactionCheckMax: 1000,
    },
  )
  report.peer('RocketMQ', rocketMqVersion)
  const server: Server = {
    ...rocketMq,
    name: 'RocketMQ',
    accessKey: user.username,
    secret: user.password,
  }
  await playScenarios(report, options, server, sharedScenarios)
}
