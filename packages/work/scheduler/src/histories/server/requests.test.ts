import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { callOf, job, HistoryCluster } from '../../../test/support/server/histories.ts'
import { findId, PartitionedCluster } from '../../../test/support/server/partitioned.ts'
import { jobError } from '../../errors.ts'
import { never } from '../../protocol/durable.ts'
import { createAnswerer } from '../../server/listener.ts'

const key = 'k'.repeat(22)
const call = { job, id: 'a', key, text: `{"request":"${key}"}`, waits: true, mayStart: false }
const answered = { status: 'answered', text: `{"is":"answer","to":"${key}"}\n[1]` }

async function start() {
  const workflows = await HistoryCluster.start({ evictAfterMs: 500, maxEvicted: 1000 })
  await workflows.launch('a')
  await workflows.end('a', { entries: ['é'.repeat(20_000)], wakeAt: never })
  return {
    workflows,
    send: (more = {}) => workflows.scheduler.histories.requests.request({ ...call, ...more }),
  }
}

describe('a request', () => {
  it('takes two flushes, and keeps its answer through eviction and a restart', async () => {
    const { workflows, send } = await start()
    const flushCount = await workflows.cluster.countFlushes(async () => {
      const waiting = send()
      await workflows.cluster.pass(0)
      await workflows.end('a', { entries: [answered.text, 'é'.repeat(20_000)], wakeAt: never })
      assert.deepEqual(await waiting, answered)
    })
    assert.equal(flushCount, 2)
    await workflows.cluster.pass(1000)
    await workflows.checkRecovery()
    assert.equal(workflows.scheduler.state.stubs.size, 1)
    assert.deepEqual(await send(), answered)
    assert.deepEqual(workflows.signalsOf('a'), [call.text])
  })

  it('brings its worker only the end of the history', async () => {
    const { workflows, send } = await start()
    await workflows.signal('a', 'event')
    await workflows.cluster.pass(0)
    await workflows.append('a', { entries: ['b', 'c'] })
    await workflows.end('a', { entries: ['d'], wakeAt: never })
    await send({ waits: false })
    await workflows.cluster.pass(0)
    const { entries, signals } = workflows.attempts.get('a')!.start.history!
    assert.deepEqual([entries, signals.map(({ text }) => text)], [['c', 'd'], [call.text]])
  })

  it('is not stored again when its answer is gone', async () => {
    const { workflows, send } = await start()
    await send({ waits: false })
    await workflows.cluster.pass(0)
    await workflows.end('a', {
      entries: [answered.text],
      effects: [{ kind: 'continue', job, payload: '[]', unread: [] }],
    })
    assert.equal((await send()).status, 'gone')
    assert.deepEqual(workflows.signalsOf('a'), [])
  })

  it('is not declared gone by a leader that can no longer write', async () => {
    const { workflows, send } = await start()
    workflows.scheduler.writer.refusal = jobError('SETTEE_JOB_CLOSED', 'another node leads')
    await assert.rejects(send({ text: '' }), { code: 'SETTEE_JOB_CLOSED' })
  })

  it('is refused without the right, and with a wrong key', async () => {
    const { workflows, send } = await start()
    const denial = jobError('SETTEE_JOB_REFUSED', 'denied')
    const stranger = createAnswerer(workflows.scheduler, 'bob', () => denial)
    await assert.rejects(async () => stranger.request({ ...call, text: '' }), denial)
    await assert.rejects(send({ key: 'other' }), { code: 'SETTEE_JOB_BAD_OPTION' })
    assert.deepEqual(workflows.signalsOf('a'), [])
  })

  it('reaches the partition of its id once', async () => {
    const cluster = new PartitionedCluster()
    await cluster.grow(2)
    await cluster.clusters[0]!.addWorker('ann', { [job]: [{}, () => {}] })
    await cluster.pass(1000)
    const id = findId(job, [1])
    await cluster.ask('launch', { call: callOf(id) })
    for (let i = 0; i < 2; i++)
      assert.deepEqual(await cluster.ask('request', { ...call, id, waits: false }), {
        status: 'pending',
        text: '',
      })
    assert.equal(
      cluster.clusters[1]!.scheduler.durables.firingOf(job, id).history!.signals.length,
      1,
    )
  })
})
