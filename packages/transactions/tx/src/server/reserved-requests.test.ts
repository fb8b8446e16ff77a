/** Reserved xids, with the real client and coordinator. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { createFileJournal, createMemoryJournal } from '@settee/journal/internal'
import { withBusinessKey } from '@settee/kit/internal'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import {
  cleanUpAll,
  startCoordinator,
  stockResource,
  type CleanUps,
} from '../../test/support/server/clients.ts'
import { createTx } from '../client/tx.ts'
import { hasExpired } from '../core/reservations.ts'
import { skipTime } from '../core/skip-time.ts'
import { markXid } from '../protocol/carried.ts'
import { BranchType, MessageType } from '../protocol/index.ts'
import { beginNotice, reservationUseMs } from '../protocol/reservation.ts'
import type { TxServerOptions } from '../server.ts'

async function start(t: TestContext, options: Partial<TxServerOptions> = {}) {
  const cleanUps: CleanUps = []
  t.after(() => cleanUpAll(cleanUps))
  const coordinator = await startCoordinator(cleanUps, options)
  const client = await coordinator.connect()
  const stock = await coordinator.connect({ applicationId: 'stock', resourceIds: stockResource })
  return { ...coordinator, cleanUps, client, stock, state: coordinator.server.state }
}

async function startBusy(t: TestContext, options: Partial<TxServerOptions> = {}) {
  const fixture = await start(t, options)
  const { server, clock, state } = fixture
  const tx = createTx({ applicationId: 'shop', address: server.address, clock })
  fixture.cleanUps.push(() => tx.close())
  const pay = <Result>(work: (xid: string) => Result | Promise<Result>) =>
    tx.run({ name: 'pay' }, () => work(tx.currentXid()!))
  const runsAhead = () => pay((xid) => !state.transactions.has(xid))
  for (let i = 0; i < 8; i++) assert.equal(await runsAhead(), false)
  return { ...fixture, tx, pay, runsAhead }
}

test('an empty transaction of a busy client is one record, until the client pauses', async (t) => {
  const { server, runsAhead, pass } = await startBusy(t)
  const { version } = server
  assert.equal(await runsAhead(), true)
  await pass(reservationUseMs)
  assert.equal(server.version, version + 1)
  assert.equal(await runsAhead(), false)
})

test('blocks are refilled in time, and their unused ids are returned', async (t) => {
  const { state, runsAhead, clock } = await startBusy(t)
  for (let i = 0; i < 100; i++) {
    clock.advance(150)
    assert.equal(await runsAhead(), true)
    assert.ok(state.reservations.blocks.length <= 2)
  }
})

test('the business key arrives with a commit, a rollback, a registration, or by itself', async (t) => {
  const { state, tx, pay } = await startBusy(t)
  tx.resources.connect!()
  const branch = { branchType: BranchType.AT, resourceId: stockResource, lockKeys: 'item:1' }
  const works: ((xid: string) => unknown)[] = [
    () => {},
    () => Promise.reject(new Error('refused')),
    (xid) =>
      tx.resources.port.registerBranch({ ...branch, xid, lockWaitMs: 0, holdsRowLocks: true }),
    (xid) => until(() => state.transactions.has(xid)),
  ]
  for (const work of works) {
    let xid = ''
    await withBusinessKey('order-1', () => pay((own) => work((xid = own)))).catch((error: Error) =>
      assert.equal(error.message, 'refused'),
    )
    assert.equal((state.transactions.get(xid) ?? state.finished(xid))!.name, 'pay [order-1]')
  }
})

test('begin and registration share a socket write, also with a business key', async (t) => {
  const { server, clock, cleanUps } = await start(t)
  const writes: Buffer[] = []
  const filterRequest = (bytes: Buffer): Buffer => (writes.push(bytes), bytes)
  const relay = await startRelay(t, Number(server.address.split(':')[1]), { filterRequest })
  const tx = createTx({ applicationId: 'shop', address: `127.0.0.1:${relay.port}`, clock })
  cleanUps.push(() => tx.close())
  tx.resources.connect!()
  async function update(): Promise<void> {
    await new Promise((resolve) => process.nextTick(resolve))
    const branch = { xid: tx.currentXid()!, branchType: BranchType.AT, resourceId: stockResource }
    await tx.resources.port.registerBranch({
      ...branch,
      lockKeys: 'item:1',
      lockWaitMs: 0,
      holdsRowLocks: true,
    })
  }
  for (let i = 0; i < 10; i++) await tx.run({ name: 'pay' }, update)
  writes.length = 0
  await tx.run({ name: 'pay' }, update)
  await withBusinessKey('order-1', () => tx.run({ name: 'pay' }, update))
  assert.equal(writes.length, 4)
})

test('a request of another process begins the transaction, once, and cannot name it', async (t) => {
  const { client, stock, state, connect } = await start(t)
  const other = await connect({ applicationId: 'other' })
  const [joined, asked, ended] = await client.reserve(3)
  await stock.branch(joined!, 'item:1')
  for (const [key, sender] of [other, client, client].entries())
    await sender.ask({
      type: MessageType.GlobalStatus,
      xid: joined!,
      extraData: `${beginNotice}purchase [${key}]`,
    })
  const { name, applicationId } = state.transactions.get(joined!)!
  assert.deepEqual([name, applicationId], ['purchase [1]', 'shop'])
  assert.equal(await other.rollback(ended!), 'Rollbacked')
  await assert.rejects(stock.branch(ended!, 'item:2'))
  assert.equal(await client.commit(ended!), 'Finished')
  for (const similar of [`x${asked}`, asked!.replace(/\d+$/, '0$&'), `${asked}.0`])
    assert.equal(await other.statusOf(similar), 'Finished')
  assert.equal(await stock.statusOf(asked!), 'Finished', 'its undo log would be an orphan')
  assert.equal(await other.statusOf(asked!), 'Begin')
  assert.deepEqual(state.reservations.blocks, [])
})

test('an xid that nobody has named within its timeout is rolled back', async (t) => {
  const { client, stock, pass } = await start(t)
  const [inTime, ...late] = await client.reserve(4, 1000)
  await pass(reservationUseMs + 1000)
  assert.equal(await client.commit(inTime!), 'Committed')
  await pass(1)
  assert.equal(await client.commit(late[0]!), 'TimeoutRollbacked')
  await assert.rejects(stock.branch(late[1]!, 'item:1'))
  for (const xid of late) assert.equal(await client.statusOf(xid), 'TimeoutRollbacked')
})

/** Restarts a coordinator that has reserved two xids with a timeout of 1 s. */
async function startRecovered(t: TestContext, followsLoss = false) {
  const dir = createTemporaryFolder(t)
  const earlier = await start(t, { journal: createFileJournal({ dir }) })
  const xids = (await earlier.client.reserve(2, 1000)) as [string, string]
  await cleanUpAll(earlier.cleanUps)
  const carryPolicy = { trustsAnonymous: () => true }
  const journal = Object.assign(createFileJournal({ dir }), { followsLoss })
  return { xids, ...(await start(t, { journal, carryPolicy })) }
}

