/** An embedded application on PostgreSQL gives up its folder. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { execFile } from 'node:child_process'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { consume, createApp, producer, topic } from '../src/index.ts'
import { callCommand } from './support/call-command.ts'
import { createDatabase } from './support/embedded-move.ts'

const notes = topic<string>('notes')
const bin = join(import.meta.dirname, '../src/bin.ts')

test('a start in a new folder is refused until settee mq move has moved the messages', async (t) => {
  const embedded = await createDatabase(t)
  const [oldFolder, newFolder] = [createTemporaryFolder(t), createTemporaryFolder(t)]
  const start = async (data: string, app = createApp({ name: 'shop', embedded })) => {
    const flags = ['--log.level=error', '--embedded.http.port=0', '--mq.timeout=60s']
    const running = await app.start({ argv: [...flags, `--embedded.data=${data}`] })
    onCleanUp(t, () => running.stop())
    return running
  }
  const first = await start(oldFolder)
  await producer(first.context).send(notes, 'before')
  await first.stop()
  await assert.rejects(start(newFolder), {
    code: 'SETTEE_BOOT_FORGOTTEN_STATE',
    message: new RegExp(`${join(newFolder, 'mq')} .* --embedded.mq.accept-loss loss-`),
  })

  const second = await start(oldFolder)
  const url = listenerAddressOf(second, 'console')
  const readOverview = async () =>
    (await callCommand(url, 'overview')).answer as Record<string, string>
  const { journal, messageStore } = await readOverview()
  assert.match(journal!, /^postgres:\/\/[^@]+$/)
  assert.equal(messageStore, join(oldFolder, 'mq'))
  const args = [bin, 'mq', 'move', '--to', 'database', `--url=${url}`, '--by=ada']
  const { stdout } = await promisify(execFile)(process.execPath, args)
  assert.equal(stdout, `The messages are in ${journal}.\n`)
  assert.equal((await readOverview()).messageStore, journal)
  assert.match(JSON.stringify((await callCommand(url, 'changes')).answer), /"method":"move"/)
  assert.match((await callCommand(url, 'mq move')).render(), /store:? +database/)
  await producer(second.context).send(notes, 'after')
  await second.stop()

  const handled: string[] = []
  const consumer = consume(notes, (text) => void handled.push(text))
  await start(newFolder, createApp({ name: 'shop', embedded }).use(consumer))
  await until(() => handled.length >= 2)
  assert.deepEqual(handled.toSorted(), ['after', 'before'])
})
