import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { unpack } from '@settee/journal/internal'
import type { Logger } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { readRaftCut } from '../src/backup.ts'
import { checkEngineRules, takeCheckpointsUnderLoad } from './support/engine-rules.ts'
import { RaftFixture } from './support/raft-fixture.ts'

checkEngineRules(() => RaftFixture.create())

test("a thread takes checkpoints through the main thread's member", async () => {
  await using fixture = await RaftFixture.create()
  await takeCheckpointsUnderLoad(fixture)
})

test('the holder of the lease becomes the Raft leader', async () => {
  await using fixture = await RaftFixture.create()
  const { members } = fixture.members.get('a')!.describe()
  const { name } = members.find(({ role }) => role === 'follower')!
  await fixture.leader({ url: name })
  await until(() =>
    fixture.members
      .get(name)!
      .describe()
      .members.some((one) => one.name === name && one.role === 'leader'),
  )
})

test('a changed list of members is reported with the flag and the commands', async () => {
  await using fixture = await RaftFixture.create()
  const warnings: unknown[] = []
  const log: Logger = {
    debug() {},
    info() {},
    error() {},
    warn: (text: unknown) => void warnings.push(text),
    component: () => log,
  }
  await fixture.members.get('a')!.close()
  await fixture.startMember('a', fixture.url.replace(/,c=[^?]*/, ''), log)
  assert.match(warnings.join(), /--journal \(a, b\) has no effect.* settee cluster add-member/)
})

test('a batch that is sent without a majority is written once when the majority returns', async () => {
  await using fixture = await RaftFixture.create()
  const { a, journal } = await fixture.leader({ url: 'a' })
  await a.add('x')
  for (const name of ['b', 'c']) await fixture.members.get(name)!.close()
  const inDoubt = a.add('doubt')
  await until(() => !journal.isCurrent)
  await until(() => fixture.members.get('a')!.describe().problem.includes('b, c cannot be reached'))
  await fixture.startMember('c')
  await inDoubt
  await a.add('y')
  const follower = await fixture.node({ url: 'c' })
  await until(() => follower.a.words.includes('y'))
  for (const { words } of [a, follower.a]) assert.deepEqual(words, ['x', 'doubt', 'y'])
})

test("a stopped member's snapshot and log give a backup, and the state at its next start", async () => {
  await using fixture = await RaftFixture.create()
  const { a, journal } = await fixture.leader({ url: 'a' })
  const member = fixture.members.get('a')!
  const dataDir = member.ctx.dataDir!
  for (const letter of 'xyz') await a.add(letter.repeat(6 * 2 ** 20))
  await until(() =>
    readdirSync(join(dataDir, 'raft/snapshots')).some((name) => name.endsWith('.bin')),
  )
  await a.add('last')
  await journal.stop()
  await member.close()
  const { packs } = (await readRaftCut(dataDir, () => {})).of('a')
  const sizes = packs.flatMap((pack) => [...unpack(pack)]).map(({ length }) => length >> 20)
  assert.deepEqual(sizes, [6, 6, 6, 0])
  await fixture.startMember('a')
  const restarted = await fixture.node({ url: 'a' })
  assert.ok(restarted.a.words.join() === a.words.join())
})
