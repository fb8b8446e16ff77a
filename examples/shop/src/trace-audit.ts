/**
 * The audit of traces: all that was done for a purchase is in the one trace that its buyer began, from
 * the first call to the mail. Only a process that was killed may have taken spans with it.
 */
import { sleep } from '@settee/kit'
import type { Trace, TraceSpan } from '@settee/observe/api'
import type { Audit } from './audit.ts'
import { askApi } from './call-api.ts'
import { consumerNames } from './contracts.ts'
import { serviceNames } from './databases.ts'

/** A purchase, whatever has come of it. */
export interface Bought {
  readonly orderId: string
  readonly traceId: string
  /** Who was killed after it began, or was not back by then. */
  readonly killed: string[]
}

export interface TraceAudit {
  readonly completeCount: number
  /** Those of them that lack spans of a killed process. */
  readonly cutCount: number
  readonly firstGap: string | undefined
}

/** Something that a service should have told. */
type Gap = readonly [service: string, what: string]

/** Longest wait while no trace becomes complete, in ms; senders pause up to 30 s after an outage. */
const quietLimitMs = 90_000
const pollMs = 250
const handling = 'process orders'

/** Waits for spans that are on their way. @param onLook told how many traces lack some. */
export async function auditTraces(
  httpUrl: string,
  bought: readonly Bought[],
  { xidOfOrder }: Audit,
  onLook: (count: number) => void,
): Promise<TraceAudit> {
  const open = new Set(bought)
  let cutCount = 0
  let endMs = performance.now() + quietLimitMs
  for (;;) {
    let firstGap: string | undefined
    for (const one of open) {
      onLook(open.size)
      const spans = await readSpans(httpUrl, one.traceId)
      const gaps = [...findGaps(spans, one.orderId, xidOfOrder.has(one.orderId))]
      const gap = gaps.find(([service]) => !one.killed.includes(service))
      if (gap === undefined) {
        open.delete(one)
        if (gaps.length > 0) cutCount++
        endMs = performance.now() + quietLimitMs
      } else firstGap ??= `${one.orderId} lacks ${gap[1]} of ${gap[0]}`
    }
    if (open.size === 0 || performance.now() > endMs) {
      return { completeCount: bought.length - open.size, cutCount, firstGap }
    }
    await sleep(pollMs)
  }
}

async function readSpans(httpUrl: string, traceId: string): Promise<readonly TraceSpan[]> {
  const response = await askApi(httpUrl, `observe/traces/${traceId}`)
  const body: unknown = await response.json()
  if (response.ok) return (body as Trace).spans
  // Not there yet, or the store is busy.
  if (response.status === 404 || response.status === 503) return []
  throw new Error(`the trace ${traceId} cannot be read: ${JSON.stringify(body)}`)
}

/** @param isCommitted as the databases say. */
export function* findGaps(
  spans: readonly TraceSpan[],
  orderId: string,
  isCommitted: boolean,
): Generator<Gap> {
  if (!spans.some(({ parentId }) => parentId === '')) yield ['buyer', 'the first span']
  // Whoever asks in vain for the service of the orders has a trace of that alone.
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
  for (const span of spans) yield* findLooseEnds(spans, span)
  for (const service of serviceNames) {
    const has = (start: string): boolean =>
      spans.some((one) => one.service === service && one.name.startsWith(start) && one.error === '')
    const undone = has('undo log write') ? ['undo log apply'] : []
    const wanted = isCommitted ? ['INSERT INTO', 'undo log write', 'undo log delete'] : undone
    for (const start of wanted) if (!has(start)) yield [service, `"${start}"`]
  }
  for (const service of isCommitted ? consumerNames : []) {
    const hasHeard = spans.some((one) => one.service === service && one.name === handling)
    if (!hasHeard) yield [service, `"${handling}"`]
  }
}

/** Each span hangs on another, and a call that was answered has the span of who answered. */
function* findLooseEnds(spans: readonly TraceSpan[], span: TraceSpan): Generator<Gap> {
  const { id, parentId, service, name, kind, error } = span
  if (parentId !== '' && !spans.some((one) => one.id === parentId)) {
    const caller = service === 'order' ? 'buyer' : 'order'
    yield [kind === 'server' || name === handling ? caller : service, `the span above "${name}"`]
  }
  const called = /^shop\.(\w+)Service\b/.exec(name)?.[1]?.toLowerCase()
  const wasAnswered = kind === 'client' && (error === '' || error.includes('SHOP_'))
  if (called !== undefined && wasAnswered && !spans.some((one) => one.parentId === id)) {
    yield [called, `"${name}"`]
  }
}
