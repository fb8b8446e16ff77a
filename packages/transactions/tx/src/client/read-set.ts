/** The plain reads of a transaction in this process that the coordinator has not checked yet. */
import { remember, type Clock, type SetteeError } from '@settee/kit/internal'
import { txMessageCatalog } from '../message-catalog.ts'
import {
  anyName,
  decodeSuspects,
  encodeReads,
  maxSentReads,
  type ReadRows,
  type Suspect,
} from '../protocol/reads.ts'
import { readConflictError } from './lock-conflict.ts'

/** Times are on the monotonic clock. The rows may become fewer until the read is sent. */
export interface TrackedRead extends ReadRows {
  keys: ReadRows['keys']
  conditionColumns: ReadRows['conditionColumns']
  readonly beganMs: number
  /** Undefined while the statement is running. */
  endedMs: number | undefined
}

/** The reads of one request. */
export interface ReadBatch {
  /** Returns their present form, as a JSON object. */
  encode(): string
  /**
   * Call it with the message of a refusal.
   * @returns SETTEE_TX_LOCK_CONFLICT unless the reads are certain to have seen no change that is
   *   rolled back. The request may then be repeated.
   */
  judge(message: string): SetteeError | undefined
  /** The coordinator has accepted the reads. */
  accept(): void
}

/** With more reads, those of each table are merged. */
const maxReads = 1000
/** A merged read of more rows counts as one of the whole table. */
const maxMergedKeys = 5000
/** With more keys in one request, all reads count as reads of whole tables. */
const maxSentKeys = 20_000
/** Early checks repeat all reads, so they end when they have sent this many reads and keys. */
const maxEarlyCount = 10_000

/** When this process knew a transaction or a branch to be rolled back, by xid or branch id. */
const undoneAtMs = new Map<string, number>()
const maxUndone = 10_000

export function noteUndone(id: string | number | bigint, clock: Clock): void {
  remember(undoneAtMs, maxUndone, String(id), clock.monotonic())
}

export class ReadSet {
  readonly #xid: string
  readonly #clock: Clock
  #reads: TrackedRead[] = []
  #mergeAt = maxReads
  #earlyCount = 0

  constructor(xid: string, clock: Clock) {
    this.#xid = xid
    this.#clock = clock
  }

  add(read: TrackedRead): void {
    if (this.#reads.push(read) < this.#mergeAt) return
    const { ended = [], running = [] } = Object.groupBy(this.#reads, ({ endedMs }) =>
      endedMs === undefined ? 'running' : 'ended',
    )
    this.#reads = [...mergeByTable(ended), ...running]
    this.#mergeAt = this.#reads.length + maxReads
  }

  /**
   * Returns undefined if there is nothing to check.
   * @param use only `final` includes the reads that have not ended. Those of `early` are sent again.
   */
  batch(use: 'early' | 'ended' | 'final'): ReadBatch | undefined {
    const isEarly = use === 'early' || undefined
    if (isEarly && this.#earlyCount > maxEarlyCount) return undefined
    const isDue = (read: TrackedRead): boolean => use === 'final' || read.endedMs !== undefined
    const due = (this.#reads = this.#reads.filter(hasRows)).filter(isDue)
    if (due.length === 0) return undefined
    const reads = shorten(due)
    if (isEarly) this.#earlyCount += due.length + countKeys(due)
    let checkedAt = 0
    return {
      encode: () => {
        const nowMs = this.#clock.monotonic()
        const agoOf = ({ endedMs = nowMs }: TrackedRead): number => Math.floor(nowMs - endedMs)
        return encodeReads({
          reads: reads.map((one) => ({ ...one, endedAgoMs: agoOf(one) })),
          checkedAt,
          isEarly,
        })
      },
      judge: (message) => {
        const found = decodeSuspects(message)
        if (found === undefined) return conflictOf(this.#xid, reads[0]!, message)
        checkedAt = found.checkedAt
        const overlapping = found.suspects.find(
          (one) => this.#endOf(one) > reads[one.readIndex]!.beganMs,
        )
        if (overlapping === undefined) return undefined
        const { table } = reads[overlapping.readIndex]!
        const code = overlapping.xid === '' ? 'tx.readMaybeRolledBack' : 'tx.readTableRolledBack'
        const reason = txMessageCatalog.format(code, { table, xid: overlapping.xid })
        return conflictOf(this.#xid, reads[overlapping.readIndex]!, reason)
      },
      accept: () => {
        if (isEarly) return
        const accepted = new Set(due)
        this.#reads = this.#reads.filter((one) => !accepted.has(one))
      },
    }
  }

  /** The latest time at which the rollback can have ended. */
  #endOf({ xid, branchId, endedAgoMs }: Suspect): number {
    return Math.min(
      this.#clock.monotonic() - endedAgoMs,
      undoneAtMs.get(xid) ?? Infinity,
      undoneAtMs.get(String(branchId)) ?? Infinity,
    )
  }
}

function conflictOf(xid: string, { resourceId, table }: ReadRows, error: string): SetteeError {
  return readConflictError(xid, error, { resourceId, table, failFast: true })
}

function hasRows({ keys, conditionColumns }: ReadRows): boolean {
  return keys?.length !== 0 || conditionColumns !== undefined
}

/** Returns few enough reads for one request. They cover at least the same rows and times. */
function shorten(reads: readonly TrackedRead[]): readonly TrackedRead[] {
  let fewer = reads.length > maxSentReads ? mergeByTable(reads) : reads
  if (fewer.length > maxSentReads) {
    const all = fewer.map((one) => ({ ...one, table: anyName, keys: undefined }))
    fewer = mergeByTable(all)
  }
  return countKeys(fewer) > maxSentKeys ? fewer.map((one) => ({ ...one, keys: undefined })) : fewer
}

function countKeys(reads: readonly ReadRows[]): number {
  return reads.reduce((count, { keys }) => count + (keys?.length ?? 0), 0)
}

function tableKeyOf({ resourceId, table }: ReadRows): string {
  return `${resourceId},${table}`
}

function mergeByTable(reads: readonly TrackedRead[]): TrackedRead[] {
  return [...Map.groupBy(reads.filter(hasRows), tableKeyOf).values()].map((group) => {
    const keys = new Set(group.flatMap((one) => one.keys ?? []))
    const isWhole = keys.size > maxMergedKeys || group.some((one) => one.keys === undefined)
    const columns = group.filter((one) => one.conditionColumns !== undefined)
    const endedMs = group.reduce((last, one) => Math.max(last, one.endedMs ?? Infinity), 0)
    return {
      ...group[0]!,
      keys: isWhole ? undefined : [...keys],
      conditionColumns:
        columns.length === 0
          ? undefined
          : [...new Set(columns.flatMap((one) => one.conditionColumns!))],
      beganMs: group.reduce((first, one) => Math.min(first, one.beganMs), Infinity),
      endedMs: endedMs === Infinity ? undefined : endedMs,
    }
  })
}
