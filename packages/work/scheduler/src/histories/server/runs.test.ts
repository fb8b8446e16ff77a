import assert from 'node:assert/strict'
import { it } from 'node:test'
import { InternalRecentIds } from '@settee/kit/internal'
import {
  callOf,
  job,
  HistoryCluster,
  signalOf,
  startOf,
} from '../../../test/support/server/histories.ts'
import { findId, PartitionedCluster } from '../../../test/support/server/partitioned.ts'
import type { Message } from '../../core/partitions/commands.ts'
import { jobError } from '../../errors.ts'
import { never } from '../../protocol/durable.ts'
import { addRunHead, readRunFacts, readRunHead } from '../protocol/runs.ts'
import { createAnswerer } from '../../server/listener.ts'

const restartOf = (requestHash: number, more = {}) => addRunHead({ requestHash, ...more }, '[]')

async function restart(workflows: HistoryCluster, requestHash: number): Promise<string> {
  const { runs } = workflows.scheduler.histories
  const { verdict, run } = await runs.launchRun(callOf('a', restartOf(requestHash)))
  await workflows.cluster.pass(0)
  return `${verdict} ${run}`
}

it('concurrent starts create one run, and each is remembered across a crash', async () => {
  const workflows = await HistoryCluster.start()
  await workflows.launch('a')
  await workflows.end('a')
  assert.deepEqual(await Promise.all([restart(workflows, 1), restart(workflows, 2)]), [
    'stored 2',
    'duplicate 2',
  ])
  await workflows.end('a')
  await workflows.checkRecovery()
  assert.deepEqual(
    [await restart(workflows, 2), await restart(workflows, 3)],
    ['duplicate 2', 'stored 3'],
  )
})

it('an evicted run keeps its number and its request after the recent ids have lost them', async () => {
  const workflows = await HistoryCluster.start({
    evictAfterMs: 500,
    maxEvicted: 100,
    rememberedCalls: 10,
  })
  await restart(workflows, 1)
  await workflows.end('a')
  await restart(workflows, 2)
  await workflows.end('a', { entries: ['e'], wakeAt: never })
  await workflows.cluster.pass(7000)
  assert.equal(workflows.scheduler.state.stubs.size, 1)
  Object.assign(workflows.scheduler.state, { recentCalls: new InternalRecentIds(10) })
  assert.equal(await restart(workflows, 3), 'duplicate 2')
  await workflows.terminate('a')
  assert.deepEqual(
    [await restart(workflows, 2), await restart(workflows, 4)],
    ['duplicate 2', 'stored 3'],
  )
})

it('no run starts while the attempt of a terminated one may still be running', async () => {
  const workflows = await HistoryCluster.start()
  await restart(workflows, 1)
  await workflows.terminate('a')
  await assert.rejects(restart(workflows, 2), { code: 'SETTEE_JOB_BUSY' })
  await workflows.end('a', { wakeAt: never })
  assert.equal(await restart(workflows, 2), 'stored 2')
})

it('the end of a child replies to its parent, and starts the next run with the late signals', async () => {
  const workflows = await HistoryCluster.start()
  await workflows.launch('parent')
  await workflows.append('parent', { effects: [startOf('a')] })
  for (const text of ['read', 'unread', 'unseen']) await workflows.signal('a', text)
  const payload = addRunHead({ requestHash: 1, after: 1 }, '[]', 'of the caller')
  await workflows.end('a', {
    seen: 2,
    result: 'one',
    effects: [{ kind: 'continue', job, payload, unread: [1] }],
  })
  await workflows.checkRecovery()
  assert.deepEqual(
    [workflows.signalsOf('parent'), workflows.signalsOf('a')],
    [['a ended one'], ['unread', 'unseen']],
  )
  assert.partialDeepStrictEqual(workflows.firingOf('a'), { payload: '[]', trace: 'of the caller' })
  const { entries, parent } = workflows.firingOf('a').history!
  assert.deepEqual([readRunFacts(entries)!.number, parent], [2, undefined])
})

it('runs start in the partition of their id, once for each message', async () => {
  const cluster = new PartitionedCluster()
  const id = findId(job, [1])
  await cluster.grow(2)
  await cluster.clusters[0]!.addWorker('ann', { [job]: [{}, () => {}] })
  await cluster.pass(250)
  const { durables, writer } = cluster.clusters[1]!.scheduler
  const end = () =>
    writer.submit('cancel', { job, firing: durables.firingOf(job, id).id, isDeadOnly: false })
  const deliver = (sequence: number, message: Message) => {
    const envelope = {
      sequence,
      sentAt: 0,
      target: { job, id },
      sender: { job, id: 's' },
      tag: 't',
      message,
    }
    return cluster.call(0, 'deliver', { from: 0, envelopes: [envelope], hops: 0 })
  }
  assert.deepEqual(await cluster.ask('launchRun', { call: callOf(id, restartOf(1)) }), {
    verdict: 'stored',
    run: 1,
  })
  for (let i = 0; i < 2; i++) {
    await end()
    const replies = await deliver(1, {
      kind: 'start',
      payload: restartOf(2),
      trace: '',
      isDetached: true,
    })
    assert.deepEqual(replies, [{ tag: 't', kind: 'done', result: '{"run":2}' }])
  }
  const [text, limits] = [
    `${restartOf(3, { payloadLength: 2 })}ask`,
    { maxUnseen: 9, maxLength: 999 },
  ]
  await deliver(2, { kind: 'signal', signal: { signalId: 's', text, isAction: false, limits } })
  const { payload, history } = durables.firingOf(job, id)
  assert.deepEqual(
    [payload, readRunFacts(history!.entries)!.number, history!.signals.map((one) => one.text)],
    ['[]', 3, ['ask']],
  )
})

it('an invalid head counts as none, and a head hides no reply', async () => {
  for (const text of ['^', '^null\n', '^{"timeoutMs":-1}\n', '^{"number":"2"}\n'])
    assert.equal(readRunHead(text), undefined)
  const workflows = await HistoryCluster.start()
  await workflows.launch('a')
  const text = `${restartOf(1, { payloadLength: 2 })}!done tag\n`
  await workflows.append('a', { effects: [signalOf('t', 'b', { text })] })
  assert.match(workflows.signalsOf('a').join(), /^t denied/)
})

it('each request about runs needs the right to enqueue', async () => {
  const { scheduler } = await HistoryCluster.start()
  const denial = jobError('SETTEE_JOB_REFUSED', 'no right')
  const answerer = createAnswerer(scheduler, 'client', () => denial)
  const request = { job, id: 'a', run: 1, mayRestart: true, call: callOf('a'), signal: undefined }
  for (const name of ['launchRun', 'prepareRun', 'runOutcome'] as const)
    await assert.rejects(async () => answerer[name](request), denial)
})
