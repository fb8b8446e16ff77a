/** Which kinds of values a message may contain, and its maximum size. */
import assert from 'node:assert/strict'
import { describe, test, type TestContext } from 'node:test'
import { createManualClock, messageOf, SetteeError } from '@settee/kit'
import { createClient, createServer } from '../test/cluster.ts'
import { defineContract, method, type RpcClientOptions, type RpcServerOptions } from './index.ts'

const contract = defineContract('test.Echo', {
  echo: method<unknown, unknown>(),
  make: method<string, unknown>(),
  fail: method<string, unknown>(),
  size: method<string, number>(),
})

interface Pair {
  readonly client: {
    echo(value: unknown): Promise<unknown>
    make(name: string): Promise<unknown>
    fail(name: string): Promise<unknown>
    size(text: string): Promise<number>
  }
  /** The warnings that the provider has logged. */
  readonly warnings: readonly string[]
}

async function connect(
  t: TestContext,
  made: Readonly<Record<string, unknown>> = {},
  options: { readonly client?: Partial<RpcClientOptions>; readonly server?: object } = {},
): Promise<Pair> {
  const warnings: string[] = []
  const onWarning = (error: unknown): void => void warnings.push(messageOf(error))
  // This clock never advances, so no call times out however long its megabytes take to encode.
  const clock = createManualClock()
  const serverOptions = options.server as Partial<RpcServerOptions>
  const server = createServer(t, { clock, onWarning, ...serverOptions })
  server.serve(contract, {
    echo: (value) => value,
    make: (name) => made[name],
    fail: (name) => {
      throw new SetteeError('SHOP_POOR', false, 'poor', { details: { value: made[name] } })
    },
    size: (text) => text.length,
  })
  await server.start()
  const rpc = createClient(t, { clock, ...options.client })
  return { client: rpc.client(contract, { addresses: [server.address] }), warnings }
}

describe('values', () => {
  class Money {
    readonly cents = 5
    toText(): string {
      return String(this.cents)
    }
  }
  const cycle: { self?: unknown } = {}
  cycle.self = cycle

  const kept: Readonly<Record<string, unknown>> = {
    dates: [new Date(5), { at: new Date('2026-01-31T10:00:00Z') }],
    maps: new Map<unknown, unknown>([['EUR', new Set([5n, Number.NaN, -0])]]),
    bytes: { plain: new Uint8Array([0, 255]), buffer: Buffer.from('ü') },
    holes: [undefined, null],
  }
  test('that JSON lacks arrive unchanged, in requests, results and details', async (t) => {
    const { client, warnings } = await connect(t, kept)
    for (const [name, value] of Object.entries(kept)) {
      assert.deepStrictEqual(await client.echo(value), value)
      assert.deepStrictEqual(await client.make(name), value)
      const error = await client.fail(name).catch((reason: unknown) => reason)
      assert.deepStrictEqual((error as SetteeError).details, { value })
    }
    assert.deepEqual(warnings, [])
  })

  const refused: Readonly<Record<string, readonly [value: unknown, problem: string]>> = {
    money: [{ items: [{ price: new Money() }] }, '.items[0].price is a Money'],
    promise: [{ job: Promise.resolve(1) }, '.job is a Promise; await it first'],
    cycle: [cycle, '.self contains itself'],
    handler: [() => 1, ' is a function'],
    stream: [(async function* (): AsyncGenerator {})(), '; there are no streams'],
  }
  test('that cannot be encoded are refused with their path, on the sending side', async (t) => {
    const values = Object.fromEntries(
      Object.entries(refused).map(([name, [value]]) => [name, value]),
    )
    const { client, warnings } = await connect(t, values)
    for (const [name, [value, problem]] of Object.entries(refused)) {
      const failure = async (call: Promise<unknown>): Promise<SetteeError> =>
        call.then(
          () => assert.fail(),
          (error: unknown) => error as SetteeError,
        )

      const sent = await failure(client.echo(value))
      assert.equal(sent.code, 'SETTEE_RPC_BAD_ARGUMENT')
      assert.ok(sent.message.startsWith('test.Echo:1.0.echo was not called: request'), sent.message)
      assert.ok(sent.message.includes(problem), sent.message)
      assert.deepEqual(warnings, [])

      const returned = await failure(client.make(name))
      assert.equal(returned.code, 'SETTEE_RPC_BAD_RESULT')
      assert.ok(returned.message.startsWith('test.Echo:1.0.make: result'), returned.message)
      assert.ok(returned.message.includes(problem), returned.message)
      assert.deepEqual((warnings as string[]).splice(0), [returned.message])

      const thrown = await failure(client.fail(name))
      assert.equal(thrown.code, 'SHOP_POOR', 'code and message arrive in any case')
      assert.deepEqual(thrown.details, {})
      const [warning = ''] = (warnings as string[]).splice(0)
      assert.ok(warning.includes('without its details: error.details.value'), warning)
      assert.ok(warning.includes(problem), warning)
    }
  })
})

