/** A fake tax office. It records the orders of each invoice, and how many calls overlap. */
import { setTimeout as pause } from 'node:timers/promises'
import { openFakeService } from './fake-service.ts'

export interface TaxOffice extends AsyncDisposable {
  readonly url: string
  /** The order ids that were filed under each invoice id. */
  readonly records: ReadonlyMap<string, ReadonlySet<string>>
  /** The most calls that have waited for their responses at the same time. */
  readonly peakCallCount: number
  /** Ends `isStuck`. */
  resume(): void
}

const answerMs = 50

/** @param isStuck if true, invoices are recorded, but no call is answered before `resume`. */
export async function openTaxOffice(isCalm = false, isStuck = false): Promise<TaxOffice> {
  const records = new Map<string, Set<string>>()
  const { promise: resumed, resolve: resume } = Promise.withResolvers<void>()
  if (!isStuck) resume()
  let [callCount, peakCallCount] = [0, 0]
  const service = await openFakeService(records, isCalm, async (verb, id, fields, response) => {
    if (verb !== 'file') return 404
    records.set(id, (records.get(id) ?? new Set<string>()).add(fields.get('orderId') ?? ''))
    peakCallCount = Math.max(peakCallCount, ++callCount)
    const abandoned = new Promise((resolve) => response.once('close', resolve))
    await Promise.race([Promise.all([resumed, pause(answerMs)]), abandoned])
    callCount--
    return 204
  })
  return {
    url: service.url,
    records,
    get peakCallCount() {
      return peakCallCount
    },
    resume,
    [Symbol.asyncDispose]: () => service[Symbol.asyncDispose](),
  }
}
