/** Deadlines, which shrink from hop to hop, and cancellation. */
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { getEventListeners } from 'node:events'
import { describe, test, type TestContext } from 'node:test'
import { currentContext, isSetteeError, runWithContext, sleep, Span } from '@settee/kit'
import { createClient, createServer, createSignal, never } from '../test/cluster.ts'
import {
  defineContract,
  method,
  type CallInfo,
  type CallOptions,
  type RpcServer,
  type StandardSchema,
} from './index.ts'

const contract = defineContract('test.Slow', {
  wait: method<unknown, unknown>(),
  quick: method<unknown, unknown>({ timeoutMs: 40 }),
})

const ignored = { wait: () => 0, quick: () => 0 }

function leftMs(): number {
  return (currentContext().deadlineMs ?? Infinity) - performance.now()
}

describe('deadlines', () => {
  test('a call without a response fails at its timeout, and a later response is ignored', async (t) => {
    const server = createServer(t)
    const release = createSignal<string>()
    server.serve(contract, { ...ignored, quick: () => release.came })
    await server.start()
    const client = createClient(t).client(contract, { addresses: [server.address] })
    assert.equal(await client.wait(1), 0, 'the connection is open')
    const startMs = performance.now()
    await assert.rejects(client.quick(1), {
      code: 'SETTEE_RPC_TIMEOUT',
      message: /quick.* 127\.0\.0\.1:\d+ did not answer within/,
    })
    assert.ok(performance.now() - startMs >= 40, 'never early')
    release.send('late')
    assert.equal(await client.wait(1), 0, 'the connection is still usable')
  })

  test('the handler sees the time that is left, and its own calls get no more', async (t) => {
    const last = createServer(t)
    last.serve(contract, { ...ignored, wait: leftMs })
    await last.start()
    const middle = createServer(t)
    const onward = createClient(t).client(contract, { addresses: [last.address] })
    middle.serve(contract, {
      ...ignored,
      wait: async () => {
        const first = leftMs()
        await sleep(50)
        return [first, await onward.wait(1, { timeoutMs: 60_000 })]
      },
    })
    await middle.start()
    const client = createClient(t).client(contract, { addresses: [middle.address] })
    const [first, second] = (await client.wait(1, { timeoutMs: 5000 })) as [number, number]
    assert.ok(first <= 5000 && first > 3000, `${first} ms at the first hop`)
    assert.ok(second <= first - 48, `${second} ms at the second hop, ${first} at the first`)
  })

  test('the deadline aborts the signal of every hop, with the reason', async (t) => {
    const hops: { request: unknown; aborted: Promise<unknown> }[] = []
    const waitForAbort = (request: unknown, { signal }: CallInfo): Promise<never> => {
      const { promise, resolve } = Promise.withResolvers()
      signal.addEventListener('abort', () => resolve(signal.reason))
      hops.push({ request, aborted: promise })
      return never()
    }
    const last = createServer(t)
    last.serve(contract, { ...ignored, wait: waitForAbort })
    await last.start()
    const middle = createServer(t)
    const onward = createClient(t).client(contract, { addresses: [last.address] })
    middle.serve(contract, {
      ...ignored,
      wait: (request, call) => {
        onward.wait(request).catch(() => {})
        return waitForAbort(request, call)
      },
    })
    await middle.start()
    const client = createClient(t).client(contract, { addresses: [middle.address] })
    // On a busy machine the time can run out before the call has reached both hops.
    let reached: typeof hops = []
    for (let timeoutMs = 100; reached.length < 2; timeoutMs *= 2) {
      await assert.rejects(client.wait(timeoutMs, { timeoutMs }), { code: 'SETTEE_RPC_TIMEOUT' })
      reached = hops.filter(({ request }) => request === timeoutMs)
    }
    for (const { aborted } of reached) assert.ok(isSetteeError(await aborted, 'SETTEE_RPC_TIMEOUT'))
  })

  test("however a call ends, its abort listeners run in the handler's context", async (t) => {
    const storage = new AsyncLocalStorage<string>()
    const seen: unknown[] = []
    const server = createServer(t)
    let arrived = createSignal()
    let aborted = createSignal()
    const wait = (_request: unknown, { signal }: CallInfo): Promise<never> => {
      signal.addEventListener('abort', () => {
        seen.push([currentContext().span?.traceId, storage.getStore()])
        aborted.send()
      })
      arrived.send()
      return never()
    }
    server.serve(contract, {
      ...ignored,
      wait: (request, call) => storage.run('user', wait, request, call),
    })
    await server.start()
    const rpc = createClient(t)
    const client = rpc.client(contract, { addresses: [server.address] })
    // Opens the connection, which a busy machine may not do within the 50 ms.
    await client.quick(1, { timeoutMs: 60_000 })
    const cancellation = new AbortController()
    const { signal } = cancellation
    const ends: readonly (readonly [CallOptions, () => void])[] = [
      [{ timeoutMs: 50 }, () => {}],
      [{ timeoutMs: 60_000, signal }, () => cancellation.abort()],
      [{ timeoutMs: 60_000 }, () => rpc.close()],
    ]
    for (const [options, end] of ends) {
      arrived = createSignal()
      aborted = createSignal()
      const call = runWithContext({ span: new Span('abc', '0') }, () => client.wait(1, options))
      call.catch(() => {})
      await arrived.came
      end()
      await aborted.came
    }
    assert.deepEqual(seen, Array(3).fill(['abc', 'user']))
  })

  test('nothing is sent when no time is left', async (t) => {
    let calls = 0
    const server = createServer(t)
    server.serve(contract, { ...ignored, wait: () => calls++ })
    await server.start()
    const client = createClient(t).client(contract, { addresses: [server.address] })
    await client.wait(1)
    const late = { deadlineMs: performance.now() - 1 }
    const nothingSent = { code: 'SETTEE_RPC_TIMEOUT', message: /nothing was sent/ }
    await assert.rejects(
      runWithContext(late, () => client.wait(1)),
      nothingSent,
    )
    await assert.rejects(client.wait(1, { timeoutMs: 0 }), nothingSent)
    await client.wait(1)
    assert.equal(calls, 2)
  })
})

