/**
 * Compares the buyers' answers with the records of the tax office and the books. Each order has one
 * invoice, the numbers of a seller have no gap, and the tax office never got too many calls.
 */
import { checkNone, type CheckResults } from './checks.ts'
import type { TaxOffice } from './external/tax-office.ts'
import { taxOfficeQuota } from './services/invoices.ts'

/** The number of an invoice, or the error that came instead. */
type Answer = number | { readonly code: string }

export interface AskedInvoice {
  readonly seller: string
  readonly orderId: string
  /** The answers to a request and to its repetition. */
  readonly answers: readonly [Answer, Answer]
}

/** @param lastNumbers the result of each seller's book. */
export function auditInvoices(
  asked: readonly AskedInvoice[],
  lastNumbers: ReadonlyMap<string, Answer>,
  { records, peakCallCount }: Pick<TaxOffice, 'records' | 'peakCallCount'>,
): CheckResults {
  const wrong: string[] = []
  for (const [seller, invoices] of Map.groupBy(asked, (one) => one.seller)) {
    const last = lastNumbers.get(seller)
    if (last !== invoices.length)
      wrong.push(`${seller} ends at ${JSON.stringify(last)} instead of ${invoices.length}`)
    for (const { orderId, answers } of invoices) {
      const [number, repeated] = answers
      if (
        typeof number !== 'number' ||
        repeated !== number ||
        number < 1 ||
        number > invoices.length
      ) {
        wrong.push(`${orderId} got ${JSON.stringify(answers)}`)
        continue
      }
      const filed = [...(records.get(`${seller}/${number}`) ?? [])].join(' and ')
      if (filed !== orderId) wrong.push(`${seller}/${number} is filed for ${filed || 'nothing'}`)
    }
  }
  if (records.size !== asked.length) wrong.push(`${records.size} invoices are filed`)
  const requests = asked.filter(({ answers }) => typeof answers[0] === 'number').length
  return {
    counts: { requests },
    checks: [
      checkNone('invoice requests answered once', requests, wrong.slice(0, 10)),
      [
        'tax office calls at a time',
        `${peakCallCount} of at most ${taxOfficeQuota}`,
        peakCallCount > 0 && peakCallCount <= taxOfficeQuota,
      ],
    ],
  }
}
