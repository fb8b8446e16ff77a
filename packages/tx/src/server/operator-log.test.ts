import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Logger } from '@settee/kit'
import type { BranchCall } from '../core/phase-two.ts'
import { BranchStatus, BranchType } from '../protocol/status.ts'
import { OperatorLog } from './operator-log.ts'

function listen(): { readonly operatorLog: OperatorLog; readonly said: string[] } {
  const said: string[] = []
  const say = (level: string) => (message: unknown) => void said.push(`${level} ${String(message)}`)
  const log: Logger = {
    debug: () => {},
    info: say('info'),
    warn: say('warn'),
    error: say('error'),
    component: () => log,
  }
  return { operatorLog: new OperatorLog(log), said }
}

const call: BranchCall = {
  xid: '127.0.0.1:8091:7',
  branchId: 8,
  resourceId: 'orders',
  marks: {},
  direction: 'rollback',
  branchType: BranchType.AT,
  clientId: 'order:127.0.0.1:5',
  applicationData: '',
}
const { PhaseTwo_RollbackFailed_Retryable, PhaseTwo_RollbackFailed_Unretryable } = BranchStatus
const { PhaseTwo_Rollbacked } = BranchStatus

test('an application is named when it comes and when it goes, whatever its connections', () => {
  const { operatorLog, said } = listen()
  for (let port = 0; port < 1000; port++) operatorLog.connected('order', `10.0.0.1:${port}`)
  for (let port = 0; port < 1000; port++) operatorLog.disconnected('order', `10.0.0.1:${port}`)
  assert.deepEqual(said, ['info order is connected', 'info order is gone'])
})

test('a database that is down is named once, however many branches wait for it', () => {
  const { operatorLog, said } = listen()
  const end = (status: BranchStatus, error = ''): void =>
    operatorLog.branchEnded(call, { xid: call.xid, branchId: 8, status, error })
  for (let i = 0; i < 100; i++) end(PhaseTwo_RollbackFailed_Retryable, 'no route')
  end(PhaseTwo_Rollbacked)
  end(PhaseTwo_Rollbacked)
  end(PhaseTwo_RollbackFailed_Unretryable, 'a row was changed')
  assert.deepEqual(said, [
    'warn a branch in orders could not be rolled back: no route. It is tried again until it succeeds',
    'info branches in orders end again',
    'error a branch in orders is not rolled back before somebody decides: a row was changed. ' +
      'See settee needs',
  ])
})
