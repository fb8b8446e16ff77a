/** Counts what a worker runs for the other partitions, so that all of them keep within its limits. */
import type { Member, SharedLoad } from '../core/roster.ts'
import type { SharePoll } from '../protocol/partitions.ts'
import type { Scheduler } from '../server/scheduler.ts'

/** The partitions that a node leads, by index. */
export type LedPartitions = ReadonlyMap<number, { readonly scheduler: Pick<Scheduler, 'roster'> }>

/**
 * The counts of a poll include runs that have ended since, so a start may wait although the worker
 * has room. A node that leads all partitions uses its own, current counts instead.
 */
export class ForeignLoad implements SharedLoad {
  readonly partitionCount: number
  readonly #member: Member
  readonly #reported: SharePoll['foreign']
  readonly #led: LedPartitions | undefined

  constructor(
    member: Member,
    reported: SharePoll['foreign'],
    partitionCount: number,
    led: LedPartitions | undefined,
  ) {
    this.partitionCount = partitionCount
    this.#member = member
    this.#reported = reported
    this.#led = led
  }

  get total(): number {
    return (
      this.#sumLocally((one) => one.runs.size - one.decisionTokens.size) ?? this.#reported.total
    )
  }

  countOf(handler: string): number {
    return (
      this.#sumLocally((one) => one.counts.get(handler) ?? 0) ??
      this.#reported.handlers.find(({ name }) => name === handler)?.count ??
      0
    )
  }

  #sumLocally(count: (member: Member) => number): number | undefined {
    if (this.#led?.size !== this.partitionCount) return undefined
    let sum = 0
    for (const { scheduler } of this.#led.values()) {
      const other = scheduler.roster.members.get(this.#member.id)
      if (other !== undefined && other !== this.#member) sum += count(other)
    }
    return sum
  }
}
