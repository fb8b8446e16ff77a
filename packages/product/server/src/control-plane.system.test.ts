import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Change, Incident, Overview, RunningApp, TimelineEntry } from '@settee/boot'
import { ask, follow, type Following } from '@settee/test-support/http-client'
import { checkValue, type AnyMethod } from '@settee/kit'
import { createRegistryClient, type RegistryClient } from '@settee/registry'
import { registryApi, type ServiceDetail, type ServiceSummary } from '@settee/registry/internal/api'
import { listenerAddressOf, startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createFileOwner } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import {
  txApi,
  type TransactionDetail,
  type TransactionOverview,
  type TransactionPage,
} from '@settee/tx/internal/api'
import { createControlPlane } from './index.ts'
import { openTestShop, type OpenPurchase, type TestShop } from '../test/support/shop.ts'

const owner = createFileOwner()

/** Sends a GET request, and validates the response against the contract. */
async function getValidated<Body>(
  url: string,
  path: string,
  { responseSchema }: AnyMethod,
): Promise<Body> {
  const answer = await ask(url, `/api/v1${path}`)
  assert.equal(answer.status, 200, answer.text)
  const checked = await checkValue(responseSchema!, answer.json(), 'answer')
  assert.equal(checked.problem, undefined)
  return answer.json<Body>()
}

