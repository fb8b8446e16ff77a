/** An embedded control plane that is killed. The move with PostgreSQL is in the long test. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { consume, createApp, producer } from '../src/index.ts'
import { callCommand } from './support/call-command.ts'
import { checkMoveAfterKill, createDatabase, startShop } from './support/embedded-move.ts'
import { notes } from './support/embedded-shop.ts'

test('after a kill, settee server finishes the pending work in the folder, and only SETTEE_URL changes', (t) =>
  checkMoveAfterKill(t, 'settee-data'))

test('on PostgreSQL, an instance with another folder is refused, and a killed one comes back', async (t) => {
  const [embedded, folder] = [await createDatabase(t), createTemporaryFolder(t)]
  const start = async (data: string, app = createApp({ name: 'shop', embedded })) => {
    const flags = ['--log.level=error', '--embedded.http.port=0', `--embedded.data=${data}`]
    const running = await app.start({ argv: flags })
    onCleanUp(t, () => running.stop())
    return running
  }
  const first = await startShop(t, folder, { LOCATION: embedded, SEED: 'yes' })
  await first.process.waitFor(/seeded/)
  await assert.rejects(start(createTemporaryFolder(t)), {
    code: 'SETTEE_EMBEDDED_IN_USE',
    message: /--journal URL", and set SETTEE_URL/,
  })
  const { answer } = await callCommand(first.url, 'cluster list')
  assert.equal((answer as { nodes: unknown[] }).nodes.length, 1)

  await first.process.kill('SIGKILL')
  const handled: string[] = []
  const app = createApp({ name: 'shop', embedded }).use(
    consume(notes, (text) => void handled.push(text)),
  )
  const second = await start(join(folder, 'settee-data'), app)
  await producer(second.context).send(notes, 'later')
  await until(() => handled.length === 2)
  const response = await fetch(`${listenerAddressOf(second, 'console')}/api/v1/system/incidents`)
  const incidents = (await response.json()) as { kind: string }[]
  // The database of the tests has fsync = off.
  assert.deepEqual(
    incidents.filter(({ kind }) => kind !== 'unflushed'),
    [],
  )
})
