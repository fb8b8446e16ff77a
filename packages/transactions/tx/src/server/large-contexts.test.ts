/** Branches with a large context, with the real client and coordinator. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createFileJournal } from '@settee/journal/internal'
import { cleanUpAll, startCoordinator, type CleanUps } from '../../test/support/server/clients.ts'
import { describeFailingBranch } from '../admin/stuck-branches.ts'
import { createCarriedJoin, defineBranch } from '../client/function-branch.ts'
import { checkLargeContext } from '../client/large-context.ts'
import { tcc } from '../client/tcc.ts'
import { createTx } from '../client/tx.ts'
import { encodeSnapshot, restoreSnapshot } from '../core/snapshot.ts'
import { CoordinatorState } from '../core/state.ts'
import { runWithXid } from '../client/propagation-context.ts'
import type { TxServerOptions } from '../server.ts'

const mib = 2 ** 20

async function start(t: TestContext, options: Partial<TxServerOptions> = {}) {
  const cleanUps: CleanUps = []
  t.after(() => cleanUpAll(cleanUps))
  const { server } = await startCoordinator(cleanUps, {
    carryPolicy: { trustsAnonymous: () => false },
    ...options,
  })
  const queue = { isAway: false, sizes: [] as number[], onConfirm: (): void => {} }
  const connect = (applicationId: string) => {
    const tx = createTx({ applicationId, address: server.address })
    cleanUps.push(() => tx.close())
    const confirm = ({ text }: { text: string }): void => {
      if (queue.isAway) throw new Error('the queue is away')
      queue.sizes.push(text.length)
      queue.onConfirm()
    }
    defineBranch(tx, { name: applicationId, confirm })
    const join = createCarriedJoin(tx, applicationId)
    const send = (size: number) => join({ text: 'x'.repeat(size) }, {})
    const commit = (...sizes: number[]) =>
      tx.run({ name: 'pay' }, () => Promise.all(sizes.map(send)).then(() => tx.currentXid()!))
    return { tx, send, commit }
  }
  return { server, queue, connect, stop: () => cleanUpAll(cleanUps) }
}

function useFolder(t: TestContext): string {
  const dir = mkdtempSync(joinPath(tmpdir(), 'settee-large-'))
  t.after(() => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }))
  return dir
}

test('ten contexts of 6 MiB join at once, keep their order among small ones, and are freed', async (t) => {
  const { server, queue, connect, stop } = await start(t, {
    journal: createFileJournal({ dir: useFolder(t) }),
  })
  const sizes = [1, ...Array.from({ length: 10 }, (_, n) => 6 * mib + n), 2]
  await connect('shop').commit(...sizes)
  assert.deepEqual(queue.sizes, sizes)
  assert.equal(server.state.largeContexts.size, 0)
  assert.ok(encodeSnapshot(server.state).length < 20_000)
  await stop()
})

test('a large context that cannot be confirmed yet survives a restart and a snapshot', async (t) => {
  const dir = useFolder(t)
  const first = await start(t, { journal: createFileJournal({ dir }) })
  first.queue.isAway = true
  const xid = await first.connect('shop').commit(mib)
  const { state } = first.server
  assert.ok(describeFailingBranch(state.transactions.get(xid)!, 0)!.data.length < 65_000)
  const restored = new CoordinatorState()
  restoreSnapshot(restored, encodeSnapshot(state))
  assert.equal(restored.largeContexts.size, 1)
  assert.deepEqual([...restored.largeContexts], [...state.largeContexts])
  await first.stop()

  const second = await start(t, { journal: createFileJournal({ dir }) })
  await new Promise<void>((resolve) => {
    second.queue.onConfirm = resolve
    second.connect('shop')
  })
  assert.deepEqual(second.queue.sizes, [mib])
  await second.stop()
})

test('the budget refuses before the commit, leaves room for others, and heals', async (t) => {
  const { server, queue, connect } = await start(t, { maxContextMemoryBytes: 4 * mib })
  const [shop, mail] = [connect('shop'), connect('mail')]
  const refusal = (message: RegExp) => ({ code: 'SETTEE_TX_STORE_FAILED', message })
  await assert.rejects(shop.commit(2 * mib, 2 * mib), refusal(/"shop" .* --tx.max-context-memory/))
  assert.equal(server.state.largeContexts.size, 0)
  queue.isAway = true
  const xid = await shop.commit(2.5 * mib)
  await mail.commit(mib)
  await assert.rejects(mail.commit(mib), refusal(/the limit is 4194304/))
  queue.isAway = false
  await mail.commit(1)
  await server.resolveBranch({
    xid,
    branchId: String(server.state.transactions.get(xid)!.branches[0]!.branchId),
    by: 'ada',
    note: 'sent by hand',
  })
  await mail.commit(mib)
  assert.deepEqual(queue.sizes, [1, mib])
})

test('a context that the coordinator cannot store is refused by name', async (t) => {
  const { queue, connect } = await start(t, { hasFormat6: () => false })
  const { commit } = connect('shop')
  const refusal = (message: RegExp) => ({ code: 'SETTEE_TX_BRANCH_REFUSED', message })
  await assert.rejects(commit(1, 70_000), refusal(/needs format version 6/))
  await assert.rejects(commit(9 * mib), refusal(/the limit is 7340032/))
  assert.deepEqual(queue.sizes, [])
  const request = { xid: 'a:1:1', resourceId: 'shop', applicationData: 'x'.repeat(70_000) }
  assert.throws(
    () => checkLargeContext(request, '2.6.0; constraint-locks'),
    refusal(/this coordinator stores 64000/),
  )
})

test('the try of another process reports success without sending its large context again', async (t) => {
  const { connect } = await start(t)
  const [shop, stock] = [connect('shop'), connect('stock')]
  const sizes: number[] = []
  const reserve = tcc<{ text: string }>(stock.tx, {
    name: 'reserve',
    try() {},
    confirm: ({ text }) => sizes.push(text.length),
    cancel() {},
  })
  await shop.tx.run({ name: 'pay' }, () =>
    runWithXid(shop.tx.currentXid(), () => reserve({ text: 'x'.repeat(mib) })),
  )
  assert.deepEqual(sizes, [mib])
})
