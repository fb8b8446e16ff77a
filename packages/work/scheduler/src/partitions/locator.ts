/**
 * Finds the partition of an id. The owner takes a new id only when every earlier owner has stopped
 * taking such ids and does not hold this one, so an id is never in two partitions.
 */
import { messageOf } from '@settee/kit/internal'
import { callName, familyCallName } from '../core/call-ids.ts'
import { roundExpiry } from '../core/kept-ids.ts'
import { IdFilter, listFingerprints } from '../core/partitions/id-filter.ts'
import { earlierOwnersOf, indexOf, ownerOf, sealedVersionOf } from '../core/partitions/layout.ts'
import { isNews, listSettled, type Settled } from '../core/partitions/messages.ts'
import { holdsId } from '../core/partitions/ownership.ts'
import type { PartitionState } from '../core/partitions/state.ts'
import { jobError, movedError } from '../errors.ts'
import { familyOf, isWorkflowJob, parseJobName } from '../protocol/job-name.ts'
import type { Scheduler } from '../server/scheduler.ts'
import type { CallPartition, ServiceHandlers } from './services.ts'

/** A filter is read again at this age, because the ids of an earlier owner become fewer. */
const filterLifetimeMs = 600_000
const filterRetryMs = 1000
const maxHops = 4
const recalledIdMs = 600_000

type Dependencies = Pick<
  Scheduler,
  'state' | 'clock' | 'writer' | 'jobFirings' | 'steadyMs' | 'hasFormatVersion'
>

export class Locator {
  readonly #scheduler: Dependencies
  readonly #call: CallPartition
  /** By earlier owner. */
  readonly #filters = new Map<number, { readonly filter: IdFilter; readonly atMs: number }>()
  readonly #nextFetchMs = new Map<number, number>()
  /** The last lookup in progress for each id, or for each gathered family. */
  readonly #lookups = new Map<string, Promise<unknown>>()

  constructor(scheduler: Dependencies, call: CallPartition) {
    this.#scheduler = scheduler
    this.#call = call
  }

