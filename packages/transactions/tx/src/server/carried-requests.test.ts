/** Commits that carry branches, with the real client and coordinator. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { test, type TestContext } from 'node:test'
import type { RuleFile } from '@settee/access/internal'
import { TestAccess } from '@settee/test-support/test-access'
import { freePort } from '@settee/databases/free-port'
import { createFileJournal, createMemoryJournal } from '@settee/journal/internal'
import { cleanUpAll, startCoordinator, type CleanUps } from '../../test/support/server/clients.ts'
import { createCarriedJoin, defineBranch } from '../client/function-branch.ts'
import { rollbackOf } from '../client/rollback-outcome.ts'
import { createTx } from '../client/tx.ts'
import { asksToCarry, encodeCarried, markXid } from '../protocol/carried.ts'
import { releaseLine } from '../protocol/client-release.ts'
import { GlobalStatus, MessageType } from '../protocol/index.ts'
import type { TxServerOptions } from '../server.ts'
import { LocalConfirms } from './local-confirms.ts'

const resourceId = 'mq:shop'

async function start(t: TestContext, options: Partial<TxServerOptions> = {}, rules: RuleFile = {}) {
  const cleanUps: CleanUps = []
  t.after(() => cleanUpAll(cleanUps))
  const policy = { trustsAnonymous: true, hasQueueFailed: false }
  /** Each confirm, with the process that has run it. */
  const confirms: string[] = []
  const localConfirms = new LocalConfirms()
  localConfirms.add('mq:', async ({ context }) => {
    if (policy.hasQueueFailed) throw new Error('the queue is stopping')
    return confirms.push(`coordinator ${(context as { id: string }).id}`) > 0
  })
  const site = new TestAccess(rules)
  const coordinator = await startCoordinator(cleanUps, {
    carryPolicy: {
      trustsAnonymous: () => policy.trustsAnonymous,
    },
    localConfirms,
    access: () => site.access,
    ...options,
  })
  const tx = createTx({ applicationId: 'shop', address: coordinator.server.address })
  cleanUps.push(() => tx.close())
  const confirm = ({ id }: { id: string }) => confirms.push(`producer ${id}`)
  const register = defineBranch(tx, { name: resourceId, confirm })
  await tx.run({ name: 'connect' }, () => register({ id: '' }))
  confirms.length = 0
  const join = createCarriedJoin(tx, resourceId)
  const send = (id: string, topic = 'orders') => join({ id }, { requiredRight: ['send', topic] })
  return { cleanUps, coordinator, policy, confirms, tx, send }
}

function commitOf(xid: string, topic = 'orders') {
  const applicationData = JSON.stringify({
    requiredRight: ['send', topic],
    actionContext: { id: 'a' },
  })
  const extraData = encodeCarried([{ position: 0, resourceId, applicationData }])
  return { type: MessageType.GlobalCommit, xid: markXid(xid), extraData } as const
}

test('a message adds no record before the commit, and needs no call of its producer', async (t) => {
  const { coordinator, confirms, tx, send } = await start(t)
  await tx.run({ name: 'pay' }, async () => {
    const { version } = coordinator.server
    await send('a')
    await new Promise(setImmediate)
    await send('b')
    assert.equal(coordinator.server.version, version)
  })
  assert.deepEqual(confirms, ['coordinator a', 'coordinator b'])
})

test('a message keeps its place among the branches if an earlier one withdraws', async (t) => {
  const { coordinator, tx, send } = await start(t)
  const stock = await coordinator.connect({ resourceIds: 'stock' })
  const xid = await tx.run({ name: 'pay' }, async () => {
    const own = tx.currentXid()!
    const first = await stock.branch(own, 'item:1', { resourceId: 'stock' })
    await send('a')
    await stock.withdraw(own, first)
    await stock.branch(own, 'item:2', { resourceId: 'stock' })
    await send('b')
    return own
  })
  const { state } = coordinator.server
  const { branches } = (state.transactions.get(xid) ?? state.finished(xid))!
  assert.deepEqual(
    branches.map((branch) => branch.resourceId),
    [resourceId, 'stock', resourceId],
  )
})

