/** Adds work to one feature, and records what was acknowledged and what failed. */
import { messageOf, sleep } from '@settee/kit'
import type { Feature, Work } from './features.ts'
import { eventually } from './poll.ts'

/** The times are values of `performance.now()`. */
interface Acknowledged {
  readonly id: string
  readonly sentAtMs: number
  readonly atMs: number
}

/** What a restore may drop: work of these partitions, from the copy until the restore. */
export interface Loss {
  readonly partitions: readonly number[]
  readonly copiedAtMs: number
  readonly beganAtMs: number
  readonly endedAtMs: number
}

/** Enough for each of three partitions to get some. */
const roundSize = 8
const pauseMs = 500

export class Client {
  readonly name: string
  readonly feature: Feature
  readonly acknowledged: Acknowledged[] = []
  /** The code of each error during the load. */
  readonly errors: string[] = []
  #count = 0

  constructor(name: string, feature: Feature) {
    this.name = name
    this.feature = feature
  }

  /** Adds several pieces of work. A failed one is replaced, because its outcome is unknown. */
  async addRound(phase: string): Promise<void> {
    const add = () => eventually(`${this.name} is acknowledged`, () => this.#add(phase))
    await Promise.all(Array.from({ length: roundSize }, add))
  }

  /** Adds one piece of work after the other. */
  async runLoad(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#add('during').catch((error: { code?: string }) => {
        this.errors.push(error.code ?? messageOf(error))
      })
      await sleep(pauseMs)
    }
  }

  /** Work that was in flight during a restore is in neither list. */
  listWork(loss?: Loss): Work {
    const work = { kept: [] as string[], dropped: [] as string[] }
    for (const { id, sentAtMs, atMs } of this.acknowledged) {
      const isAtRisk =
        loss !== undefined &&
        atMs > loss.copiedAtMs &&
        sentAtMs < loss.endedAtMs &&
        this.feature.partitionsOf(id).some((one) => loss.partitions.includes(one))
      if (!isAtRisk) work.kept.push(id)
      else if (atMs < loss.beganAtMs) work.dropped.push(id)
    }
    return work
  }

  async #add(phase: string): Promise<void> {
    const id = `${this.name.replaceAll(' ', '-')}-${phase}-${this.#count++}`
    const sentAtMs = performance.now()
    await this.feature.add(id)
    this.acknowledged.push({ id, sentAtMs, atMs: performance.now() })
  }
}
