/** The store on a cluster of two nodes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp, http } from '@settee/boot'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { startRelay } from '@settee/test-support/relay'
import { state } from '../src/module.ts'
import { createBackendAt } from './support/backend.ts'

test('a follower forwards, the leader answers only after the database, and a successor has all', async () => {
  await using stack = new AsyncDisposableStack()
  const database = stack.adopt(await sharePostgres(), (one) => one.stop())
  const url = new URL(database.url)
  let isPaused = false
  const relay = await startRelay(stack, Number(url.port), {
    onConnection: ({ target }) => {
      if (isPaused) target.pause()
    },
  })
  const pauseResponses = (value: boolean): void => {
    isPaused = value
    for (const { target } of relay.connections) target[value ? 'pause' : 'resume']()
  }
  url.port = String(relay.port)
  const app = createApp({ name: 'settee' }).use([cluster, state, http({ port: 0 })])
  const nodes = stack.use(new TestCluster(url.href, app))
  await nodes.start(0)
  const [leader, follower] = [await nodes.leader(), await nodes.start(1)]
  const argv = ['--url', listenerAddressOf(follower, 'http')]
  const client = stack.adopt(await createApp({ name: 'shop' }).start({ argv }), (one) => one.stop())
  const backend = stack.use(createBackendAt(client.context, listenerAddressOf(follower, 'state')))
  const [etag] = await backend.write([{ kind: 'set', key: 'key', value: Buffer.of(1) }])
  const token = await backend.acquire('lock', 'me', 600_000)
  assert.equal(await backend.reserve('id', 5, 0n), 1n)

  // Without its database, the leader cannot know that it has not been replaced.
  pauseResponses(true)
  let answerCount = 0
  const answers = [backend.read(['key']), backend.acquire('lock', 'you', 1000)].map((call) =>
    call.then(() => answerCount++),
  )
  // The leader refuses this later request by itself, so it has received the other two.
  await assert.rejects(backend.reserve('id', 0, 0n), { code: 'SETTEE_STATE_BAD_OPTION' })
  await assert.rejects(backend.reserve('id', 0, 0n), { code: 'SETTEE_STATE_BAD_OPTION' })
  const countWhilePaused = answerCount
  pauseResponses(false)
  await Promise.all(answers)
  assert.equal(countWhilePaused, 0)

  await leader.stop()
  assert.equal(await nodes.leader(), follower)
  await using successor = createBackendAt(client.context, listenerAddressOf(follower, 'state'))
  assert.equal((await successor.read(['key']))[0]?.etag, etag)
  assert.equal(await successor.acquire('lock', 'you', 1000), undefined)
  assert.equal(await successor.release('lock', 'me'), 'released')
  assert.ok((await successor.acquire('lock', 'you', 1000))! > token!)
  assert.equal(await successor.reserve('id', 1, 0n), 6n)
  assert.deepEqual(nodes.failures, [])
})
