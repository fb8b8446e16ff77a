/**
 * A new leader whose clock is ahead of the journal's time moves that forward. Nobody can say how much
 * of the step has really passed, so none of it counts against a timeout.
 */
import { GlobalStatus } from '../protocol/status.ts'
import type { SkipTimeCommand } from './commands.ts'
import { IdSequence } from './id-sequence.ts'
import { answered, type CommandResult, type Effect } from './result.ts'
import type { CoordinatorState } from './state.ts'
import { timedFrom } from './transaction.ts'

export function skipTime(state: CoordinatorState, command: SkipTimeCommand): CommandResult {
  // So a snapshot tells of the step too, and who starts from it does not skip it once more.
  state.lastId = new IdSequence(state.lastId).next(command.now)
  const effects: Effect[] = []
  for (const transaction of state.transactions.values()) {
    const { xid, status, timeoutMs, skippedMs = 0 } = transaction
    transaction.skippedMs = skippedMs + command.skippedMs
    if (status !== GlobalStatus.Begin) continue
    effects.push({ kind: 'begun', xid, timesOutAt: timedFrom(transaction) + timeoutMs + 1 })
  }
  return answered(GlobalStatus.Finished, effects)
}