describe('a message that is too large', () => {
  const mib = 2 ** 20

  /** Asserts that a call fails only because of its size, and that its connection stays open. */
  async function assertTooLarge(
    { client }: Pair,
    code: string,
    call: Promise<unknown>,
    limit: number,
  ): Promise<void> {
    const running = client.size('meanwhile')
    await assert.rejects(call, {
      code,
      retryable: false,
      message: new RegExp(
        `a message of \\d+ bytes exceeds the limit of ${limit}\\d* .*maxFrameBytes`,
      ),
    })
    assert.equal(await running, 9, 'other calls of the connection get their answers')
    assert.equal(await client.size('again'), 5)
  }

  test('for its sender is not sent, however large it is', async (t) => {
    const pair = await connect(t)
    assert.equal(await pair.client.size('x'.repeat(8 * mib)), 8 * mib)
    for (const sizeBytes of [8 * mib + 70_000, 65 * mib]) {
      const call = pair.client.size('x'.repeat(sizeBytes))
      await assertTooLarge(pair, 'SETTEE_RPC_BAD_ARGUMENT', call, 84)
    }
  })

  test('for the provider alone is refused there', async (t) => {
    const pair = await connect(t, {}, { server: { maxFrameBytes: 10_000 } })
    for (const sizeBytes of [10_000, 50_000, 5 * mib]) {
      const call = pair.client.size('x'.repeat(sizeBytes))
      await assertTooLarge(pair, 'SETTEE_RPC_BAD_ARGUMENT', call, 10_000)
    }
  })

  test('as a result fails its call, whichever side has the lower limit', async (t) => {
    const made = { small: 'x'.repeat(20_000), large: 'x'.repeat(9 * mib) }
    const strict = { maxFrameBytes: 10_000 }
    const byServer = await connect(t, made, { server: strict })
    await assertTooLarge(byServer, 'SETTEE_RPC_BAD_RESULT', byServer.client.make('small'), 10_000)
    const byClient = await connect(t, made, { client: strict })
    await assertTooLarge(byClient, 'SETTEE_RPC_BAD_RESULT', byClient.client.make('small'), 10_000)
    const byNobody = await connect(t, made)
    await assertTooLarge(byNobody, 'SETTEE_RPC_BAD_RESULT', byNobody.client.make('large'), 84)
  })

  test('as an error arrives with its code and its beginning', async (t) => {
    const { client } = await connect(
      t,
      { long: 'x'.repeat(900) },
      { server: { maxFrameBytes: 1024 } },
    )
    const running = client.size('meanwhile')
    await assert.rejects(client.fail('long'), { code: 'SHOP_POOR', message: 'poor', details: {} })
    assert.equal(await running, 9, 'other calls of the connection get their answers')
  })

  test('is delivered if both sides raise their limit', async (t) => {
    const limits = { maxFrameBytes: 20 * mib }
    const { client } = await connect(t, {}, { client: limits, server: limits })
    const text = '€'.repeat(5 * mib)
    assert.equal(await client.echo(text), text)
  })
})
