import assert from 'node:assert/strict'
import { it } from 'node:test'
import { hourMs, TestCluster } from '../../../test/support/server/cluster.ts'
import { listLimits } from '../../admin/limit-views.ts'
import { JobMonitor } from '../../admin/monitor.ts'
import { renderLimits } from '../../cli/render.ts'
import { defineLimit, limitKeyHeader, type Limit } from '../../protocol/limit.ts'
import { createMachine } from '../machine.ts'
import { ByteWriter } from '@settee/wire/internal'
import { writeSnapshot } from '../../core/snapshot.ts'

async function start(numbers: Omit<Limit, 'name'>, lingerMs = 0) {
  const cluster = await TestCluster.start({}, lingerMs)
  const started: unknown[] = []
  const deploy = (id: string, options: Omit<Limit, 'name'>) =>
    cluster.addWorker(id, {
      mail: [{ limit: defineLimit('bank', options) }, (run) => void started.push(run.payload)],
    })
  const call = async (keys: string): Promise<void> => {
    for (const key of keys) {
      const trace = JSON.stringify({ [limitKeyHeader]: key })
      await cluster.call('mail', { trace, payload: `"${key}"` })
    }
  }
  await deploy('ann', numbers)
  return { cluster, started, deploy, call }
}

it('a quota outlasts a kill, a snapshot and jumps of the clock, and then renews itself', async () => {
  const { cluster, started, call } = await start({ rate: { count: 3, periodMs: 20_000 } })
  await call('aa')
  await cluster.restart()
  await call('aaa')
  await cluster.pass(3000)
  await cluster.jump(48 * hourMs)
  await cluster.jump(-96 * hourMs)
  assert.equal(started.length, 3)
  const [writer, restored] = [new ByteWriter(), createMachine()]
  writeSnapshot(writer, cluster.scheduler.state)
  restored.restore(writer.bytes())
  assert.deepEqual(restored.state.quotas, cluster.scheduler.state.quotas)
  await cluster.pass(14_750)
  assert.equal(started.length, 3)
  await cluster.pass(500)
  assert.equal(started.length, 5)
  await cluster.pass(31_000)
  const { state, permits } = cluster.scheduler
  assert.deepEqual([state.quotas.size, permits.owner!.arbiter.queues.size], [0, 0])
})

it('a key that has used its quota delays no other, says until when, and is no incident', async () => {
  const { cluster, started, call } = await start({
    rate: { count: 100, periodMs: 24 * hourMs },
    ratePerKey: { count: 2, periodMs: hourMs },
  })
  const monitor = new JobMonitor(cluster.scheduler)
  monitor.start()
  await call('aaaabb')
  await cluster.pass(65_000)
  await call('c')
  assert.equal(started.join(''), 'aabbc')
  assert.deepEqual(monitor.incidents(), [])
  assert.match(
    renderLimits(listLimits(cluster.scheduler.permits.owner!, 10)),
    /bank: 5 of 100 in 1d\nbank: 2 in 1h for each key\nbank: the rate of key "a" is used up until 2027-01-0\d \d\d:\d\d:00$/,
  )
})

it('new numbers count the earlier starts', async () => {
  const { cluster, started, deploy, call } = await start({ rate: { count: 2, periodMs: 60_000 } })
  await call('aaaaa')
  await cluster.pass(1000)
  await deploy('bob', { rate: { count: 3, periodMs: hourMs } })
  await cluster.pass(3000)
  assert.equal(started.length, 3)
})

it('a job that need not wait for its limit takes one flush', async () => {
  const numbers = { concurrency: 2, rate: { count: 9, periodMs: hourMs } }
  const { cluster, started, call } = await start(numbers, 50)
  assert.deepEqual([await cluster.countFlushes(() => call('a')), started.length], [1, 1])
})

it('a job with a rate is refused until the installation has format version 6', async () => {
  const { cluster, deploy } = await start({ concurrency: 1 })
  const { catalog, state } = Object.assign(cluster.scheduler, { hasFormatVersion: () => false })
  await cluster.pass(1000)
  await deploy('bob', { rate: { count: 1, periodMs: hourMs } }).catch(() => {})
  assert.match(catalog.refusals[0]!.message, /limit "bank" need format version 6/)
  Object.assign(cluster.scheduler, { hasFormatVersion: () => true })
  await cluster.pass(1000)
  assert.deepEqual([catalog.refusals, 'rate' in state.jobs.get('mail')!.policy.limit!], [[], true])
})
