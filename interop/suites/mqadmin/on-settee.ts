/** The scenarios against one node, with an imported admin account. */
import assert from 'node:assert/strict'
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { secret } from '../mq/queue.ts'
import { numbered } from '../remoting/clients.ts'
import { SetteeServer } from '../remoting/settee.ts'
import { chooseVersions, playScenarios } from './play.ts'
import { cluster, createTopic, findBroker, sharedScenarios, type Scenarios } from './scenarios.ts'

export { buildPeers as build } from './play.ts'

const admin = { accessKey: 'operator', secret: 'keys-of-the-operator' }
const user = { accessKey: 'order-app', secret: 'keys-of-the-app' }

const ownScenarios: Scenarios<SetteeServer> = {
  async 'only an operator makes changes, and options without an effect are refused'(fixture, tool) {
    const { topic, group, server } = fixture
    await createTopic(fixture, tool)
    await tool.run(`updateSubGroup ${cluster} -g ${group} -r 3`)
    await (await fixture.startProducer()).sendToQueue(0, numbered(3))
    const reset = `resetOffsetByTime -g ${group} -t ${topic} -s 1`
    const resetQueue = tool.isRelease5 ? [`${reset} -b ${await findBroker(tool)} -q 0 -o 2`] : []
    await tool.run(reset)
    for (const line of [
      `updateTopic ${cluster} -t ${topic}-new`,
      `deleteTopic ${cluster} -t ${topic}`,
      `deleteSubGroup ${cluster} -g ${group}`,
      ...resetQueue,
    ])
      assert.match(await tool.attempt(line, user), /CODE: 16/, line)
    assert.match(await tool.attempt(`consumerProgress -g ${group}`, user), /Diff Total: 3/)
    for (const line of resetQueue) await tool.run(line)
    assert.partialDeepStrictEqual(await server.findGroup(topic, group), {
      lag: tool.isRelease5 ? 1 : 3,
      maxAttempts: 4,
    })
    assert.match(await tool.attempt(`updateTopic ${cluster} -t ${topic} -r 4`), /CODE: 29/)
    await tool.run(`deleteSubGroup ${cluster} -g ${group} -r true`)
    assert.equal(await server.findGroup(topic, group), undefined)
    const changes = await (await fetch(`${server.url}/api/v1/system/changes`)).text()
    assert.ok(changes.includes('account:operator at 127.0.0.1'), changes)
    assert.ok(changes.includes(JSON.stringify(`deleted group "${group}" and its offsets`)), changes)
  },
}

export async function runTestSet(report: Report, options: TestSetOptions): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const argv = ['--remoting.enabled', `--remoting.secret=${secret}`, '--data=']
  const plane = await startControlPlane(stack, createControlPlane(), { argv })
  const server = new SetteeServer(plane.addressOf('remoting'), plane.url)
  await playOnSettee(report, 'Settee', server, chooseVersions(options))
}

export async function playOnSettee(
  report: Report,
  name: string,
  server: SetteeServer,
  versions: string[],
): Promise<void> {
  const rights = {
    defaultTopic: 'PUB|SUB',
    defaultGroup: 'SUB',
    topics: [],
    groups: [],
    address: '',
  }
  const accounts = [admin, user].map((one) => ({
    ...rights,
    accessKey: one.accessKey,
    secretKey: one.secret,
    isAdmin: one === admin,
  }))
  await server.call('accounts/import', { accounts, globalAddresses: [] })
  await playScenarios(
    report,
    { name, server, keys: admin, versions },
    { ...sharedScenarios, ...ownScenarios },
  )
}
