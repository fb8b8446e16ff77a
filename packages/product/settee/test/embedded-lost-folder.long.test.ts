/** Embedded applications on PostgreSQL whose queue is in a folder, and that start in a new one. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { createApp, producer, topic } from '../src/index.ts'
import { callCommand } from './support/call-command.ts'
import { createDatabase } from './support/embedded-move.ts'

const notes = topic<string>('notes')
const refusal = { code: 'SETTEE_BOOT_FORGOTTEN_STATE', message: /--embedded.mq.accept-loss/ }

async function createStarter(t: TestContext, instances: 'one' | 'replicas') {
  const embedded = await createDatabase(t)
  return async (data = createTemporaryFolder(t)) => {
    const embeddedSettings = { instances, data, 'http.port': 0, 'cluster.lease': '3s' }
    const argv = ['--log.level=error', '--mq.timeout=60s']
    const running = await createApp({ name: 'shop', embedded, embeddedSettings }).start({ argv })
    onCleanUp(t, () => running.stop())
    return running
  }
}

test('a program needs no folder until it uses messages', async (t) => {
  const start = await createStarter(t, 'one')
  await (await start()).stop()
  const second = await start()
  await producer(second.context).send(notes, 'first')
  await second.stop()
  await assert.rejects(start(), refusal)
})

test('a lone replica needs its folder, and one of several is unready until one returns', async (t) => {
  const [start, folder] = [await createStarter(t, 'replicas'), createTemporaryFolder(t)]
  const lone = await start(folder)
  await producer(lone.context).send(notes, 'first')
  await lone.stop()
  await assert.rejects(start(), refusal)

  const [first, second] = [await start(folder), await start()]
  await until(async () => {
    const { answer } = await callCommand(listenerAddressOf(first, 'console'), 'mq replicas')
    return (answer as { state: string }[]).filter(({ state }) => state === 'complete').length === 2
  })
  await second.stop()
  await first.stop()
  const emptyFolder = createTemporaryFolder(t)
  const { context } = await start(emptyFolder)
  await until(() => context.notReadyReasons().some(({ message }) => message.includes(emptyFolder)))
  await start(folder)
  await until(() => context.notReadyReasons().length === 0)
  await producer(context).send(notes, 'second')
})
