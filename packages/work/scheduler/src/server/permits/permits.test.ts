import assert from 'node:assert/strict'
import { it } from 'node:test'
import { TestCluster } from '../../../test/support/server/cluster.ts'
import { HistoryCluster } from '../../../test/support/server/histories.ts'
import { findId, PartitionedCluster } from '../../../test/support/server/partitioned.ts'
import { listLimits } from '../../admin/limit-views.ts'
import { delayCauseOf } from '../../admin/status.ts'
import { renderLimits } from '../../cli/render.ts'
import { allRights, type JobRights } from '../../core/roster.ts'
import { never } from '../../protocol/durable.ts'
import { defineLimit } from '../../protocol/limit.ts'
import { checkDeclaration } from '../job-access.ts'

const limit = defineLimit('bank', { concurrency: 1 })
const claims = [{ tag: 'pay', limit, key: 'ada' }]
const viewOf = ({ scheduler }: TestCluster) => listLimits(scheduler.permits.owner!, 10)

async function claim(workflows: HistoryCluster, id: string, more: object = {}, rights = allRights) {
  const request = { token: workflows.tokenOf(id), sequence: 1, claims, ...more }
  return workflows.scheduler.permits.steps.claim('ann', request, rights)
}

/** The workflow `holder` has the permit, and `waiter` is suspended in the queue. */
async function startQueue(limits: Parameters<typeof HistoryCluster.start>[0] = {}) {
  const workflows = await HistoryCluster.start(limits)
  for (const id of ['holder', 'waiter']) {
    await workflows.launch(id)
    assert.deepEqual((await claim(workflows, id))!.granted, id === 'holder' ? ['pay'] : [])
  }
  await workflows.end('waiter', { wakeAt: never })
  return workflows
}

/** A handler whose runs last until the test calls their function in `ends`. */
function createRuns() {
  const ends: (() => void)[] = []
  return { ends, handler: () => new Promise<void>((resolve) => void ends.push(resolve)) }
}

it('a permit and the claim of an evicted workflow survive a restart and a snapshot', async () => {
  const workflows = await startQueue({ evictAfterMs: 500, maxEvicted: 10 })
  await workflows.cluster.pass(2000)
  await workflows.checkRecovery()
  assert.equal(workflows.scheduler.state.stubs.size, 1)
  assert.match(renderLimits(viewOf(workflows.cluster)), /bank +1 of 1 +1 .*ada/)
  await workflows.end('holder')
  await workflows.cluster.pass(250)
  assert.deepEqual((await claim(workflows, 'waiter'))!.granted, ['pay'])
  await workflows.end('waiter')
  assert.deepEqual(
    [workflows.scheduler.permits.size, workflows.scheduler.state.claims.size],
    [0, 0],
  )
})

it('a permit ends when its worker is declared dead, and not before', async () => {
  const { cluster } = await startQueue({ silenceMs: 3000 })
  const { ends, handler } = createRuns()
  await cluster.addWorker('bob', { mail: [{ limit }, handler] })
  await cluster.call('mail')
  cluster.cut.add('ann')
  await cluster.pass(2000)
  assert.equal(ends.length, 0)
  // The workflow that is next in the queue has no worker now, and is overtaken.
  await cluster.pass(2500)
  assert.equal(ends.length, 1)
})

it('a termination ends a claim at once, and a permit with its attempt', async () => {
  const workflows = await startQueue()
  for (const id of ['waiter', 'holder']) await workflows.terminate(id)
  assert.equal(workflows.scheduler.permits.size, 1)
  await workflows.end('holder')
  assert.deepEqual(
    [workflows.scheduler.permits.size, workflows.scheduler.state.claims.size],
    [0, 0],
  )
})

it('a new generation inherits no permit', async () => {
  const workflows = await startQueue()
  await workflows.end('holder', {
    effects: [{ kind: 'continue', job: 'workflow:order@1', payload: '[]', unread: [] }],
  })
  assert.deepEqual((await claim(workflows, 'holder'))!.granted, [])
  assert.deepEqual((await claim(workflows, 'waiter'))!.granted, ['pay'])
})

it('an offer that a running workflow does not take goes to the next', async () => {
  const workflows = await startQueue()
  await workflows.end('holder')
  await workflows.launch('third')
  assert.deepEqual((await claim(workflows, 'third'))!.granted, [])
  await workflows.cluster.pass(5500)
  assert.deepEqual((await claim(workflows, 'third'))!.granted, ['pay'])
  assert.deepEqual((await claim(workflows, 'waiter'))!.granted, [])
})

