/** Decides which events an operator can take back. */
import type { Signal } from './entries.ts'
import type { History } from './history.ts'
import { isPassive, type Operation } from './operation.ts'
import { findRetryPoints } from './retry-points.ts'

export interface Withdrawal {
  /** The index of the event among the signals. */
  readonly index: number
  /** The key of the wait that has consumed the event, and begins again. */
  readonly wait?: string
}

/**
 * Returns, for each name, the newest event of an operator that has had no effect: it is unread, or
 * the code has thrown after consuming it, and a rewind to its wait repeats no step and no child.
 * @param isBlocked whether the function has stopped because of a bug.
 */
export function findWithdrawals(
  history: History,
  signals: readonly Signal[],
  isBlocked: boolean,
): Map<string, Withdrawal> {
  const withdrawals = new Map<string, Withdrawal>()
  if (history.isExternal || history.close !== undefined) return withdrawals
  const add = (index: number, wait?: string): void => {
    const { event, by } = signals[index] ?? {}
    if (event !== undefined && by !== undefined)
      withdrawals.set(event, { index, ...(wait !== undefined && { wait }) })
  }
  for (let index = history.firstUnprocessed; index < signals.length; index++)
    if (!history.processed.has(index)) add(index)
  const wait = isBlocked ? findLastWait(history) : undefined
  if (wait !== undefined) add(wait.end!.signal!, wait.key)
  return withdrawals
}

function findLastWait(history: History): Operation | undefined {
  const { script, operations } = history
  const end = script
    .filter((entry) => entry.is === 'end')
    .findLast(
      ({ key, signal }) => signal !== undefined && operations.get(key)!.begin.kind === 'wait',
    )
  const wait = end && operations.get(end.key)
  if (wait === undefined) return undefined
  const repeatsWork = operations
    .values()
    .some(
      ({ begin, position }) =>
        position > wait.position && begin.kind !== 'scope' && !isPassive(begin),
    )
  const refusal = findRetryPoints(history, (one) => one === wait).get(wait.key)
  return repeatsWork || refusal !== '' ? undefined : wait
}
