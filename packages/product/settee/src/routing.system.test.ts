/** Routing and filters in applications: settings, local calls, and the list of providers. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { client, createApp, defineContract, fromContext, method, rpcFilters } from './index.ts'
import { serve, withRoutingTag, type Filter } from './index.ts'
import { testApp } from './testing.ts'

const contract = defineContract('test.Who', { who: method<void, string>() })
const createProvider = (name: string) =>
  createApp({ name: 'who' }).use(
    serve(contract, {
      who: (_, { remoteAddress }) => (remoteAddress.endsWith(':0') ? `${name} local` : name),
    }),
  )

test('settings route the calls, and a call leaves its process only for the provider of its tag', async () => {
  await using tested = await testApp(createProvider('a'), ['--zone=x', '--rpc.weight=200'])
  await tested.add(createProvider('b'), ['--zone=y'])
  const canary = await tested.add(createProvider('canary'), ['--rpc.tag=new', '--rpc.warm-up=1m'])
  const callerWith = async (...argv: string[]) =>
    client((await tested.add(createApp({ name: 'caller' }), argv)).context, contract)
  const answersOf = async ({ who }: { who: () => Promise<string> }) =>
    (await Promise.all(Array.from({ length: 6 }, () => who()))).toSorted().join('')

  const spread = await callerWith('--rpc.balancing=roundRobin')
  await until(async () => (await answersOf(spread)) === 'aaaabb')
  const near = await callerWith(
    '--zone=y',
    '--rpc.prefer-zone',
    '--rpc.min-zone-percent=50',
    '--rpc.strict-tag',
  )
  await until(async () => (await answersOf(near)) + (await answersOf(near)) === 'b'.repeat(12))
  const call = withRoutingTag('old', () => near.who(undefined, { timeoutMs: 20 }))
  await Promise.all([assert.rejects(call, { code: 'SETTEE_RPC_NO_PROVIDER' }), tested.advance(20)])

  const inStable = client(tested.app.context, contract)
  await until(async () => (await withRoutingTag('new', () => inStable.who())) === 'canary')
  assert.equal(await withRoutingTag('old', () => inStable.who()), 'a local')
  assert.equal(await inStable.who(), 'a local')
  const inCanary = client(canary.context, contract)
  assert.equal(await withRoutingTag('new', () => inCanary.who()), 'canary local')
  assert.equal(await inCanary.who(), 'canary local')
})

test('settings limit the size and the number of calls, and the wait for a provider', async () => {
  const echo = defineContract('test.Echo', { echo: method<string, string>() })
  const released = Promise.withResolvers<void>()
  const provider = createApp({ name: 'echo' }).use(
    serve(echo, { echo: (text) => released.promise.then(() => text) }),
  )
  const limits = [
    '--rpc.max-concurrent-calls=1',
    '--rpc.max-frame-size=2048',
    '--rpc.connect-wait=1m',
  ]
  await using tested = await testApp(provider, limits)
  const own = client(tested.app.context, echo)
  await assert.rejects(own.echo('x'.repeat(4000)), { code: 'SETTEE_RPC_BAD_ARGUMENT' })
  const first = own.echo('first')
  await assert.rejects(own.echo('second'), { code: 'SETTEE_RPC_OVERLOADED' })
  released.resolve()
  assert.equal(await first, 'first')

  const waiting = client(tested.app.context, contract).who(undefined, { timeoutMs: 60_000 })
  await tested.advance(5000)
  await tested.add(createProvider('late'))
  assert.equal(await waiting, 'late')
})

test('invalid routing settings stop the start', async () => {
  for (const flag of [
    '--rpc.balancing=fast',
    '--rpc.tag=a b',
    '--rpc.weight=2000000',
    '--rpc.prefer-zone',
  ]) {
    const started = createApp({ name: 'caller' }).start({
      argv: [flag, '--url=http://127.0.0.1:2'],
    })
    await assert.rejects(started, { message: new RegExp(flag.split('=')[0]!) })
  }
})

test('filters of an application apply to local calls, even if they are added last', async () => {
  const steps: string[] = []
  const record: Filter = (call, next) => {
    steps.push(`${call.side} ${call.service}`)
    return next(call)
  }
  const outer = defineContract('test.Outer', { who: method<void, string>() })
  const forward = fromContext((ctx) => {
    const inner = client(ctx, contract)
    return { who: () => inner.who() }
  })
  await using tested = await testApp(
    createProvider('a')
      .use(serve(outer, forward, { filters: [async (call, next) => `${await next(call)}!`] }))
      .use(rpcFilters(fromContext(() => ({ client: [record], server: [record] })))),
  )
  assert.equal(await client(tested.app.context, outer).who(), 'a local!')
  const sides = (name: string) => [`client ${name}:1.0`, `server ${name}:1.0`]
  assert.deepEqual(steps, [...sides('test.Outer'), ...sides('test.Who')])
})
