/**
 * Stands for the firm that fetches parcels. A call of it is the worst moment to die: the shipment is
 * committed, and its message is not acknowledged.
 */
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'

const answerMs = 20
let unansweredCount = Number(process.env['UNANSWERED_CARRIER_CALLS'] ?? 0)

/** Says that parcels wait; saying it twice does no harm. */
export async function callCarrier(signal: AbortSignal): Promise<void> {
  if (unansweredCount-- > 0) await once(signal, 'abort')
  await pause(answerMs, undefined, { signal })
}
