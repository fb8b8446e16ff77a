import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatInstant } from '@settee/boot/internal/cli'
import { rolledBack, Scenario } from '../../test/support/core/fixtures.ts'
import { describeFailingBranch, listStuckBranches } from '../admin/stuck-branches.ts'
import { cli } from '../cli.ts'
import { PhaseTwo } from '../core/phase-two.ts'
import { describeTransaction } from '../core/read-model.ts'
import { BranchStatus } from '../protocol/status.ts'
import { renderStuck, renderTransaction } from './render.ts'

const resourceId = 'jdbc:postgresql://primary.databases.example.com:5432/billing'
const status = BranchStatus.PhaseTwo_RollbackFailed_Unretryable
const row = {
  tableName: 'account',
  sqlType: 'UPDATE',
  before: { id: '2', balance: '100' },
  after: { id: '2', balance: '90' },
  now: { id: '2', balance: '95' },
  sql: { before: '', after: '', now: '' },
}

/** Transaction 1, whose rollback has stopped at branch 3. Branch 2 is still open. */
function stopRollback(rows: readonly object[] = [row]) {
  const scenario = new Scenario()
  const xid = scenario.begin()
  scenario.register(xid, { lockKeys: 'stock:1' })
  const branchId = scenario.register(xid, { resourceId, lockKeys: 'account:2' })
  scenario.rollback(xid)
  const fail = (): void => {
    const applicationData = JSON.stringify({ dirty: { code: '', message: 'changed', rows } })
    const now = (scenario.now += 5000)
    scenario.apply({ kind: 'reportBranch', xid, branchId, status, applicationData, now })
    scenario.end(xid, branchId, status)
  }
  const view = () => ({
    ...describeTransaction(scenario.state, xid, new PhaseTwo(scenario.state))!,
    failingBranch: describeFailingBranch(scenario.transaction(xid), 0),
  })
  fail()
  return { scenario, xid, branchId, fail, view }
}

test('tx show compares the dirty rows by column, and suggests a repair in place of resolve', () => {
  const output = renderTransaction(stopRollback().view())
  assert.match(output, /account\n +id +2\n +balance +before +100\n +after +90\n +now +95\n/)
  assert.match(output, /settee tx retry 1\n[^]*settee tx repair-branch 1 3 CHOICE/)
  assert.doesNotMatch(output, /resolve|\{/)
})

test('tx show distinguishes NULL, texts and a missing row, and escapes control characters', () => {
  const [before, after] = [
    { a: null, b: '' },
    { a: 'NULL', b: 'x\ny' },
  ]
  const output = renderTransaction(stopRollback([{ ...row, before, after, now: undefined }]).view())
  assert.match(
    output,
    /now: no row\n +a +before +NULL\n +after +"NULL"\n +b +before +""\n +after +x.+y\n/,
  )
})

test('tx show says when the last attempt read the rows', () => {
  const { scenario, xid, fail, view } = stopRollback()
  scenario.apply({ kind: 'resume', xid, reason: '', now: scenario.now })
  fail()
  assert.match(renderTransaction(view()), new RegExp(`read at +${formatInstant(scenario.now)}`))
})

test('a repair is confirmed briefly, and afterwards only the timeline has the failure', () => {
  const { scenario, xid, branchId, view } = stopRollback()
  const request = { xid, branchId, choice: 'now' } as const
  scenario.apply({ kind: 'repairBranch', ...request, by: 'Kim', note: '', now: scenario.now })
  assert.equal(
    cli.methods.repairBranch.render(view(), request),
    `Accepted the choice "now" for branch 3.\nFor the result: settee tx show ${xid}`,
  )
  assert.doesNotMatch(renderTransaction(view()), /resolve|PhaseTwo_/)
  scenario.end(xid, branchId, rolledBack)
  const [summary, timeline] = renderTransaction(view()).split('Timeline:')
  assert.doesNotMatch(summary!, /failed|changed/)
  assert.match(timeline!, /rollback failed/)
})

test('tx stuck names the whole resource, and explains a stopped rollback', () => {
  const output = renderStuck(listStuckBranches(stopRollback().scenario.state, 0))
  assert.ok(output.includes(resourceId))
  assert.match(output.replaceAll(/\s+/g, ' '), /outside the transaction; see settee tx show 1$/)
})
