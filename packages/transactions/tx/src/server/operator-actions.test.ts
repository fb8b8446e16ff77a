import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { statusOf } from '../core/coordinator.ts'
import { describeTransaction } from '../core/read-model.ts'
import { encodeSnapshot, restoreSnapshot } from '../core/snapshot.ts'
import { CoordinatorState } from '../core/state.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../protocol/index.ts'
import type { TxServerOptions } from '../server.ts'
import {
  describeFailingBranch,
  findStuckIncidents,
  listStuckBranches,
} from '../admin/stuck-branches.ts'
import {
  cleanUpAll,
  startCoordinator,
  stockResource,
  type CleanUps,
} from '../../test/support/server/clients.ts'

const cleanUps: CleanUps = []
after(() => cleanUpAll(cleanUps))

const operator = { by: 'ada', note: 'ticket 7' }
const refused = (message: RegExp) => ({ code: 'SETTEE_TX_REPAIR_REFUSED', message })
const expired = { failure: 'the hold has expired' }

async function start(options: Partial<TxServerOptions> = {}) {
  const coordinator = await startCoordinator(cleanUps, options)
  const { server } = coordinator
  const client = await coordinator.connect({ resourceIds: stockResource, applicationId: 'shop' })
  return {
    server,
    pass: (ms: number) => coordinator.pass(ms),
    client,
    /** A transaction with one branch. */
    open: async (branchType: BranchType, more = {}) => {
      const xid = await client.begin()
      const lockKeys = branchType === BranchType.AT ? 'stock:1' : ''
      const branchId = String(await client.branch(xid, lockKeys, { branchType, ...more }))
      return { xid, branchId }
    },
    incidents: (afterMs = 0) => findStuckIncidents(server.state, server.now() - afterMs),
  }
}

for (const type of ['AT', 'TCC', 'XA'] as const) {
  for (const [direction, end, hopeless] of [
    ['commit', 'Committed', BranchStatus.PhaseTwo_CommitFailed_Unretryable],
    ['rollback', 'Rollbacked', BranchStatus.PhaseTwo_RollbackFailed_Unretryable],
  ] as const) {
    test(`a ${direction} of ${type} that fails, or has stopped, is resolved and stays ${end}`, async () => {
      const { server, client, open, pass } = await start()
      for (const reaction of [expired, hopeless]) {
        const branch = await open(BranchType[type])
        const { xid } = branch
        client.react = () => reaction
        await client[direction](xid)
        while (listStuckBranches(server.state, Infinity).length === 0) await client.statusOf(xid)
        const callCount = client.orders.length
        await server.resolveBranch({ ...branch, ...operator })
        await pass(60_000)
        assert.equal(client.orders.length, callCount, 'it is not called again')
        assert.equal(server.state.locks.size, 0)
        assert.deepEqual([await client.statusOf(xid), await client[direction](xid)], [end, end])
        const { timeline, branches } = describeTransaction(server.state, xid, server.schedule)!
        const { kind, reason } = timeline.at(-2)!
        assert.deepEqual([kind, reason], ['branchResolved', 'resolved by ada: ticket 7'])
        assert.equal(branches[0]!.outcome, type === 'XA' ? 'settled by hand' : undefined)
      }
    })
  }
}

test('a branch that hangs is an incident after the stated time, also from a snapshot', async () => {
  const { server, client, open, pass, incidents } = await start()
  const { xid, branchId } = await open(BranchType.TCC)
  client.react = () => 'silence'
  const committed = client.commit(xid)
  await client.until(() => client.orders.length === 1)
  await pass(70_000)
  await committed
  assert.deepEqual(incidents(60_000), [])
  await pass(10_000)
  const [incident] = incidents(60_000)
  for (const part of [xid, branchId, stockResource, '15000 ms']) {
    assert.ok(incident!.message.includes(part), `${part} in ${incident!.message}`)
  }
  const restored = new CoordinatorState()
  restoreSnapshot(restored, encodeSnapshot(server.state))
  assert.deepEqual(findStuckIncidents(restored, server.now() - 60_000), [incident])
  await server.resolveBranch({ xid, branchId, ...operator })
  await pass(20_000)
  assert.deepEqual([incidents(), await client.statusOf(xid)], [[], 'Committed'])
})

