/** A limit for each value of a field of the request, so that one hot product leaves room for others. */
import type { Rule } from '../rules.ts'
import { never, waitUntil, type Entry, type Limit } from './limit.ts'

/** Values that are remembered at least: for each second of the rule's duration, and in all. */
const valuesPerSecond = 4000
const maxValues = 100_000
/** Longer values are told apart by their beginning. */
const maxValueLength = 256

interface Bucket {
  readonly count: number
  tokens: number
  filledMs: number
  /** Of the next call in the queue. */
  dueMs: number
  runningCount: number
}

export class HotParameter implements Limit {
  readonly #rule: Rule<'param-flow'>
  readonly #onMissing: () => void
  readonly #path: readonly string[] | undefined
  readonly #counts: ReadonlyMap<string, number>
  readonly #running = new Map<Entry, Bucket>()
  // Two generations: what is hot moves to the young one, and the rest is dropped at once.
  #young = new Map<string, Bucket>()
  #old = new Map<string, Bucket>()
  #asked: Bucket | undefined
  #hasMissed = false

  /** @param onMissing is told of the first request without such a value; those pass. */
  constructor(rule: Rule<'param-flow'>, onMissing: () => void) {
    this.#rule = rule
    this.#onMissing = onMissing
    this.#path = rule.paramKey?.split('.')
    this.#counts = new Map(rule.paramFlowItemList.map(({ object, count }) => [object, count]))
  }

  ask(nowMs: number, request: unknown): number {
    const { grade, controlBehavior, durationInSec, burstCount, maxQueueingTimeMs } = this.#rule
    const value = this.#valueOf(request)
    const bucket = (this.#asked = value === undefined ? undefined : this.#bucketOf(value, nowMs))
    if (bucket === undefined) return 0
    if (bucket.count === 0) return never
    if (grade === 0) return bucket.runningCount < bucket.count ? 0 : never
    if (controlBehavior === 2) return waitUntil(bucket.dueMs, nowMs, maxQueueingTimeMs)
    const durations = (nowMs - bucket.filledMs) / (durationInSec * 1000)
    if (durations >= 1) {
      const tokens = bucket.tokens + Math.floor(durations * bucket.count)
      bucket.tokens = Math.min(tokens, bucket.count + burstCount)
      bucket.filledMs = nowMs
    }
    return bucket.tokens > 0 ? 0 : never
  }

  take(nowMs: number, entry: Entry): void {
    const bucket = this.#asked
    if (bucket === undefined) return
    if (this.#rule.grade === 0) {
      bucket.runningCount++
      this.#running.set(entry, bucket)
    } else {
      bucket.tokens--
      bucket.dueMs =
        Math.max(bucket.dueMs, nowMs) + (this.#rule.durationInSec * 1000) / bucket.count
    }
  }

  end(_nowMs: number, entry: Entry): void {
    const bucket = this.#running.get(entry)
    if (bucket === undefined) return
    bucket.runningCount--
    this.#running.delete(entry)
  }

  #valueOf(request: unknown): string | undefined {
    let value = request
    if (this.#path === undefined) {
      value = (Array.isArray(request) ? request : [request]).at(this.#rule.paramIdx)
    } else {
      for (const key of this.#path) value = (value as Record<string, unknown> | undefined)?.[key]
    }
    if (typeof value === 'string') {
      // A slice alone would keep the whole text alive.
      return value.length > maxValueLength ? JSON.stringify(value.slice(0, maxValueLength)) : value
    }
    if (typeof value === 'number' || typeof value === 'bigint' || typeof value === 'boolean') {
      return String(value)
    }
    if (!this.#hasMissed) this.#onMissing()
    this.#hasMissed = true
    return undefined
  }

  #bucketOf(value: string, nowMs: number): Bucket {
    const known = this.#young.get(value)
    if (known !== undefined) return known
    const count = this.#counts.get(value) ?? this.#rule.count
    const tokens = count + this.#rule.burstCount
    const bucket = this.#old.get(value) ?? {
      count,
      tokens,
      filledMs: nowMs,
      dueMs: nowMs,
      runningCount: 0,
    }
    if (this.#young.size >= Math.min(maxValues, valuesPerSecond * this.#rule.durationInSec)) {
      this.#old = this.#young
      this.#young = new Map()
    }
    this.#young.set(value, bucket)
    return bucket
  }
}
