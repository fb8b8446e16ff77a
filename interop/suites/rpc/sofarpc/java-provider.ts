/** Settee's client calls a SOFARPC provider. */
import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { boltV1, encodeHeartbeat, sofaRequestClass, type BoltFrame } from '@settee/bolt/internal'
import { eventually } from '@settee/interop/report'
import { runWithContext, Span, systemClock } from '@settee/kit'
import { ByteWriter } from '@settee/wire/internal'
import {
  createRpcClient,
  defineContract,
  method,
  type RpcClient,
} from '../../../../packages/calls/rpc/src/index.ts'
import { java, JavaException, javaMethod } from '../../../../packages/calls/rpc/src/java/index.ts'
import {
  readFrames,
  startBoltTap,
  type BoltTap,
} from '../../../../packages/calls/rpc/test/support/bolt-tap.ts'
import {
  contextContract,
  createItem,
  itemClass,
  outOfStockClass,
  stockContract,
  stockName,
  textContract,
} from '../../../../packages/calls/rpc/test/support/sofarpc-sample.ts'
import type { Scenario } from './peer.ts'

interface ProviderScenario extends Scenario {
  readonly tap: BoltTap
  readonly port: number
  readonly rpc: RpcClient
  /** An address without parameters. */
  readonly options: { readonly addresses: readonly string[] }
}

const timeoutMs = 30_000

export async function checkJavaProvider(base: Scenario): Promise<void> {
  const port = Number((await base.jvm.request('startProvider'))['port'])
  await using relays = new AsyncDisposableStack()
  const tap = await startBoltTap(relays, `127.0.0.1:${port}`)
  const rpc = createRpcClient({
    application: 'ts-consumer',
    maxAttempts: 1,
    connectWaitMs: timeoutMs,
  })
  const scenario = { ...base, tap, port, rpc, options: { addresses: [tap.address] } }
  try {
    for (const check of [checkValues, checkKinds, checkFailures, checkLimits, checkContext]) {
      await check(scenario)
    }
  } finally {
    rpc.close()
  }
}

async function checkValues({ group, rpc, options, keep, tap }: ProviderScenario): Promise<void> {
  const stock = rpc.client(stockContract, options)
  await group.check('beans, arrays and bytes keep their values', async () => {
    assert.equal(await stock.ping(), 'pong')
    assert.equal(await stock.greet('茶🍵'), 'hello 茶🍵')
    const item = createItem(2n ** 63n - 1n, 'tea', 'PREMIUM')
    assert.deepEqual(await stock.save(item), { ...item, count: 4 })
    keep('response-save', tap)
    assert.deepEqual(await stock.scale([[1, -2], 2n ** 60n]), [2n ** 60n, -(2n ** 61n)])
    assert.deepEqual(await stock.reverse(['a', 'b']), ['b', 'a'])
    const bytes = Buffer.alloc(100_000, 'bolt')
    assert.ok(bytes.equals(await stock.echoBytes(bytes)))
  })
  await group.check('the parameter types choose the overload', async () => {
    assert.deepEqual(await stock.findById(7n), createItem(7n, 'by-id'))
    assert.equal(await stock.findById(0n), null)
    assert.deepEqual(await stock.findBySku('7'), createItem(1n, '7'))
    const items = [createItem(1n, 'sku-1', 'PREMIUM'), createItem(2n, 'sku-2', 'PREMIUM')]
    assert.deepEqual(await stock.findPage(['PREMIUM', 2]), { total: 2, items })
  })
  await group.check('the uniqueId chooses the implementation', async () => {
    const outlet = defineContract(stockName, stockContract.methods, { uniqueId: 'outlet' })
    assert.equal(await rpc.client(outlet, options).ping(), 'pong from the outlet')
  })
  await group.check('a generic call needs only the class names', async () => {
    const parameters = [java.erased(itemClass, java.object)] as const
    const save = javaMethod({ parameters, returns: java.object, timeoutMs })
    const generic = rpc.client(defineContract(stockName, { save }), options)
    const price = { $class: 'java.math.BigDecimal', value: '0.10' }
    const item = { $class: itemClass, id: 5n, sku: 'tea', count: 1, price }
    const unset = { grade: null, tags: null, updatedAt: null }
    assert.deepEqual(await generic.save(item), { ...item, ...unset, count: 2 })
  })
}

