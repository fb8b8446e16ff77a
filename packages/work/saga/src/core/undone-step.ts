/** Reads from a saga log what `decideUnrecorded` must know about the step of a compensation. */
import type { PastAttempt, UndoneStep } from '@settee/durable/internal/core'
import { stepKeyOf } from '@settee/durable/internal/text'
import type { Call } from './pass.ts'
import type { SagaLog } from './saga-log.ts'

/** @param hasCommitted whether the step may have committed a global transaction. */
export function readUndoneStep(
  sagaLog: SagaLog,
  { key, action }: Call,
  hasCommitted: boolean,
): UndoneStep {
  const stepKey = stepKeyOf(key)
  const { ending, attempts } = sagaLog.slots.get(stepKey)!
  // A called state machine is a scope: it has no attempts, and no barrier record under its own key.
  const isScope = attempts === 0
  return {
    ifUnrecorded: action.ifUnrecorded ?? (isScope ? 'compensate' : undefined),
    status: ending?.status,
    // Earlier releases did not record `code`.
    attempts: readAttempts(sagaLog, stepKey).filter(({ code }) => code !== undefined),
    undoEndings: sagaLog.slots.get(key)!.earlier,
    mayHaveOtherEffect: isScope || hasCommitted,
  }
}

function readAttempts({ entries }: SagaLog, key: string): PastAttempt[] {
  const own = entries.filter((entry) => 'key' in entry && entry.key === key)
  return own.flatMap((entry, index) => {
    if (entry.is !== 'begin') return []
    const next = own[index + 1]
    return { code: entry.code, ending: next?.is === 'end' ? next : undefined }
  })
}
