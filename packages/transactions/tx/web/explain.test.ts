import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createFormat, createTranslate } from '@settee/console/internal/messages'
import type { TimelineEntry, TransactionDetail, TransactionOverview } from '../src/api.ts'
import {
  explainDelays,
  explainOutcome,
  explainPhaseTwoEnd,
  nameActor,
  nameBranchKind,
  translateReason,
  withoutJdbc,
} from './explain.ts'
import { pageMessages } from './page-messages.ts'

const now = new Date(2026, 10, 21, 12, 1, 45).getTime()
const t = createTranslate(pageMessages, 'en')
const format = createFormat('en', t)

const running: TransactionDetail = {
  xid: '127.0.0.1:8091:42',
  name: 'purchase',
  key: 'order-42',
  application: 'order',
  state: 'active',
  status: 'Begin',
  beganAt: now - 2_400,
  endedAt: null,
  timeoutMs: 10_000,
  branchCount: 0,
  lockCount: 0,
  reason: '',
  waitingFor: null,
  waitingTarget: null,
  waitingSince: null,
  branches: [],
  locks: [],
  timeline: [],
}

function entry(
  offsetMs: number,
  kind: TimelineEntry['kind'],
  reason = '',
  actor = 'order:127.0.0.1:53120',
): TimelineEntry {
  return { at: running.beganAt + offsetMs, kind, branchId: null, actor, status: null, reason }
}

const rolledBack: TransactionDetail = {
  ...running,
  state: 'rolledBack',
  status: 'Rollbacked',
  endedAt: running.beganAt + 171,
  timeline: [entry(132, 'rollbackRequested', 'not enough money')],
}
const committed: TransactionDetail = {
  ...running,
  state: 'committed',
  status: 'Committed',
  endedAt: running.beganAt + 96,
  timeline: [entry(71, 'commitRequested')],
}
const failed: TransactionDetail = {
  ...running,
  state: 'failed',
  status: 'RollbackFailed',
  endedAt: running.beganAt + 204,
  timeline: [entry(203, 'branchFailed', 'PhaseTwo_RollbackFailed_Unretryable')],
}
const outcome = (one: TransactionDetail): string => explainOutcome(one, now, t, format)

test('the delays are listed first, followed by a hint', () => {
  const overview = {
    waits: [{ target: 'account', transactionCount: 3, since: now - 38_000 }],
  } as unknown as TransactionOverview
  assert.deepEqual(explainDelays(overview, { t, format, now }), [
    '3 transactions wait for account since 12:01:07',
    'They continue automatically when the application responds.',
  ])
  assert.deepEqual(explainDelays({ ...overview, waits: [] }, { t, format, now }), [])
})

test('the outcome names the actor, the duration and the reason', () => {
  assert.equal(outcome(rolledBack), 'Rolled back by order after 132 ms: not enough money')
  assert.equal(outcome(committed), 'Committed by order after 71 ms')
})

test('the same end in Chinese', () => {
  const chinese = createTranslate(pageMessages, 'zh')
  assert.equal(
    explainOutcome(rolledBack, now, chinese, createFormat('zh', chinese)),
    '132 毫秒后由 order 回滚：“not enough money”',
  )
})

test('a timeout is attributed to the coordinator, and a slow phase two is shown separately', () => {
  const timedOut = {
    ...rolledBack,
    endedAt: running.beganAt + 13_240,
    timeline: [entry(10_000, 'timedOut', 'not finished within 10 s', 'coordinator')],
  }
  assert.equal(outcome(timedOut), 'Rolled back by the coordinator: it was not finished within 10 s')
  assert.equal(explainPhaseTwoEnd(timedOut, t, format), 'The last branch answered after 13 s.')
  assert.equal(explainPhaseTwoEnd(committed, t, format), null)
})

test('while phase two runs, the message describes the decision', () => {
  const retrying = { ...rolledBack, status: 'RollbackRetrying', endedAt: null }
  assert.equal(outcome(retrying), 'order asked for the rollback after 132 ms: not enough money')
})

test("a failed transaction shows why it needs an operator, without Seata's status names", () => {
  assert.equal(outcome(failed), 'Stopped after 204 ms; needs an operator: Rollback failed')
  assert.equal(translateReason('it said PhaseTwo_Teleported', t), 'it said PhaseTwo_Teleported')
})

test('a running transaction shows its remaining time, or that it has timed out', () => {
  assert.equal(outcome(running), 'Running for 3 s; rolled back if not finished in 8 s')
  assert.match(outcome({ ...running, timeoutMs: 100 }), /the timeout has passed/)
})

test('the first decision is shown, whatever is requested later', () => {
  const late = entry(300, 'commitRequested', '', 'late:1.2.3.4:5')
  const timeline = [...rolledBack.timeline, late]
  assert.match(outcome({ ...rolledBack, timeline }), /by order/)
})

test('an outcome is described even if its timeline was truncated', () => {
  const ended = { ...committed, timeline: [] }
  assert.equal(outcome(ended), 'Committed by an unknown client after 96 ms')
})

test('actors are named by their application', () => {
  assert.equal(nameActor('shop-order:10.0.0.1:5000', t), 'shop-order')
  assert.equal(nameActor('coordinator', t), 'the coordinator')
  assert.equal(nameActor('', t), 'an unknown client')
})

test('a branch is named in the words of a Node application', () => {
  const kinds = ['mq:order', 'job:order', 'card'].map((resourceId) =>
    nameBranchKind({ type: 'TCC', resourceId }, t),
  )
  assert.deepEqual(kinds, ['Message', 'Job, saga or workflow', 'TCC'])
  assert.equal(withoutJdbc('in "jdbc:postgresql://db/shop"'), 'in "postgresql://db/shop"')
})
