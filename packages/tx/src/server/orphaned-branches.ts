/**
 * Undo logs without a transaction, as resource managers tell of them. They are announced again every
 * minute by whoever has them, so they are kept in memory, and forgotten when nobody does any more.
 */
import type { OrphanedBranch } from '../api.ts'

/** Three periods of the reports, in ms. */
const forgottenAfterMs = 3 * 60_000
const maxOrphans = 1000

export type OrphanKey = Pick<OrphanedBranch, 'resourceId' | 'xid' | 'branchId'>

export class OrphanedBranches {
  readonly #known = new Map<string, { readonly orphan: OrphanedBranch; heardAt: number }>()

  add(orphan: OrphanedBranch, now: number): void {
    const key = keyOf(orphan)
    if (this.#known.size >= maxOrphans && !this.#known.has(key)) return
    this.#known.set(key, { orphan, heardAt: now })
  }

  find(key: OrphanKey): OrphanedBranch | undefined {
    return this.#known.get(keyOf(key))?.orphan
  }

  remove(orphan: OrphanKey): void {
    this.#known.delete(keyOf(orphan))
  }

  list(now: number): readonly OrphanedBranch[] {
    for (const [key, { heardAt }] of this.#known) {
      if (now - heardAt > forgottenAfterMs) this.#known.delete(key)
    }
    return [...this.#known.values()].map(({ orphan }) => orphan)
  }
}

function keyOf({ resourceId, xid, branchId }: OrphanKey): string {
  return `${resourceId} ${xid} ${branchId}`
}