test('many transactions at a resource that no process serves make eleven incidents', async () => {
  const { client, open, incidents } = await start()
  for (let i = 0; i < 25; i++) {
    await client.commit((await open(BranchType.TCC, { resourceId: 'old-name' })).xid)
  }
  const messages = incidents().map(({ message: text }) => text)
  assert.equal(messages.length, 11)
  assert.match(messages[0]!, /not connected: no process of "shop" serves "old-name"/)
  assert.match(messages[10]!, /^15 more transactions are stuck at "old-name"/)
})

test('resolving frees the order key; what only waits, or another branch, is refused', async () => {
  const { server, client, open } = await start()
  const ordered = { applicationData: '{"orderKey":"ada"}' }
  const [first, second] = [await open(BranchType.TCC, ordered), await open(BranchType.TCC, ordered)]
  await assert.rejects(server.retryTransaction({ ...first, ...operator }), refused(/is Begin/))
  client.react = () => expired
  for (const { xid } of [first, second]) await client.commit(xid)
  client.react = undefined
  const resolve = (order: object) => server.resolveBranch({ ...first, ...operator, ...order })
  await assert.rejects(resolve(second), refused(/only waits for/))
  await assert.rejects(resolve({ branchId: second.branchId }), refused(/waits for branch/))
  await assert.rejects(resolve({ note: ' ' }), { code: 'SETTEE_TX_BAD_OPTION' })
  await resolve({})
  while ((await client.statusOf(second.xid)) !== 'Committed');
  await assert.rejects(resolve({}), refused(/has ended already, as Committed/))
})

test('a retry calls the branch without its delay, also one that has stopped', async () => {
  const { server, client, open } = await start()
  for (const reaction of [expired, BranchStatus.PhaseTwo_CommitFailed_Unretryable]) {
    const { xid } = await open(BranchType.TCC)
    client.react = () => reaction
    await client.commit(xid)
    client.react = undefined
    await server.retryTransaction({ xid, ...operator })
    while ((await client.statusOf(xid)) !== 'Committed');
  }
})

test('a saga of Seata is resolved as a whole', async () => {
  const { server, client, open } = await start()
  const { xid } = await open(BranchType.SAGA)
  await client.rollback(xid)
  const { branchId, manualStep } = describeFailingBranch(server.state.transactions.get(xid)!, 0)!
  assert.match(manualStep, /^Compensate/)
  await server.resolveBranch({ xid, branchId, ...operator })
  assert.equal(await client.statusOf(xid), 'Rollbacked')
})

test('the outcome of a resolved transaction outlives the history, also in a snapshot', async () => {
  const limits = { maxFinishedTransactions: 1, maxRememberedEnds: 2 }
  const { server, client, open } = await start({ limits })
  const branch = await open(BranchType.XA, { resourceId: 'gone' })
  await client.commit(branch.xid)
  await server.resolveBranch({ ...branch, ...operator })
  for (let i = 0; i < 5; i++) await client.commit(await client.begin())
  const restored = new CoordinatorState(limits)
  restoreSnapshot(restored, encodeSnapshot(server.state))
  assert.equal(statusOf(restored, branch.xid), GlobalStatus.Committed)
})

test('begins are refused while too many outcomes are too young to be forgotten', async () => {
  const limits = { maxFinishedTransactions: 1, maxRememberedEnds: 1 }
  const { client } = await start({ limits, maxRemembered: 3 })
  for (let i = 0; i < 5; i++) await client.commit(await client.begin())
  await assert.rejects(client.begin(), /3 ids of the last ten minutes.*--tx\.max-remembered/)
})
