import assert from 'node:assert/strict'
import { EventEmitter, on, once } from 'node:events'
import { test } from 'node:test'
import { createManualClock, currentContext, defineErrors, runWithContext } from '@settee/kit'
import { PendingWork, processLogger, type SetteeError } from '@settee/kit'
import { Listener } from '@settee/wire/internal'
import { frameLength } from '@settee/bolt/internal'
import { until } from '@settee/test-support/until'
import { createClient, createServer, createSignal, never } from '../../test/cluster.ts'
import { feedContract, itemsOf, startFeed, type FeedClient } from '../../test/streams.ts'
import { bidiStream, defineContract, method, serverStream, type StandardSchema } from '../index.ts'

const shopError = defineErrors({ SHOP_SOLD_OUT: { retryable: false, summary: '' } })
const codeOf = (error: unknown): string => (error as SetteeError).code

/** Reads a stream to its end, and returns its items followed by the code of its error. */
async function drain(items: AsyncIterable<unknown>): Promise<unknown[]> {
  const all: unknown[] = []
  try {
    for await (const item of items) all.push(item)
  } catch (error) {
    all.push(codeOf(error))
  }
  return all
}

/** Returns `read()` once it has not changed during ten round trips on the same connection. */
async function readWhenStalled(feed: FeedClient, read: () => number): Promise<number> {
  for (let last = -1; last !== read();) {
    last = read()
    for (let trip = 0; trip < 10; trip++) assert.deepEqual(await drain(feed.count(1)), [0])
  }
  return read()
}

test('streams between Settee services keep the values and attachments of a call', async (t) => {
  const values = [2n ** 63n, new Date(5), new Map([[1, Buffer.from('a')]]), undefined, null, '']
  const { feed } = await startFeed(t, {
    collect: async (items, { attachments }) => [
      await Array.fromAsync(items),
      attachments['Shop Name'],
    ],
  })
  assert.deepEqual(await drain(feed.count(3)), [0, 1, 2])
  assert.deepEqual(await drain(feed.count(0)), [])
  assert.deepEqual(await drain(feed.each(itemsOf(...values))), values)
  const attachments = { 'Shop Name': ' 商店 ' }
  assert.deepEqual(await feed.collect(itemsOf(...values), { attachments }), [values, ' 商店 '])
  assert.deepEqual(await feed.collect(itemsOf()), [[], undefined])
})

test('a two-way stream answers each item before the next one exists', async (t) => {
  const { feed } = await startFeed(t)
  const answers = new EventEmitter()
  async function* requests() {
    for (let index = 0; index < 3; index++) {
      const answered = once(answers, 'answer')
      yield index
      await answered
    }
  }
  let sum = 0
  for await (const index of feed.each(requests())) answers.emit('answer', (sum += Number(index)))
  assert.equal(sum, 3)
})

test('a slow reader holds back the producer in either direction, but no other stream', async (t) => {
  const item = 'x'.repeat(1000)
  const counts = { responses: 0, requests: 0 }
  async function* produce(side: keyof typeof counts) {
    while (counts[side] < 2000) yield (counts[side]++, item)
  }
  const mayRead = createSignal()
  const { feed } = await startFeed(t, {
    each: () => produce('responses'),
    collect: async (items) => (await mayRead.came, (await Array.fromAsync(items)).length),
  })
  const responses = feed.each(itemsOf())[Symbol.asyncIterator]()
  await responses.next()
  const collected = feed.collect(produce('requests'))
  await readWhenStalled(feed, () => counts.requests + counts.responses)
  assert.ok(counts.requests < 400 && counts.responses < 400, JSON.stringify(counts))
  mayRead.send()
  assert.equal(await collected, 2000)
  assert.equal((await drain({ [Symbol.asyncIterator]: () => responses })).length, 1999)
})

test("an error of the handler's generator follows its items, and hides what has no code", async (t) => {
  const { feed, warnings } = await startFeed(t, {
    async *count(kind) {
      yield 'first'
      if (kind === 0) throw shopError('SHOP_SOLD_OUT', '卖完了', { details: { id: 2n ** 60n } })
      if (kind === 1) throw new Error('s3cret')
      yield () => {}
    },
    each: () => 'no stream' as never,
  })
  await assert.rejects(Array.fromAsync(feed.count(0)), {
    message: '卖完了',
    details: { id: 2n ** 60n },
  })
  await assert.rejects(
    Array.fromAsync(feed.count(1)),
    ({ message }: Error) => !message.includes('s3cret'),
  )
  assert.deepEqual(await drain(feed.count(0)), ['first', 'SHOP_SOLD_OUT'])
  assert.deepEqual(await drain(feed.count(2)), ['first', 'SETTEE_RPC_BAD_RESULT'])
  await assert.rejects(Array.fromAsync(feed.each(itemsOf())), /must return an AsyncIterable/)
  assert.deepEqual(warnings.map(codeOf), [
    'SETTEE_RPC_HANDLER_FAILED',
    'SETTEE_RPC_BAD_RESULT',
    'SETTEE_RPC_BAD_RESULT',
  ])
})

