/** Counts and lists the open firings of a job, both resident and evicted ones. */
import { findByAttributes } from '../core/attributes.ts'
import { dueAtOf } from '../core/history.ts'
import type { Firing, FiringPhase, Job, State, Stub } from '../core/state.ts'
import type { Attributes } from '../protocol/attributes.ts'
import type { Eviction } from './eviction/eviction.ts'

export interface OpenItem {
  readonly id: number
  /** Empty if the firing is evicted and its row cannot be read. */
  readonly key: string
  readonly scheduledAt: number
  /** When a deferred firing is due. */
  readonly wakeAt: number
  readonly phase: FiringPhase
  readonly summary: string
  /** The headers, which have the attributes. */
  readonly trace: string
  /** @format */
  readonly problemJson: string
  /** Set if the firing is resident. Read its history only with `Durables.readHistory`. */
  readonly firing?: Firing
}

export interface PageQuery {
  /** Only firings with a greater id are listed. Default 0. */
  readonly after?: number | undefined
  readonly limit: number
  /** Lists only the firings that the index has for these. It must not be empty. */
  readonly attributes?: Attributes | undefined
}

interface Dependencies {
  readonly state: State
  readonly eviction: Pick<Eviction, 'peekHead'>
}

export class OpenWork {
  readonly #scheduler: Dependencies

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /** Takes constant time. */
  count({ backlog }: Job): number {
    return backlog === undefined ? 0 : backlog.firings.size + backlog.evictedCount
  }

  /** Counts the open firings that wait for a time or a signal. Takes constant time. */
  countDeferred(job: Job): number {
    const { queuedCount = 0, activeCount = 0, deadCount = 0 } = job.backlog ?? {}
    return this.count(job) - queuedCount - activeCount - deadCount
  }

  /**
   * Returns open firings by rising id. It reads the head rows of the evicted ones, and throws
   * SETTEE_JOB_BUSY if the table cannot be read.
   */
  async page(job: Job, { after = 0, limit, attributes }: PageQuery): Promise<OpenItem[]> {
    const first = attributes
      ? findByAttributes(this.#scheduler.state, job, attributes, after).take(limit).toArray()
      : this.#list(job, after, limit)
    const read = await Promise.all(first.map((one) => this.#read(one)))
    const items = read.filter((item) => item !== undefined)
    const haveAllEnded = items.length === 0 && first.length > 0
    return haveAllEnded ? this.page(job, { after: first.at(-1)!.id, limit, attributes }) : items
  }

  #list(job: Job, after: number, limit: number): (Firing | Stub)[] {
    const stubs = this.#scheduler.state.stubs.tables.get(job)?.list(after, limit) ?? []
    const lastId = stubs.length === limit ? (stubs.at(-1)?.id ?? 0) : Infinity
    const firings = job.backlog?.firings.values().filter(({ id }) => id > after && id < lastId)
    const found = [...stubs, ...(firings ?? [])].sort((one, other) => one.id - other.id)
    return found.slice(0, limit)
  }

  /** Returns undefined if the firing has ended in the meantime. */
  async #read(one: Firing | Stub): Promise<OpenItem | undefined> {
    if ('phase' in one) return toOpenItem(one)
    const { state, eviction } = this.#scheduler
    const { id, job, dueAt: wakeAt } = one
    const copy = await eviction.peekHead(one)
    if (copy !== undefined) {
      const { firing: _, ...item } = toOpenItem(copy)
      return item
    }
    if (state.stubs.get(job, id) === undefined) return undefined
    const texts = { key: '', summary: '', trace: '', problemJson: '' }
    return { id, scheduledAt: 0, wakeAt, phase: 'deferred', ...texts }
  }
}

export function toOpenItem(firing: Firing): OpenItem {
  const { id, key, scheduledAt, phase, trace } = firing
  const texts = {
    summary: firing.history?.summary ?? '',
    problemJson: firing.history?.problemJson ?? '',
  }
  return { id, key, scheduledAt, wakeAt: dueAtOf(firing), phase, trace, ...texts, firing }
}
