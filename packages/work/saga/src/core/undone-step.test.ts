import assert from 'node:assert/strict'
import { it } from 'node:test'
import { decideUnrecorded, type Release } from '@settee/durable/internal/core'
import type { Call } from './pass.ts'
import { SagaLog, type EntryData } from './saga-log.ts'
import { readUndoneStep } from './undone-step.ts'

const release: Release = { code: 2, startedAt: 100 }
const [beforeStart, afterStart] = [99, 100]

const begin = (code?: number, key = 'pay') => ({ is: 'begin', key, code, at: 0 })
const end = (status: string, at = afterStart, more = {}) => ({
  is: 'end',
  key: 'pay',
  status,
  at,
  ...more,
})
const scope = { is: 'enter', key: 'pay', at: 0 }

/** What the compensation of the step `pay` does after these entries, if its barrier has no record. */
function decide(entries: object[], ifUnrecorded?: string, running: Release | null = release) {
  const all = [{ is: 'start', shape: 1 }, ...entries, begin(undefined, 'pay!undo')]
  const sagaLog = new SagaLog(all as (EntryData & { at: number })[])
  const call = { key: 'pay!undo', action: { ifUnrecorded } } as unknown as Call
  return decideUnrecorded(readUndoneStep(sagaLog, call, false), running ?? undefined)
}

it('a step that has succeeded without a record needs an operator, unless its definition decides', () => {
  const succeeded = [begin(2), end('succeeded')]
  assert.equal(decide(succeeded), 'ask')
  assert.equal(decide(succeeded, 'compensate'), 'run')
  assert.equal(decide(succeeded, 'skip'), 'skip')
})

it("an operator's retry runs the compensation, and an automatic retry does not", () => {
  const afterAttempt = (more: object) => [
    begin(2),
    end('succeeded'),
    begin(undefined, 'pay!undo'),
    end('failed', afterStart, { key: 'pay!undo', ...more }),
  ]
  assert.equal(decide(afterAttempt({ isUnrecorded: true })), 'run')
  assert.equal(decide(afterAttempt({})), 'ask')
})

it('a called state machine is compensated if it has succeeded, and otherwise needs an operator', () => {
  assert.equal(decide([scope, end('succeeded')]), 'run')
  assert.equal(decide([scope, end('unknown')]), 'ask')
})

it('a step that an operator has skipped needs an operator', () => {
  assert.equal(decide([begin(2), end('skipped')]), 'ask')
})

it('an attempt of this release that left no record had no effect', () => {
  assert.equal(decide([begin(2), end('unknown')]), 'skip')
  assert.equal(decide([begin(2), end('unknown')], 'compensate'), 'skip')
  assert.equal(decide([begin(2)]), 'skip')
})

it('an attempt of another release may have run without the barrier, unless it has failed', () => {
  assert.equal(decide([begin(1), end('unknown')]), 'ask')
  assert.equal(decide([begin(1)]), 'ask')
  assert.equal(decide([begin(1), end('failed'), begin(2), end('unknown')]), 'skip')
  // The first attempt was lost, and the failure belongs to the second.
  assert.equal(decide([begin(1), begin(2), end('failed')]), 'ask')
})

it('the entries of other steps do not count', () => {
  const otherEnd = (status: string) => end(status, beforeStart, { key: 'other' })
  assert.equal(decide([begin(1, 'other'), otherEnd('unknown'), begin(2), end('unknown')]), 'skip')
  assert.equal(decide([begin(1), begin(1, 'other'), otherEnd('failed'), end('failed')]), 'skip')
  assert.equal(decide([begin(1, 'other'), begin(1), otherEnd('failed'), end('unknown')]), 'ask')
})

it('an unknown outcome from before this process needs an operator, unless it passed a barrier', () => {
  assert.equal(decide([begin(2), end('unknown', beforeStart)]), 'ask')
  assert.equal(decide([begin(2), end('unknown', beforeStart, { hasPassed: true })]), 'skip')
  assert.equal(decide([begin(2), end('failed', beforeStart)]), 'skip')
})

it('the releases are not compared if one of them is unknown', () => {
  assert.equal(decide([begin(undefined), end('unknown', beforeStart)]), 'skip')
  assert.equal(decide([begin(1), end('unknown', beforeStart)], undefined, null), 'skip')
})
