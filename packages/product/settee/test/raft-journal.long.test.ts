/** Moves the state of a control plane between PostgreSQL, Raft and a folder. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { after, test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { restoreBackup, takeOffline } from '@settee/server/internal/backup'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { runSettee } from './process.ts'
import {
  ask,
  assertStored,
  createRaftUrl,
  findLeader,
  store,
  TestNodes,
  urlOf,
} from './support/raft-nodes.ts'

const database = await sharePostgres()
after(() => database.stop())
const forgotten = { code: 'SETTEE_BOOT_FORGOTTEN_STATE' }

test('state moves from PostgreSQL to Raft and back, and no change of --journal starts empty', async () => {
  await using nodes = new TestNodes()
  const { at } = nodes
  async function move(from: string, fromUrl: string, to: string, toUrl: string): Promise<void> {
    await writeFile(at(`${to}.backup`), takeOffline(at(from), fromUrl))
    await restoreBackup(at(`${to}.backup`), at(to), toUrl)
  }
  const [first, second] = [
    `${database.url}?cluster=${randomUUID()}`,
    `${database.url}?cluster=${randomUUID()}`,
  ]
  const raft = await createRaftUrl('abc')
  const old = await nodes.start('old-a', first)
  await store(old, 'one')
  await old.stop()
  await assert.rejects(nodes.start('old-a', raft), forgotten)

  await move('old-a', first, 'moved-c', raft)
  await assert.rejects(nodes.start('moved-c', second), forgotten)
  const members = await nodes.startAll('moved-', raft)
  await assertStored(members[0]!, 'one')
  assert.ok(!existsSync(at('moved-c/raft-import')))
  await store(members[1]!, 'two')
  await assert.rejects(takeOffline(at('moved-a'), raft).next(), { code: 'SETTEE_JOURNAL_LOCKED' })
  const online = await runSettee(['backup', at('online'), `--url=${urlOf(members[0]!)}`])
  assert.equal(online.code, 0, online.stderr)
  const leader = await findLeader(members)
  const last = `moved-${'abc'[members.indexOf(leader)]}`
  await Promise.all(members.filter((one) => one !== leader).map((one) => one.stop()))
  await leader.stop()
  for (const journal of ['', second]) await assert.rejects(nodes.start(last, journal), forgotten)
  await assert.rejects(restoreBackup(at('online'), at(last), raft), /is not empty/)

  await move(last, raft, 'back-a', second)
  await assertStored(await nodes.start('back-a', second), 'one', 'two')
  await restoreBackup(at('online'), at('single-a'), '')
  const single = await nodes.start('single-a', '')
  await assertStored(single, 'one', 'two')
  await single.stop()
  await assert.rejects(nodes.start('single-a', raft), forgotten)

  // A restored folder cannot enter a cluster that has a journal.
  const kept = ['a', 'b'].map((name) => nodes.start(`moved-${name}`, raft))
  await move('single-a', '', 'late-c', raft)
  await assert.rejects(nodes.start('late-c', raft, '--cluster.replace'), /already has a journal/)
  assert.match(
    await ask((await Promise.all(kept))[0]!, '/config/documents/two?group=g'),
    /kept two/,
  )
})

test('a leader without a majority stops after --stop-limit, and reports no failure', async (t) => {
  const failures: Error[] = []
  const journal = await createRaftUrl('ab')
  const start = (name: string) =>
    startControlPlane(t, createControlPlane(), {
      argv: [
        `--journal=${journal}`,
        `--data=${createTemporaryFolder(t)}`,
        `--cluster.name=${name}`,
        '--mq.min-free=0',
        '--stop-limit=1ms',
      ],
      onFailed: (error) => void failures.push(error),
    })
  const members = await Promise.all(['a', 'b'].map(start))
  const leader = await findLeader(members)
  await members.find((one) => one !== leader)!.stop()
  const confirmed = new Promise((resolve) => leader.context.journal.confirm(resolve))
  await leader.stop()
  assert.ok((await confirmed) instanceof Error)
  assert.deepEqual(failures, [])
})