test("an error of the caller's generator fails both sides", async (t) => {
  const events = new EventEmitter()
  const { feed } = await startFeed(t, {
    async collect(items) {
      try {
        for await (const _ of items) events.emit('item')
        events.emit('end', 'a normal end')
      } catch (error) {
        events.emit('end', codeOf(error))
      }
    },
  })
  const failure = new Error('the file is unreadable')
  for (const [last, expected] of [
    [() => Promise.reject(failure), (error: unknown) => error === failure],
    [async () => Symbol('unsendable'), { code: 'SETTEE_RPC_BAD_ARGUMENT' }],
  ] as const) {
    const [ended, received] = [once(events, 'end'), once(events, 'item')]
    async function* requests() {
      yield 1
      await received
      yield await last()
    }
    await assert.rejects(feed.collect(requests()), expected)
    assert.deepEqual(await ended, ['SETTEE_RPC_CANCELLED'])
  }
  await assert.rejects(feed.collect([1] as never), /must be an AsyncIterable/)
})

test('schemas check each item, even if the handler ignores the failure', async (t) => {
  const number: StandardSchema<number> = {
    '~standard': {
      version: 1,
      vendor: 'test',
      validate: (value) =>
        typeof value === 'number'
          ? { value: value + 10 }
          : { issues: [{ message: 'is no number' }] },
    },
  }
  const contract = defineContract('test.Checked', {
    each: bidiStream({ request: number, response: number }),
    wrong: serverStream({ request: number, response: number }),
  })
  const server = createServer(t)
  server.serve(contract, {
    async *each(items) {
      yield* (await drain(items)).slice(0, -1) as number[]
    },
    wrong: (first) => itemsOf(first, 'two' as never, 3),
  })
  await server.start()
  const checked = createClient(t).client(contract, { addresses: [server.address] })
  assert.deepEqual(await drain(checked.each(itemsOf(1, 'two' as never))), [
    21,
    'SETTEE_RPC_BAD_ARGUMENT',
  ])
  assert.deepEqual(await drain(checked.wrong(1)), [21, 'SETTEE_RPC_BAD_RESULT'])
  assert.deepEqual(await drain(checked.wrong('one' as never)), ['SETTEE_RPC_BAD_ARGUMENT'])
})

test("each way to cancel ends the generators of both sides, in the request's context", async (t) => {
  const events = new EventEmitter()
  const { feed, rpc, warnings } = await startFeed(t, {
    async *each(_items, { signal }) {
      try {
        yield currentContext().xid
        yield currentContext().xid
        await once(events, 'never', { signal })
      } finally {
        events.emit('handler', codeOf(signal.reason), currentContext().xid)
      }
    },
  })
  async function* requests() {
    try {
      for (;;) yield 'x'.repeat(10_000)
    } finally {
      events.emit('caller')
    }
  }
  const abort = new AbortController()
  const ways = [
    ['break', () => {}, undefined, 'SETTEE_RPC_CANCELLED'],
    ['signal', () => abort.abort(), 'SETTEE_RPC_CANCELLED', 'SETTEE_RPC_CANCELLED'],
    ['close', () => rpc.close(), 'SETTEE_RPC_CONNECTION_LOST', 'SETTEE_RPC_CONNECTION_LOST'],
  ] as const
  for (const [way, cancel, callerCode, handlerCode] of ways) {
    const ends = Promise.all([once(events, 'handler'), once(events, 'caller')])
    const options = way === 'signal' ? { signal: abort.signal } : {}
    const items = runWithContext({ xid: way }, () => feed.each(requests(), options))
    const read = async () => {
      let count = 0
      for await (const xid of items) {
        assert.equal(xid, way)
        if (++count < 2) continue
        if (way === 'break') break
        cancel()
      }
    }
    assert.equal(await read().catch(codeOf), callerCode)
    assert.deepEqual((await ends)[0], [handlerCode, way])
  }
  assert.deepEqual(warnings.map(codeOf), [])
})

test('cancelling ends a generator that waits for its reader, and an iterator of events', async (t) => {
  const events = new EventEmitter()
  const { feed } = await startFeed(t, {
    async *count() {
      try {
        for (;;) yield 'x'.repeat(10_000)
      } finally {
        events.emit('end')
      }
    },
    each: () => (setImmediate(() => events.emit('change', 1)), on(events, 'change')),
  })
  const ended = once(events, 'end')
  for await (const _ of feed.count(0)) break
  await ended
  for await (const _ of feed.each(itemsOf())) break
  await until(() => events.listenerCount('change') === 0)
})