describe('a control plane with transactions of every state', () => {
  let controlPlane: RunningApp
  let shop: TestShop
  let registry: RegistryClient
  let stream: Following
  let url: string
  const xids: Record<string, string> = {}
  let holder: OpenPurchase
  let waiter: OpenPurchase
  let granted: Promise<boolean>

  const get = <Body>(path: string, method: AnyMethod) => getValidated<Body>(url, path, method)
  const { transaction, transactions, overview } = txApi.methods
  const overviewOf = (): Promise<TransactionOverview> => get('/tx/overview', overview)
  const listOf = (query = ''): Promise<TransactionPage> =>
    get(`/tx/transactions${query}`, transactions)
  const detailOf = (xid: string): Promise<TransactionDetail> =>
    get(`/tx/transactions/${encodeURIComponent(xid)}`, transaction)

  before(async () => {
    controlPlane = await startControlPlane(owner, createControlPlane(), {
      onFailed: assert.ifError,
    })
    url = listenerAddressOf(controlPlane, 'http')
    // Searches use the thread of the trace store, and skip it while it is still loading.
    await until(async () => (await ask(url, '/api/v1/observe/store')).status === 200)
    shop = openTestShop(listenerAddressOf(controlPlane, 'tx'))
    registry = createRegistryClient({
      application: 'account',
      address: listenerAddressOf(controlPlane, 'registry'),
    })
    const published = registry.publish(
      'shop.AccountService:1.0@bolt',
      '127.0.0.1:12200?app_name=account&weight=100',
    )
    await published.acknowledged
    registry.subscribe('shop.AccountService:1.0@bolt', () => {})

    xids['committed'] = await shop.purchase({ name: 'first purchase' })
    xids['rolledBack'] = await shop.purchase({ failure: 'not enough money' })
    xids['failed'] = await shop.purchase({
      row: 2,
      failure: 'no such customer',
      meanwhile: () => shop.spoil('account', 2),
    })
    holder = await shop.openPurchase({ row: 3 })
    xids['active'] = holder.xid
    waiter = await shop.openPurchase({ row: 5 })
    granted = shop.waitForRow(waiter.xid, 'account', 3)
    stream = await follow(url, '/tx/overview')
    await stream.until<TransactionOverview>(
      '/tx/overview',
      ({ counts }) => counts.lockWaiterCount === 1,
    )
    xids['retrying'] = await shop.purchase({
      owner: 'stock',
      row: 4,
      failure: 'paid elsewhere',
      meanwhile: () => shop.kill('stock'),
    })
    await stream.until<TransactionOverview>('/tx/overview', ({ waits }) => waits.length === 1)
  })

  after(async () => {
    stream.close()
    registry.close()
    await waiter.finish()
    await shop.close()
    await controlPlane.stop()
  })

  test('the overview counts the transactions, and names the application that they wait for', async () => {
    const { counts, waits } = await overviewOf()
    assert.equal(counts.committedTotal, 1)
    assert.equal(counts.rolledBackTotal, 1)
    assert.equal(counts.failedCount, 1)
    assert.equal(counts.retryingCount, 1)
    assert.ok(counts.lockCount >= 2)
    const [wait] = waits
    assert.equal(wait!.target, 'stock')
    assert.equal(wait!.transactionCount, 1)
    const { listeners } = (await ask(url, '/api/v1/system/overview')).json<Overview>()
    assert.deepEqual(
      listeners.map(({ name }) => name),
      ['observe', 'config', 'registry', 'tx', 'job', 'state', 'mq', 'http'],
    )
  })

  test('an incident is listed once, with the page that resolves it', async () => {
    const incidents = (await ask(url, '/api/v1/system/incidents')).json<Incident[]>()
    assert.deepEqual(
      incidents.map(({ module, kind, page }) => [module, kind, page]),
      [['tx', 'rollbackStopped', `/transactions/${encodeURIComponent(xids['failed']!)}`]],
    )
  })

  test('services are listed, and one is shown in detail', async () => {
    const { services, service: one } = registryApi.methods
    const [service, ...others] = await get<ServiceSummary[]>('/registry/services', services)
    assert.deepEqual(others, [])
    const path = `/registry/services/${encodeURIComponent(service!.dataId)}`
    const detail = await get<ServiceDetail>(path, one)
    const [endpoint] = detail.endpoints
    assert.equal(endpoint!.address, '127.0.0.1:12200')
    assert.deepEqual(endpoint!.attributes, { app_name: 'account', weight: '100' })
    const [subscriber] = detail.subscribers
    assert.match(subscriber!.address, /^127\.0\.0\.1:\d+$/)
    assert.equal(subscriber!.pushedVersion, detail.version)
    const [interfaceName = ''] = service!.dataId.split(':')
    const answer = await ask(url, `/api/v1/registry/services/${interfaceName}`)
    const { message } = answer.json<{ error: { message: string } }>().error
    assert.equal(
      message,
      `there is no service "${interfaceName}"; did you mean "${service!.dataId}"?`,
    )
  })

  test('transactions are listed newest first, and can be filtered by every state', async () => {
    const all = await listOf()
    const order = all.items.map(({ xid }) => Number(xid.split(':').at(-1)))
    assert.deepEqual(
      order,
      order.toSorted((one, other) => other - one),
    )
    for (const state of ['committed', 'rolledBack', 'failed', 'retrying', 'active']) {
      const { items } = await listOf(`?state=${state}`)
      assert.ok(
        items.some(({ xid }) => xid === xids[state]),
        state,
      )
      assert.ok(
        items.every((item) => item.state === state),
        state,
      )
    }
  })

  test('the list is searched by xid, name and application', async () => {
    const found = async (query: string): Promise<string[]> => {
      const { items } = await listOf(`?text=${encodeURIComponent(query)}`)
      return items.map(({ xid }) => xid)
    }
    assert.deepEqual(await found('first purch'), [xids['committed']])
    assert.deepEqual(await found(xids['failed']!), [xids['failed']])
    assert.ok((await found('order')).length >= 5)
    assert.deepEqual(await found('nothing of the kind'), [])
  })

  test('pages follow one another without gap or repetition', async () => {
    const all = await listOf()
    const seen: string[] = []
    let next: string | null = ''
    while (next !== null) {
      const before: string = next === '' ? '' : `&before=${next}`
      const page: TransactionPage = await listOf(`?limit=2${before}`)
      assert.ok(page.items.length <= 2)
      seen.push(...page.items.map(({ xid }) => xid))
      next = page.next
    }
    assert.deepEqual(
      seen,
      all.items.map(({ xid }) => xid),
    )
  })

  test('a rolled back transaction shows the reason and who requested it', async () => {
    const detail = await detailOf(xids['rolledBack']!)
    const request = detail.timeline.find(({ kind }) => kind === 'rollbackRequested')
    assert.equal(request!.reason, 'not enough money')
    assert.match(request!.actor, /^order/)
    assert.equal(detail.timeline.at(-1)!.kind, 'ended')
  })

  test('a waiting transaction names the application, the branch and the next attempt', async () => {
    const detail = await detailOf(xids['retrying']!)
    assert.equal(detail.waitingTarget, 'stock')
    assert.match(detail.waitingFor!, /stock\.db/)
    const branch = detail.branches.find(({ clientId }) => clientId.startsWith('stock:'))
    assert.ok(branch!.attemptCount >= 1)
    assert.ok(detail.locks.some(({ table, key }) => table === 'items' && key === '4'))
  })

  test('a branch that waits for a row lock is counted until it gets the lock', async () => {
    assert.equal((await overviewOf()).counts.lockWaiterCount, 1)
    await holder.finish()
    assert.equal(await granted, true)
    assert.equal((await overviewOf()).counts.lockWaiterCount, 0)
    const { timeline } = await detailOf(waiter.xid)
    assert.ok(timeline.some(({ kind }) => kind === 'lockWaited'))
  })

  test('a stream follows a transaction to its end, and sends nothing for an unknown one', async () => {
    const topicOf = (xid: string): string => `/tx/transactions/${encodeURIComponent(xid)}`
    const [known, unknown] = [topicOf(xids['retrying']!), topicOf('127.0.0.1:1:1')]
    const following = await follow(url, `${known},${unknown}`)
    shop.restart('stock')
    const settled = await following.until<TransactionDetail>(
      known,
      ({ state }) => state === 'rolledBack',
    )
    assert.equal(settled.waitingTarget, null)
    assert.equal(following.count(unknown), 0)
    following.close()
  })

  test('a search by xid, name or service returns the timeline', async () => {
    const find = async (key: string): Promise<TimelineEntry[]> =>
      (await ask(url, `/api/v1/system/find?key=${encodeURIComponent(key)}`)).json()
    const timeline = await find('first purchase')
    assert.equal(timeline[0]!.kind, 'begun')
    assert.equal(timeline.at(-1)!.kind, 'ended')
    assert.deepEqual(await find(xids['committed']!), timeline)
    const [provided] = await find('shop.AccountService')
    assert.equal(provided!.message, '"account" registered as a provider')
    assert.match(provided!.subject, /^shop\.AccountService/)
  })

  test('an operator repairs a stopped rollback, which then completes and is in the change log', async () => {
    const xid = xids['failed']!
    const branch = (await detailOf(xid)).branches.find(({ isRepairable }) => isRepairable)!
    const path = `/api/v1/tx/transactions/${encodeURIComponent(xid)}/branches/${branch.branchId}/repair`
    const repair = (body: object) =>
      ask(url, path, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
      })
    const find = `/api/v1/system/find?key=${encodeURIComponent(xid)}`
    const kindsWhere = async (needsOperator: boolean): Promise<string[]> =>
      (await ask(url, find))
        .json<TimelineEntry[]>()
        .filter((entry) => entry.needsOperator === needsOperator)
        .map(({ kind }) => kind)
    assert.deepEqual(await kindsWhere(true), ['stopped'])
    assert.equal((await repair({ choice: 'later', by: 'Ada' })).status, 400)
    assert.equal((await repair({ choice: 'before' })).status, 400)
    const answer = await repair({ choice: 'before', by: 'Ada', why: 'the script ran twice' })
    assert.equal(answer.status, 200, answer.text)
    const stream = await follow(url, `/tx/transactions/${encodeURIComponent(xid)}`)
    await stream.until<TransactionDetail>(
      `/tx/transactions/${encodeURIComponent(xid)}`,
      ({ state }) => state === 'rolledBack',
    )
    stream.close()
    assert.deepEqual((await ask(url, '/api/v1/system/incidents')).json(), [])
    assert.deepEqual(await kindsWhere(true), [])
    assert.ok((await kindsWhere(false)).includes('stopped'))
    const [change] = (await ask(url, '/api/v1/system/changes')).json<Change[]>()
    assert.equal(change!.by, 'Ada')
    assert.equal(change!.why, 'the script ran twice')
    assert.equal((await repair({ choice: 'before', by: 'Ada' })).status, 409)
  })

  test('the metrics cover all of these operations', () => assertMeasured(url))

  test('an unknown transaction or service is 404 with a message', async () => {
    for (const path of [
      '/api/v1/tx/transactions/127.0.0.1:8091:7',
      '/api/v1/registry/services/none',
      '/api/v1/nothing',
      '/api/v2/overview',
    ]) {
      const answer = await ask(url, path)
      assert.equal(answer.status, 404, path)
      assert.match(answer.text, /SETTEE_HTTP_NOT_FOUND.*there is no/)
    }
  })
})

