/**
 * Keeps the order of due firings, of which only some are in memory.
 *
 *     dispatcher ◄─ head, in memory ◄─ blocks ◄─ tail, in memory and held back ◄─ enqueues
 *
 * A job has one line for each priority, and a further one for each limit key with many firings. A job
 * whose options make its firings wait for each other has only one, and `activateQueued` keeps its order.
 */
import { maxBlockCount } from '../../core/blocks/block.ts'
import { activatesInOrder } from '../../core/firings.ts'
import { readLimitKey } from '../../core/permits/limit-key.ts'
import type { Block, Firing, Job } from '../../core/state.ts'
import { limitKeyHeader } from '../../protocol/limit.ts'
import type { Failures } from '../eviction/failures.ts'
import type { EvictionHost } from '../eviction/ports.ts'

const maxTailCount = 2 * maxBlockCount

/** What only the leader knows about a line. */
export class Line {
  /** The firings whose runs the dispatcher has set aside. */
  readonly held = new Set<Firing>()
  /** The lowest id that is being packed. */
  packingFrom = Infinity
  /** Whether firings are being unpacked that get their runs only now. */
  isUnpackingLate = false
  /** The firings up to this id belong to the head, even if an older one is in a block. */
  loadedUpTo = 0
  /** A firing that got its run late, and which older runs would overtake until it has started. */
  lateFiring: Firing | undefined
  /** The runs that have started since the head was last filled, and the length that it should have. */
  startCount = 0
  headCount = 0
}

export class Lines {
  readonly byJob = new Map<Job, Map<string, Line>>()
  /** The jobs with a tail that is worth packing, even while memory has room. */
  readonly crowded = new Set<Job>()
  readonly #host: EvictionHost
  readonly #failures: Failures
  /** A name is asked for often, and a new string would have to be hashed each time. */
  readonly #sharedNames: string[] = []
  readonly #ownNames = new WeakMap<Firing, string>()

  constructor(host: EvictionHost, failures: Failures) {
    this.#host = host
    this.#failures = failures
  }

  lineOf(job: Job, name: string): Line {
    return this.byJob.getOrInsert(job, new Map()).getOrInsertComputed(name, () => new Line())
  }

  /** Returns the name of the line that the firing shares with all limit keys. */
  sharedNameOf({ job, priority }: Firing): string {
    const number = priority || job.policy.priority
    return activatesInOrder(job) ? '' : (this.#sharedNames[number] ??= `${number}:`)
  }

  /** Returns the name that the line of the firing's limit key has or would have. */
  ownNameOf(firing: Firing): string {
    const { job, trace } = firing
    const shared = this.sharedNameOf(firing)
    // A job that is not declared yet may get a limit.
    const hasTurns =
      job.version === 0 ? trace.includes(limitKeyHeader) : job.policy.limit !== undefined
    if (!hasTurns || activatesInOrder(job)) return shared
    if (!this.#ownNames.get(firing)?.startsWith(shared))
      this.#ownNames.set(firing, `${shared}#${readLimitKey(trace)}`)
    return this.#ownNames.get(firing)!
  }

  nameOf(firing: Firing): string {
    const own = this.ownNameOf(firing)
    return this.byJob.get(firing.job)?.has(own) ? own : this.sharedNameOf(firing)
  }

  /** Returns the blocks to load next. One whose row is lost does not hold up the others. */
  listFirstBlocks(job: Job, name: string, limit: number): Block[] {
    const lines = this.#host.state.blocks.byJob.get(job)?.lines
    const found: Block[] = []
    for (const line of activatesInOrder(job) ? (lines?.values() ?? []) : [lines?.get(name) ?? []])
      for (let i = 0, end = found.length + limit; i < line.length && found.length < end; i++)
        if (!this.#failures.blocks.has(line[i]!)) found.push(line[i]!)
    return found.length < 2
      ? found
      : found.sort((one, other) => one.firstId - other.firstId).slice(0, limit)
  }

  /** Returns the id at which the head of the line ends. */
  findHeadEnd(job: Job, name: string): number {
    const line = this.byJob.get(job)?.get(name)
    if (line === undefined) return Infinity
    const firstId = Math.min(
      this.listFirstBlocks(job, name, 1)[0]?.firstId ?? Infinity,
      line.packingFrom,
    )
    if (activatesInOrder(job)) return firstId
    const isFenced = line.lateFiring !== undefined || line.isUnpackingLate
    const end = Math.max(isFenced ? 0 : firstId, line.loadedUpTo + 1)
    const sharedName = name.slice(0, name.indexOf(':') + 1)
    // The older firings of a limit key may still be in the shared line.
    return sharedName === name ? end : Math.min(end, this.findHeadEnd(job, sharedName))
  }

  /** Whether no older firing of its line is in a block. Otherwise it is held until {@link release}. */
  admit(firing: Firing): boolean {
    const { job, id, cause } = firing
    if (this.byJob.size === 0 || !this.byJob.has(job) || activatesInOrder(job)) return true
    if (cause === 'person' || cause === 'time') return true
    const name = this.nameOf(firing)
    const end = this.findHeadEnd(job, name)
    // A firing that the state does not have yet has the id 0.
    if (id === 0 || id < end) return id !== 0 || end === Infinity
    if (this.lineOf(job, name).held.add(firing).size % maxTailCount === 0) this.crowded.add(job)
    return false
  }

  /** Gives the dispatcher the firings that have reached the head, and forgets the lines that have ended. */
  release(job: Job, resume: (firing: Firing) => void): void {
    const { firings } = this.#host.state
    const lines = this.byJob.get(job)
    for (const [name, line] of lines ?? []) {
      const { lateFiring: late, held } = line
      if (late && (firings.get(late.id) !== late || late.runs[0]?.attempts.length !== 0))
        line.lateFiring = undefined
      const end = activatesInOrder(job) ? Infinity : this.findHeadEnd(job, name)
      for (const firing of held) {
        const isGone = firings.get(firing.id) !== firing
        if (!isGone && firing.id >= end) continue
        held.delete(firing)
        if (!isGone && this.admit(firing)) resume(firing)
      }
      if (this.#hasEnded(job, name, line)) lines!.delete(name)
    }
    if (lines?.size === 0) this.byJob.delete(job)
  }

  #hasEnded(job: Job, name: string, line: Line): boolean {
    if (line.held.size > 0 || line.lateFiring || line.packingFrom < Infinity) return false
    const stored = this.#host.state.blocks.byJob.get(job)?.lines
    return !(activatesInOrder(job) ? stored?.size : stored?.has(name))
  }
}
