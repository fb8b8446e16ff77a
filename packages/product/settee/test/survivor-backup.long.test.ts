/** Offline backups of a folder that lacks something, and the control planes restored from them. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { cpSync, existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { after, test } from 'node:test'
import type { RunningApp } from '@settee/boot'
import { openEngine } from '@settee/cluster/internal/backup'
import { sharePostgres } from '@settee/databases/shared'
import { restoreBackup, takeOffline } from '@settee/server/internal/backup'
import { until } from '@settee/test-support/until'
import { runSettee } from './process.ts'
import { ask, assertStored, createRaftUrl, findLeader, store } from './support/raft-nodes.ts'
import { TestNodes } from './support/raft-nodes.ts'

const database = await sharePostgres()
after(() => database.stop())
const createDatabaseUrl = (): string => `${database.url}?cluster=${randomUUID()}`
const accepted = { acceptIncomplete: true }

/** Asserts that the journal has `words`, that the queue has `messages`, and that both work. */
async function assertRestored(node: RunningApp, words: string[], messages: string[]) {
  await store(node, 'new')
  await assertStored(node, 'new')
  for (const word of words) {
    assert.match(await ask(node, `/config/documents/${word}?group=g`), /kept/)
  }
  const listed = await ask(node, '/mq/topics/orders/messages')
  assert.deepEqual(
    ['early', 'later'].filter((word) => listed.includes(word)),
    messages,
  )
}

test('a Raft survivor with an old log or an old replica is saved, and says what it lacks', async () => {
  await using nodes = new TestNodes()
  const { at } = nodes
  const raft = await createRaftUrl('abc')
  const members = await nodes.startAll('', raft, '--cluster.lease=4s')
  const leader = await findLeader(members)
  await until(() => members.every(({ context }) => context.notReadyReasons().length === 0))
  await store(leader, 'early')
  const [behind, other] = members.filter((one) => one !== leader) as [RunningApp, RunningApp]
  await until(async () => (await ask(leader, '/mq/replicas')).split('"complete"').length === 4)
  await until(() => behind.context.changes.list(9).length === leader.context.changes.list(9).length)
  await behind.stop()
  await store(leader, 'later')
  await other.stop()
  await leader.stop()

  await writeFile(at('old-log'), takeOffline(behind.dataDir!, raft, accepted))
  const { gaps } = await restoreBackup(at('old-log'), at('single'), '')
  assert.match(gaps![0]!, /ends in term \d+ at index \d+; the backup lacks any later decisions/)
  await assertRestored(await nodes.start('single', ''), ['early'], ['early'])

  rmSync(`${leader.dataDir}/mq`, { recursive: true })
  cpSync(`${behind.dataDir}/mq`, `${leader.dataDir}/mq`, { recursive: true })
  const backup = [
    'backup',
    at('file'),
    '--offline',
    `--data=${leader.dataDir}`,
    `--journal=${raft}`,
  ]
  const refusal = await runSettee(backup)
  assert.match(refusal.stderr, /may lack messages.*--accept-incomplete.*lacks the messages since/s)
  assert.deepEqual([refusal.code, existsSync(at('file'))], [1, false])
  const warning = /Warning: the backup lacks the messages since/
  assert.match((await runSettee([...backup, '--accept-incomplete'])).stdout, warning)
  const next = await createRaftUrl('a')
  const restore = ['restore', at('file'), `--data=${at('new-a')}`, `--journal=${next}`]
  assert.match((await runSettee(restore)).stdout, warning)
  await assertRestored(await nodes.start('new-a', next), ['early', 'later'], ['early'])
})

test('a journal in a database is saved with a missing, partial or unlabelled replica', async () => {
  await using nodes = new TestNodes()
  const { at } = nodes
  const url = createDatabaseUrl()
  const node = await nodes.start('whole', url, '--cluster.lease=30s')
  await store(node, 'early')
  await node.stop()
  const cases: [name: string, change: (dir: string) => void, messages: string[]][] = [
    ['missing', (dir) => rmSync(dir, { recursive: true }), []],
    ['unlabelled', (dir) => writeFileSync(`${dir}/copy.json`, '{'), ['early']],
    [
      'partial',
      (dir) => {
        for (const name of readdirSync(dir).filter((one) => /^(segment|copy)/.test(one))) {
          rmSync(`${dir}/${name}`)
        }
      },
      [],
    ],
  ]
  for (const [name, change, messages] of cases) {
    cpSync(at('whole'), at(name), { recursive: true })
    change(at(`${name}/mq`))
    await assert.rejects(takeOffline(at(name), url).next(), /--accept-incomplete/)
    await writeFile(at(`${name}.backup`), takeOffline(at(name), url, accepted))
    const next = createDatabaseUrl()
    const { gaps } = await restoreBackup(at(`${name}.backup`), at(`new-${name}`), next)
    assert.match(gaps!.join(), messages.length > 0 ? /lacks the messages/ : /has no messages/)
    const restored = await nodes.start(`new-${name}`, next, '--cluster.lease=30s')
    await assertRestored(restored, ['early'], messages)
    await restored.stop()
  }

  const engine = nodes.adopt(await openEngine(url), (one) => one.close())
  await engine.reportLoss(0, 'it had confirmed batch 99')
  await assert.rejects(takeOffline('', url).next(), { code: 'SETTEE_CLUSTER_COMMITS_LOST' })
  await writeFile(at('lost.backup'), takeOffline('', url, accepted))
  const { gaps } = await restoreBackup(at('lost.backup'), at('lost'), '')
  assert.match(gaps!.join(), /confirmed batch 99.*has no messages/)
  // A finished restore can be repeated, but only with the same file and until the first start.
  await restoreBackup(at('lost.backup'), at('lost'), '')
  await assert.rejects(restoreBackup(at('partial.backup'), at('lost'), ''), /is not empty/)
  const single = await nodes.start('lost', '')
  await assertRestored(single, ['early'], [])
  await single.stop()
  assert.ok(!existsSync(at('lost/restored')))
})
