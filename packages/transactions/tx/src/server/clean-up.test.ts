import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '@settee/test-support/until'
import { cleanUpAll, startCoordinator, type CleanUps } from '../../test/support/server/clients.ts'
import { createTx } from '../client/tx.ts'
import { BranchStatus, BranchType } from '../protocol/status.ts'

test('an application that closes first deletes the undo logs that wait for their batch', async (t) => {
  const cleanUps: CleanUps = []
  t.after(() => cleanUpAll(cleanUps))
  const { server, clock } = await startCoordinator(cleanUps)
  const tx = createTx({ applicationId: 'stock', address: server.address, clock })
  cleanUps.push(() => tx.close())
  const branch = { resourceId: 'stock', branchType: BranchType.AT }
  let deletedCount = 0
  tx.resources.add({
    ...branch,
    async commitBranch() {
      await new Promise(setImmediate)
      deletedCount++
      return BranchStatus.PhaseTwo_Committed
    },
    rollbackBranch: async () => BranchStatus.PhaseTwo_Rollbacked,
    async deleteUndoLogs() {},
    async close() {},
  })
  const locks = { lockKeys: 'stock:1', lockWaitMs: 0, holdsRowLocks: false }
  const commitTwice = async (): Promise<void> => {
    for (let i = 0; i < 2; i++) {
      await tx.run({ name: 'sell' }, () =>
        tx.resources.port.registerBranch({ xid: tx.currentXid()!, ...branch, ...locks }),
      )
    }
  }
  await commitTwice()
  await until(() => server.state.transactions.size === 0)
  clock.advance(1000)
  await commitTwice()
  assert.equal(deletedCount, 2)

  await tx.close()
  assert.equal(deletedCount, 4)
  await until(() => server.state.transactions.size === 0)
})