  readonly services: Pick<ServiceHandlers, 'locate' | 'holds' | 'recallId' | 'listIds'> = {
    locate: ({ job, id, hops }) =>
      this.locate(job, id, async (partition) =>
        partition === this.requireLayout().index
          ? partition
          : this.#call(partition, 'locate', { job, id, hops: nextHop(hops, id) }),
      ),
    holds: ({ job, id, version }) => {
      const partition = this.requireLayout(version)
      const isHeld = holdsId(this.#scheduler.state, job, id)
      return { isHeld, settled: !isHeld && isWorkflowJob(job) ? listSettled(partition) : [] }
    },
    recallId: async ({ job, id }) => {
      const { writer, steadyMs } = this.#scheduler
      if (!(await this.#hasFiring(job, id))) return false
      const untilMs = roundExpiry(steadyMs, recalledIdMs)
      await writer.submit('keepIds', {
        ids: [{ name: callName(job, id), contentHash: 0, untilMs }],
      })
      return true
    },
    listIds: ({ owner, version }) => {
      const partition = this.requireLayout(version)
      const { layout } = partition
      const hasOwned = (slot: number): boolean => layout.tables.some((one) => one[slot] === owner)
      const { buffer } = listFingerprints(this.#scheduler.state, hasOwned)
      const fingerprints = Buffer.from(buffer).toString('base64')
      return { version: layout.version, fingerprints, settled: listSettled(partition) }
    },
  }

  /** Throws SETTEE_JOB_BUSY. */
  requireLayout(version = 1): PartitionState {
    const { partition } = this.#scheduler.state
    if (partition !== undefined && partition.layout.version >= version) return partition
    throw jobError(
      'SETTEE_JOB_BUSY',
      'a partition has not yet got the current map from partition 0',
    )
  }

  /**
   * Calls `use` with the partition that holds the id or will take it. The calls for one id, and for
   * one gathered family, keep their order.
   */
  locate<Result>(
    job: string,
    id: string,
    use: (partition: number) => Promise<Result>,
  ): Promise<Result> {
    const { layout } = this.requireLayout()
    const found = this.#find(job, id)
    if (this.#lookups.size === 0 && typeof found === 'number') return use(found)
    const family = indexOf(layout).families.get(familyOf(job))
    const key = family?.isGathered ? family.name : familyCallName(job, id)
    const previous = this.#lookups.get(key)
    if (previous === undefined && typeof found === 'number') return use(found)
    const lookup = Promise.allSettled([found, previous])
    this.#lookups.set(key, lookup)
    return lookup.then(([result]) => {
      if (this.#lookups.get(key) === lookup) this.#lookups.delete(key)
      if (result.status === 'rejected') throw result.reason
      return use(result.value)
    })
  }

  /**
   * Call this as the owner of an id, before a request that needs its firing. The firing of an ordinary
   * job can outlast the memory of its id. Returns the earlier owner that has it, or else this partition.
   */
  async findForgotten(job: string, id: string): Promise<number> {
    const { state, hasFormatVersion } = this.#scheduler
    const { layout, index } = state.partition!
    const isKnown = parseJobName(job).isDurable || holdsId(state, job, id) || !hasFormatVersion(6)
    const earlier = isKnown ? [] : earlierOwnersOf(layout, job, familyCallName(job, id))
    if (earlier.length === 0 || (await this.#hasFiring(job, id))) return index
    for (const partition of earlier)
      if (await this.#call(partition, 'recallId', { job, id })) return partition
    return index
  }

  async #hasFiring(name: string, id: string): Promise<boolean> {
    const { state, jobFirings } = this.#scheduler
    const job = state.jobs.get(name)
    return job !== undefined && (await jobFirings.find(job, id)) !== undefined
  }

  #find(job: string, id: string): number | Promise<number> {
    const { state } = this.#scheduler
    const { layout, index } = state.partition!
    if (holdsId(state, job, id)) return index
    const name = familyCallName(job, id)
    const owner = ownerOf(layout, job, name)
    if (owner !== index) return owner
    const version = sealedVersionOf(layout, job)
    // Partition 0 has no slots of others, so no filter covers a gathered family. Nor does one cover
    // a sibling, whose remembered ids do not show their slot.
    const hasFilter = index > 0 && !parseJobName(job).isSibling
    const candidates = earlierOwnersOf(layout, job, name).filter(
      (earlier) => !hasFilter || this.#filterOf(earlier, version)?.mayHold(name) !== false,
    )
    return candidates.length === 0 ? index : this.#ask(candidates, { job, id, version }, index)
  }

  async #ask(
    candidates: readonly number[],
    request: Parameters<ServiceHandlers['holds']>[0],
    self: number,
  ): Promise<number> {
    try {
      for (const partition of candidates) {
        const { isHeld, settled } = await this.#call(partition, 'holds', request)
        if (isHeld) return partition
        this.#adoptSettled(settled)
      }
      return self
    } catch (cause) {
      // The question has no effect, even if its answer was lost.
      const message = `it is not known yet whether another partition has the id "${request.id}": ${messageOf(cause)}`
      throw jobError('SETTEE_JOB_BUSY', message, { cause })
    }
  }

  /**
   * An earlier owner may have answered a message to an id and removed its receipt. A late copy of
   * that message comes here, and must have no effect. This is written before the id is taken.
   */
  #adoptSettled(settled: readonly Settled[]): void {
    const { state, writer } = this.#scheduler
    for (const one of settled) if (isNews(state.partition!, one)) writer.decide('forget', one)
  }

  #filterOf(earlier: number, version: number): IdFilter | undefined {
    const { filter, atMs = 0 } = this.#filters.get(earlier) ?? {}
    const nowMs = this.#scheduler.clock.monotonic()
    const isValid = filter !== undefined && filter.version >= version
    const isFresh = isValid && (filter.isEmpty || nowMs < atMs + filterLifetimeMs)
    if (!isFresh && nowMs >= (this.#nextFetchMs.get(earlier) ?? -Infinity))
      void this.#fetchFilter(earlier)
    return isValid ? filter : undefined
  }

  /** Reads the missing filters ahead of the first request, so that an outage after it delays nothing. */
  prefetch(): void {
    const { layout, index } = this.#scheduler.state.partition!
    const { slots, spread } = indexOf(layout)
    if (index === 0 || !slots.includes(index)) return
    const version = Math.max(0, ...Array.from(spread, (family) => sealedVersionOf(layout, family)))
    const earlier = new Set([0])
    for (const table of layout.tables.slice(0, -1))
      for (const [slot, owner] of table.entries())
        if (slots[slot] === index && owner !== index) earlier.add(owner)
    for (const partition of earlier) this.#filterOf(partition, version)
  }

  async #fetchFilter(earlier: number): Promise<void> {
    const { state, clock } = this.#scheduler
    const { index: owner, layout } = state.partition!
    this.#nextFetchMs.set(earlier, Infinity)
    try {
      const { version, fingerprints, settled } = await this.#call(earlier, 'listIds', {
        owner,
        version: layout.version,
      })
      this.#adoptSettled(settled)
      const words = new Int32Array(new Uint8Array(Buffer.from(fingerprints, 'base64')).buffer)
      this.#filters.set(earlier, { filter: new IdFilter(version, words), atMs: clock.monotonic() })
      this.#nextFetchMs.delete(earlier)
    } catch {
      // Until then, the earlier owner is asked for each id.
      this.#nextFetchMs.set(earlier, clock.monotonic() + filterRetryMs)
    }
  }
}

/** Partitions whose layouts differ for a moment could forward a request to each other for ever. */
export function nextHop(hops: number, id: string): number {
  if (hops >= maxHops) throw movedError(id)
  return hops + 1
}
