/**
 * Stands for the printer of address labels. A call of it is the worst moment to die: the shipment is
 * committed, and its message is not acknowledged.
 */
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'

const answerMs = 20
let unansweredCount = Number(process.env['UNANSWERED_PRINTER_CALLS'] ?? 0)

/** A label too many does no harm. */
export async function printLabel(signal: AbortSignal): Promise<void> {
  if (unansweredCount-- > 0) await once(signal, 'abort')
  await pause(answerMs, undefined, { signal })
}
