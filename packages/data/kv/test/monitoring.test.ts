import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createIncidentReader } from '@settee/boot/internal'
import { createManualClock } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { eventually, TestCluster } from '@settee/test-support/raft-cluster'
import { until } from '@settee/test-support/until'
import { readStoreStatus } from '../src/admin/reports.ts'
import { readLimitFlags, serveOptions, throwWithFlagNames } from '../src/options.ts'
import { renderStatus } from '../src/cli/output.ts'
import { encodeServerCommand } from '../src/core/machine.ts'
import { kv as kvModule } from '../src/module.ts'
import { findFillingHeap, NodeMonitor } from '../src/server/monitor.ts'
import { RangeServer } from '../src/server/range-server.ts'
import { startKvServer, type KvNode } from '../src/server/server.ts'
import { KvCluster } from './support/kv-cluster.ts'
import { testLimits } from './support/kv-machine.ts'
import { parseConfig, silentMeter } from '@settee/kit/internal'

test('a node that is removed, has no leader or stops is not ready', async (t) => {
  const cluster = await KvCluster.start(t, 'abc')
  const kv = await cluster.connect()
  const [a, b, c] = ['a', 'b', 'c'].map((name) => (cluster.servers.get(name) as KvNode).monitor)
  await until(() => [a, b, c].every((one) => one!.findNotReadyReason(0) === undefined))
  await kv.changeMembers({ remove: ['c'] })
  await until(() => /not a member|stopped|no leader/.test(c!.findNotReadyReason(0) ?? ''))
  await cluster.stopNode('b')
  assert.equal(b!.findNotReadyReason(0), 'the node is stopping')
  await until(() => a!.findNotReadyReason(0)?.includes('no leader'))
})

for (const [cause, hasSnapshot, reason] of [
  ['entries', false, /is \d+ entries behind/],
  ['a snapshot', true, /needs a snapshot/],
] as const) {
  test(`a follower that lacks ${cause} is not ready until it has caught up`, async (t) => {
    const cluster = await TestCluster.create(t, { node: { maxRetainedBytes: 0 } })
    const { clock } = cluster
    async function start(name: string) {
      const limits = { maxWaiters: 1, maxWatches: 1, snapshotAfterBytes: undefined }
      const config = { range: 0, splitKeys: [], limits: testLimits }
      const range = new RangeServer({ config, clock, ...limits, onApplied() {} })
      const monitor = new NodeMonitor({
        dir: 'unused',
        clock,
        log: cluster.createLogger(name),
        meter: silentMeter,
      })
      t.after(() => (range.close(), monitor.close()))
      await range.open(await cluster.start(name))
      monitor.add(range)
      return { range, monitor }
    }
    const [a, b, c] = await Promise.all(['a', 'b', 'c'].map(start))
    await eventually(() => c!.monitor.findNotReadyReason(0) === undefined)
    await cluster.stop('c')
    const { group } = (await eventually(() => [a, b].find((one) => one!.range.isServing))).range
    const command = encodeServerCommand({ type: 'openSession', nonce: 1 })
    await Promise.all(Array.from({ length: 50 }, () => group.submit(command)))
    if (hasSnapshot) await group.takeSnapshot()
    const { monitor } = await start('c')
    const disk = Promise.withResolvers<void>()
    cluster.diskOf('c').wait = () => disk.promise
    await eventually(() => reason.test(monitor.findNotReadyReason(20) ?? '')).finally(disk.resolve)
    await eventually(() => monitor.findNotReadyReason(0) === undefined)
  })
}

test('a filling range is an incident of the node and the control plane, and is in the status', async (t) => {
  const cluster = await KvCluster.start(t, 'a', { limits: { maxRangeBytes: 1000 } })
  const { monitor } = cluster.servers.get('a') as KvNode
  const kv = await cluster.connect()
  await kv.put('a', 'x'.repeat(702))
  assert.deepEqual(monitor.readIncidents(), [])
  assert.doesNotMatch(renderStatus(await readStoreStatus(kv)), /Warning/)
  await kv.put('a', 'x'.repeat(703))
  assert.deepEqual(monitor.readIncidents()[0]!.values, { range: 0, percent: 80 })
  assert.match(renderStatus(await readStoreStatus(kv)), /Warning: range 0 .* 80 % full/)

  const clock = createManualClock()
  const app = await startControlPlane(t, [kvModule], { argv: ['--kv.url', cluster.url], clock })
  const readKinds = () => (
    clock.advance(30_000),
    createIncidentReader(app.context)()
      .map(({ kind }) => kind)
      .join()
  )
  await until(() => readKinds() === 'kvFilling')
  await kv.delete('a')
  assert.deepEqual(monitor.readIncidents(), [])
  await until(() => readKinds() === '')
})

test('a heap that is too small for the data is an incident', () => {
  assert.deepEqual(findFillingHeap(39 * 2 ** 20, 100 * 2 ** 20), [])
  const [finding] = findFillingHeap(41 * 2 ** 20, 100 * 2 ** 20)
  assert.deepEqual(finding!.values, { neededMiB: 82, heapMiB: 100 })
})

test('a limit that is out of range is refused under the name of its flag', async () => {
  const flags = Object.keys(serveOptions).filter((key) => /^kv\.(max-|history|election)/.test(key))
  for (const flag of flags.filter((key) => key !== 'kv.max-lag')) {
    const value = /size/.test(flag) ? '5000GiB' : /timeout/.test(flag) ? '1ms' : '0'
    const { config } = parseConfig(serveOptions, { argv: [`--${flag}=${value}`] })
    const node = { name: 'a', dir: 'unused', members: { a: '127.0.0.1:0' } }
    const starting = startKvServer({ ...node, ...readLimitFlags(config) })
    await assert.rejects(starting.catch(throwWithFlagNames), { message: new RegExp(`^--${flag} `) })
  }
})
