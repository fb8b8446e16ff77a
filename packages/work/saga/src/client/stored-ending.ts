/** Fits the outcome of an attempt into the saga log, whose size is limited. */
import { readValue } from '@settee/bolt/internal'
import { holdBadResult, holdStep, maxErrorLength } from '@settee/durable/internal/core'
import { writeResult } from '@settee/durable/internal/runner'
import { undoSuffix } from '@settee/durable/internal/text'
import { describeError } from '@settee/kit/internal'
import { maxEntriesLength, maxEntryBytes } from '@settee/scheduler/internal/durable'
import type { Ending, Graph } from '../core/graph.ts'
import { isTooLarge, type SagaStore } from './saga-store.ts'

/** The share of the log beyond which each thing stops. The rest is reserved for compensations. */
const maxShares = { stacks: 0.1, timedRetries: 0.4, results: 0.5, retriesAfterRestart: 0.6 }

/** Returns the outcome as it would be read after a restart. */
export function storeEnding(
  key: string,
  judge: () => Ending,
  graph: Graph,
  store: SagaStore,
): Ending {
  try {
    const ending = fitFailure(judge(), store)
    const text = writeResult(ending)!
    if (isTooLarge(text + key + ' '.repeat(100)))
      throw new Error(`it exceeds ${maxEntryBytes} bytes`)
    // Small results are exempt unless the saga is a state machine, because only a state machine can
    // loop and so fill the log with small results.
    if (
      ending.writes !== undefined &&
      !key.endsWith(undoSuffix) &&
      (text.length > 1000 || !graph.compensatesFailures) &&
      store.stepsLength > maxShares.results * maxEntriesLength
    )
      throw new Error('the saga log is full')
    return readValue(text) as Ending
  } catch (error) {
    return fitFailure({ ...holdBadResult(error), cause: 'SETTEE_BOLT_UNENCODABLE_VALUE' }, store)
  }
}

/** A step whose retries would fill the log waits for an operator instead. */
function fitFailure(ending: Ending, store: SagaStore): Ending {
  if (!ending.error) return ending
  const error = describeError(ending.error, maxErrorLength)
  const share = store.stepsLength / maxEntriesLength
  if (share <= maxShares.stacks) return { ...ending, error }
  const { stack: _stack, ...short } = { ...ending, error }
  if (ending.incident === undefined || share <= maxShares.timedRetries) return short
  const { retryMs: _retryMs, ...untimed } = short
  const incident = share <= maxShares.retriesAfterRestart ? ending.incident : 'outage'
  return { ...holdStep(incident, error), ...untimed, incident }
}
