/**
 * Tests the XA protocol for each response of the database and the coordinator, including those that
 * need an operator.
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createManualClock, type SetteeError } from '@settee/kit'
import { BranchStatus, nameOf } from '@settee/tx/internal/protocol'
import { txError, type BranchPort } from '@settee/tx/internal/resource'
import type { Ending, XaDatabase } from './database.ts'
import { createAlias } from './identifier.ts'
import { alreadyRolledBackError, XaResource } from './resource.ts'

const ours = '{"reportsPhaseOne":true}'
const branch = { xid: 'x', branchId: 1 }
const codeOf = ({ code }: SetteeError): string => code.replace('SETTEE_TX_', '')

function open(answers: Partial<XaDatabase> = {}, refusal?: Error) {
  const did: string[] = []
  const clock = createManualClock()
  const port: BranchPort = {
    registerBranch: async () => 1,
    isLockable: async () => true,
    async reportBranch(_, { status }) {
      did.push(nameOf(BranchStatus, status).replace('PhaseOne_', ''))
      if (refusal) throw refusal
    },
  }
  const database = {
    end: async (_, ending) => did.push(ending) > 0,
    claim: async (_, ending) => void did.push(`claim ${ending}`),
    close: async () => void did.push('close'),
    ...answers,
  } as XaDatabase
  const holdCommit = () => () => void did.push('release')
  const resource = new XaResource(database, {
    resourceId: 'db',
    port,
    clock,
    holdCommit,
    proofDays: 7,
    isFinished: async (xid) => xid !== 'open',
  })
  const phaseOne = async (prepare: () => Promise<boolean>): Promise<string> => {
    const work = { prepare, discard: async () => void did.push('discard') }
    await resource
      .prepare(await resource.register('x'), work)
      .catch((error: SetteeError) => did.push(codeOf(error)))
    return did.join()
  }
  return { resource, did, clock, phaseOne, port }
}

it('phase one allows the commit only after its report, and leaves a failure to the rollback', async () => {
  const [refused, lost] = [
    alreadyRolledBackError(branch, undefined),
    txError('SETTEE_TX_STORE_FAILED', 'lost'),
  ]
  const [prepares, reads, fails] = [
    async () => true,
    async () => false,
    () => Promise.reject(refused),
  ]
  assert.equal(await open().phaseOne(prepares), 'Done,release')
  assert.equal(await open().phaseOne(reads), 'discard,RDONLY,release')
  assert.equal(await open({}, lost).phaseOne(reads), 'discard,RDONLY')
  assert.equal(await open().phaseOne(fails), 'discard,BRANCH_REFUSED')
  assert.equal(await open({}, lost).phaseOne(prepares), 'Done,BRANCH_UNCONFIRMED')
  assert.equal(await open({}, refused).phaseOne(prepares), 'Done,rolled back,BRANCH_REFUSED')
  await assert.rejects(open().resource.register('x'.repeat(65)), {
    code: 'SETTEE_TX_XA_UNAVAILABLE',
  })
})

it('"not found" is answered from the row, and never guessed', async () => {
  const ask = async (data: string | undefined, row: Ending | undefined, isHeld = false) => {
    const { resource } = open({
      end: async () => false,
      claim: async () => row,
      read: async () => row,
      isPrepared: async () => isHeld,
    })
    const answers = [
      resource.commitBranch('x', 1, data),
      resource.rollbackBranch('x', 1, undefined, data),
    ]
    const results = answers.map((one) =>
      one.then(
        (status) => nameOf(BranchStatus, status),
        (error: SetteeError) => `${codeOf(error)} ${error.message}`,
      ),
    )
    return (await Promise.all(results)).join('\n')
  }
  for (const data of [ours, undefined]) {
    assert.match(
      await ask(data, 'committed'),
      /_Committed\nHEURISTIC .*branch 1 of x.*it was committed/,
    )
    assert.match(
      await ask(data, 'rolled back'),
      /^HEURISTIC .*no proof row.*\nPhaseTwo_Rollbacked$/,
    )
    assert.match(
      await ask(data, undefined, data !== ours),
      /^(DATABASE_UNAVAILABLE .*still holds.*\n?){2}$/,
    )
  }
  assert.match(
    await ask(undefined, undefined),
    /^HEURISTIC .*writes no proof.*\n.*XAER_NOTA_Retryable$/,
  )
})

it('a branch of Java gets its row when it has ended', async () => {
  const { resource, did } = open()
  await resource.commitBranch('x', 1)
  assert.deepEqual(did, ['committed', 'claim committed'])
})

it('phase two waits up to a second for a PREPARE of its own process', async () => {
  const { resource, did, clock } = open()
  void resource.prepare(branch, { prepare: () => new Promise(() => {}), discard: async () => {} })
  void resource.rollbackBranch('x', 1, undefined, ours)
  for (const [ms, wanted] of [
    [999, ''],
    [1, 'rolled back'],
  ] as const) {
    clock.advance(ms)
    await new Promise(setImmediate)
    assert.equal(did.join(), wanted)
  }
})

it('prepared branches of this coordinator are listed, the oldest first', async () => {
  const all = [
    { ...branch, branchId: 2n ** 60n, ageMs: 9 },
    ...[2, 1, 3].map((ageMs) => ({ ...branch, ageMs })),
  ]
  const { resource } = open({ listPrepared: async () => all })
  assert.deepEqual(await resource.findUndoLogs(2, 9), [all[3], all[1]])
  assert.deepEqual(await resource.findUndoLogs(0, 1), [all[3]])
})

it('old rows are deleted in batches every ten minutes, until it is closed', async () => {
  const { resource, did, clock } = open({
    async listExpired(days, length, offset) {
      const name = (i: number): string => `xa ${i === 0 ? 'open' : 'done'} ${i}`
      const isFirst = did.push(`${days} ${length} ${offset}`) === 1
      return isFirst ? Array.from({ length }, (_, i) => ({ id: String(i), name: name(i) })) : []
    },
    forget: async (ids) => assert.deepEqual([ids.length, ids[0]], [999, '1']),
  })
  const countAfter = async (ms: number): Promise<number> => {
    clock.advance(ms)
    await new Promise(setImmediate)
    return did.length
  }
  await Promise.all([resource.register('x'), resource.register('y')])
  assert.deepEqual(
    [await countAfter(599_999), await countAfter(1), await countAfter(600_000)],
    [0, 2, 3],
  )
  await resource.close()
  await resource.deleteUndoLogs(1)
  assert.deepEqual(did, ['7 1000 0', '7 1000 1', '7 1000 0', 'close'])
})

it('a deletion request keeps proof rows for proofDays, and a close during a sweep ends all sweeps', async () => {
  const asked: number[] = []
  const { promise, resolve } = Promise.withResolvers<never[]>()
  const { resource, clock } = open({ listExpired: (days) => (asked.push(days), promise) })
  await resource.register('x')
  const reminded = Promise.all([resource.deleteUndoLogs(1), resource.deleteUndoLogs(30)])
  clock.advance(600_000)
  await resource.close()
  resolve([])
  await reminded
  await new Promise(setImmediate)
  assert.deepEqual([asked, clock.pendingCount], [[7, 30, 7], 0])
  await open().resource.close()
})

it('an alias reaches phase two through the coordinator, and an invalid one is ignored', async () => {
  const ended: unknown[] = []
  const { resource, port } = open({ end: async (one) => ended.push(one) > 0 })
  const reported: unknown[] = []
  port.registerBranch = async ({ actionContext, holdsRowLocks }) =>
    reported.push([actionContext, holdsRowLocks])
  const alias = createAlias()
  assert.deepEqual(await resource.register('x', alias), { ...branch, alias })
  assert.deepEqual(await resource.register('x'), { ...branch, branchId: 2 })
  assert.deepEqual(reported, [
    [{ alias }, false],
    [undefined, false],
  ])
  for (const one of [alias, "'; DROP"]) {
    await resource.commitBranch('x', 1, JSON.stringify({ alias: one, reportsPhaseOne: true }))
  }
  assert.deepEqual(ended, [{ ...branch, alias }, branch])
})

it('a database holds a branch that is prepared there, or that has left its row', async () => {
  const holds = (isPrepared: boolean, row?: Ending) => {
    const { resource } = open({
      isPrepared: async ({ xid, branchId }) => isPrepared && xid === 'x' && branchId === 1,
      read: async () => row,
    })
    return resource.holdsBranch('x', 1)
  }
  assert.equal(await holds(true), true)
  assert.equal(await holds(false, 'committed'), true)
  assert.equal(await holds(false), false)
})
