/**
 * Decides what a compensation does when its barrier has no record of the step. Usually the step had
 * no effect, and the compensation is skipped. However, the record is also missing if the step ran
 * before a deployment added the barrier or renamed the barrier call, or if `forget` has deleted the
 * record. The saga log shows whether any of these is possible.
 */
import { undoSuffix } from '@settee/durable/internal/text'
import type { Call } from './pass.ts'
import type { SagaLog } from './saga-log.ts'

/** Identifies the release of the application that runs a saga in this process. */
export interface Release {
  /** A hash that changes when the application's version or the source text of a step changes. */
  readonly code: number
  /** When the process started, by the clock of the control plane. */
  readonly startedAt: number
}

/**
 * Returns `ask` if the compensation must stop so that an operator can decide.
 * @param hasCommitted whether the step may have committed a global transaction, which no barrier records.
 */
export function decideUnrecorded(
  sagaLog: SagaLog,
  { key, action: { ifUnrecorded } }: Call,
  release: Release | undefined,
  hasCommitted = false,
): 'run' | 'skip' | 'ask' {
  if (ifUnrecorded === 'skip') return 'skip'
  // If an earlier attempt has already stopped for this reason, an operator has requested this
  // retry, so run the compensation.
  if (sagaLog.slots.get(key)!.earlier.some((one) => one.isUnrecorded)) return 'run'
  const stepKey = key.slice(0, -undoSuffix.length)
  const { ending, attempts } = sagaLog.slots.get(stepKey)!
  // A called state machine is a scope: it has no attempts, and no barrier record under its own key.
  const isScope = attempts === 0
  // A successful step may have no record because it had nothing to do and returned before calling
  // its barrier.
  if (ending?.status === 'succeeded')
    return isScope || ifUnrecorded === 'compensate' ? 'run' : 'ask'
  if (isScope || hasCommitted || ending?.status === 'skipped') return 'ask'
  return release !== undefined && mayHaveRunOtherCode(sagaLog, stepKey, release) ? 'ask' : 'skip'
}

function mayHaveRunOtherCode({ entries }: SagaLog, key: string, release: Release): boolean {
  let code: number | undefined
  return entries.some((entry, i) => {
    if (!('key' in entry) || entry.key !== key) return false
    if (entry.is === 'begin') {
      // Earlier releases did not record `code`.
      code = entry.code
      const nextEntry = entries.find((one, j) => j > i && 'key' in one && one.key === key)
      const hasFailed = nextEntry?.is === 'end' && nextEntry.status === 'failed'
      return code !== undefined && code !== release.code && !hasFailed
    }
    if (entry.is !== 'end' || entry.status !== 'unknown' || code === undefined) return false
    // The release hash does not cover functions that the step calls. A barrier may have been added
    // to such a function after an attempt that ended before this process started.
    return entry.hasPassed !== true && entry.at < release.startedAt
  })
}
