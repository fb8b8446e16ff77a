/** Kills a real coordinator while functions run under xids that it has only reserved. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { forkNode } from '@settee/test-support/process'
import { SeataTx } from '../src/client/tx.ts'
import { BranchType } from '../src/protocol/index.ts'
import { connectClient, stockResource as resourceId } from './support/server/clients.ts'

const script = fileURLToPath(new URL('./coordinator-process.ts', import.meta.url))
const killCount = 2
const laneCount = 16

test('reserved xids and withdrawals survive kills, and no xid begins twice', async (t) => {
  const folder = createTemporaryFolder(t)
  let { child } = forkNode(t, [script, folder, '0'])
  const [address] = (await once(child, 'message')) as [string]
  const patience = { beginTimeoutMs: 120_000, requestTimeoutMs: 120_000, onWarning() {} }
  const tx = new SeataTx({ applicationId: 'shop', address, ...patience })
  t.after(() => tx.close())
  tx.resources.connect!()
  const outcomes = new Map<string, string>()
  const refusal = new Error('the business logic refuses')
  let [killedCount, unaskedCount] = [0, 0]

  async function work(): Promise<void> {
    const [xid, number] = [tx.currentXid()!, outcomes.size]
    assert.ok(!outcomes.has(xid))
    outcomes.set(xid, number % 5 === 0 ? 'rolledBack' : 'committed')
    if (number % 2 === 0) {
      const locks = { lockKeys: `item:${number}`, lockWaitMs: 0, holdsRowLocks: false }
      const branch = { xid, branchType: BranchType.AT, resourceId, ...locks }
      const branchId = await tx.resources.port.registerBranch(branch)
      await tx.resources.withdrawBranch!(xid, { branchId, resourceId })
    }
    if (number % 5 === 0) throw refusal
  }

  async function runLane(): Promise<void> {
    for (let isDone = false; !isDone; isDone = killedCount === killCount) {
      const sizeBefore = outcomes.size
      const run = tx.run({ name: 'pay', timeoutMs: 600_000 }, work)
      await Promise.resolve()
      // The function has started, and nothing has been written to a socket.
      if (outcomes.size > sizeBefore && ++unaskedCount === 400) child.kill('SIGKILL')
      await run.catch((error: unknown) => assert.equal(error, refusal))
    }
  }

  async function restart(): Promise<void> {
    while (killedCount < killCount) {
      await once(child, 'exit')
      child = forkNode(t, [script, folder, address.split(':')[1]!]).child
      await once(child, 'message')
      if (++killedCount < killCount) unaskedCount = 0
    }
  }

  await Promise.all([restart(), ...Array.from({ length: laneCount }, runLane)])
  const late = await connectClient(address, { resourceIds: resourceId })
  t.after(() => late.close())
  const check = async ([xid, outcome]: [string, string]): Promise<void> => {
    await assert.rejects(late.branch(xid, 'item:late'))
    assert.equal((await tx.status(xid)).status, outcome, xid)
  }
  await Promise.all(outcomes.entries().map(check))
  // Only a registration whose response was lost leaves a branch for phase two.
  assert.ok(new Set(late.orders).size <= killCount * laneCount)
})
