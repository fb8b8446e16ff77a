/** Access rules at the coordinator's port, for clients that speak Seata's protocol. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import type { RuleFile } from '@settee/access/internal'
import { TestAccess } from '@settee/test-support/test-access'
import { createFileJournal } from '@settee/journal/internal'
import { createTemporaryFolder } from '@settee/test-support/folder'
import {
  cleanUpAll,
  startCoordinator,
  stockResource,
  type CleanUps,
  type ClientOptions,
  type TestClient,
} from '../../test/support/server/clients.ts'
import { applicationOf } from '../core/transaction.ts'
import {
  BranchStatus,
  BranchType,
  GlobalStatus,
  MessageType,
  ResultCode,
} from '../protocol/index.ts'
import { encodeOrphan } from '../protocol/orphan.ts'
import { encodeProof, proofAudience } from '../protocol/proof.ts'
import { lockHolderName } from '../protocol/transaction-name.ts'

const denied = /^(Error: )?TransactionException\[SETTEE_ACCESS_DENIED: /
const rules = {
  transactions: { purchase: { begin: ['order'] } },
  resources: { stock: { register: ['stock'] }, seat: { register: ['order', 'seats'] } },
}
const serving = { resourceIds: stockResource }

async function start(t: TestContext, file: RuleFile = rules, { isDurable = false } = {}) {
  const cleanUps: CleanUps = []
  t.after(() => cleanUpAll(cleanUps))
  const dir = isDurable ? createTemporaryFolder(t) : undefined
  const site = new TestAccess(file)
  const open = () =>
    startCoordinator(cleanUps, {
      access: () => site.access,
      ...(dir && { journal: createFileJournal({ dir }) }),
    })
  let coordinator = await open()
  return {
    site,
    server: () => coordinator.server,
    /** Every client reports the same application name. */
    connect(this: void, service: string, options: ClientOptions = {}): Promise<TestClient> {
      const access = service === 'anonymous' ? undefined : site.createToken(service).access
      return coordinator.connect({
        ...options,
        extraData: encodeProof(access?.proofFor(proofAudience)),
      })
    },
    async restart(this: void): Promise<void> {
      await cleanUpAll(cleanUps)
      coordinator = await open()
    },
  }
}

async function report(client: TestClient, xid: string, branchId: number, applicationData: string) {
  const branch = { xid, branchId, branchType: BranchType.AT, applicationData }
  const resourceId = branchId === 1 ? stockResource : 'a resource without a rule'
  const branchStatus = BranchStatus.PhaseOne_Done
  return (await client.ask({ type: MessageType.BranchReport, ...branch, resourceId, branchStatus }))
    .msg
}

test('only a listed caller may begin a transaction, under each form of its name', async (t) => {
  const { connect } = await start(t)
  const [order, other, anonymous] = await Promise.all([
    connect('order'),
    connect('other'),
    connect('anonymous'),
  ])
  const methods = ['purchase(java.lang.String, int)', 'purchase(List<? extends Item>)']
  for (const name of ['purchase', 'purchase [order [42]]', ...methods]) {
    assert.equal((await order.askBegin(60_000, name)).resultCode, ResultCode.Success)
    assert.match((await other.askBegin(60_000, name)).msg, denied)
    assert.match((await anonymous.askBegin(60_000, name)).msg, denied)
  }
  assert.equal((await anonymous.askBegin(60_000, 'refund')).resultCode, ResultCode.Success)
})

test('ending a transaction needs the right to begin it, which its starter keeps', async (t) => {
  const { connect, site } = await start(t)
  const [order, other] = [await connect('order'), await connect('other')]
  const xid = await order.begin()
  await assert.rejects(other.commit(xid), denied)
  await assert.rejects(other.rollback(xid), denied)
  const globalStatus = GlobalStatus.Committed
  const sagaReport = { type: MessageType.GlobalReport, xid, extraData: '', globalStatus } as const
  assert.match((await other.ask(sagaReport)).msg, denied)
  assert.equal(await other.statusOf(xid), 'Begin')
  site.setRules({ transactions: { '*': { begin: [] } } })
  assert.equal(await order.commit(xid), 'Committed')
  await assert.rejects(order.begin(), denied)
})

test('reserving xids needs the right to begin, which their owner keeps', async (t) => {
  const { connect, site } = await start(t)
  const [order, other] = [await connect('order'), await connect('other')]
  await assert.rejects(other.reserve(1), denied)
  const [first, second, third] = await order.reserve(3)
  await assert.rejects(other.commit(first!), denied)
  site.setRules({ transactions: { '*': { begin: [] } } })
  for (const xid of [first!, second!]) assert.equal(await order.commit(xid), 'Committed')
  assert.equal(await order.rollback(third!), 'Rollbacked')
})

test('a write may wait for a global lock without the right to begin, but not for other services', async (t) => {
  const { connect } = await start(t, { transactions: { '*': { begin: [] } } })
  const [stock, other] = [await connect('stock', serving), await connect('other', serving)]
  const { xid } = await stock.askBegin(60_000, lockHolderName)
  await stock.branch(xid, 'item:1')
  await assert.rejects(other.branch(xid, 'item:2'), denied)
  assert.equal(await stock.commit(xid), 'Committed')
})

