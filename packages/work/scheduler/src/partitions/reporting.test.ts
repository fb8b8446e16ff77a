/** Tests how partitions report their incidents and measurements. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createManualClock, type Meter } from '@settee/kit/internal'
import { emptyLayout } from '../core/partitions/layout.ts'
import { PartitionState } from '../core/partitions/state.ts'
import { jobError, type JobErrorCode } from '../errors.ts'
import { PartitionIncidents } from './incidents.ts'
import { MeasurementRelay, recordAll } from './measurement-relay.ts'
import { findUndelivered } from './undelivered.ts'

it('a message that has failed for a minute is an incident', () => {
  const state = new PartitionState(1, 'a')
  const address = { job: 'workflow:child@1', id: 'c' }
  const message = { kind: 'reply', text: '' } as const
  const envelope = { sequence: 1, sentAt: 5, target: address, sender: address, tag: '', message }
  state.queues.set('target', new Set([envelope, { ...envelope, sequence: 2 }]))
  const problems = new Map([['target', 'the disk is full']])
  assert.deepEqual(findUndelivered(state, problems, 60_004), [])
  assert.deepEqual(findUndelivered(state, new Map(), 60_005), [])
  const [incident] = findUndelivered(state, problems, 60_005)
  assert.deepEqual(incident!.values, { ...address, count: 2, problem: 'the disk is full' })
})

it('a partition that has a leader and takes no definitions is an incident', () => {
  const clock = createManualClock()
  const problems = [undefined, 'the disk is full']
  let failingPartition = 0
  const incidents = new PartitionIncidents({
    ctx: { clock },
    host: {
      directory: { leaders: [{}, {}], nodes: [] } as never,
      hasDatabaseCause: (partition) => partition === failingPartition,
    },
    layout: { ...emptyLayout, journalIds: ['', 'a'] },
    wantedCount: 2,
    findGrowthObstacle: () => undefined,
    findSyncProblem: (partition) => problems[partition],
  })
  const listAfter = (ms: number): string[] => {
    incidents.note()
    clock.advance(ms)
    return incidents.list().map(({ kind }) => kind)
  }
  assert.deepEqual(listAfter(14_000), [])
  assert.deepEqual(listAfter(1000), ['partitionOutdated'])
  failingPartition = 1
  assert.deepEqual(listAfter(15_000), [])
  failingPartition = 0
  assert.deepEqual(listAfter(15_000), ['partitionOutdated'])
  problems.pop()
  assert.deepEqual(listAfter(0), [])
})

it('a measurement is recorded at the leader, or here if it was not sent, and never twice', async () => {
  const clock = createManualClock()
  const sums = { here: 0, leader: 0 }
  const meterOf = (node: keyof typeof sums): Meter => ({
    counter: () => ({ add: (count = 1) => void (sums[node] += count) }),
    histogram: () => ({ record: (value) => void (sums[node] += value) }),
    gauge() {},
  })
  let failure: JobErrorCode | undefined
  const relay = new MeasurementRelay({
    clock,
    meter: meterOf('here'),
    async send(batch) {
      if (failure !== 'SETTEE_JOB_BUSY') recordAll(meterOf('leader'), batch)
      if (failure !== undefined) throw jobError(failure, 'a fault')
    },
  })
  const counter = relay.counter('a_total', { summary: '' })
  const histogram = relay.histogram('b', { summary: '' })
  relay.start()
  for (failure of [undefined, 'SETTEE_JOB_BUSY', 'SETTEE_JOB_UNCONFIRMED', undefined] as const) {
    counter.add()
    histogram.record(10)
    clock.advance(1000)
    await new Promise(setImmediate)
  }
  counter.add(100)
  relay.stop()
  assert.deepEqual(sums, { here: 11, leader: 133 })
})
