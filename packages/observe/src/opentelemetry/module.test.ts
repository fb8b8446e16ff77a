import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { context, propagation, SpanKind, trace } from '@opentelemetry/api'
import { UndiciInstrumentation } from '@opentelemetry/instrumentation-undici'
import { createApp, defineModule } from '@settee/boot'
import { currentContext, readTrace, runWithContext, spanIdOf, systemClock } from '@settee/kit'
import { SpanRecorder, type RecordedSpan } from '../trace/recorder.ts'
import { openTelemetry } from './module.ts'

test('spans of an instrumentation are below ours, and ours below theirs', async (t) => {
  const spans: RecordedSpan[] = []
  const recorder = new SpanRecorder(systemClock, (span) => spans.push(span))
  const tracing = defineModule({
    name: 'tracing',
    summary: 'Records.',
    create: () => ({ tracer: recorder }),
  })
  const running = await createApp({ name: 'shop' }).use(tracing).use(openTelemetry).start()
  t.after(() => running.stop())
  const instrumentation = new UndiciInstrumentation()
  t.after(() => instrumentation.disable())
  let sent: IncomingHttpHeaders = {}
  const server = createServer((request, response) => {
    sent = request.headers
    response.writeHead(500).end()
  }).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')

  const served = recorder.open('server', 'shop.buy', undefined)
  await runWithContext({ span: served, xid: 'a:1:2' }, async () => {
    const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/price`)
    await response.text()
    const tracer = trace.getTracer('theirs')
    await tracer.startActiveSpan('their work', { kind: SpanKind.INTERNAL }, async (span) => {
      await Promise.resolve()
      const inner = currentContext()
      assert.equal(inner.xid, 'a:1:2')
      recorder.open('client', 'stock.reserve', inner.span).end()
      assert.equal(trace.getActiveSpan(), span)
      span.end()
    })
  })
  served.end()

  assert.deepEqual(
    spans.map(({ id, kind, name }) => [id, kind, name]),
    [
      ['0.1', 'client', 'GET'],
      ['0.2.1', 'client', 'stock.reserve'],
      ['0.2', 'internal', 'their work'],
      ['0', 'server', 'shop.buy'],
    ],
  )
  const [request] = spans
  assert.ok(request!.attributes?.includes('http.response.status_code'))
  assert.notEqual(request!.error, undefined)
  assert.equal(readTrace(sent)?.id, '0.1')
  assert.match(String(sent['traceparent']), new RegExp(spanIdOf(request!)))
})

test('what arrives with headers goes on below them', async (t) => {
  const running = await createApp({ name: 'shop' }).use(openTelemetry).start()
  t.after(() => running.stop())
  const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`
  const arrived = propagation.extract(context.active(), { traceparent })
  context.with(arrived, () => {
    assert.equal(trace.getActiveSpan()?.spanContext().spanId, 'b'.repeat(16))
    const carrier: Record<string, string> = {}
    propagation.inject(context.active(), carrier)
    assert.equal(carrier['traceparent'], traceparent)
  })
})
