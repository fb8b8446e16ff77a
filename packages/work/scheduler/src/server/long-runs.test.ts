import assert from 'node:assert/strict'
import { it } from 'node:test'
import { InternalRecentIds } from '@settee/kit/internal'
import { callOf, job, LongCluster, signalOf, startOf } from '../../test/support/server/long.ts'
import { findId, PartitionedCluster } from '../../test/support/server/partitioned.ts'
import type { Message } from '../core/partitions/commands.ts'
import { jobError } from '../errors.ts'
import { never } from '../protocol/durable.ts'
import { addRunHead, readRunFacts, readRunHead } from '../protocol/runs.ts'
import { createAnswerer } from './listener.ts'

const restartOf = (requestHash: number, more = {}) => addRunHead({ requestHash, ...more }, '[]')

async function restart(long: LongCluster, requestHash: number): Promise<string> {
  const { runs } = long.scheduler.longHistories
  const { verdict, run } = await runs.launchRun(callOf('a', restartOf(requestHash)))
  await long.cluster.pass(0)
  return `${verdict} ${run}`
}

it('concurrent starts create one run, and each is remembered across a crash', async () => {
  const long = await LongCluster.start()
  await long.launch('a')
  await long.end('a')
  assert.deepEqual(await Promise.all([restart(long, 1), restart(long, 2)]), [
    'stored 2',
    'duplicate 2',
  ])
  await long.end('a')
  await long.checkRecovery()
  assert.deepEqual([await restart(long, 2), await restart(long, 3)], ['duplicate 2', 'stored 3'])
})

it('an evicted run keeps its number and its request after the recent ids have lost them', async () => {
  const long = await LongCluster.start({ evictAfterMs: 500, maxEvicted: 100, rememberedCalls: 10 })
  await restart(long, 1)
  await long.end('a')
  await restart(long, 2)
  await long.end('a', { entries: ['e'], wakeAt: never })
  await long.cluster.pass(7000)
  assert.equal(long.scheduler.state.stubs.size, 1)
  Object.assign(long.scheduler.state, { recentCalls: new InternalRecentIds(10) })
  assert.equal(await restart(long, 3), 'duplicate 2')
  await long.terminate('a')
  assert.deepEqual([await restart(long, 2), await restart(long, 4)], ['duplicate 2', 'stored 3'])
})

it('no run starts while the attempt of a terminated one may still be running', async () => {
  const long = await LongCluster.start()
  await restart(long, 1)
  await long.terminate('a')
  await assert.rejects(restart(long, 2), { code: 'SETTEE_JOB_BUSY' })
  await long.end('a', { wakeAt: never })
  assert.equal(await restart(long, 2), 'stored 2')
})

it('the end of a child replies to its parent, and starts the next run with the late signals', async () => {
  const long = await LongCluster.start()
  await long.launch('parent')
  await long.append('parent', { effects: [startOf('a')] })
  for (const text of ['read', 'unread', 'unseen']) await long.signal('a', text)
  const payload = addRunHead({ requestHash: 1, after: 1 }, '[]', 'of the caller')
  await long.end('a', {
    seen: 2,
    result: 'one',
    effects: [{ kind: 'continue', job, payload, unread: [1] }],
  })
  await long.checkRecovery()
  assert.deepEqual(
    [long.signalsOf('parent'), long.signalsOf('a')],
    [['a ended one'], ['unread', 'unseen']],
  )
  assert.partialDeepStrictEqual(long.firingOf('a'), { payload: '[]', trace: 'of the caller' })
  const { entries, parent } = long.firingOf('a').memory!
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
  const { payload, memory } = durables.firingOf(job, id)
  assert.deepEqual(
    [payload, readRunFacts(memory!.entries)!.number, memory!.signals.map((one) => one.text)],
    ['[]', 3, ['ask']],
  )
})

it('an invalid head counts as none, and a head hides no reply', async () => {
  for (const text of ['^', '^null\n', '^{"timeoutMs":-1}\n', '^{"number":"2"}\n'])
    assert.equal(readRunHead(text), undefined)
  const long = await LongCluster.start()
  await long.launch('a')
  const text = `${restartOf(1, { payloadLength: 2 })}!done tag\n`
  await long.append('a', { effects: [signalOf('t', 'b', { text })] })
  assert.match(long.signalsOf('a').join(), /^t denied/)
})

it('each request about runs needs the right to enqueue', async () => {
  const { scheduler } = await LongCluster.start()
  const denial = jobError('SETTEE_JOB_REFUSED', 'no right')
  const answerer = createAnswerer(scheduler, 'client', () => denial)
  const request = { job, id: 'a', run: 1, mayRestart: true, call: callOf('a'), signal: undefined }
  for (const name of ['launchRun', 'prepareRun', 'runOutcome'] as const)
    await assert.rejects(async () => answerer[name](request), denial)
})
