/** Runs a list of scenarios concurrently, with one client after the other. */
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { accessScenarios } from './access-scenarios.ts'
import { scenarioLimitMs } from './clients.ts'
import { consumerScenarios } from './consumer-scenarios.ts'
import { differences } from './differences.ts'
import { filterScenarios } from './filter-scenarios.ts'
import { Fixture, type Scenario, type Server } from './fixture.ts'
import { newestJava, peers, startPeer, type Peer } from './peers.ts'
import { producerScenarios } from './producer-scenarios.ts'
import { retryScenarios } from './retry-scenarios.ts'

/** The scenarios that run against both servers. */
export const sharedScenarios: readonly Scenario[] = [
  ...retryScenarios,
  ...consumerScenarios,
  ...producerScenarios,
  ...filterScenarios,
  ...accessScenarios,
  ...differences,
]

/** Scenarios mostly wait. More than this at once would starve each other's timers. */
const maxConcurrentScenarios = 12

export function choosePeers({ short, only }: TestSetOptions): readonly Peer[] {
  if (short) return [newestJava]
  const named = peers.filter(({ name }) => only.toLowerCase().includes(`${name.toLowerCase()}:`))
  return named.length > 0 ? named : peers
}

export async function playScenarios<Kind extends Server>(
  report: Report,
  options: TestSetOptions,
  server: Kind,
  scenarios: readonly Scenario<Kind>[],
): Promise<void> {
  async function playWith(peer: Peer): Promise<void> {
    const title = `${server.name}, ${peer.name}`
    const wanted = scenarios
      .filter(({ feature }) => feature === undefined || peer.features.includes(feature))
      .filter(
        ({ name, isLong }) => !(isLong && options.short) && report.isWanted(`${title}: ${name}`),
      )
    if (wanted.length === 0) return
    await using stack = new AsyncDisposableStack()
    const program = await startPeer(stack, peer, server.name)
    report.peer(`RocketMQ's remoting client for ${peer.name}`, peer.version)
    const waiting = wanted.values()
    async function work(): Promise<void> {
      for (const scenario of waiting) {
        const fixture = new Fixture(program, server)
        const play = () => server.addTopic(fixture.topic).then(() => scenario.play(fixture))
        await report.group(title).check(scenario.name, play, scenarioLimitMs)
        await fixture[Symbol.asyncDispose]()
      }
    }
    await Promise.all(Array.from({ length: maxConcurrentScenarios }, work))
  }
  for (const peer of choosePeers(options)) await playWith(peer)
}
