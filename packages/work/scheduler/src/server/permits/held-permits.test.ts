import assert from 'node:assert/strict'
import { it } from 'node:test'
import { TestCluster } from '../../../test/support/server/cluster.ts'
import { addHolder } from '../../../test/support/server/permit-holder.ts'
import { listLimits } from '../../admin/limit-views.ts'
import type { Permit, PermitSource } from '../../client/permit-source.ts'
import { defineLimit } from '../../protocol/limit.ts'

const limit = defineLimit('bank', { concurrency: 1 })

/** Returns the list that gets the permit. */
function request(source: PermitSource, key = '', wanted = limit): Permit[] {
  const permits: Permit[] = []
  void source.acquire(wanted, key).then((permit) => permits.push(permit))
  return permits
}

/** `ann` has the permit, and `bob` waits. */
async function startQueue() {
  const cluster = await TestCluster.start({ silenceMs: 15_000 })
  const ann = addHolder(cluster, 'ann')
  const permit = await ann.acquire(limit, '')
  const waiting = request(addHolder(cluster, 'bob'))
  await cluster.pass(0)
  return { cluster, ann, permit, waiting }
}

it('a process and a job share a limit, keys take turns, and nothing is left', async () => {
  const cluster = await TestCluster.start()
  const order: string[] = []
  await cluster.addWorker('bob', { mail: [{ limit }, () => void order.push('job')] })
  const ann = addHolder(cluster, 'ann')
  const first = await ann.acquire(limit, 'a')
  for (const key of 'aaab') {
    void ann.acquire(limit, key).then((permit) => {
      order.push(key)
      permit.release()
    })
  }
  await cluster.call('mail')
  assert.deepEqual(order, [])
  first.release()
  first.release()
  await cluster.pass(6000)
  assert.deepEqual(order, ['a', 'b', 'job', 'a', 'a'])
  const { permits, state } = cluster.scheduler
  assert.deepEqual([permits.size, state.permitHolders.size], [0, 0])
})

it('an aborted wait takes neither a permit nor a start of a rate', async () => {
  const cluster = await TestCluster.start()
  const daily = defineLimit('daily', { concurrency: 1, rate: { count: 2, periodMs: 86_400_000 } })
  const ann = addHolder(cluster, 'ann')
  const first = await ann.acquire(daily, '')
  const controller = new AbortController()
  const aborted = ann.acquire(daily, '', controller.signal)
  await cluster.pass(0)
  first.release()
  controller.abort(new Error('no longer needed'))
  await assert.rejects(aborted, /no longer needed/)
  const next = request(ann, '', daily)
  await cluster.pass(0)
  assert.equal(next.length, 1)
})

it('a permit is counted across a lost connection and a restart', async () => {
  const { cluster, permit, waiting } = await startQueue()
  cluster.cut.add('ann')
  await cluster.pass(3000)
  await cluster.restart()
  await cluster.pass(5000)
  assert.equal(listLimits(cluster.scheduler.permits.owner!, 1).items[0]!.awaitsHolders, true)
  cluster.cut.clear()
  await cluster.pass(20_000)
  assert.deepEqual([waiting.length, permit.signal.aborted], [0, false])
  permit.release()
  await cluster.pass(0)
  assert.equal(waiting.length, 1)
})

for (const restarts of [false, true]) {
  it(`a silent process loses its permit before another gets it${restarts ? ', after a restart' : ''}`, async () => {
    const { cluster, permit, waiting } = await startQueue()
    cluster.cut.add('ann')
    if (restarts) await cluster.restart()
    await cluster.pass(15_000)
    assert.deepEqual([waiting.length, permit.signal.aborted], [0, true])
    await cluster.pass(3000)
    assert.equal(waiting.length, 1)
  })
}

it('the waits of a dead process are overtaken', async () => {
  const { cluster, ann, permit } = await startQueue()
  cluster.cut.add('bob')
  const next = request(ann)
  await cluster.pass(0)
  permit.release()
  await cluster.pass(5500)
  assert.equal(next.length, 1)
})

it('a process that stops frees its permits at once', async () => {
  const { cluster, ann, permit, waiting } = await startQueue()
  const refused = assert.rejects(ann.acquire(limit, ''), { code: 'SETTEE_JOB_CLOSED' })
  ann.close()
  await cluster.pass(0)
  await refused
  assert.deepEqual([waiting.length, permit.signal.aborted], [1, true])
})

it('a permit needs the right to run limit:NAME, and format version 6', async () => {
  const cluster = await TestCluster.start()
  const ann = addHolder(cluster, 'ann', (action, name) =>
    action === 'run' && name === 'limit:bank' ? new Error('denied') : undefined,
  )
  await assert.rejects(ann.acquire(limit, ''), { code: 'SETTEE_ACCESS_DENIED' })
  const other = defineLimit('other', { perKey: 1 })
  await ann.acquire(other, '')
  Object.assign(cluster.scheduler, { hasFormatVersion: () => false })
  await assert.rejects(ann.acquire(other, 'a'), {
    code: 'SETTEE_JOB_REFUSED',
    message: /format version 6/,
  })
})
