/** Real clients with the keys of an imported `plain_acl.yml`. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { readPlainAcl } from '../../../packages/work/rocketmq/src/accounts/plain-acl.ts'
import type { Fixture } from './fixture.ts'
import { choosePeers, playScenarios } from './play.ts'
import { SetteeServer } from './settee.ts'

const writer = { accessKey: 'order-app', secret: '0012345678' }
const reader = { accessKey: 'shipping-app', secret: '密钥-of-shipping' }

export async function build(options: TestSetOptions): Promise<void> {
  for (const peer of choosePeers(options)) peer.build()
}

export async function runTestSet(report: Report, options: TestSetOptions): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const file = join(createTemporaryFolder(stack), 'plain_acl.yml')
  const argv = ['--remoting.enabled', `--remoting.port=${await freePort(-2)}`, '--data=']
  const plane = await startControlPlane(stack, createControlPlane(), { argv })
  await playScenarios(report, options, new SetteeServer(plane.addressOf('remoting'), plane.url), [
    { name: 'imported accounts keep their keys and rights', play: (one) => play(one, file) },
  ])
}

async function play(fixture: Fixture<SetteeServer>, file: string): Promise<void> {
  const { server, topic, group } = fixture
  const text = `accounts:
- accessKey: ${writer.accessKey}
  secretKey: ${writer.secret}
  topicPerms: [${topic}=PUB]
- accessKey: ${reader.accessKey}
  secretKey: ${reader.secret}
  topicPerms: [${topic}=SUB]
  groupPerms: [${group}=SUB]`
  writeFileSync(file, text)
  await server.call('accounts/import', readPlainAcl([file]))
  for (const keys of [reader, { ...writer, secret: 'wrong' }, { accessKey: null }]) {
    const refused = await fixture.startProducer(keys)
    await assert.rejects(refused.sendToQueue(0, [{ body: 'refused' }]), /CODE: 16/)
    await refused.close()
  }
  const producer = await fixture.startProducer(writer)
  await producer.sendToQueue(0, [{ body: 'signed' }])
  await (await fixture.startPushConsumer(reader)).waitForBodies(['signed'])
  await fixture.waitForLag(0)
  await server.call('accounts/remove', { account: writer.accessKey })
  await assert.rejects(producer.sendToQueue(0, [{ body: 'late' }]), /CODE: 16/)
}