async function checkKinds(scenario: ProviderScenario): Promise<void> {
  const { group, rpc, options, keep, tap, jvm, port } = scenario
  await group.check('a oneway call is executed once', async () => {
    const record = javaMethod({ parameters: [java.string], returns: java.void, isOneway: true })
    await rpc.client(defineContract(stockName, { record }), options).record('oneway')
    const listIds = async () => (await jvm.request('listExecutions', { port }))['recorded']
    await eventually('the execution', async () => JSON.stringify(await listIds()) === '["oneway"]')
  })
  await group.check('protobuf, with an empty message and an exception', async () => {
    const text = rpc.client(textContract, options)
    assert.deepEqual(await text.shout({ value: 'tea' }), { value: 'TEA' })
    keep('response-protobuf', tap)
    await assert.rejects(text.shout({ value: 'fail' }), {
      code: 'SETTEE_RPC_HANDLER_FAILED',
      message: 'cannot shout',
    })
    keep('response-protobuf-exception', tap)
    assert.deepEqual(await text.shout({ value: '' }), { value: '' })
  })
  await group.check('JSON, for a plain contract', async () => {
    const plain = defineContract(stockName, {
      greet: method<string, string>({ timeoutMs }),
      reserve: method<[string, unknown], number>({ timeoutMs }),
    })
    const stock = rpc.client(plain, { addresses: [`${tap.address}?serialization=json`] })
    assert.equal(await stock.greet('茶'), 'hello 茶')
    assert.equal(await stock.reserve(['tea', 3]), 7)
    await assert.rejects(stock.reserve(['tea', 11]), { message: 'only 10 of tea' })
    const refusal = {
      code: 'SETTEE_RPC_REFUSED',
      message: /Cannot deserialize value of type `int`/,
    }
    await assert.rejects(stock.reserve(['tea', {}]), refusal)
  })
  await group.check('a heartbeat is acknowledged', async () => {
    const socket = connect(port, '127.0.0.1')
    const writer = new ByteWriter()
    encodeHeartbeat(writer, boltV1, 0)
    socket.write(writer.bytes())
    const response = await new Promise<BoltFrame>((resolve) => readFrames(socket, resolve))
    socket.destroy()
    assert.deepEqual([response.isHeartbeat, response.requestId], [true, 0])
  })
}

async function checkFailures({ group, rpc, options, keep, tap }: ProviderScenario): Promise<void> {
  const stock = rpc.client(stockContract, options)
  await group.check('a declared exception has its class, fields and stack', async () => {
    const error: unknown = await stock.reserve({ sku: 'tea', count: 12 }).catch((thrown) => thrown)
    keep('response-exception', tap)
    assert.ok(error instanceof JavaException)
    assert.deepEqual([error.className, error.message], [outOfStockClass, 'only 10 of tea'])
    assert.deepEqual(error.fields, { sku: 'tea', missing: 2 })
    assert.match(error.javaStack[0]!, /StockServiceImpl\.reserve/)
  })
  await group.check('an undeclared exception arrives; SOFARPC removes its cause', async () => {
    const error: unknown = await stock.fail('broken').catch((thrown) => thrown)
    assert.ok(error instanceof JavaException)
    const expected = ['java.lang.IllegalStateException', 'broken', undefined]
    assert.deepEqual([error.className, error.message, error.cause], expected)
  })
  await group.check('an unknown service, method or overload', async () => {
    const unknown = { code: 'SETTEE_RPC_UNKNOWN_METHOD' }
    const missing = defineContract(stockName, stockContract.methods, { version: '2.0' })
    await assert.rejects(rpc.client(missing, options).ping(), unknown)
    const greet = javaMethod({ parameters: [java.int], returns: java.string, timeoutMs })
    const other = rpc.client(defineContract(stockName, { greet, wave: greet }), options)
    await assert.rejects(other.greet(1), unknown)
    await assert.rejects(other.wave(1), unknown)
    keep('response-unknown-method', tap)
  })
  await group.check(
    "an argument that Java cannot decode is refused with Java's reason",
    async () => {
      const parameters = [java.erased('com.acme.Missing', java.object)] as const
      const save = javaMethod({ parameters, returns: java.object, timeoutMs })
      await assert.rejects(rpc.client(defineContract(stockName, { save }), options).save({}), {
        code: 'SETTEE_RPC_REFUSED',
        message: /SERVER_DESERIAL_EXCEPTION.*com\.acme\.Missing/,
      })
      keep('response-undecodable', tap)
    },
  )
}

