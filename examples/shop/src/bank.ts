/**
 * Stands for the bank of the sellers. A call of it is the worst moment to die: money is booked, and
 * the scheduler does not know.
 */
import { setTimeout as pause } from 'node:timers/promises'

const answerMs = Number(process.env['BANK_ANSWER_MS'] ?? 0)

/** Says that payouts wait; saying it twice does no harm. */
export function callBank(signal: AbortSignal): Promise<void> {
  return pause(answerMs, undefined, { signal })
}
