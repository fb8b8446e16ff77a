/** The control plane as programs of release 0157875 start it and call it. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { after, describe, mock, test } from 'node:test'
import type { Change } from '@settee/boot'
import { ask } from '@settee/boot/testing'
import type * as Old from '@settee/console/api'
import { parseConfig } from '@settee/kit'
import { createRegistryClient } from '@settee/registry'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { loginSettings, urlOf, Visitor } from '../test/support/login.ts'
import { createControlPlane, serverErrors, serverSchema, type ServerConfig } from './index.ts'
import { openTestShop } from '../test/support/shop.ts'

const emitWarning = mock.method(process, 'emitWarning', () => {})
const warningsWith = (text: string): string[] =>
  emitWarning.mock.calls
    .map((call) => String(call.arguments[0]))
    .filter((one) => one.includes(text))
const keysOf = (value: object): string => Object.keys(value).toSorted().join(' ')

const argv = ['--http.port=0', '--tx.port=0', '--registry.port=0']
const { config } = parseConfig(serverSchema, { argv })

async function start(
  stack: AsyncDisposableStack,
  changes: Partial<ServerConfig> = {},
  consoleDir?: Promise<string | undefined>,
) {
  const plane = createControlPlane({
    config: { ...config, ...changes },
    onFailed: assert.ifError,
    ...(consoleDir && { consoleDir }),
  })
  await stack.adopt(plane, (one) => one.stop()).start()
  return plane
}

/** Opens a shop, and makes a purchase whose rollback needs an operator. */
async function spoilPurchase(stack: AsyncDisposableStack, address: string) {
  const shop = stack.adopt(openTestShop(address), (one) => one.close())
  const meanwhile = () => shop.spoil('account', 2)
  const xid = await shop.purchase({ name: 'spoiled', row: 2, failure: 'no money', meanwhile })
  return { shop, xid, path: `v1/transactions/${encodeURIComponent(xid)}` }
}

/** Reads an event stream until its text matches. */
async function openStream(stack: AsyncDisposableStack, url: string, topics: string) {
  const response = await fetch(`${url}/api/v1/events?topics=${encodeURIComponent(topics)}`)
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
  stack.defer(() => reader.cancel())
  let text = ''
  return async (pattern: RegExp): Promise<void> => {
    while (!pattern.test(text)) text += (await reader.read()).value ?? assert.fail(text)
  }
}

