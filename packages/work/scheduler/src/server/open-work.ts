/** Counts and lists the open firings of a job, both resident and evicted ones. */
import { dueAtOf } from '../core/memory.ts'
import type { Firing, FiringPhase, Job } from '../core/state.ts'

export interface OpenItem {
  readonly id: number
  /** Empty if the firing is evicted and its row cannot be read. */
  readonly key: string
  readonly scheduledAt: number
  /** When a deferred firing is due. */
  readonly wakeAt: number
  readonly phase: FiringPhase
  readonly summary: string
  /** @format */
  readonly trouble: string
  /** Set if the firing is resident. Read its history only with `Durables.readHistory`. */
  readonly firing?: Firing
}

export interface PageQuery {
  /** Only firings with a greater id are listed. Default 0. */
  readonly after?: number | undefined
  readonly limit: number
}

export class OpenWork {
  /** Takes constant time. */
  count(job: Job): number {
    return job.backlog?.firings.size ?? 0
  }

  /** Returns open firings by rising id, without reading their histories. */
  page(job: Job, { after = 0, limit }: PageQuery): Promise<OpenItem[]> {
    const firings = [...(job.backlog?.firings ?? [])].filter(({ id }) => id > after)
    firings.sort((one, other) => one.id - other.id)
    return Promise.resolve(firings.slice(0, limit).map(toOpenItem))
  }
}

export function toOpenItem(firing: Firing): OpenItem {
  const { id, key, scheduledAt, phase } = firing
  const { summary = '', trouble = '' }: { summary?: string; trouble?: string } = firing.memory ?? {}
  return { id, key, scheduledAt, wakeAt: dueAtOf(firing), phase, summary, trouble, firing }
}
