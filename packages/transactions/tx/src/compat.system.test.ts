import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { after, test, type TestContext } from 'node:test'
import type * as AtSqlite from '@settee/at/sqlite'
import { createMemoryJournal } from '@settee/journal'
import { currentContext, systemClock, systemRandom } from '@settee/kit'
import * as old from './index.ts'
import { createUndoDeletion, reportFailed, retryOnConflict } from './internal.ts'
import { BranchStatus, maxXidLength, MessageType } from './protocol/index.ts'
import * as server from '@settee/tx/server'
import { closeAll, openPeer, startServer, TestCall } from '../test/support/peers.ts'

after(closeAll)

const xid = '127.0.0.1:8091:7'

/** Collects the warnings of one test instead of printing them. */
function recordWarnings(t: TestContext): () => string {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  return () => mock.calls.map((call) => String(call.arguments[0])).join('\n')
}

async function startTx(t: TestContext) {
  const journal = createMemoryJournal()
  const coordinator = server.createTxServer({ port: 0, journal, onFailed: assert.ifError })
  await coordinator.start()
  const tx = old.createTx({ applicationId: 'shop', address: coordinator.address })
  t.after(() => tx.close().then(() => coordinator.stop()))
  return { coordinator, tx }
}

test('tx.at synchronously returns a pool whose changes are rolled back', async (t) => {
  const warnings = recordWarnings(t)
  const { coordinator, tx } = await startTx(t)
  const database = new DatabaseSync(':memory:')
  database.exec('CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)')
  // The type of the first release must fit where the current one is expected.
  const pool: AtSqlite.SqlitePool = tx.at(database, { resourceId: 'notes', maxUndoBytes: 2000 })
  const insert = (id: number, text: string) =>
    pool.query('INSERT INTO notes VALUES ($1, $2)', [id, text])

  await tx.run({ name: 'kept' }, () => insert(1, 'kept'))
  const undone = tx.run({ name: 'undone' }, () => insert(2, 'undone').then(() => assert.fail('no')))
  await assert.rejects(undone, /no/)
  const large = tx.run({ name: 'large' }, () => insert(3, 'x'.repeat(3000)))
  await assert.rejects(large, /limit is 2000/)
  assert.partialDeepStrictEqual(await pool.query('SELECT id FROM notes'), { rowCount: 1 })
  assert.equal(
    warnings(),
    'tx.at() of @settee/tx is deprecated; use at(tx, target) of @settee/at/sqlite',
  )

  const { state, schedule } = coordinator
  const { items } = server.listTransactions(state, { text: 'undone' })
  assert.partialDeepStrictEqual(items, [{ name: 'undone', state: 'rolledBack' }])
  assert.equal(server.describeTransaction(state, items[0]!.xid, schedule)!.branches.length, 1)
  const since = { committedTotal: 0, rolledBackTotal: 0 }
  assert.equal(server.countTransactions(state, 0, since).rolledBackTotal, 2)
  assert.equal(warnings().match(/use GET \/api\/v1\/tx\//g)?.length, 3)
})

test('tx.at and tx.atDriver refuse what is no database and no driver', async (t) => {
  const { tx } = await startTx(t)
  const refusal = { code: 'SETTEE_TX_BAD_OPTION', message: /takes .*pg.*mysql2/ }
  assert.throws(() => tx.at({} as never), refusal)
  assert.throws(() => tx.atDriver({} as never), refusal)
})

test('the DDL of the undo log is that of @settee/at', (t) => {
  const warnings = recordWarnings(t)
  assert.match(old.postgresUndoLogDdl(), /EXISTS undo_log \([^]*BYTEA/i)
  assert.match(old.mysqlUndoLogDdl('undo'), /EXISTS undo \([^]*LONGBLOB/i)
  assert.match(warnings(), /@settee\/at\/postgres\n.*@settee\/at\/mysql$/)
})

test('the xid travels in HTTP headers', (t) => {
  const warnings = recordWarnings(t)
  assert.deepEqual(old.injectXid({ accept: '*/*' }), { accept: '*/*' })
  const headers = old.runWithXid(xid, () => old.injectXid({ accept: '*/*' }))
  assert.deepEqual(headers, { accept: '*/*', TX_XID: xid })
  assert.equal(old.xidOf(new Headers(headers)), xid)
  assert.equal(old.xidOf({ tx_xid: [xid, 'other'] }), xid)
  assert.equal(old.xidOf({}), undefined)
  const seen: unknown[] = []
  for (const value of [xid, 'x'.repeat(maxXidLength + 1)]) {
    old.joinTransaction({ headers: { tx_xid: value } }, {}, () => seen.push(currentContext().xid))
  }
  assert.deepEqual(seen, [xid, undefined])
  assert.match(warnings(), /^injectXid.*contextHeaders.*\nxidOf.*\njoinTransaction.*httpMiddle.*$/)
})

test('the xid travels in gRPC metadata', (t) => {
  const warnings = recordWarnings(t)
  const createMetadata = () => {
    const entries = new Map<string, string>()
    const get = (key: string) => (entries.has(key) ? [entries.get(key)!] : [])
    return { get, set: (key: string, value: string) => void entries.set(key, value) }
  }
  const injected = createMetadata()
  old.injectXidIntoMetadata(injected)
  assert.equal(old.xidOfMetadata(injected), undefined)
  old.runWithXid(xid, () => old.injectXidIntoMetadata(injected))
  assert.equal(old.xidOfMetadata(injected), xid)

  const sent: unknown[] = []
  const grpc: old.GrpcModule<old.GrpcMetadata, null, null, object> = {
    InterceptingCall: class {
      constructor(_next: null, { start }: ConstructorParameters<typeof grpc.InterceptingCall>[1]) {
        start(createMetadata(), null, (one) =>
          sent.push(one.get('tx_xid'), one.get('tx_branch_type')),
        )
      }
    },
  }
  old.runWithXid(xid, () => old.createXidInterceptor(grpc)({}, () => null))
  assert.deepEqual(sent, [[xid], ['AT']])
  assert.equal(warnings().match(/use grpc(Client|Server)Interceptor/g)?.length, 3)
})

test('the internal functions of AT mode take their former arguments', async (t) => {
  const warnings = recordWarnings(t)
  const removed: unknown[] = []
  const deletion = createUndoDeletion(async (keys) => void removed.push(...keys))
  await deletion.add({ xid, branchId: 1 })
  await deletion.close()
  assert.partialDeepStrictEqual(removed, [{ xid, branchId: 1 }])

  const { tx } = await startTx(t)
  const { port } = tx.resources
  const report = t.mock.method(port, 'reportBranch')
  const limits = { lockWaitMs: 1000 }
  const environment = { resourceId: 'db', port, clock: systemClock, random: systemRandom, limits }
  assert.equal(await retryOnConflict(environment, xid, async () => ({ result: 42 })), 42)
  await reportFailed(environment, xid, 1)
  assert.equal(report.mock.calls[0]!.arguments[1].status, BranchStatus.PhaseOne_Failed)
  assert.equal(warnings().match(/of @settee\/at\/internal/g)?.length, 3)
})

test('a call knows its peer, and giveUp fails it with a timeout', async (t) => {
  const warnings = recordWarnings(t)
  const peer = await openPeer((await startServer({})).port)
  const call = new TestCall({ type: MessageType.GlobalBegin, timeoutMs: 1, transactionName: 'a' })
  peer.call(call)
  assert.equal(call.peer, peer)
  peer.giveUp(call)
  assert.equal(peer.cancel(call), false)
  await assert.rejects(call.answer, { code: 'SETTEE_WIRE_TIMEOUT' })
  assert.match(warnings(), /^SeataCall\.peer.*\nSeataPeer\.giveUp.*use cancel\(\)$/)
})