test('a stream has no timeout unless it is given one, which covers the whole stream', async (t) => {
  const [clock, events] = [createManualClock(), new EventEmitter()]
  const { feed } = await startFeed(
    t,
    {
      async *count(_limit, { signal }) {
        yield currentContext().deadlineMs !== undefined
        yield* await once(events, 'next', { signal })
      },
    },
    // The jump of the clock makes the provider look silent, which is logged.
    { client: { clock, log: { ...processLogger, warn() {}, info() {} } } },
  )
  for (const [options, expected] of [
    [{}, [false, 'later']],
    [{ timeoutMs: 9000 }, [true, 'SETTEE_RPC_TIMEOUT']],
  ] as const) {
    const items = feed.count(0, options)[Symbol.asyncIterator]()
    const { value: hasDeadline } = await items.next()
    clock.advance(10_000)
    events.emit('next', 'later')
    assert.deepEqual(
      [hasDeadline, ...(await drain({ [Symbol.asyncIterator]: () => items }))],
      expected,
    )
  }
})

test('limits, filters and a shutdown count the whole stream', async (t) => {
  const [mayEnd, log] = [createSignal(), [] as string[]]
  const filter = async <Call extends { side: string }, Result>(
    call: Call,
    next: (call: Call) => Promise<Result>,
  ) => {
    const result = await next(call)
    log.push(call.side)
    return result
  }
  const { feed, server } = await startFeed(
    t,
    {
      async *count() {
        yield 1
        await mayEnd.came
        yield 2
      },
    },
    {
      server: { maxConcurrentCalls: 1, drainLimitMs: 10_000, filters: [filter] },
      client: { filters: [filter] },
    },
  )
  let stopped: Promise<void> | undefined
  for await (const item of feed.count(0)) {
    log.push(`item ${String(item)}`)
    if (item === 2) continue
    await assert.rejects(feed.echo(1), { code: 'SETTEE_RPC_OVERLOADED' })
    await assert.rejects(feed.collect(itemsOf()), { code: 'SETTEE_RPC_OVERLOADED' })
    stopped = server.stop()
    await until(() =>
      feed.collect(itemsOf()).catch((error) => codeOf(error) === 'SETTEE_RPC_UNREACHABLE'),
    )
    mayEnd.send()
    await stopped
  }
  assert.deepEqual(log, ['item 1', 'server', 'item 2', 'client'])
})

test('a stream that outlasts the drain limit fails on both sides', async (t) => {
  const ended = createSignal<string>()
  const { feed, server } = await startFeed(t, {
    async *count(_limit, { signal }) {
      yield 1
      await once(signal, 'abort')
      ended.send(codeOf(signal.reason))
    },
  })
  const read = async () => {
    for await (const _ of feed.count(0)) void server.stop()
  }
  await assert.rejects(read(), { code: 'SETTEE_RPC_CONNECTION_LOST' })
  assert.equal(await ended.came, 'SETTEE_RPC_CONNECTION_LOST')
})

test('a transaction notices a stream that is still open, and none that was left', async (t) => {
  const { feed } = await startFeed(t, { collect: never })
  const inTransaction = (work: () => unknown) => {
    const context = { xid: 'x' }
    const pending = new PendingWork(context)
    return pending.finish(runWithContext(context, work), (message) => new Error(message))
  }
  await inTransaction(async () => {
    for await (const _ of feed.count(1e9)) break
  })
  await assert.rejects(
    inTransaction(() => feed.count(1e9)[Symbol.asyncIterator]().next()),
    /Feed:1.0.count had not ended/,
  )
  await assert.rejects(
    inTransaction(() => void feed.collect(itemsOf())),
    /Feed:1.0.collect had not ended/,
  )
})

test('a provider without HTTP/2 and a caller without the stream get a clear error', async (t) => {
  const accept = () => ({ onFrame() {}, onClose() {} })
  const boltProvider = new Listener({ name: 'bolt', port: 0, frameLength, accept })
  await boltProvider.start()
  t.after(() => boltProvider.stop())
  const { server, rpc } = await startFeed(t)
  await assert.rejects(
    Array.fromAsync(rpc.client(feedContract, { addresses: [boltProvider.address] }).count(1)),
    {
      code: 'SETTEE_RPC_UNREACHABLE',
      message: /count was not called: .* did not answer in HTTP\/2 .* Streams need HTTP\/2/,
    },
  )
  const unaryContract = defineContract('test.Feed', { count: method<number, number>() })
  await assert.rejects(
    rpc.client(unaryContract, { addresses: [server.address] }).count(1),
    /has a stream/,
  )
})