describe('the routes of the first release', async () => {
  const stack = new AsyncDisposableStack()
  after(() => stack.disposeAsync())
  const { consoleUrl, components } = await start(stack)
  const visitor = new Visitor(consoleUrl)
  const get = async <Body>(path: string): Promise<Body> => (await visitor.ask(path)).json<Body>()
  const { shop, xid, path } = await spoilPurchase(stack, components[0]!.address)
  await shop.purchase({ name: 'fine' })
  const registry = createRegistryClient({ application: 'stock', address: components[1]!.address })
  stack.defer(() => registry.close())
  await registry.publish('shop/Stock:1.0@bolt', '127.0.0.1:12200?weight=5').acknowledged

  test('the overview has its former fields, and names its successor once', async () => {
    await visitor.ask('v1/overview')
    const answer = await visitor.ask('v1/overview')
    const overview = answer.json<Old.Overview>()
    assert.equal(
      keysOf(overview),
      'components dataDir memoryBytes now series services startedAt transactions version waits',
    )
    assert.deepEqual(
      overview.components.map(({ name, address }) => [name, address]),
      ['tx', 'registry', 'http'].map((name, i) => [name, components[i]!.address]),
    )
    assert.equal(overview.transactions.failedCount, 1)
    assert.deepEqual(overview.services, { serviceCount: 1, endpointCount: 1, subscriberCount: 0 })
    assert.match(String(answer.headers['deprecation']), /^@\d+$/)
    assert.deepEqual(warningsWith('GET /api/v1/overview'), [
      'GET /api/v1/overview is deprecated; use /api/v1/system/overview and /api/v1/tx/overview',
    ])
  })

  test('services have their former fields, and a name may contain a slash', async () => {
    const [summary] = await get<Old.ServiceSummary[]>('v1/services')
    assert.equal(keysOf(summary!), 'changedAt dataId endpointCount group subscriberCount version')
    for (const name of [summary!.dataId, encodeURIComponent(summary!.dataId)]) {
      const { endpoints } = await get<Old.ServiceDetail>(`v1/services/${name}`)
      assert.equal(keysOf(endpoints[0]!), 'address application attributes registeredAt zone')
    }
    assert.equal(await visitor.status('v1/services/unknown'), 404)
  })

  test('transactions are filtered by the former parameters', async () => {
    const namesOf = async (query: string): Promise<string[]> =>
      (await get<Old.TransactionPage>(`v1/transactions?${query}`)).items.map(({ name }) => name)
    assert.deepEqual(await namesOf('query=spoil'), ['spoiled'])
    assert.deepEqual(await namesOf('state=failed'), ['spoiled'])
    const { items, next } = await get<Old.TransactionPage>('v1/transactions?limit=1')
    assert.equal(
      keysOf(items[0]!),
      'application beganAt branchCount endedAt lockCount name state status timeoutMs waitingFor ' +
        'waitingSince waitingTarget xid',
    )
    assert.deepEqual(await namesOf(`before=${next}`), ['spoiled'])
    assert.equal(await visitor.status('v1/transactions?limit=201'), 400)
    assert.equal(await visitor.status('v1/transactions/unknown'), 404)
  })

  test('a stream refuses unknown topics, and follow still takes addresses only', async () => {
    const tooMany = `topics=${'services,'.repeat(9)}`
    for (const query of [
      'topics=',
      'topics=weather',
      'topics=/tx/overview',
      tooMany,
      'follow=services',
    ]) {
      assert.equal(await visitor.status(`v1/events?${query}`), 400, query)
    }
  })

  test('a repair takes a note, is logged as a change, and reaches the stream', async () => {
    const topics = `overview,services,transactions,transaction:${xid}`
    const waitFor = await openStream(stack, consoleUrl, topics)
    await waitFor(/^event: transaction:.*\ndata: .*"state":"failed"/m)
    const { branches } = await get<Old.TransactionDetail>(path)
    const repair = `${path}/branches/${branches.find((one) => one.isRepairable)!.branchId}/repair`
    const order: Old.RepairOrder = { choice: 'before', by: 'ada', note: 'ticket 7' }
    assert.equal(await visitor.status(repair, { ...order, by: ' ' }), 400)
    assert.equal((await visitor.ask(repair, order)).json<Old.TransactionDetail>().xid, xid)

    await waitFor(/^event: transaction:.*\ndata: .*"state":"rolledBack"/m)
    await waitFor(/^event: transactions\ndata: .*"state":"rolledBack"/m)
    await waitFor(/^event: overview\ndata: .*"failedCount":0/m)
    await registry.publish('shop.Late', '127.0.0.1:12201').acknowledged
    await waitFor(/^event: services\ndata: .*shop\.Late/m)
    assert.partialDeepStrictEqual(await get<Change[]>('v1/system/changes'), [
      { method: 'repairBranch', by: 'ada', why: 'ticket 7', outcome: 'done' },
    ])
    const again = await visitor.ask(repair, order)
    const { code } = again.json<{ error: { code: string } }>().error
    assert.deepEqual([again.status, code], [409, 'SETTEE_HTTP_REFUSED'])
    assert.ok(code in serverErrors)
  })
})

test('the former routes demand the login and the roles of their successors', async () => {
  await using stack = new AsyncDisposableStack()
  const settings = loginSettings(stack)
  const plane = await startControlPlane(stack, createControlPlane(), { settings })
  const address = plane.listeners.find(({ name }) => name === 'tx')!.address
  const { path, xid } = await spoilPurchase(stack, address)
  const stranger = new Visitor(urlOf(plane))
  const service = new Visitor(urlOf(plane), { authorization: `Bearer ${settings.token}` })
  const admin = await stranger.logIn()
  const viewer = await admin.add('vera', 'viewer')
  const { branches } = (await admin.ask(path)).json<Old.TransactionDetail>()
  const repair = `${path}/branches/${branches.find((one) => one.isRepairable)!.branchId}/repair`
  const order = { choice: 'before', by: 'somebody else' }
  const statusesOf = (one: Visitor) =>
    Promise.all([
      ...['v1/overview', 'v1/services', 'v1/transactions', path].map((get) => one.status(get)),
      one
        .ask(`v1/events?topics=transaction:${xid}`, undefined, 'HEAD')
        .then(({ status }) => status),
      one.status(repair, order),
    ])
  assert.deepEqual(await statusesOf(stranger), [401, 401, 401, 401, 401, 401])
  assert.deepEqual(await statusesOf(service), [401, 401, 401, 401, 401, 401])
  assert.deepEqual(await statusesOf(viewer), [200, 200, 200, 403, 403, 403])
  assert.deepEqual(await statusesOf(admin), [200, 200, 200, 200, 200, 200])
  assert.partialDeepStrictEqual(plane.context.changes.list(1), [
    { method: 'repairBranch', by: 'admin' },
  ])
})

