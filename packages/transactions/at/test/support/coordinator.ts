/**
 * A coordinator in memory for tests of resources: branches, and global locks that are waited for.
 * It follows the rules of the real one and knows no protocol.
 */
import { callWithContext } from '@settee/kit'
import type { Long } from '@settee/wire/internal'
import { txError } from '@settee/tx/internal/resource'
import { parseConstraintTable, parseLockKeys } from '@settee/tx/internal/resource'
import { BranchStatus } from '@settee/tx/internal/resource'
import type { BranchPort, BranchRegistration, Resource } from '@settee/tx/internal/resource'

interface Branch {
  readonly branchId: Long
  readonly resourceId: string
}

export class MemoryCoordinator implements BranchPort {
  readonly registrations: BranchRegistration[] = []
  readonly reports: {
    readonly branchId: Long
    readonly status: BranchStatus
    readonly applicationData: string
  }[] = []
  /** Runs before a registration is processed. */
  beforeRegister: (registration: BranchRegistration) => Promise<void> | void = () => {}
  /** Called when a client asks whether locks are free. */
  onLockQuery: () => void = () => {}
  readonly #resources = new Map<string, Resource>()
  readonly #branches = new Map<string, Branch[]>()
  readonly #holders = new Map<string, Set<string>>()
  readonly #waiters = new Set<() => void>()
  readonly #rollingBack = new Set<string>()
  #lastId = 0

  add(resource: Resource): void {
    this.#resources.set(resource.resourceId, resource)
  }

  /** Forgets all transactions, as if they had never been. */
  clear(): void {
    this.#branches.clear()
    this.#holders.clear()
  }

  get lockCount(): number {
    return this.#holders.size
  }

  /** How many registrations wait for a lock. */
  get waitingCount(): number {
    return this.#waiters.size
  }

  begin(): string {
    const xid = `127.0.0.1:8091:${++this.#lastId}`
    this.#branches.set(xid, [])
    return xid
  }

  /** Runs `work` in a new global transaction that stays open. */
  async run<Result>(work: () => Promise<Result>): Promise<{ xid: string; result: Result }> {
    const xid = this.begin()
    return { xid, result: await this.within(xid, work) }
  }

  within<Result>(xid: string, work: () => Result): Result {
    return callWithContext({ xid }, work)
  }

  branchesOf(xid: string): readonly Branch[] {
    return this.#branches.get(xid) ?? []
  }

  async registerBranch(registration: BranchRegistration): Promise<Long> {
    await this.beforeRegister(registration)
    const { xid, resourceId, lockKeys, lockWaitMs } = registration
    const deadlineMs = performance.now() + lockWaitMs
    for (;;) {
      const branches = this.#branches.get(xid)
      if (branches === undefined) {
        throw txError('SETTEE_TX_BRANCH_REFUSED', `${xid} is unknown or ending`)
      }
      const holders = this.#holdersOf(xid, resourceId, lockKeys)
      if (holders.length === 0) {
        for (const { key, use } of locksOf(resourceId, lockKeys)) {
          if (use !== 'await') this.#holders.set(key, new Set(this.#holders.get(key)).add(xid))
        }
        this.registrations.push(registration)
        // Beyond 2^53, as real ones are.
        const branchId = 2n ** 60n + BigInt(++this.#lastId)
        branches.push({ branchId, resourceId })
        return branchId
      }
      const failsFast =
        registration.holdsRowLocks && holders.some((one) => this.#rollingBack.has(one))
      const leftMs = deadlineMs - performance.now()
      if (failsFast || leftMs <= 0) {
        throw txError('SETTEE_TX_LOCK_CONFLICT', `${lockKeys} is held by ${holders[0]}`)
      }
      await this.#unlocked(leftMs)
    }
  }

  async reportBranch(
    xid: string,
    {
      branchId,
      status,
      applicationData = '',
    }: { branchId: Long; status: BranchStatus; applicationData?: string },
  ): Promise<void> {
    this.reports.push({ branchId, status, applicationData })
    if (status !== BranchStatus.PhaseOne_Failed) return
    const branches = this.#branches.get(xid)
    if (branches === undefined) return
    const left = branches.filter((branch) => branch.branchId !== branchId)
    this.#branches.set(xid, left)
  }

  async isLockable(xid: string, resourceId: string, lockKeys: string): Promise<boolean> {
    this.onLockQuery()
    return this.#holdersOf(xid, resourceId, lockKeys).length === 0
  }

  async commit(xid: string): Promise<BranchStatus[]> {
    const branches = this.#end(xid)
    this.#unlock(xid)
    const statuses: BranchStatus[] = []
    for (const { resourceId, branchId } of branches) {
      statuses.push(await this.#resources.get(resourceId)!.commitBranch(xid, branchId))
    }
    return statuses
  }

  async rollback(xid: string): Promise<BranchStatus[]> {
    const branches = this.#end(xid)
    this.#rollingBack.add(xid)
    for (const wake of this.#waiters) wake()
    const statuses: BranchStatus[] = []
    for (const { resourceId, branchId } of branches.toReversed()) {
      statuses.push(await this.#resources.get(resourceId)!.rollbackBranch(xid, branchId))
    }
    this.#unlock(xid)
    return statuses
  }

  #end(xid: string): Branch[] {
    const branches = this.#branches.get(xid) ?? []
    this.#branches.delete(xid)
    return branches
  }

  #holdersOf(xid: string, resourceId: string, lockKeys: string): string[] {
    return locksOf(resourceId, lockKeys)
      .flatMap(({ key, use }) => (use === 'hold' ? [] : [...(this.#holders.get(key) ?? [])]))
      .filter((holder) => holder !== xid)
  }

  #unlock(xid: string): void {
    for (const [key, holders] of this.#holders) {
      if (holders.delete(xid) && holders.size === 0) this.#holders.delete(key)
    }
    this.#rollingBack.delete(xid)
    for (const wake of this.#waiters) wake()
  }

  async #unlocked(limitMs: number): Promise<void> {
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        clearTimeout(timer)
        this.#waiters.delete(wake)
        resolve()
      }
      const timer = setTimeout(wake, limitMs)
      this.#waiters.add(wake)
    })
  }
}

function locksOf(resourceId: string, lockKeys: string): { key: string; use: string }[] {
  return parseLockKeys(lockKeys).flatMap(({ table, keys }) => {
    const lock = parseConstraintTable(table)
    const use = lock?.use ?? 'exclusive'
    const name = use === 'exclusive' ? table : `,${lock!.name}`
    return keys.map((key) => ({ key: `${resourceId}^^^${name}^^^${key}`, use }))
  })
}
