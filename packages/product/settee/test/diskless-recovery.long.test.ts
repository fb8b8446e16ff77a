/** `settee restore`, `backup` and `repair` as real processes, without a data folder. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { after, test } from 'node:test'
import { openCopySession } from '@settee/cluster/internal/backup'
import { sharePostgres } from '@settee/databases/shared'
import { restoreBackup, takeOffline } from '@settee/server/internal/backup'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { interruptAtEachStep, runUntilStep } from '@settee/test-support/interruption'
import { commandFile } from '@settee/test-support/process'
import { runSettee } from './process.ts'
import { assertStored, TestNodes } from './support/raft-nodes.ts'
import { storeWords, words } from './support/stored-node.ts'

const database = await sharePostgres()
const resources = new AsyncDisposableStack()
after(() => resources.disposeAsync().then(() => database.stop()))
const origin = await storeWords(resources)
const backup = origin.at('backup')
await writeFile(backup, takeOffline(origin.at('data'), ''))
const createUrl = () => `${database.url}?cluster=${randomUUID()}`

async function run(expectedCode: number, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runSettee(args)
  assert.equal(code, expectedCode, stderr)
  return stdout + stderr
}

test('the commands lead from a lost snapshot to a running queue', async () => {
  await using nodes = new TestNodes()
  const url = createUrl()
  const journal = `--journal=${url}`
  await run(2, 'restore', backup, journal, '--mq.store=table')
  await run(0, 'restore', backup, journal, '--mq.store=database')
  await using session = await openCopySession(url)
  await session.query(
    'DELETE FROM settee_mq_block WHERE file_id = (SELECT MAX(file_id) FROM settee_mq_block)',
  )
  assert.match(await run(1, 'backup', nodes.at('file'), '--offline', journal), /snapshot-\d+\.bin/)
  assert.match(await run(0, 'repair', journal, '--dry-run', '--discard-messages'), /ALL messages/)
  const [name] = /[\dT-]+\.\d+Z/.exec(await run(0, 'repair', journal))!
  await run(0, 'backup', nodes.at('file'), '--offline', journal)
  const node = await nodes.start('a', url)
  await assertStored(node, ...words)
  const list = await run(0, 'mq', 'lost', name, `--url=${listenerAddressOf(node)}`)
  assert.match(list, /No message is lost/)
})

test('a killed restore leaves no journal, a reserved one or a whole one, and can be repeated', async () => {
  let reservedCount = 0
  await interruptAtEachStep({
    stride: 13,
    prepare: (owner) => ({ nodes: owner.use(new TestNodes()), url: createUrl() }),
    interrupt: ({ url }, step, owner) =>
      runUntilStep(owner, step, [
        commandFile,
        'restore',
        backup,
        `--journal=${url}`,
        '--mq.store=database',
      ]),
    async check({ nodes, url }) {
      await using session = await openCopySession(url)
      if ((await session.engine.findSecret()) !== undefined) {
        const node = await nodes.start('early', url).catch((error: { code: string }) => {
          assert.equal(error.code, 'SETTEE_CLUSTER_OTHER_JOURNAL')
          reservedCount++
        })
        if (node) return await assertStored(node, ...words)
      }
      await restoreBackup(backup, '', url, { queueStore: 'database' })
      await assertStored(await nodes.start('a', url), ...words)
    },
  })
  assert.ok(reservedCount > 0)
})
