/** Decides whether operators must learn how a saga has ended. */
import type { Report } from '@settee/durable/internal/core'
import { undoSuffix } from '@settee/durable/internal/text'
import { messageCatalog } from '../message-catalog.ts'
import type { SagaLog } from './saga-log.ts'

/**
 * Reports a saga that has failed with a step of unknown outcome, even if that was compensated. A
 * refusal, a cancellation and an operator's order are intended, and so are not reported.
 */
export function findReport({ entries, slots }: SagaLog): Report | undefined {
  const finish = entries.findLast((entry) => entry.is === 'finish')
  if (finish === undefined || finish.verdict === 'succeeded') return undefined
  const code = messageCatalog.identify(finish.why)?.code
  if (code === 'saga.cancelled' || code === 'saga.compensationRequested') return undefined
  for (const [key, { attempts, ending }] of [...slots].reverse()) {
    if (attempts === 0 || key.endsWith(undoSuffix)) continue
    // A step without an ending was running when its process ended.
    const { status = 'unknown', cause = '', error = finish.why } = ending ?? {}
    if (status !== 'unknown' || cause === 'SETTEE_SAGA_REFUSED') continue
    const step = key.replaceAll(/#\d+|\[\d+\]/g, '')
    return { kind: 'failed', key, cause: `${step} ${cause}`, message: `${key}: ${error}` }
  }
  return undefined
}
