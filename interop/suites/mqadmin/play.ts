/** Runs the scenarios with each release of the tool. */
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { scenarioLimitMs } from '../remoting/clients.ts'
import { Fixture, type Server } from '../remoting/fixture.ts'
import { newestJava, startPeer } from '../remoting/peers.ts'
import type { Scenarios } from './scenarios.ts'
import { buildTool, Tool, type Keys } from './tool.ts'

export function chooseVersions({ short }: TestSetOptions): string[] {
  return short ? ['5.5.0'] : ['5.5.0', '4.9.8']
}

export function buildPeers(options: TestSetOptions): void {
  newestJava.build()
  for (const version of chooseVersions(options)) buildTool(version)
}

export async function playScenarios<Kind extends Server>(
  report: Report,
  { name, server, keys, versions }: { name: string; server: Kind; keys: Keys; versions: string[] },
  scenarios: Scenarios<Kind>,
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const clients = await startPeer(stack, newestJava, `mqadmin-${name}`)
  for (const version of versions) {
    await using toolStack = new AsyncDisposableStack()
    const tool = await Tool.start(toolStack, name, version, { ...keys, address: server.address })
    report.peer(`mqadmin ${version[0]}`, version)
    // They mostly wait for consumers. The tool runs one command at a time.
    const checks = Object.entries(scenarios).map(async ([title, play]) => {
      await using fixture = new Fixture(clients, server)
      await report
        .group(`${name}, mqadmin ${version[0]}`)
        .check(title, () => play(fixture, tool), scenarioLimitMs)
    })
    await Promise.all(checks)
  }
}
