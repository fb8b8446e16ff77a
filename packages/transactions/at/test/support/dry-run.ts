/** Only a statement that recurs on its connection locks first, so tests run it once without effect. */
import type { Tx } from '@settee/tx'

/** Runs `work` in the current global transaction, or in a new one, and fails its registrations. */
export type DryRun = (work: () => PromiseLike<unknown>) => Promise<void>

export function createDryRun(tx: Tx): DryRun {
  const xids = new Set<string>()
  const { port } = tx.resources
  const register = port.registerBranch.bind(port)
  port.registerBranch = (branch) =>
    xids.has(branch.xid) ? Promise.reject(new Error('a dry run')) : register(branch)
  return (work) =>
    tx.run({ name: 'dry run' }, async () => {
      const xid = tx.currentXid()!
      xids.add(xid)
      await Promise.allSettled([work()])
      xids.delete(xid)
    })
}
