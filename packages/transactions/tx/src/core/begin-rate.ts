/**
 * Rate-limits begins, so that one client in a loop cannot fill the journal. Each token bucket holds
 * one second's worth of begins. Pure, and not persisted.
 */
import { TokenBucket } from '@settee/kit/internal/token-bucket'
import { beginRefusal, type Refusal } from './refusal.ts'

/**
 * Clients choose the application names, so the number of buckets is limited. At the limit, all
 * buckets are reset.
 */
const maxApplications = 10_000

export class BeginRate {
  readonly #totalBucket: TokenBucket
  readonly #maxPerApplication: number
  readonly #byApplication = new Map<string, TokenBucket>()

  /** Takes the maximum begins per second of all applications together, and of each application. */
  constructor(maxPerSecond: number, maxPerApplication: number) {
    this.#totalBucket = new TokenBucket(maxPerSecond)
    this.#maxPerApplication = maxPerApplication
  }

  /** Returns a refusal if the rate is exceeded. Otherwise counts the begin and returns null. */
  findRefusal(xid: string, application: string, now: number): Refusal | null {
    this.#totalBucket.refill(now)
    if (this.#totalBucket.isEmpty) return refuse(xid, this.#totalBucket, 'maxBeginsPerSecond')
    const applicationBucket = this.#byApplication.get(application) ?? this.#addBucket(application)
    applicationBucket.refill(now)
    if (applicationBucket.isEmpty) return refuse(xid, applicationBucket, 'maxBeginsPerApplication')
    applicationBucket.take(1)
    this.#totalBucket.take(1)
    return null
  }

  /** Whether half of both allowances would be left after `count` more begins. */
  hasRoom(application: string, count: number, now: number): boolean {
    return this.#refill(application, now).every((one) => one.tokens - count >= one.perSecond / 2)
  }

  /** Counts a begin that cannot be refused. */
  count(application: string, now: number): void {
    for (const bucket of this.#refill(application, now)) bucket.take(1)
  }

  #refill(application: string, now: number): TokenBucket[] {
    const ownBucket = this.#byApplication.get(application) ?? this.#addBucket(application)
    ownBucket.refill(now)
    this.#totalBucket.refill(now)
    return [ownBucket, this.#totalBucket]
  }

  #addBucket(application: string): TokenBucket {
    if (this.#byApplication.size === maxApplications) this.#byApplication.clear()
    const bucket = new TokenBucket(this.#maxPerApplication)
    this.#byApplication.set(application, bucket)
    return bucket
  }
}

function refuse(xid: string, { perSecond }: TokenBucket, limit: string): Refusal {
  const why = `${perSecond} transactions began within a second, which is the limit ${limit}; try again later`
  return beginRefusal(xid, why)
}