describe('a control plane that restarts on its data folder', () => {
  test('resets its counters, but keeps earlier transactions', async (t) => {
    const folder = createTemporaryFolder(t)
    const first = await startControlPlane(owner, createControlPlane(), {
      argv: ['--data', folder],
      onFailed: assert.ifError,
    })
    const shop = openTestShop(listenerAddressOf(first, 'tx'))
    const xid = await shop.purchase()
    const stream = await follow(listenerAddressOf(first, 'http'), '/tx/overview')
    await stream.until<TransactionOverview>(
      '/tx/overview',
      ({ counts }) => counts.committedTotal === 1,
    )
    const { text } = await ask(listenerAddressOf(first, 'http'), '/metrics')
    assert.match(text, /^settee_tx_committed_total 1$/m)
    for (const name of ['flush_seconds', 'batch_bytes', 'batch_records']) {
      assert.match(text, new RegExp(`^settee_journal_${name}_count [1-9]`, 'm'))
    }
    await shop.close()
    await first.stop()
    assert.equal(await stream.ended, true)

    const second = await startControlPlane(owner, createControlPlane(), {
      argv: ['--data', folder],
      onFailed: assert.ifError,
    })
    const again = await follow(listenerAddressOf(second, 'http'), '/tx/overview,/tx/transactions')
    const { items } = await again.until<TransactionPage>('/tx/transactions')
    assert.equal(items[0]!.xid.split(':').at(-1), xid.split(':').at(-1))
    const { counts, series } = await again.until<TransactionOverview>(
      '/tx/overview',
      ({ series: points }) => points.length > 0,
    )
    assert.equal(counts.committedTotal, 0)
    assert.equal(series[0]!.committedPerSecond, 0)
    await second.stop()
  })

  test('a port in use gives one error that names the flag, and nothing stays open', async () => {
    const first = await startControlPlane(owner, createControlPlane(), { onFailed: assert.ifError })
    const { port } = new URL(listenerAddressOf(first, 'http'))
    await assert.rejects(
      startControlPlane(owner, createControlPlane(), {
        argv: [`--http.port=${port}`],
        onFailed: assert.ifError,
      }),
      {
        code: 'SETTEE_WIRE_LISTEN_FAILED',
        message: /in use by another program; .* --http\.port/,
      },
    )
    await first.stop()
  })
})

async function assertMeasured(url: string): Promise<void> {
  await ask(url, '/api/v1/tx/transactions/none')
  const lines = (await ask(url, '/metrics')).text.split('\n')
  const route = 'method="GET",route="/api/v1/tx/transactions/:xid"'
  for (const series of [
    'settee_tx_begin_seconds_count{outcome="ok"}',
    'settee_tx_branch_register_seconds_count{outcome="ok"}',
    'settee_tx_lock_wait_seconds_count{outcome="ok"}',
    'settee_tx_phase_two_seconds_count{direction="commit",outcome="ok"}',
    'settee_tx_phase_two_seconds_count{direction="rollback",outcome="failed"}',
    `settee_http_request_seconds_count{${route},status="200"}`,
    `settee_http_request_seconds_count{${route},status="404"}`,
  ]) {
    const count = lines.find((line) => line.startsWith(series))?.slice(series.length)
    assert.ok(Number(count) > 0, series)
  }
}
