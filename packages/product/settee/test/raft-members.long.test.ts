/** The operator's procedures for control planes with `--journal raft://…`. */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { test } from 'node:test'
import type { Nodes } from '@settee/cluster/internal/api'
import { until } from '@settee/test-support/until'
import { anyPorts, runSettee, startSettee } from './process.ts'
import { flagsOf, TestAuthority } from './support/authority.ts'
import {
  ask,
  assertStored,
  createRaftUrl,
  findLeader,
  store,
  TestNodes,
  urlOf,
} from './support/raft-nodes.ts'

test('a lost disk is replaced, a leader steps down without a spare vote, and members change', async () => {
  await using nodes = new TestNodes()
  const { at } = nodes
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

test('the token changes in a rolling restart with TLS, and a node with another token stays out', async () => {
  await using nodes = new TestNodes()
  const authority = nodes.adopt(new TestAuthority(), (one) => one.remove())
  const [raft, tls] = [await createRaftUrl('abc'), flagsOf(authority.settingsOf('node'))]
  const [oldToken, newToken] = ['a'.repeat(64), 'b'.repeat(64)]
  const members = await nodes.startAll('', raft, ...tls, `--token=${oldToken}`)
  await members[2]!.stop()
  await assert.rejects(
    nodes.start('empty-c', raft, ...tls, '--cluster.replace', `--token=${newToken}`),
    {
      code: 'SETTEE_RAFT_REFUSED',
    },
  )
  for (const index of [2, 1, 0]) {
    await members[index]!.stop()
    members[index] = await nodes.start(
      'abc'[index]!,
      raft,
      ...tls,
      `--token=${newToken},${oldToken}`,
    )
    await until(() => members[index]!.context.notReadyReasons().length === 0)
  }
  await findLeader(members)
})

test('a node reports a wrong setting, and stops at SIGTERM while it waits for the others', async () => {
  await using nodes = new TestNodes()
  const server = ['server', ...anyPorts, `--journal=${await createRaftUrl('abc')}`]
  const own = [`--data=${nodes.at('a')}`, '--cluster.name=a']
  for (const [flags, exitCode, message] of [
    [[own[0]!], 2, /set --cluster\.name to one of a, b, c/],
    [['--data=', own[1]!], 2, /name a folder/],
    [[...own, '--cluster.host=0.0.0.0'], 1, /raft.*--allow-plaintext/],
  ] as const) {
    const { code, stderr } = await runSettee([...server, ...flags])
    assert.match(stderr, message)
    assert.equal(code, exitCode)
  }
  const { child, ended } = startSettee([...server, ...own])
  let log = ''
  child.stderr!.on('data', (text: string) => (log += text))
  await until(() => log.includes('waits for all founders'))
  child.kill('SIGTERM')
  assert.equal((await ended).code, 0, log)
})