describe('cancellation', () => {
  test("ends the call immediately and aborts its handler's signal", async (t) => {
    const server = createServer(t)
    const arrived = createSignal()
    const aborted = createSignal<unknown>()
    server.serve(contract, {
      ...ignored,
      wait: (_request, { signal }) => {
        signal.addEventListener('abort', () => aborted.send(signal.reason))
        arrived.send()
        return never()
      },
    })
    await server.start()
    const client = createClient(t).client(contract, { addresses: [server.address] })
    const cancellation = new AbortController()
    const call = client.wait(1, { signal: cancellation.signal })
    await arrived.came
    cancellation.abort()
    await assert.rejects(call, {
      code: 'SETTEE_RPC_CANCELLED',
      message: /may have been executed/,
    })
    assert.ok(isSetteeError(await aborted.came, 'SETTEE_RPC_CANCELLED'))
  })

  test('before the call or while no provider is available, nothing is sent', async (t) => {
    let calls = 0
    const server = createServer(t)
    server.serve(contract, { ...ignored, wait: () => calls++ })
    await server.start()
    const rpc = createClient(t, { connectWaitMs: 60_000 })
    const client = rpc.client(contract, { addresses: [server.address] })
    const nothingSent = { code: 'SETTEE_RPC_CANCELLED', message: /nothing was sent/ }
    await assert.rejects(client.wait(1, { signal: AbortSignal.abort() }), nothingSent)
    const nobody = rpc.client(contract, { addresses: ['127.0.0.1:1'] })
    const cancellation = new AbortController()
    const waiting = nobody.wait(1, { timeoutMs: 60_000, signal: cancellation.signal })
    cancellation.abort()
    await assert.rejects(waiting, nothingSent)
    await client.wait(1)
    assert.equal(calls, 1)
  })

  test('a caller that disconnects aborts the signals of its calls', async (t) => {
    const server = createServer(t)
    const arrived = createSignal()
    const aborted = createSignal<unknown>()
    server.serve(contract, {
      ...ignored,
      wait: (_request, { signal }) => {
        signal.addEventListener('abort', () => aborted.send(signal.reason))
        arrived.send()
        return never()
      },
    })
    await server.start()
    const rpc = createClient(t)
    const call = rpc.client(contract, { addresses: [server.address] }).wait(1)
    await arrived.came
    rpc.close()
    await assert.rejects(call)
    assert.ok(isSetteeError(await aborted.came, 'SETTEE_RPC_CONNECTION_LOST'))
  })

  /**
   * A handler that reads its signal only when the test allows it, and passes the signal to the
   * test.
   */
  async function serveLate(t: TestContext): Promise<Late> {
    const arrived = createSignal()
    const ask = createSignal()
    const signal = createSignal<AbortSignal>()
    const server = createServer(t)
    server.serve(contract, {
      ...ignored,
      wait: async (_request, call) => {
        arrived.send()
        await ask.came
        signal.send(call.signal)
      },
    })
    await server.start()
    return { server, arrived: arrived.came, ask: () => ask.send(), signal: signal.came }
  }

  interface Late {
    readonly server: RpcServer
    readonly arrived: Promise<void>
    readonly ask: () => void
    readonly signal: Promise<AbortSignal>
  }

  test('is visible to a handler that reads its signal only afterwards', async (t) => {
    const { server, arrived, ask, signal } = await serveLate(t)
    const addresses = [server.address]
    const cancellation = new AbortController()
    const client = createClient(t).client(contract, { addresses })
    const call = client.wait(1, { signal: cancellation.signal })
    await arrived
    cancellation.abort()
    await assert.rejects(call, { code: 'SETTEE_RPC_CANCELLED' })
    // The next response on the same connection proves that the cancellation has arrived.
    await client.quick(1)
    ask()
    const { aborted, reason } = await signal
    assert.ok(aborted)
    assert.ok(isSetteeError(reason, 'SETTEE_RPC_CANCELLED'))
  })

  test('does not happen when a call is answered', async (t) => {
    const later = createSignal<AbortSignal>()
    const release = createSignal()
    const server = createServer(t)
    server.serve(contract, {
      ...ignored,
      wait: async (_request, call) => {
        void release.came.then(() => later.send(call.signal))
        return 'answered'
      },
    })
    await server.start()
    const rpc = createClient(t)
    const cancellation = new AbortController()
    const client = rpc.client(contract, { addresses: [server.address] })
    assert.equal(await client.wait(1, { signal: cancellation.signal }), 'answered')
    cancellation.abort()
    await client.quick(1)
    release.send()
    assert.equal((await later.came).aborted, false)
  })

  test('an expired deadline or a disconnected caller is also visible afterwards', async (t) => {
    for (const code of ['SETTEE_RPC_TIMEOUT', 'SETTEE_RPC_CONNECTION_LOST']) {
      const { server, arrived, ask, signal } = await serveLate(t)
      const rpc = createClient(t)
      const client = rpc.client(contract, { addresses: [server.address] })
      const isTimeout = code === 'SETTEE_RPC_TIMEOUT'
      // Opens the connection, which a busy machine may not do within the 50 ms.
      await client.quick(1, { timeoutMs: 60_000 })
      const call = client.wait(1, { timeoutMs: isTimeout ? 50 : 60_000 })
      await arrived
      if (!isTimeout) rpc.close()
      await assert.rejects(call)
      // The server counts the 50 ms from the arrival, so its deadline is later than the caller's.
      if (isTimeout) await sleep(60)
      else await server.stop()
      ask()
      const { aborted, reason } = await signal
      assert.ok(aborted)
      assert.ok(isSetteeError(reason, code))
    }
  })

  test('during request validation prevents the handler from starting', async (t) => {
    const checking = createSignal()
    const release = createSignal()
    const schema: StandardSchema<unknown> = {
      '~standard': {
        version: 1,
        vendor: 'test',
        validate: async (value) => {
          checking.send()
          await release.came
          return { value }
        },
      },
    }
    let begun = 0
    const checked = defineContract('test.Checked', { wait: method({ request: schema }) })
    const server = createServer(t)
    server.serve(contract, ignored)
    server.serve(checked, { wait: () => begun++ })
    await server.start()
    const rpc = createClient(t)
    const addresses = [server.address]
    const cancellation = new AbortController()
    const call = rpc.client(checked, { addresses }).wait(1, { signal: cancellation.signal })
    await checking.came
    cancellation.abort()
    await assert.rejects(call, { code: 'SETTEE_RPC_CANCELLED' })
    await rpc.client(contract, { addresses }).quick(1)
    release.send()
    await rpc.client(checked, { addresses }).wait(2)
    assert.equal(begun, 1, 'only the second call')
  })

  test('accepts any signal, keeps its reason, and needs no provider', async (t) => {
    const reason = new Error('the user has left')
    const nobody = createClient(t, { connectWaitMs: 60_000 }).client(contract, {
      addresses: ['127.0.0.1:1'],
    })
    const timeoutMs = 60_000
    const never = new AbortController().signal
    for (const [signal, cause] of [
      [AbortSignal.abort(reason), reason],
      [AbortSignal.any([never, AbortSignal.abort(reason)]), reason],
      [AbortSignal.timeout(1), { name: 'TimeoutError' }],
      [AbortSignal.any([never, AbortSignal.timeout(1)]), { name: 'TimeoutError' }],
    ] as const) {
      const error = await nobody.wait(1, { signal, timeoutMs }).catch((thrown: unknown) => thrown)
      assert.ok(isSetteeError(error, 'SETTEE_RPC_CANCELLED'))
      assert.match(error.message, /nothing was sent/)
      assert.equal((error.cause as Error).name, cause.name)
    }
    const controller = new AbortController() as unknown as AbortSignal
    await assert.rejects(nobody.wait(1, { signal: controller }), {
      code: 'SETTEE_RPC_BAD_OPTION',
      message: /^signal must be an AbortSignal/,
    })
  })

  test('a signal that is shared by many calls keeps no listeners', async (t) => {
    const server = createServer(t)
    server.serve(contract, ignored)
    await server.start()
    const client = createClient(t).client(contract, { addresses: [server.address] })
    const { signal } = new AbortController()
    await Promise.all(Array.from({ length: 20 }, () => client.wait(1, { signal })))
    await new Promise(setImmediate)
    assert.equal(getEventListeners(signal, 'abort').length, 0)
  })
})
