/** Control planes with `--journal raft://…`: moving their state, and changing their members. */
import assert from 'node:assert/strict'
import { existsSync, mkdtempDisposableSync, rmSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { RunningApp } from '@settee/boot'
import type { Nodes } from '@settee/cluster/api'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import { createControlPlane } from '@settee/server'
import { restoreBackup, takeOffline } from '@settee/server/backup'
import { until } from '@settee/test-support/until'
import { createApp, producer, topic } from '../src/index.ts'
import { anyPorts, runSettee } from './process.ts'

const dir = mkdtempDisposableSync(join(tmpdir(), 'settee-raft-journal-'))
const at = (name: string) => join(dir.path, name)
const database = await sharePostgres()
after(() => database.stop().then(() => dir.remove()))
const orders = topic<string>('orders')
const forgotten = { code: 'SETTEE_BOOT_FORGOTTEN_STATE' }
const urlOf = ({ listeners }: RunningApp) => listeners.find(({ name }) => name === 'http')!.address
const clientFlags = (node: RunningApp) => [
  `--url=${urlOf(node)}`,
  '--log.level=error',
  '--observe.traces=false',
]

async function createRaftUrl(names: string): Promise<string> {
  const entries: string[] = []
  for (const name of names) entries.push(`${name}=127.0.0.1:${await freePort()}`)
  return `raft://${entries.join(',')}`
}

class TestNodes extends AsyncDisposableStack {
  /** The last letter of the folder is the node's name. */
  async start(folder: string, journal: string, ...flags: string[]): Promise<RunningApp> {
    const argv = [
      ...anyPorts,
      '--log.level=error',
      '--observe.traces=false',
      '--mq.min-free=0',
      '--cluster.port=0',
      `--cluster.name=${folder.at(-1)}`,
      `--data=${at(folder)}`,
      `--journal=${journal}`,
      ...flags,
    ]
    return this.adopt(await createControlPlane().start({ argv }), (one) => one.stop())
  }

  startAll(prefix: string, journal: string): Promise<RunningApp[]> {
    return Promise.all(['a', 'b', 'c'].map((name) => this.start(prefix + name, journal)))
  }
}

const findLeader = (nodes: readonly RunningApp[]) =>
  until(() =>
    nodes.find(
      ({ context: { journal, modules } }) =>
        journal.isCurrent() && modules.every(({ leaderProxy }) => !leaderProxy),
    ),
  )

function ask(node: RunningApp, path: string, change?: object): Promise<string> {
  const body = JSON.stringify({ ...change, by: 'ada' })
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
  return until(async () => {
    const response = await fetch(`${urlOf(node)}/api/v1${path}`, change && post)
    const text = await response.text()
    return response.status === 503 ? undefined : text
  })
}

/** Stores `word` in the journal and in the queue. */
async function store(node: RunningApp, word: string): Promise<void> {
  await ask(node, `/config/documents/${word}/publish`, { group: 'g', content: `kept ${word}` })
  const app = await createApp({ name: 'shop' }).start({ argv: clientFlags(node) })
  await producer(app.context)
    .send(orders, word)
    .finally(() => app.stop())
}

async function assertStored(node: RunningApp, ...words: string[]): Promise<void> {
  for (const word of words) {
    assert.match(await ask(node, `/config/documents/${word}?group=g`), new RegExp(`kept ${word}`))
    await until(async () => (await ask(node, '/mq/topics/orders/messages')).includes(word))
  }
}

async function move(from: string, fromUrl: string, to: string, toUrl: string): Promise<void> {
  await writeFile(at(`${to}.backup`), takeOffline(at(from), fromUrl))
  await restoreBackup(at(`${to}.backup`), at(to), toUrl)
}

test('state moves from PostgreSQL to Raft and back, and no change of --journal starts empty', async () => {
  await using nodes = new TestNodes()
  const [first, second] = [`${database.url}?cluster=first`, `${database.url}?cluster=second`]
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

test('a lost disk is replaced, a leader steps down without a spare vote, and members change', async () => {
  await using nodes = new TestNodes()
  const raft = await createRaftUrl('abcd')
  const three = raft.replace(/,d=.*/, '')
  const members = await nodes.startAll('disk-', three)
  await store(members[0]!, 'one')
  const leader = await findLeader(members)
  const index = (members.indexOf(leader) + 1) % 3
  const [name, other] = ['abc'[index]!, 'abc'[(index + 1) % 3]!]
  await members[index]!.stop()
  rmSync(at(`disk-${name}`), { recursive: true })
  const list = await runSettee(['cluster', 'list', `--url=${urlOf(leader)}`])
  assert.match(list.stdout, new RegExp(`^ *${name} +127\\S+ +unreachable`, 'm'))
  assert.match(await ask(leader, '/cluster/remove-member', { name: other }), /majority/)

  const { epoch } = leader.context.cluster!
  await until(async () => (await ask(leader, '/cluster/step-down', {})).includes('handing over'))
  await until(() => members.some(({ context }) => context.cluster!.epoch > epoch))
  await assert.rejects(nodes.start(`disk-${name}`, three), {
    code: 'SETTEE_RAFT_STATE_LOST',
    message: /--cluster\.replace/,
  })
  members[index] = await nodes.start(`disk-${name}`, three, '--cluster.replace')
  const node = members[index]
  const listVoters = async () =>
    (JSON.parse(await ask(node, '/cluster/nodes')) as Nodes)
      .raft!.members.flatMap((one) => (one.isReachable && one.role !== 'learner' ? one.name : '?'))
      .toSorted()
      .join('')
  await until(async () => (await listVoters()) === 'abc')

  const joining = nodes.start('disk-d', raft, '--cluster.join')
  const address = raft.replace(/.*d=/, '')
  await until(async () =>
    (await ask(node, '/cluster/add-member', { name: 'd', address })).includes('is a voting member'),
  )
  await assertStored(await joining, 'one')
  await until(async () => (await listVoters()) === 'abcd')
  assert.match(await ask(node, '/cluster/remove-member', { name: 'd' }), /no longer a member/)
  await until(async () => (await listVoters()) === 'abc')
})
