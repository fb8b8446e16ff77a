/**
 * Compares the undo logs of a database with what the coordinator knows: one whose transaction it has
 * never heard of would stay for ever, and with it a change that perhaps should have been undone.
 * Only a person can say; the coordinator shows it to one.
 *
 * The same for prepared XA branches, which hold locks: so at once, and whatever their age.
 */
import type { Clock, Timer } from '@settee/kit'
import { encodeOrphan } from '../protocol/orphan.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../protocol/status.ts'
import type { ChangedRows } from '../api.ts'
import type { BranchPort, Resource } from './resource.ts'

/** Younger undo logs belong to what is under way, in ms. */
const leastAgeMs = 30_000
const periodMs = 60_000
/** Undo logs that are looked at each time, beside those that the coordinator knows. */
const usualUndoLogs = 100
const maxUndoLogs = 10_000

export interface OrphanWatchOptions {
  readonly clock: Clock
  readonly port: BranchPort
  readonly statusOf: (xid: string) => Promise<GlobalStatus>
}

/** Looks until the returned function is called. */
export function watchOrphans(resource: Resource, options: OrphanWatchOptions): () => void {
  const { clock, port, statusOf } = options
  if (resource.findUndoLogs === undefined) return () => {}
  const find = resource.findUndoLogs.bind(resource)
  const isXa = resource.branchType === BranchType.XA
  let timer: Timer | undefined
  let isStopped = false
  let limit = usualUndoLogs
  /** What was read once: it stays as it is until a person has decided. */
  let changes = new Map<string, ChangedRows>()

  async function look(): Promise<void> {
    const statuses = new Map<string, GlobalStatus>()
    const known = changes
    changes = new Map()
    let knownCount = 0
    for (const { xid, branchId, ageMs } of await find(isXa ? 0 : leastAgeMs, limit)) {
      const status = statuses.get(xid) ?? (await statusOf(xid))
      statuses.set(xid, status)
      if (status !== GlobalStatus.Finished) {
        knownCount++
        if (isXa) await endAsDecided(xid, branchId, status).catch(() => {})
        continue
      }
      const { resourceId, branchType } = resource
      const key = `${xid} ${branchId}`
      const changed = known.get(key) ?? (await describe(xid, branchId))
      changes.set(key, changed)
      const applicationData = encodeOrphan(ageMs, changed)
      const report = { branchId, branchType, resourceId, applicationData }
      await port.reportBranch(xid, { ...report, status: BranchStatus.PhaseOne_Done })
    }
    // They may wait for a person, as the oldest, and must not hide those behind them.
    limit = Math.min(usualUndoLogs + 2 * knownCount, maxUndoLogs)
  }

  /** Prepared after its transaction has ended, or brought back by a backup: nobody would ask. */
  async function endAsDecided(xid: string, branchId: number, status: GlobalStatus): Promise<void> {
    if (status === GlobalStatus.Committed) await resource.commitBranch(xid, branchId)
    else if (status === GlobalStatus.Rollbacked || status === GlobalStatus.TimeoutRollbacked) {
      await resource.rollbackBranch(xid, branchId)
    }
  }

  /** One that cannot be read is an orphan as well. */
  async function describe(xid: string, branchId: number): Promise<ChangedRows> {
    const nothing = { rows: [], omittedRows: 0 }
    return (await resource.describeBranch?.(xid, branchId).catch(() => nothing)) ?? nothing
  }

  function wait(delayMs = periodMs): void {
    timer = clock.after(delayMs, () => {
      // Database or coordinator away, or one that takes no such reports: the next look may do.
      void look()
        .catch(() => {})
        .finally(() => isStopped || wait())
    })
  }
  wait(isXa ? 0 : periodMs)
  return () => {
    isStopped = true
    timer?.cancel()
  }
}
