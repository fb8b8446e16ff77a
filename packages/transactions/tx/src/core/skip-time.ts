/**
 * A new leader whose clock is ahead of the journal's time moves that time forward. It is unknown
 * how much of the jump is real elapsed time, so the jump does not count towards timeouts.
 */
import { GlobalStatus } from '../protocol/status.ts'
import type { SkipTimeCommand } from './commands.ts'
import { IdSequence } from './id-sequence.ts'
import { answered, type CommandResult, type Effect } from './result.ts'
import type { CoordinatorState } from './state.ts'
import { timeoutStartOf } from './transaction.ts'

export function skipTime(state: CoordinatorState, command: SkipTimeCommand): CommandResult {
  // Ids contain the time, so advancing the last id records the jump in snapshots too. A node that
  // starts from a snapshot then does not skip the same time again.
  state.lastId = new IdSequence(state.lastId).next(command.now)
  // Reservations are not extended: those of a restored backup have xids that were used after it.
  const effects: Effect[] = []
  for (const transaction of state.transactions.values()) {
    const { xid, status, timeoutMs, skippedMs = 0 } = transaction
    transaction.skippedMs = skippedMs + command.skippedMs
    if (status !== GlobalStatus.Begin) continue
    effects.push({ kind: 'begun', xid, timesOutAt: timeoutStartOf(transaction) + timeoutMs + 1 })
  }
  return answered(GlobalStatus.Finished, effects)
}
