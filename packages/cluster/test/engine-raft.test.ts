import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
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