async function checkLimits({
  group,
  rpc,
  options,
  tap,
  jvm,
  port,
}: ProviderScenario): Promise<void> {
  const stock = rpc.client(stockContract, options)
  const hasBegun = async (at: number, count: number) =>
    (await jvm.request('listExecutions', { port: at }))['sleeps'] === count
  await group.check(
    'a cancelled call sends Java no unknown frame, and a slow one times out',
    async () => {
      const cancellation = new AbortController()
      const sleeping = stock.sleep(20_000, { signal: cancellation.signal })
      await eventually('the start of the call', () => hasBegun(port, 1))
      cancellation.abort()
      await assert.rejects(sleeping, { code: 'SETTEE_RPC_CANCELLED' })
      await assert.rejects(stock.sleep(20_000, { timeoutMs: 100 }), { code: 'SETTEE_RPC_TIMEOUT' })
      assert.equal(await stock.ping(), 'pong')
      const requests = tap.frames.filter(({ type, isHeartbeat }) => type !== 0 && !isHeartbeat)
      assert.deepEqual(
        new Set(requests.map(({ className }) => className)),
        new Set([sofaRequestClass]),
      )
    },
  )
  await group.check('a full thread pool is reported as overload', async () => {
    const smallPort = Number((await jvm.request('startProvider', { threads: 1 }))['port'])
    const small = rpc.client(stockContract, { addresses: [`127.0.0.1:${smallPort}`] })
    small.sleep(20_000).catch(() => {})
    await eventually('the start of the call', () => hasBegun(smallPort, 1))
    await assert.rejects(small.ping(), { code: 'SETTEE_RPC_OVERLOADED' })
  })
  await group.check('an oversized request or result fails only its own call', async () => {
    const limited = createRpcClient({
      application: 'ts-consumer',
      maxFrameBytes: 2000,
      connectWaitMs: timeoutMs,
    })
    try {
      const client = limited.client(stockContract, options)
      await assert.rejects(client.greet('x'.repeat(3000)), { code: 'SETTEE_RPC_BAD_ARGUMENT' })
      await assert.rejects(client.findPage(['PREMIUM', 100]), { code: 'SETTEE_RPC_BAD_RESULT' })
      assert.equal(await client.ping(), 'pong')
    } finally {
      limited.close()
    }
  })
}

async function checkContext({ group, rpc, options, tap }: ProviderScenario): Promise<void> {
  await group.check('xid, trace, baggage, deadline and attachments arrive', async () => {
    const client = rpc.client(contextContract, options)
    const context = {
      xid: '127.0.0.1:8091:42',
      span: new Span('0a0fe8ec1700000000123', '0'),
      baggage: { user: 'Ada Ü' },
      deadlineMs: systemClock.monotonic() + 20_000,
    }
    const attachments = { channel: 'web' }
    const seen = await runWithContext(context, () => client.describe('', { attachments }))
    assert.deepEqual(
      [seen['TX_XID'], seen['traceId'], seen['baggage user'], seen['channel'], seen['app']],
      [context.xid, context.span.traceId, 'Ada Ü', 'web', 'ts-consumer'],
    )
    const { timeoutMs: sentMs } = tap.frames.findLast(({ expectsAnswer }) => expectsAnswer)!
    assert.ok(sentMs > 0 && sentMs <= 20_000)
    assert.equal(seen['sofa_head_deadline_remain_time'], String(sentMs))
  })
}
