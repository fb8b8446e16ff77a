/** A node is killed at each step of installing a snapshot, and then started again. */
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { interruptAtEachStep } from '@settee/test-support/interruption'
import { startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { KvCluster } from './support/kv-cluster.ts'

const script = join(import.meta.dirname, 'support', 'catch-up-process.ts')
const timeout = 30 * 60_000

// https://github.com/sofastack/sofa-jraft/issues/955 and https://github.com/canonical/raft/issues/199
test('a node that is killed while it installs a snapshot catches up', { timeout }, async (t) => {
  const limits = { maxRetainedBytes: 0, segmentBytes: 16_384 }
  const cluster = await KvCluster.start(t, 'a', limits)
  const kv = await cluster.connect()
  const joining = { address: `127.0.0.1:${await freePort()}`, join: true }
  await cluster.startNode('b', joining)
  await kv.changeMembers({ set: [{ name: 'b', address: joining.address, role: 'learner' }] })
  await kv.put('deleted', '')
  await until(() => cluster.servers.get('b')!.status()[0]!.keys === 1)
  await kv.takeSnapshot({ node: 'b' })
  await cluster.stopNode('b')
  await kv.delete('deleted')
  for (let at = 0; at < 4; at++) await kv.put(`key/${at}`, Buffer.alloc(400_000, at))
  await kv.takeSnapshot({ node: 'a' })
  const readStatus = (name: string) => cluster.servers.get(name)!.status()[0]!
  const { revision, sizeBytes } = readStatus('a')
  const steps = await interruptAtEachStep({
    async prepare(owner) {
      // A new term makes the leader forget what another copy of the folder has confirmed.
      await cluster.stopNode('a')
      await cluster.startNode('a')
      const dir = createTemporaryFolder(owner)
      cpSync(cluster.pathOf('b'), dir, { recursive: true })
      return { ...cluster.describeNode('b'), ...joining, dir }
    },
    async interrupt(options, step, owner) {
      const args = [script, JSON.stringify(options), String(revision), String(step)]
      const { code, stderr } = await startNode(owner, args).ended
      const description = /^killed (.*)$/m.exec(stderr)?.[1]
      if (description === undefined) assert.equal(code, 0, stderr)
      return description
    },
    async check(options) {
      await cluster.startNode('b', options)
      await until(() => readStatus('b').revision === revision)
      assert.deepEqual([readStatus('b').keys, readStatus('b').sizeBytes], [4, sizeBytes])
      await cluster.stopNode('b')
    },
  })
  t.diagnostic(steps.join('\n'))
  assert.ok(
    steps.some((step) => /rename .*snap/.test(step)),
    steps.join('\n'),
  )
})
