/** Keeps transactions open inside `tx.run`, because only those take their global locks first. */
import type { Tx } from '@settee/tx'

export interface OpenTransactions {
  /** The ids of the branches that have locked first, and were not withdrawn. */
  readonly lockedFirst: ReadonlySet<unknown>
  /** The writers C and R use `tx.begin`, so that both paths meet. */
  begin(writer: string): Promise<string>
  commit(this: void, xid: string): Promise<void>
  close(): Promise<void>
}

export function trackTransactions(tx: Tx): OpenTransactions {
  const open = new Map<string, { work: PromiseWithResolvers<void>; run: Promise<void> }>()
  return {
    lockedFirst: watchBranches(tx),
    async begin(name) {
      const options = { name, timeoutMs: 600_000 }
      if (name === 'C' || name === 'R') return tx.begin(options)
      const [begun, work] = [Promise.withResolvers<string>(), Promise.withResolvers<void>()]
      const run = tx.run(options, () => {
        begun.resolve(tx.currentXid()!)
        return work.promise
      })
      run.catch(begun.reject)
      open.set(await begun.promise, { work, run })
      return begun.promise
    },
    commit(xid) {
      open.get(xid)?.work.resolve()
      return open.get(xid)?.run ?? tx.commit(xid)
    },
    async close() {
      for (const { work } of open.values()) work.reject(new Error('the seed has ended'))
      await Promise.allSettled(open.values().map(({ run }) => run))
    },
  }
}

function watchBranches({ resources }: Tx): ReadonlySet<unknown> {
  const branchIds = new Set()
  const { port, withdrawBranch } = resources
  const register = port.registerBranch.bind(port)
  port.registerBranch = async (branch) => {
    const branchId = await register(branch)
    if (!branch.holdsRowLocks && branch.statement !== undefined) branchIds.add(branchId)
    return branchId
  }
  resources.withdrawBranch = (xid, branch) => {
    branchIds.delete(branch.branchId)
    return withdrawBranch(xid, branch)
  }
  return branchIds
}
