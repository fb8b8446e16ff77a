/** Chooses the firings that move into blocks. */
import { isLineKind, type BlockKind } from '../../core/blocks/block.ts'
import { sizeOfOutcome } from '../../core/blocks/outcomes.ts'
import { activatesInOrder } from '../../core/firings.ts'
import { failureOf } from '../../core/follow-ups.ts'
import type { Firing, Job } from '../../core/state.ts'
import type { EvictionHost, EvictionPorts } from '../eviction/ports.ts'
import { timeOf } from './block-rows.ts'
import type { Lines } from './lines.ts'

/** Firings that may share a block, in the order in which they are needed. */
export interface Group {
  readonly job: Job
  readonly kind: BlockKind
  readonly line: string
  readonly firings: readonly Firing[]
  /** Replaces the times of the firings. */
  readonly at?: number | undefined
}

/** How much of a line stays in memory. */
export interface Head {
  readonly count: number
  readonly sizeBytes: number
}

/** A limit key gets a line of its own with this many firings, unless the job has too many lines. */
export const minKeyCount = 8
const maxLines = 1000
/** This many dead or unreadable firings of a job stay in memory, for its incident and its pages. */
const maxSampleCount = 100

export function sizeOfFiring(firing: Firing): number {
  let size = sizeOfOutcome(firing) + firing.trace.length + firing.key.length + 100
  for (const result of firing.results) size += result.length
  return size
}

/** All lines share a part of the memory. */
export function sizeHead({ host, tuning }: EvictionPorts, lineCount: number): Head {
  const { maxOpen, maxOpenBytes } = host.limits
  const count = Math.min(Math.ceil(maxOpen / 32 / lineCount), tuning.maxWokenCount)
  return { count, sizeBytes: maxOpenBytes / 16 / lineCount }
}

/** Whether the firing is due and needs only a worker or its turn. */
export function isInLine(host: EvictionHost, firing: Firing): boolean {
  const { phase, cause, runs } = firing
  if (cause === 'person' || cause === 'time' || isUnreadable(host, firing)) return false
  return (
    phase === 'queued' || (phase === 'active' && runs.length === 1 && runs[0]!.phase === 'ready')
  )
}

function isUnreadable({ dispatcher }: EvictionHost, { runs }: Firing): boolean {
  const { unreadableRuns } = dispatcher.stuckFirings
  return unreadableRuns.size > 0 && runs.length === 1 && unreadableRuns.has(runs[0]!)
}

export function isServed({ roster }: EvictionHost, job: Job): boolean {
  return !job.isPaused && job.version > 0 && roster.workersOf(job).length > 0
}

export class Candidates {
  readonly #ports: EvictionPorts
  readonly #lines: Lines

  constructor(ports: EvictionPorts, lines: Lines) {
    this.#ports = ports
    this.#lines = lines
  }

  /**
   * Returns the job's open firings that are not needed soon.
   * @param lastId leaves the newer ones, except behind an older one in a line, which they would overtake.
   */
  list(job: Job, head: Head, lastId: number, mayPack: (firing: Firing) => boolean): Group[] {
    const byKind = Map.groupBy(job.backlog?.firings ?? [], this.#kindOf)
    const { host } = this.#ports
    const groups: Group[] = []
    const add = (kind: BlockKind, line: string, all: readonly Firing[]): void => {
      const firings = all.filter((one) => (one.id <= lastId || isLineKind(kind)) && mayPack(one))
      groups.push({
        job,
        kind,
        line,
        firings,
        at: kind === 'unreadable' ? host.steadyMs : undefined,
      })
    }
    for (const kind of ['deferred', 'retrying'] as const) {
      const firings = byKind.get(kind) ?? []
      add(
        kind,
        '',
        firings.sort((one, other) => timeOf(one, kind) - timeOf(other, kind)),
      )
    }
    const sample = { ...head, count: Math.min(head.count, maxSampleCount) }
    for (const kind of ['dead', 'unreadable'] as const) {
      const firings = byKind.get(kind)?.sort(byId) ?? []
      add(kind, '', firings.slice(Math.max(countFitting(firings, sample), 1)))
    }
    const waiting = [...(byKind.get('queued') ?? []), ...(byKind.get('ready') ?? [])].sort(byId)
    const minCount = Number(isServed(host, job))
    for (const [name, firings] of this.#groupByLine(job, waiting)) {
      const end = this.#lines.findHeadEnd(job, name)
      const count = Math.max(head.count, this.#lines.byJob.get(job)?.get(name)?.headCount ?? 0)
      const inHead = firings.filter(({ id }) => id < end)
      const keptCount = Math.max(countFitting(inHead, { ...head, count }), minCount)
      const rest = firings.slice(Math.min(keptCount, inHead.length))
      if ((rest[0]?.id ?? Infinity) > lastId) continue
      // A block never has both the end of the head and the tail, between which the others belong.
      for (const part of Map.groupBy(rest, ({ id }) => id < end).values())
        for (const [kind, ones] of Map.groupBy(part, this.#kindOf)) add(kind!, name, ones)
    }
    return groups.filter(({ firings }) => firings.length > 0)
  }

  readonly #kindOf = (firing: Firing): BlockKind | undefined => {
    const { host, tuning } = this.#ports
    const { phase, runs, job, cause, stop } = firing
    if (phase === 'dead') return phase
    // A cancellation of the waiting firings takes whole blocks, and must leave these calls.
    if (failureOf(firing) !== undefined) return undefined
    if (phase === 'deferred')
      return firing.scheduledAt >= host.now + tuning.minWaitMs ? phase : undefined
    // The count of the active firings of such a job decides what else may start.
    if (stop !== '' || (phase === 'active' && activatesInOrder(job))) return undefined
    if (job.policy.overlap === 'replace' || cause === 'time') return undefined
    if (isInLine(host, firing)) return phase === 'queued' ? phase : 'ready'
    if (isUnreadable(host, firing)) return 'unreadable'
    const isPausing = runs.length === 1 && runs[0]!.phase === 'waiting'
    return isPausing && runs[0]!.dueMs >= host.steadyMs + tuning.minWaitMs ? 'retrying' : undefined
  }

  #groupByLine(job: Job, waiting: readonly Firing[]): Map<string, Firing[]> {
    const lines = this.#lines
    const known = lines.byJob.get(job)
    const byKey = Map.groupBy(waiting, (firing) => lines.ownNameOf(firing))
    const largest = [...byKey].sort(([, one], [, other]) => other.length - one.length)
    const added = largest
      .filter(([name, { length }]) => length >= minKeyCount && !known?.has(name))
      .slice(0, Math.max(maxLines - (known?.size ?? 0), 0))
    const names = new Set([...(known?.keys() ?? []), ...added.map(([name]) => name)])
    return Map.groupBy(waiting, (firing) => {
      const own = lines.ownNameOf(firing)
      return names.has(own) ? own : lines.sharedNameOf(firing)
    })
  }
}

function countFitting(firings: readonly Firing[], head: Head): number {
  let sizeBytes = 0
  const index = firings.findIndex(
    (firing, i) => i >= head.count || (sizeBytes += sizeOfFiring(firing)) > head.sizeBytes,
  )
  return index < 0 ? firings.length : index
}

function byId(one: Firing, other: Firing): number {
  return one.id - other.id
}