test('createControlPlane({ config }) has addresses before its start, and stops', async () => {
  const idle = createControlPlane({ config: { ...config, 'http.port': 7091 } })
  assert.equal(idle.consoleUrl, 'http://127.0.0.1:7091')
  await idle.stop()
  await using stack = new AsyncDisposableStack()
  const plane = await start(stack)
  assert.equal((await ask(plane.consoleUrl, '/health')).status, 200)
  await plane.stop()
  await assert.rejects(ask(plane.consoleUrl, '/health'), { code: 'ECONNREFUSED' })
  assert.equal(warningsWith('createControlPlane({ config })').length, 1)
})

test('consoleDir chooses the site, and http.console switches the default one off', async () => {
  await using stack = new AsyncDisposableStack()
  const dir = createTemporaryFolder(stack)
  writeFileSync(join(dir, 'index.html'), 'my own console')
  const pageOf = async (changes: Partial<ServerConfig>, site?: Promise<string | undefined>) =>
    (await ask((await start(stack, changes, site)).consoleUrl, '/')).text
  assert.equal(await pageOf({}, Promise.resolve(dir)), 'my own console')
  assert.match(await pageOf({}), /<script/)
  assert.doesNotMatch(await pageOf({ 'http.console': false }), /<script/)
})

describe('--allow-remote', () => {
  const remote = { 'allow-remote': 'true', 'log.level': 'off' }
  const everywhere = { 'tx.host': '0.0.0.0', 'registry.host': '0.0.0.0', 'http.host': '0.0.0.0' }

  test('lets the three old listeners bind any address, HTTP only with a token', async () => {
    await using stack = new AsyncDisposableStack()
    await assert.rejects(startControlPlane(stack, createControlPlane(), { settings: everywhere }), {
      code: 'SETTEE_WIRE_LISTEN_FAILED',
    })
    await assert.rejects(
      startControlPlane(stack, createControlPlane(), { settings: { ...remote, ...everywhere } }),
      {
        code: 'SETTEE_HTTP_TOKEN_NEEDED',
      },
    )
    const plane = await startControlPlane(stack, createControlPlane(), {
      settings: {
        ...remote,
        ...everywhere,
        'http.token': 'secret',
      },
    })
    const url = urlOf(plane).replace('0.0.0.0', '127.0.0.1')
    assert.equal((await ask(url, '/api/v1/overview')).status, 401)
    assert.equal((await ask(url, '/api/v1/overview?token=secret')).status, 200)
    assert.equal(
      plane.context.settings.values['allow-plaintext'],
      'tx=0.0.0.0/0,tx=::/0,registry=0.0.0.0/0,registry=::/0,http=0.0.0.0/0,http=::/0',
    )
  })

  test('opens no listener of a later release, and does not widen --allow-plaintext', async () => {
    await using stack = new AsyncDisposableStack()
    const withToken = { ...remote, token: 'secret' }
    await assert.rejects(
      startControlPlane(stack, createControlPlane(), {
        settings: { ...withToken, ...everywhere, 'mq.host': '0.0.0.0' },
      }),
      {
        message: /^mq would listen on 0\.0\.0\.0/,
      },
    )
    const narrow = { ...withToken, ...everywhere, 'allow-plaintext': 'tx=10.1.0.0/16' }
    await assert.rejects(startControlPlane(stack, createControlPlane(), { settings: narrow }), {
      message: /^registry would listen/,
    })
  })

  test('starts although another program uses the OTLP port', async () => {
    await using stack = new AsyncDisposableStack()
    const other = stack.adopt(createServer(), (one) => void one.close())
    // An error means that another process already uses the port, which is just as good for this
    // test.
    await once(other.listen(4318, '127.0.0.1'), 'listening').catch(() => {})
    const flags = [...argv, '--allow-remote', '--tx.host=0.0.0.0', '--log.level=off']
    const plane = stack.adopt(await createControlPlane().start({ argv: flags }), (one) =>
      one.stop(),
    )
    const { port } = new URL(plane.listeners.find(({ name }) => name === 'observe')!.address)
    assert.notEqual(port, '4318')
  })
})

test('two different tokens under the old and the new name are refused', async () => {
  await using stack = new AsyncDisposableStack()
  await assert.rejects(
    startControlPlane(stack, createControlPlane(), {
      settings: { 'http.token': 'one', token: 'other' },
    }),
    {
      code: 'SETTEE_BOOT_BAD_OPTION',
    },
  )
})
