/**
 * Audits the traces. All work for a purchase, from the first call to the mail, must be in the trace
 * that the buyer started. Only spans of killed processes may be missing, and spans that may have
 * been in the deleted folder of a diskless node.
 */
import { sleep } from '@settee/kit'
import type { Trace, TraceSpan } from '@settee/observe/internal/api'
import type { Audit } from './audit.ts'
import { askApi } from './call-api.ts'
import { consumerNames } from './contracts.ts'
import { serviceNames } from './databases.ts'
import type { Shop } from './shop.ts'

/** An attempted purchase, successful or not. */
export interface Bought {
  readonly orderId: string
  readonly traceId: string
  /** By `performance.now()`. */
  readonly begunMs: number
  /** The processes that were killed after the purchase started, or had not restarted by then. */
  readonly killed: string[]
}

export interface TraceAudit {
  readonly completeCount: number
  /** The number of complete traces that lack spans of a killed process. */
  readonly cutCount: number
  /** The number of incomplete traces that began before the last folder of a node was deleted. */
  readonly lostCount: number
  readonly firstGap: string | undefined
}

/** A span or attribute that a service should have reported. */
type Gap = readonly [service: string, what: string]

/** How long to wait without progress, in ms. Exporters back off for up to 30 s after an outage. */
const maxWaitWithoutProgressMs = 90_000
const pollMs = 250
const consumerSpanName = 'process orders'

/**
 * Waits for spans that have not arrived yet.
 *
 * @param onPoll receives the number of incomplete traces.
 */
export async function auditTraces(
  { httpUrl, setteeServices, controlPlane }: Shop,
  bought: readonly Bought[],
  { xidOfOrder }: Audit,
  onPoll: (count: number) => void,
): Promise<TraceAudit> {
  const incompletePurchases = new Set(bought)
  const lastDeletionMs = controlPlane.deletionTimesMs.at(-1) ?? -Infinity
  let [cutCount, lostCount] = [0, 0]
  let endMs = performance.now() + maxWaitWithoutProgressMs
  for (;;) {
    let firstGap: string | undefined
    for (const one of incompletePurchases) {
      onPoll(incompletePurchases.size)
      const spans = await readSpans(httpUrl, one.traceId)
      const gaps = [...findGaps(spans, one.orderId, xidOfOrder.has(one.orderId), setteeServices)]
      const gap = gaps.find(([service]) => !one.killed.includes(service))
      if (gap === undefined || one.begunMs < lastDeletionMs) {
        incompletePurchases.delete(one)
        if (gap !== undefined) lostCount++
        else if (gaps.length > 0) cutCount++
        endMs = performance.now() + maxWaitWithoutProgressMs
      } else firstGap ??= `${one.orderId} lacks ${gap[1]} of ${gap[0]}`
    }
    if (incompletePurchases.size === 0 || performance.now() > endMs) {
      const completeCount = bought.length - incompletePurchases.size - lostCount
      return { completeCount, cutCount, lostCount, firstGap }
    }
    await sleep(pollMs)
  }
}

async function readSpans(httpUrl: string, traceId: string): Promise<readonly TraceSpan[]> {
  const response = await askApi(httpUrl, `observe/traces/${traceId}`)
  const body: unknown = await response.json()
  if (response.ok) return (body as Trace).spans
  // The trace has not arrived yet, or the store is busy.
  if (response.status === 404 || response.status === 503) return []
  throw new Error(`cannot read trace ${traceId}: ${JSON.stringify(body)}`)
}

/**
 * @param isCommitted whether the order exists in the databases.
 * @param setteeServices the services that record their statements. Java records only its calls.
 */
export function* findGaps(
  spans: readonly TraceSpan[],
  orderId: string,
  isCommitted: boolean,
  setteeServices: readonly string[] = serviceNames,
): Generator<Gap> {
  if (!spans.some(({ parentId }) => parentId === '')) yield ['buyer', 'the root span']
  // If the buyer found no provider of the order service, the trace has only the buyer's spans.
  const isUnserved = spans.some(
    ({ service, kind, error, attributes }) =>
      service === 'buyer' &&
      kind === 'client' &&
      error.includes('NO_PROVIDER') &&
      !('server.address' in attributes),
  )
  const hasKey = spans.some(
    ({ service, attributes }) => service === 'order' && attributes['business.key'] === orderId,
  )
  if (!hasKey && !isUnserved) yield ['order', 'the business key']
  for (const span of spans) yield* findMissingNeighbours(spans, span)
  for (const service of setteeServices) {
    const hasSpan = (start: string): boolean =>
      spans.some((one) => one.service === service && one.name.startsWith(start) && one.error === '')
    const rollbackSpanNames = hasSpan('undo log write') ? ['undo log apply'] : []
    const expectedSpanNames = isCommitted
      ? ['INSERT INTO', 'undo log write', 'undo log delete']
      : rollbackSpanNames
    for (const start of expectedSpanNames) if (!hasSpan(start)) yield [service, `"${start}"`]
  }
  for (const service of isCommitted ? consumerNames : []) {
    const hasConsumed = spans.some(
      (one) => one.service === service && one.name === consumerSpanName,
    )
    if (!hasConsumed) yield [service, `"${consumerSpanName}"`]
  }
}

/**
 * Every span except the root must have its parent in the trace, and every call that got a response
 * must have its server span.
 */
function* findMissingNeighbours(spans: readonly TraceSpan[], span: TraceSpan): Generator<Gap> {
  const { id, parentId, service, name, kind, error } = span
  if (parentId !== '' && !spans.some((one) => one.id === parentId)) {
    const caller = service === 'order' ? 'buyer' : 'order'
    yield [
      kind === 'server' || name === consumerSpanName ? caller : service,
      `the parent of "${name}"`,
    ]
  }
  const calledService = /^shop\.(\w+)Service\b/.exec(name)?.[1]?.toLowerCase()
  const wasAnswered = kind === 'client' && (error === '' || error.includes('SHOP_'))
  if (calledService !== undefined && wasAnswered && !spans.some((one) => one.parentId === id)) {
    yield [calledService, `"${name}"`]
  }
}
