/** The shared scenarios against Settee, and those that only Settee can run. */
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { installNodeClient } from '../mq/node-client.ts'
import { crossingScenarios } from './crossing-scenarios.ts'
import { operatorScenarios } from './operator-scenarios.ts'
import { choosePeers, playScenarios, sharedScenarios } from './play.ts'
import { SingleNode } from './single-node.ts'

export async function build(options: TestSetOptions): Promise<void> {
  await installNodeClient()
  for (const peer of choosePeers(options)) peer.build()
}

export async function runTestSet(report: Report, options: TestSetOptions): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const scenarios = [...operatorScenarios, ...sharedScenarios, ...crossingScenarios]
  await playScenarios(report, options, await SingleNode.start(stack), scenarios)
}
