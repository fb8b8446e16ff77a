/** Several instances with an embedded control plane. Failures are in the long test. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createApp } from '../src/index.ts'
import { createDatabase } from './support/embedded-move.ts'
import { checkTakeover, Deployment } from './support/overlapping-instances.ts'

test('an instance finishes its work, hands over, and returns if its successor fails', async (t) =>
  checkTakeover(t, await createDatabase(t)))

test('replicas work side by side, and one continues when the leader stops', async (t) => {
  const deployment = new Deployment(t, await createDatabase(t), {
    instances: 'replicas',
    'cluster.host': '0.0.0.0',
    'cluster.port': '0',
    'cluster.advertise': '127.0.0.1',
    'allow-plaintext': 'cluster=127.0.0.0/8',
  })
  const first = await deployment.launch().started()
  const second = await deployment.launch().started()
  await deployment.checkWorks(second, 'follower')
  await deployment.checkWorks(first, 'leader')
  await first.process.kill('SIGTERM')
  await deployment.checkWorks(second, 'alone')
})

test('settings with which instances cannot overlap are refused', async (t) => {
  const url = 'postgres://127.0.0.1:1/unused'
  for (const [embedded, embeddedSettings, message] of [
    [url, { instances: 'takeover' }, /needs --embedded\.mq\.store database/],
    [url, { instances: 'two' }, /one, replicas or takeover/],
    [url, { instances: 'replicas', 'cluster.single': true }, /remove that/],
    [createTemporaryFolder(t), { instances: 'replicas' }, /not a folder/],
  ] as const)
    await assert.rejects(createApp({ name: 'shop', embedded, embeddedSettings }).start(), message)
})
