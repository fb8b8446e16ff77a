/** One list of scenarios, for a service in the caller's process and for one in another process. */
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setMaxListeners } from 'node:events'
import type { Socket } from 'node:net'
import { test, type TestContext } from 'node:test'
import { runWithContext, Span } from '@settee/kit'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import {
  client,
  createApp,
  withIdempotencyKey,
  type AppContext,
  type ClientOf,
  type SetteeError,
} from '../src/index.ts'
import { callerStore, probeContract, probeService, readMetrics } from './support/probe-service.ts'

type Probe = ClientOf<typeof probeContract.methods>

const code = (name: string) => ({ code: `SETTEE_${name}` })
const noted = (probe: Probe, text: string) =>
  until(async () => (await probe.notes()).includes(text))

const scenarios: Record<string, (probe: Probe, ctx: AppContext) => Promise<void>> = {
  async 'values are copies, made by the same rules'(probe) {
    const value = { id: 2n ** 63n - 1n, at: new Date(5), tags: new Map([['a', [1]]]) }
    const expected = structuredClone(value)
    const echoed = probe.echo({ ...value, omitted: undefined })
    value.tags.get('a')!.push(2)
    assert.deepEqual({ ...((await echoed) as object) }, expected)
    Object.assign((await probe.produce('shared')) as object, { count: 1 })
    assert.deepEqual({ ...((await probe.produce('shared')) as object) }, { count: 0 })
  },
  async 'values that cannot be sent, or are too large, are refused in both directions'(probe) {
    await assert.rejects(probe.echo({ run() {} }), code('RPC_BAD_ARGUMENT'))
    await assert.rejects(probe.echo('x'.repeat(9 * 2 ** 20)), code('RPC_BAD_ARGUMENT'))
    await assert.rejects(probe.produce('function'), code('RPC_BAD_RESULT'))
    await assert.rejects(probe.produce('huge'), code('RPC_BAD_RESULT'))
  },
  async 'large messages in both directions at once arrive whole'(probe) {
    const texts = ['a', 'b', 'c', 'd', 'e', 'f'].map((letter) => letter.repeat(3 * 2 ** 20))
    const echoed = await Promise.all(texts.map((text) => probe.echo(text, { timeoutMs: 60_000 })))
    assert.ok(echoed.every((text, index) => text === texts[index]))
  },
  async 'both schemas are checked'(probe) {
    await assert.rejects(probe.checked({ count: '1' as never }), code('RPC_BAD_ARGUMENT'))
    await assert.rejects(probe.checked({ count: -1 }), code('RPC_BAD_RESULT'))
  },
  async 'a declared error arrives whole, and the message of a defect does not'(probe) {
    const declared = (await probe.fail('declared').catch((error) => error)) as SetteeError
    assert.deepEqual([declared.code, declared.details['sku']], ['PROBE_SOLD_OUT', 7n])
    const defect = (await probe.fail('defect').catch((error) => error)) as SetteeError
    assert.deepEqual([defect.code, defect.cause], ['SETTEE_RPC_HANDLER_FAILED', undefined])
    assert.doesNotMatch(defect.message, /swordfish/)
  },
  async 'xid, baggage, key, trace and deadline arrive, and nothing else'(probe, { clock }) {
    const context = {
      xid: '127.0.0.1:1:42',
      baggage: { user: 'ada' },
      span: new Span('trace1', '0'),
      deadlineMs: clock.monotonic() + 50_000,
      checksGlobalLocks: false,
    }
    const call = () =>
      withIdempotencyKey('k1', () => probe.context(undefined, { timeoutMs: 99_000 }))
    const { remainingMs, ...seen } = await callerStore.run('mine', () =>
      runWithContext(context, call),
    )
    assert.deepEqual(seen, {
      xid: context.xid,
      user: 'ada',
      key: 'k1',
      span: 'server trace1 0.1',
      leaks: [],
    })
    assert.ok(Number(remainingMs) > 0 && Number(remainingMs) <= 50_001)
  },
  async 'a timeout and a cancellation reach both sides'(probe) {
    await assert.rejects(probe.hang('late', { timeoutMs: 60 }), code('RPC_TIMEOUT'))
    await noted(probe, 'late SETTEE_RPC_TIMEOUT')
    const cancellation = new AbortController()
    const call = probe.hang('unwanted', { signal: cancellation.signal, timeoutMs: 60_000 })
    await noted(probe, 'unwanted started')
    cancellation.abort()
    await assert.rejects(call, code('RPC_CANCELLED'))
    await noted(probe, 'unwanted SETTEE_RPC_CANCELLED')
  },
  async 'a oneway call is executed'(probe) {
    assert.equal(await probe.note('oneway'), undefined)
    await noted(probe, 'oneway')
  },
  async 'the event loop turns during every call'(probe) {
    for (let count = 0; count < 50; count++) {
      let hasTurned = false
      setImmediate(() => (hasTurned = true))
      await probe.echo(count)
      assert.ok(hasTurned)
    }
  },
  async 'limits and circuit breakers apply on both sides'(probe) {
    await assert.rejects(probe.limited(), code('GUARD_REFUSED'))
    await assert.rejects(probe.limitedAtCaller(), code('GUARD_REFUSED'))
    await until(async () => {
      const error = (await probe.broken().catch((thrown) => thrown)) as SetteeError
      return error.code === 'SETTEE_GUARD_REFUSED'
    })
  },
  async 'both sides record metrics'(probe, ctx) {
    assert.match(
      await readMetrics(ctx),
      /^\w*rpc_client\w*_count\{.*Probe:1\.0\.checked.*\} [1-9]/m,
    )
    assert.match(await probe.metrics(), /^\w*rpc_server\w*_count\{.*Probe:1\.0\.checked.*\} [1-9]/m)
  },
  async 'calls beyond the limit of concurrent calls are refused'(probe) {
    const cancellation = new AbortController()
    setMaxListeners(0, cancellation.signal)
    const options = { signal: cancellation.signal, timeoutMs: 60_000 }
    const calls = Array.from({ length: 10_001 }, () => probe.hang('many', options))
    await assert.rejects(Promise.race(calls), code('RPC_OVERLOADED'))
    cancellation.abort()
    await until(() => probe.echo(true).catch(() => false))
  },
}

