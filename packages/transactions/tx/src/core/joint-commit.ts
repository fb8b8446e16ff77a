/** Commits transactions that have read each other's changes: all of them, or none. */
import { ExceptionCode, GlobalStatus } from '../protocol/status.ts'
import { canCommit } from './carried-commit.ts'
import type { JointCommitCommand } from './commands.ts'
import { commit } from './ending.ts'
import { refuse } from './refusal.ts'
import { answered, refused, type CommandResult } from './result.ts'
import type { CoordinatorState } from './state.ts'

export function jointCommit(
  state: CoordinatorState,
  { xids, now }: JointCommitCommand,
): CommandResult {
  const obstacle = xids.find((xid) => {
    const transaction = state.transactions.get(xid)
    return transaction === undefined || !canCommit(transaction, now)
  })
  if (obstacle !== undefined) {
    const text = `Global transaction[${obstacle}] was not committed`
    return refused(refuse(ExceptionCode.GlobalTransactionStatusInvalid, text, 'it has ended'))
  }
  const effects = xids.flatMap((xid) => commit(state, { kind: 'commit', xid, now }).effects)
  return answered(GlobalStatus.Committed, effects)
}
