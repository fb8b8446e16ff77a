import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createMemoryJournal } from '@settee/journal/internal'
import { silentTracer, Span, type Tracer } from '@settee/kit'
import { BranchStatus, BranchType } from '../protocol/index.ts'
import { createTxServer } from '../server.ts'
import type { Resource } from './resource.ts'
import { createTx } from './tx.ts'

test('a transaction is in one trace, up to the end of its branches', async (t) => {
  const opened: string[] = []
  const tracer: Tracer = {
    open(kind, name, above) {
      const span = silentTracer.open(kind, name, above) ?? new Span('t', '0')
      opened.push(`${kind} ${span.traceId} ${span.id} ${name}`)
      return span
    },
  }
  const server = createTxServer({
    port: 0,
    journal: createMemoryJournal(),
    onFailed: assert.fail,
  })
  t.after(() => server.stop())
  await server.start()
  const tx = createTx({ applicationId: 'order', address: server.address, tracer })
  t.after(() => tx.close())
  const ended = Promise.withResolvers<void>()
  tx.resources.add({
    resourceId: 'db',
    branchType: BranchType.AT,
    async commitBranch() {
      ended.resolve()
      return BranchStatus.PhaseTwo_Committed
    },
    rollbackBranch: async () => BranchStatus.PhaseTwo_Rollbacked,
    deleteUndoLogs: async () => {},
    close: async () => {},
  })
  const branch = { branchType: BranchType.AT, resourceId: 'db', lockKeys: 'a:1', lockWaitMs: 0 }
  await tx.run({ name: 'purchase' }, async () => {
    const xid = tx.currentXid()!
    await tx.resources.port.registerBranch({ ...branch, xid, holdsRowLocks: true })
  })
  await ended.promise
  assert.deepEqual(opened, [
    'internal t 0 transaction purchase',
    'client t 0.1 tx GlobalBegin',
    'client t 0.2 tx BranchRegister',
    'client t 0.3 tx GlobalCommit',
    'consumer t 0.1 tx BranchCommit',
  ])
})

test('each attempt to end a branch is in its trace, also that of a later process', async (t) => {
  const attempts: { span: Span; outcome?: unknown; error?: unknown }[] = []
  const undone = Promise.withResolvers<void>()
  const tracer: Tracer = {
    open(kind, name, above) {
      const span = silentTracer.open(kind, name, above) ?? new Span('t', '0')
      if (name !== 'tx BranchRollback') return span
      let outcome: unknown
      span.set = (key, value) => {
        if (key === 'tx.outcome') outcome = value
      }
      span.end = (error) => {
        attempts.push({ span, outcome, error })
        if (error === undefined) undone.resolve()
      }
      return span
    },
  }
  const server = createTxServer({ port: 0, journal: createMemoryJournal(), onFailed: assert.fail })
  t.after(() => server.stop())
  await server.start()
  const branch = { branchType: BranchType.AT, resourceId: 'db' }
  function start(status: BranchStatus) {
    const tx = createTx({ applicationId: 'order', address: server.address, tracer, onWarning() {} })
    t.after(() => tx.close())
    const end: Resource['commitBranch'] = async () => status
    const rest = { deleteUndoLogs: async () => {}, close: async () => {} }
    tx.resources.add({ ...branch, ...rest, commitBranch: end, rollbackBranch: end })
    return tx
  }
  const first = start(BranchStatus.PhaseTwo_RollbackFailed_Retryable)
  const failing = first.run({ name: 'purchase' }, async () => {
    const locks = { lockKeys: 'a:1', lockWaitMs: 0, holdsRowLocks: true }
    await first.resources.port.registerBranch({ ...branch, ...locks, xid: first.currentXid()! })
    throw new Error('no money')
  })
  await assert.rejects(failing, /no money/)
  await first.close()
  start(BranchStatus.PhaseTwo_Rollbacked)
  await undone.promise
  const [failed, last] = [attempts[0]!, attempts.at(-1)!]
  assert.match(String(failed.error), /RollbackFailed_Retryable/)
  assert.deepEqual([last.span.traceId, last.outcome], ['t', 'rolledBack'])
})
