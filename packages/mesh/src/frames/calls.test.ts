import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runWithContext, Span } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { createCaller, schemes, startProvider } from '../../test/support/rpc.ts'
import { startSidecar } from '../../test/support/sidecar.ts'

for (const scheme of schemes) {
  test(`${scheme}: calls of two clients share one connection, with their xid and trace`, async (t) => {
    const provider = await startProvider(t, 'a', { audit: (text) => text })
    const { port, sidecar } = await startSidecar(t, { upstreams: { bank: [provider.port] } })
    const callers = [createCaller(t, scheme, port), createCaller(t, scheme, port)]
    const texts = Array.from({ length: 20 }, (_, index) => `茶${index}`.repeat(index ** 3))
    assert.deepEqual(
      await Promise.all(texts.map((text, index) => callers[index % 2]!.audit(text))),
      texts,
    )
    assert.deepEqual(
      [...sidecar.proxy.runtime.endpoints].map((one) => one.connectionCount),
      [1],
    )

    const context = {
      xid: '10.0.0.1:8091:9007199254740993',
      span: new Span('ab'.repeat(16), '0.1'),
    }
    await runWithContext(context, () => callers[0]!.pay('x'))
    assert.equal(provider.calls[0]!.xid, context.xid)
    assert.equal(provider.calls[0]!.span?.traceId, context.span.traceId)

    await callers[1]!.notify('once')
    await until(() => provider.calls[1]?.text === 'once')
    const { pendingCount, heldBytes } = sidecar.proxy.runtime
    assert.deepEqual({ pendingCount, heldBytes }, { pendingCount: 0, heldBytes: 0 })
  })
}
