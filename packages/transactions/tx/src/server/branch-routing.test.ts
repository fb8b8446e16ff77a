import assert from 'node:assert/strict'
import { afterEach, test } from 'node:test'
import { cleanUpAll, startCoordinator, type CleanUps } from '../../test/support/server/clients.ts'
import { txMessageCatalog } from '../message-catalog.ts'
import { readLocation } from '../protocol/branch-location.ts'
import { asksForConstraintLocks } from '../protocol/constraint-lock.ts'
import { BranchStatus, BranchType, MessageType } from '../protocol/index.ts'

const cleanUps: CleanUps = []
afterEach(() => cleanUpAll(cleanUps))

const stamped = { stamp: '1.x' }
const extended = { ...stamped, isExtended: true }
const placeholder = { autoCommit: true, lockWaitMs: 5 }

/** The process of "stock" is gone. "java" is a Java client and confirms; the others decline. */
const cases = [
  {
    name: 'an extended undo log never goes to a Java client',
    data: extended,
    peers: ['java'],
    calls: [],
    error: 'tx.onlyOlderClients',
  },
  {
    name: 'an extended undo log passes over a Java client',
    data: extended,
    peers: ['java', 'order'],
    calls: ['order'],
    error: 'database.other',
  },
  {
    name: 'a Java client is the last choice',
    data: stamped,
    peers: ['java', 'order'],
    calls: ['order', 'java'],
  },
  {
    name: 'a Java client does not overrule the application of the branch',
    data: stamped,
    peers: ['java', 'stock'],
    calls: ['stock'],
    error: 'database.other',
  },
  {
    name: 'all are asked strictly first',
    data: stamped,
    peers: ['order', 'stock'],
    calls: ['stock strictly', 'order strictly', 'stock', 'order'],
    error: 'database.other',
  },
  {
    name: 'without a stamp, another application needs the undo log',
    data: {},
    peers: ['order'],
    calls: ['order strictly'],
    error: 'database.other',
  },
  {
    name: 'any application ends a branch that only holds locks',
    data: placeholder,
    peers: ['order'],
    calls: ['order'],
    error: 'database.other',
  },
  {
    name: 'localhost on another machine is another database',
    data: stamped,
    ip: '10.0.0.2',
    peers: ['java'],
    calls: [],
    error: 'tx.onlyOlderClients',
  },
  {
    name: 'a named host is the same database on every machine',
    data: stamped,
    ip: '10.0.0.2',
    host: 'db',
    peers: ['java'],
    calls: ['java'],
  },
]

for (const { name, data, peers, calls, error, ip, host = 'localhost' } of cases) {
  test(name, async () => {
    const coordinator = await startCoordinator(cleanUps)
    const resourceId = `jdbc:mysql://${host}:3306/stock`
    // This connection does not serve the resource.
    const client = await coordinator.connect({ applicationId: 'stock' })
    const xid = await client.begin()
    const fields = { xid, resourceId, lockKey: 't:1', applicationData: JSON.stringify(data) }
    await client.ask({ type: MessageType.BranchRegister, branchType: BranchType.AT, ...fields })
    const branch = coordinator.server.state.transactions.get(xid)!.branches[0]!
    if (ip !== undefined) Object.assign(branch, { clientId: `stock:${ip}:1` })
    const seen: string[] = []
    for (const applicationId of peers) {
      const extraData = applicationId === 'java' ? '' : asksForConstraintLocks
      const peer = await coordinator.connect({ applicationId, resourceIds: resourceId, extraData })
      peer.react = (message) => {
        assert.ok(message.type === MessageType.BranchRollback)
        seen.push(
          applicationId + (readLocation(message.applicationData).isStrict ? ' strictly' : ''),
        )
        const failure = txMessageCatalog.format('database.other', { resourceId })
        return applicationId === 'java' ? BranchStatus.PhaseTwo_Rollbacked : { failure }
      }
    }
    await client.ask({ type: MessageType.GlobalRollback, xid, extraData: '' })
    assert.deepEqual(seen, calls)
    assert.equal(txMessageCatalog.identify(branch.lastError ?? '')?.code, error)
    assert.equal(branch.isEnded, error === undefined)
  })
}