const resource = 'test.Probe:1.0'
const flags = [
  '--log.level=error,rpc=off',
  `--guard.flow=${JSON.stringify([
    { resource: `${resource}.limited`, count: 0 },
    { resource: `call:${resource}.limitedAtCaller`, count: 0 },
  ])}`,
  `--guard.degrade=${JSON.stringify([{ resource: `call:${resource}.broken`, grade: 2, count: 1, timeWindow: 60 }])}`,
]

/** Starts a control plane, and returns the flags for its applications. */
async function prepareFlags(t: TestContext): Promise<string[]> {
  const argv = ['--registry.warm-up=0']
  const { url } = await startControlPlane(t, createControlPlane(), { argv })
  return ['--url', url, ...flags]
}

async function runScenarios(t: TestContext, ctx: AppContext): Promise<void> {
  const probe = client(ctx, probeContract)
  await until(() => probe.echo(true).catch(() => false))
  for (const [name, scenario] of Object.entries(scenarios))
    await t.test(name, () => scenario(probe, ctx))
}

test('in one process, without a connection to the RPC port', async (t) => {
  const acceptedPorts = new Set<number | undefined>()
  const onSocket = (message: unknown) =>
    acceptedPorts.add((message as { socket: Socket }).socket.localPort)
  subscribe('net.server.socket', onSocket)
  t.after(() => unsubscribe('net.server.socket', onSocket))
  const argv = await prepareFlags(t)
  const app = await createApp({ name: 'both' }).use(probeService).start({ argv })
  t.after(() => app.stop())
  await runScenarios(t, app.context)
  const { address } = app.listeners.find(({ name }) => name === 'rpc')!
  const port = Number(address.split(':')[1])
  assert.ok(!acceptedPorts.has(port))
  // The check above would have noticed a connection.
  await client(app.context, probeContract, { addresses: [address] }).echo(1)
  assert.ok(acceptedPorts.has(port))
})

test('in two processes', async (t) => {
  const argv = await prepareFlags(t)
  startNode(t, [new URL('support/probe-service.ts', import.meta.url), ...argv], {
    stdio: 'inherit',
  })
  const app = await createApp({ name: 'caller' }).start({ argv })
  t.after(() => app.stop())
  await runScenarios(t, app.context)
})