test('a status query gives a recovered xid no outcome, because its commit may be lost', async (t) => {
  const { xids, client, stock, pass } = await startRecovered(t)
  for (const xid of xids) assert.equal(await client.statusOf(xid), 'Begin')
  assert.equal(await stock.statusOf(xids[0]), 'Finished')
  assert.equal(await client.commit(xids[1]), 'Committed')
  await pass(reservationUseMs + 1001)
  for (const asker of [client, stock]) assert.equal(await asker.statusOf(xids[0]), 'Finished')
})

test('after an accepted loss, a reserved xid is unknown, and no late request rolls it back', async (t) => {
  const { xids, client, stock, pass } = await startRecovered(t, true)
  await assert.rejects(stock.branch(xids[0], 'item:1'))
  assert.equal(await client.rollback(xids[1]), 'Finished')
  for (const xid of xids) assert.equal(await client.statusOf(xid), 'Finished')
  await pass(reservationUseMs + 1001)
  for (const xid of xids) assert.equal(await client.statusOf(xid), 'Finished')
})

test('a message gets no position in a recovered xid that has expired', async (t) => {
  const { xids, stock, pass } = await startRecovered(t)
  await pass(reservationUseMs + 1001)
  const joining = stock.branch(markXid(xids[0]), '', { branchType: BranchType.TCC })
  await assert.rejects(joining, /register this branch/)
})

test('the time that a new leader skips does not renew the reservations of a backup', async (t) => {
  const { client, state } = await start(t)
  await client.reserve(1, 1000)
  const block = state.reservations.blocks[0]!
  const skippedMs = 3_600_000
  const now = block.usableUntil + skippedMs
  skipTime(state, { kind: 'skipTime', now, skippedMs })
  assert.equal(hasExpired(block, now), true)
})

for (const options of [
  { maxBeginsPerSecond: 20 },
  { maxBeginsPerApplication: 20 },
  { limits: { maxActiveTransactions: 20 } },
]) {
  test(`only used xids count towards ${JSON.stringify(options)}`, async (t) => {
    const { client } = await start(t, options)
    const [xid] = await client.reserve(10)
    await assert.rejects(client.reserve(1))
    await client.statusOf(xid!)
    for (let i = 1; i < 20; i++) await client.begin()
    await assert.rejects(client.begin())
  })
}

test('a full disk, a long timeout and a large count refuse a reservation', async (t) => {
  const journal = createMemoryJournal()
  const { client } = await start(t, { journal })
  const [xid] = await client.reserve(1)
  await assert.rejects(client.reserve(1025))
  await assert.rejects(client.reserve(1, 2 ** 32))
  journal.setFull(true)
  await assert.rejects(client.reserve(1), /SETTEE_JOURNAL_FULL/)
  assert.equal(await client.rollback(xid!), 'Rollbacked')
})
