/** Compares the spans that two services recorded with those that Zipkin and Jaeger return. */
import assert from 'node:assert/strict'
import { createApp, defineModule, fromContext, type App } from '@settee/boot'
import type { TestSetOptions } from '@settee/interop/suite'
import type { Report } from '@settee/interop/report'
import { currentContext, spanIdOf, wideTraceId, type AttributeValue } from '@settee/kit'
import type { TraceSpan } from '@settee/observe/internal/api'
import { log } from '@settee/observe/log'
import { observe } from '@settee/observe/module'
import { client, defineContract, method, serve } from '@settee/rpc'
import {
  forEachAttribute,
  nameOfError,
} from '../../../packages/platform/observe/src/export/attributes.ts'
import type { RecordedSpan } from '../../../packages/platform/observe/src/trace/recorder.ts'
import { assertSameSpans, startFixture, waitForJson } from './fixture.ts'
import { startJaeger, startZipkin, zipkinVersion } from './servers.ts'

export { buildZipkin as build } from './servers.ts'

const orderContract = defineContract('interop.Order', { place: method<string, string>() })
const stockContract = defineContract('interop.Stock', {
  find: method<string, string>(),
  reserve: method<string, string>(),
})
const spanCount = 5
/** This test and the exporter each read two clocks in sequence, on a machine that may be busy. */
const startErrorMs = 250

export async function runTestSet(report: Report, { jaeger }: TestSetOptions): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const what = 'a call through two services comes back span by span'
  const url = await startZipkin(stack)
  report.peer('zipkin-server', zipkinVersion)
  await report.group('zipkin').check(what, () => checkZipkin(url))
  if (jaeger === '') return
  const started = await startJaeger(stack, jaeger)
  await report.group('jaeger').check(what, () => checkJaeger(started.otlpUrl, started.url))
}

async function placeOrder(setting: string): Promise<{ traceId: string; sent: TraceSpan[] }> {
  await using stack = new AsyncDisposableStack()
  const fixture = await startFixture(stack)
  const opened: (() => TraceSpan)[] = []
  const stock = serve(stockContract, {
    find: (sku) => sku,
    reserve(sku) {
      throw new RangeError(`${sku} is sold out`)
    },
  })
  const order = serve(
    orderContract,
    fromContext((ctx) => ({
      async place(sku) {
        const span = currentContext().span!
        const values = { sku, count: -3, large: 2 ** 40, price: 0.25, isGift: false }
        for (const [name, value] of Object.entries(values)) span.set(name, value)
        const remote = client(ctx, stockContract)
        await remote.find(sku)
        await assert.rejects(remote.reserve(sku))
        return wideTraceId(span.traceId)
      },
    })),
  )
  await fixture.start(createTappedApp('stock', opened).use(stock), [setting, '--log.level=off'])
  await fixture.start(createTappedApp('order', opened).use(order), [setting, '--log.level=off'])
  // The caller has no tracer, so the trace starts in the order service.
  const { context: ctx } = await fixture.start(createApp({ name: 'caller' }))
  const traceId = await client(ctx, orderContract).place('梨 "<b>" 🍐')
  const sent = opened.map((describe) => describe())
  assert.deepEqual(
    sent.map(({ error }) => error),
    ['', '', '', 'SETTEE_RPC_HANDLER_FAILED', 'RangeError'],
  )
  return { traceId, sent }
}

function createTappedApp(service: string, opened: (() => TraceSpan)[]): App {
  const tap = defineModule({
    name: 'tap',
    summary: 'Records each span that is opened.',
    create({ tracer }) {
      const open = tracer.open.bind(tracer)
      tracer.open = (kind, name, above) => {
        const span = open(kind, name, above) as RecordedSpan
        opened.push(() => describeSpan(service, span, above === undefined ? '' : spanIdOf(above)))
        return span
      }
      return {}
    },
  })
  return createApp({ name: service }).use(log).use(observe).use(tap)
}

function describeSpan(service: string, span: RecordedSpan, parentId: string): TraceSpan {
  const { name, kind, durationMs, clock } = span
  const attributes: Record<string, AttributeValue> = {}
  forEachAttribute(span, attributes, (all, key, value) => (all[key] = value))
  const startedAt = clock.now() - clock.monotonic() + span.startMs
  const error = span.error === undefined ? '' : nameOfError(span.error)
  return {
    id: spanIdOf(span),
    parentId,
    service,
    name,
    kind,
    startedAt,
    durationMs,
    error,
    attributes,
  }
}

interface ZipkinSpan {
  readonly id: string
  readonly parentId?: string
  readonly kind: string
  readonly name: string
  readonly timestamp: number
  readonly duration: number
  readonly localEndpoint: { readonly serviceName: string }
  readonly tags: Readonly<Record<string, string>>
}

async function checkZipkin(url: string): Promise<void> {
  const { traceId, sent } = await placeOrder(`--observe.zipkin=${url}`)
  const spans = await waitForJson<ZipkinSpan[]>(
    `${url}/api/v2/trace/${traceId}`,
    ({ length }) => length >= spanCount,
  )
  const found = spans.map(({ tags: { error = '', ...attributes }, ...span }) => ({
    id: span.id,
    parentId: span.parentId ?? '',
    service: span.localEndpoint.serviceName,
    name: span.name,
    kind: span.kind.toLowerCase() as TraceSpan['kind'],
    startedAt: span.timestamp / 1000,
    durationMs: span.duration / 1000,
    error,
    attributes,
  }))
  // Zipkin converts names to lower case, and all values to strings.
  const expected = ['0', '0.1', '0.1', '0.2', '0.2'].map((path, i) => {
    const span = sent[i]!
    const texts = Object.entries(span.attributes).map(([key, value]) => [key, `${value}`] as const)
    return {
      ...span,
      name: span.name.toLowerCase(),
      attributes: { ...Object.fromEntries(texts), 'origin.span.id': path },
    }
  })
  assertSameSpans(found, expected, startErrorMs)
}

interface JaegerTrace {
  readonly processes: Readonly<Record<string, { readonly serviceName: string }>>
  readonly spans: readonly {
    readonly spanID: string
    readonly references: readonly { readonly spanID: string }[]
    readonly processID: string
    readonly operationName: string
    readonly startTime: number
    readonly duration: number
    readonly tags: readonly { readonly key: string; readonly value: AttributeValue }[]
  }[]
}

async function checkJaeger(otlpUrl: string, url: string): Promise<void> {
  const { traceId, sent } = await placeOrder(`--observe.otlp=${otlpUrl}`)
  const answer = await waitForJson<{ data: [JaegerTrace] }>(
    `${url}/api/traces/${traceId}`,
    ({ data }) => data[0].spans.length >= spanCount,
  )
  const [{ spans, processes }] = answer.data
  const found = spans.map((span) => {
    const tags = new Map(span.tags.map(({ key, value }) => [key, value]))
    return {
      id: span.spanID,
      parentId: span.references[0]?.spanID ?? '',
      service: processes[span.processID]!.serviceName,
      name: span.operationName,
      kind: tags.get('span.kind') as TraceSpan['kind'],
      startedAt: span.startTime / 1000,
      durationMs: span.duration / 1000,
      error:
        tags.get('error') === true
          ? String(tags.get('otel.status_description') ?? tags.get('error.type'))
          : '',
      attributes: Object.fromEntries(
        [...tags].filter(([key]) => !/^(?:otel\..*|span\.kind|error)$/.test(key)),
      ),
    }
  })
  assertSameSpans(found, sent, startErrorMs)
}