it('the start of a step counts towards a quota after a restart', async () => {
  const daily = defineLimit('daily', { rate: { count: 1, periodMs: 86_400_000 } })
  const request = { claims: [{ tag: 'pay', limit: daily, key: '' }] }
  const workflows = await HistoryCluster.start()
  await workflows.launch('first')
  assert.deepEqual((await claim(workflows, 'first', request))!.granted, ['pay'])
  await workflows.end('first')
  await workflows.checkRecovery()
  await workflows.cluster.pass(3000)
  await workflows.launch('second')
  assert.deepEqual((await claim(workflows, 'second', request))!.granted, [])
  assert.equal(viewOf(workflows.cluster).items[0]!.rates[0]!.startCount, 1)
})

it('a delayed request does not end a later permit', async () => {
  const workflows = await startQueue()
  await assert.rejects(claim(workflows, 'holder', { sequence: 0, claims: [] }), {
    code: 'SETTEE_JOB_CONFLICT',
  })
  assert.equal(workflows.scheduler.permits.size, 2)
})

it('a limit needs the right to run limit:NAME', async () => {
  const rights: JobRights = (action, name) =>
    action === 'run' && name === 'limit:bank' ? new Error('denied') : undefined
  const workflows = await HistoryCluster.start()
  await workflows.launch('a')
  assert.deepEqual(await claim(workflows, 'a', {}, rights), {
    granted: [],
    refusal: { tag: 'pay', message: 'denied' },
  })
  const offer = { name: 'mail', concurrency: 1, options: JSON.stringify({ limit }), payload: '' }
  assert.equal(checkDeclaration(rights, offer)?.message, 'denied')
})

it('a job whose workers are busy keeps no permit from another, and continues later', async () => {
  const cluster = await TestCluster.start()
  const [busy, other] = [createRuns(), createRuns()]
  const options = { limit: { ...limit, concurrency: 3 } }
  await cluster.addWorker('ann', { busy: [options, busy.handler] }, { concurrency: 1 })
  await cluster.addWorker('bob', { other: [options, other.handler] })
  for (const job of ['busy', 'busy', 'busy', 'busy', 'other', 'other']) await cluster.call(job)
  await cluster.pass(1500)
  assert.deepEqual([busy.ends.length, other.ends.length], [1, 1])
  await cluster.pass(4000)
  assert.equal(other.ends.length, 2)
  busy.ends[0]!()
  await cluster.pass(250)
  assert.equal(busy.ends.length, 2)
})

it('a job says why it waits, and starts when a deployment removes its limit', async () => {
  const cluster = await TestCluster.start()
  const { ends, handler } = createRuns()
  await cluster.addWorker('ann', { mail: [{ limit }, handler] })
  for (const id of 'ab') await cluster.call('mail', { id })
  await cluster.restart()
  await cluster.pass(3000)
  const firing = cluster.firingsOf('mail')[1]!
  assert.deepEqual([ends.length, delayCauseOf(cluster.scheduler, firing.job, firing)], [1, 'limit'])
  await cluster.addWorker('bob', { mail: [{}, handler] })
  for (const end of ends) end()
  await cluster.pass(0)
  assert.deepEqual([ends.length, cluster.scheduler.permits.size], [2, 0])
})

it('a limit holds across partitions while they grow, restart and lose contact', async () => {
  const all = new PartitionedCluster()
  const { ends, handler } = createRuns()
  const addWorker = (index: number) =>
    all.clusters[index]!.addWorker('ann', { mail: [{ limit }, handler] })
  await all.grow(2)
  for (const index of [0, 1]) await addWorker(index)
  await all.pass(1000)
  await all.clusters[1]!.call('mail', { id: findId('mail', [1]) })
  await all.clusters[0]!.call('mail', { id: findId('mail', [0]) })
  await all.grow(3)
  await addWorker(2)
  await all.pass(1000)
  await all.clusters[2]!.call('mail', { id: findId('mail', [1, 2], 'late') })
  await all.restart(1)
  await all.pass(3000)
  all.refused.add('module')
  await all.restart(0)
  await all.pass(4000)
  assert.deepEqual(viewOf(all.clusters[0]!).missingPartitions, [1, 2])
  all.refused.clear()
  for (const count of [1, 2, 3]) {
    await all.pass(1500)
    assert.equal(ends.length, count)
    ends.at(-1)!()
  }
  await all.pass(1000)
  const { now: _now, ...view } = viewOf(all.clusters[0]!)
  assert.deepEqual(view, { count: 0, items: [] })
})