test('the producer confirms if the queue fails, or if the queue might not admit it', async (t) => {
  const { policy, confirms, tx, send } = await start(t)
  policy.hasQueueFailed = true
  await tx.run({ name: 'pay' }, () => send('a'))
  Object.assign(policy, { hasQueueFailed: false, trustsAnonymous: false })
  await tx.run({ name: 'pay' }, () => send('b'))
  assert.deepEqual(confirms, ['producer a', 'producer b'])
})

test('held branches are registered if the offer goes away before the commit', async (t) => {
  const dir = mkdtempSync(joinPath(tmpdir(), 'settee-carried-'))
  const port = await freePort()
  const first = await start(t, { port, journal: createFileJournal({ dir }) })
  const { cleanUps, coordinator, confirms, tx, send } = first
  t.after(() => rmSync(dir, { recursive: true }))
  await tx.run({ name: 'pay' }, async () => {
    await send('a')
    await send('b')
    // The next coordinator has no policy for carried branches.
    await coordinator.server.stop()
    await startCoordinator(cleanUps, { port, journal: createFileJournal({ dir }) })
  })
  await tx.run({ name: 'pay' }, () => send('c'))
  assert.deepEqual(confirms, ['producer a', 'producer b', 'producer c'])
})

test('if one carried branch is refused, nothing commits, and tx.run throws that refusal', async (t) => {
  const { confirms, tx, send } = await start(t, { limits: { maxBranchesPerTransaction: 1 } })
  const run = tx.run({ name: 'pay' }, () => Promise.all([send('a'), send('b')]))
  await assert.rejects(run, (error: Error) => {
    assert.match(error.message, /maxBranchesPerTransaction/)
    return rollbackOf(error)?.status === 'finished'
  })
  assert.deepEqual(confirms, [])
})

test('on a full disk, a transaction with a held branch rolls back', async (t) => {
  const journal = createMemoryJournal()
  const { confirms, tx, send } = await start(t, { journal })
  const run = tx.run({ name: 'pay' }, async () => {
    await send('a')
    journal.setFull(true)
  })
  await assert.rejects(run, (error: Error) => {
    assert.match(error.message, /SETTEE_JOURNAL_FULL/)
    return rollbackOf(error)?.status === 'finished'
  })
  assert.deepEqual(confirms, [])
})

test('a missing right fails the send, and also a commit that has skipped that check', async (t) => {
  const rules = { topics: { payments: { send: ['bank'] } } }
  const { coordinator, confirms, tx, send } = await start(t, {}, rules)
  await tx.run({ name: 'pay' }, async () => {
    await assert.rejects(send('a', 'payments'), { code: 'SETTEE_ACCESS_DENIED' })
    await send('b')
  })
  const client = await coordinator.connect()
  const xid = await client.begin()
  assert.match((await client.ask(commitOf(xid, 'payments'))).msg, /payments/)
  assert.equal(await client.statusOf(xid), 'Begin')
  assert.deepEqual(confirms, ['coordinator b'])
})

test('a repeated commit registers its branches once, and a malformed one changes nothing', async (t) => {
  const { coordinator, confirms } = await start(t)
  const client = await coordinator.connect()
  const xid = await client.begin()
  for (const extraData of ['', 'x,mq:shop,{}', '0,mq:shop,{}\n'.repeat(64) + '0,mq:shop,{}']) {
    assert.match((await client.ask({ ...commitOf(xid), extraData })).msg, /malformed or too long/)
  }
  const responses = await Promise.all([client.ask(commitOf(xid)), client.ask(commitOf(xid))])
  for (const response of [...responses, await client.ask(commitOf(xid))])
    assert.equal('globalStatus' in response && response.globalStatus, GlobalStatus.Committed)
  assert.deepEqual(confirms, ['coordinator a'])
})

test('only a client that has asked gets an offer', async (t) => {
  const { coordinator } = await start(t)
  const offerFor = async (extraData: string): Promise<string> =>
    (await (await coordinator.connect({ extraData })).askBegin()).extraData
  assert.equal(await offerFor(''), '')
  assert.equal(await offerFor(releaseLine + asksToCarry), 'settee:carry')
})