test('a caller without the right to a resource cannot lock its rows or report its branches', async (t) => {
  const { connect, server } = await start(t)
  const [order, stock] = [await connect('order'), await connect('stock', serving)]
  const xid = await order.begin()
  const branchId = await stock.branch(xid, 'item:1', { applicationData: 'own' })
  for (const client of [await connect('other', serving), await connect('anonymous', serving)]) {
    await assert.rejects(client.branch(xid, 'item:2'), denied)
    assert.match(await report(client, xid, branchId, 'replaced'), denied)
    assert.match(
      await report(client, 'gone:1:1', 1, encodeOrphan(1, { rows: [], omittedRows: 0 })),
      denied,
    )
  }
  assert.equal(await report(stock, xid, branchId, ''), '')
  const [branch, ...others] = server().state.transactions.get(xid)!.branches
  assert.deepEqual([branch!.applicationData, applicationOf(branch!), others], ['own', 'shop', []])
  assert.deepEqual(server().orphans, [])
})

test('after a restart, phase two reaches the service whose right was withdrawn, and nobody else', async (t) => {
  const { connect, restart, site } = await start(t, rules, { isDurable: true })
  const xid = await (await connect('order')).begin()
  const branchId = await (await connect('stock', serving)).branch(xid, 'item:1')
  site.setRules({ ...rules, resources: { '*': { register: [] } } })
  await restart()
  const others = [await connect('other', serving), await connect('anonymous', serving)]
  assert.equal(await (await connect('order')).rollback(xid), 'RollbackRetrying')
  const stock = await connect('stock', serving)
  await stock.until(() => stock.orders.length > 0)
  assert.deepEqual(stock.orders, [`rollback ${branchId}`])
  assert.deepEqual(
    others.flatMap(({ orders }) => orders),
    [],
  )
})

test('a branch that an anonymous client has registered before the rule still ends', async (t) => {
  const { connect, site } = await start(t, {})
  const order = await connect('order')
  const first = await connect('anonymous', serving)
  const xid = await order.begin()
  const branchId = await first.branch(xid, 'item:1')
  await first.ask({
    type: MessageType.UnregisterRM,
    ...serving,
    version: '2.6.0',
    applicationId: 'shop',
    transactionServiceGroup: '',
    extraData: '',
  })
  site.setRules(rules)
  await connect('other', serving)
  await connect('anonymous', { ...serving, applicationId: 'reports' })
  const restarted = await connect('anonymous', serving)
  assert.equal(await order.rollback(xid), 'Rollbacked')
  assert.deepEqual(restarted.orders, [`rollback ${branchId}`])
})

test('the provider of a remote TCC action is chosen among those with the right', async (t) => {
  const { connect, site } = await start(t)
  const order = await connect('order')
  await connect('other', { applicationId: 'other', resourceIds: 'seat' })
  const seats = await connect('seats', { applicationId: 'seats', resourceIds: 'seat' })
  const applicationData = '{"actionContext":{"sys::prepare":"try"}}'
  const xid = await order.begin()
  const branchId = await order.branch(xid, '', {
    branchType: BranchType.TCC,
    resourceId: 'seat',
    applicationData,
  })
  assert.equal(await order.commit(xid), 'Committed')
  assert.deepEqual(seats.orders, [`commit ${branchId}`])
  const refused = site.traffic().filter((row) => row.refused > 0)
  assert.deepEqual(
    refused.map(({ caller, resource }) => [caller, resource]),
    [['other', 'seat']],
  )
})

for (const [resourceId, file] of [
  ['mq:shop', { topics: { orders: { send: ['order'] } } }],
  ['job:shop', { jobs: { invoice: { enqueue: ['order'] } } }],
] as const) {
  const own = { resourceIds: resourceId }
  const branch = { branchType: BranchType.TCC, resourceId, applicationData: '{}' }

  test(`no service makes another one confirm its branch of ${resourceId}`, async (t) => {
    // Neither a pattern nor a denial shares the resource.
    const resources = { '*': { register: ['*'] }, [resourceId]: { register: ['!reports'] } }
    const { connect } = await start(t, { ...file, resources })
    const [order, other] = [await connect('order', own), await connect('other')]
    const xid = await other.begin()
    const branchId = await other.branch(xid, '', branch)
    const remote = { ...branch, applicationData: '{"actionContext":{"sys::prepare":"try"}}' }
    const third = await connect('other', { applicationId: 'other' })
    await assert.rejects(third.branch(xid, '', remote), /no connected application provides/)
    assert.equal(await other.commit(xid), 'CommitRetrying')
    const restarted = await connect('other', own)
    await restarted.until(() => restarted.orders.length > 0)
    assert.deepEqual([order.orders, restarted.orders], [[], [`commit ${branchId}`]])
  })

  test(`no service changes or receives another one's branch of ${resourceId}`, async (t) => {
    const { connect, site } = await start(t, file)
    const [order, other] = [await connect('order'), await connect('other', own)]
    const xid = await order.begin()
    const branchId = await order.branch(xid, '', branch)
    assert.match(await report(other, xid, branchId, 'replaced'), denied)
    assert.equal(await order.commit(xid), 'CommitRetrying')
    assert.deepEqual(other.orders, [])
    // A rule for the resource lets a renamed service finish the work.
    site.setRules({ ...file, resources: { [resourceId]: { register: ['renamed'] } } })
    const renamed = await connect('renamed', own)
    await renamed.until(() => renamed.orders.length > 0)
    assert.deepEqual([other.orders, renamed.orders], [[], [`commit ${branchId}`]])
  })

  test(`a service that has got its identity since confirms its branch of ${resourceId}`, async (t) => {
    const { connect } = await start(t, file)
    const [anonymous, order] = [await connect('anonymous'), await connect('order', own)]
    const xid = await anonymous.begin()
    const branchId = await anonymous.branch(xid, '', branch)
    assert.equal(await anonymous.commit(xid), 'Committed')
    assert.deepEqual(order.orders, [`commit ${branchId}`])
  })
}
