/** A service with a random limit, which checks the calls that it gets. */
import { defineLimit, type Limit } from '@settee/scheduler'
import type { Application } from './application.ts'
import { calmMs, type Fixture } from './fixture.ts'

interface Caller {
  readonly fencingToken: number
  readonly uses: Application
}

interface Call {
  readonly caller: Caller
  readonly key: string
  readonly startMs: number
}

/** A rate counts permits. Up to three writes, of up to 80 ms without faults, precede the call. */
const jitterMs = 240

export class LimitedService {
  readonly limit: Limit
  readonly calls: Call[] = []
  /** The most calls that have run at once since the faults. */
  calmPeak = 0
  readonly #fixture: Fixture
  readonly #running = new Set<Call>()

  constructor(fixture: Fixture) {
    const { chance } = (this.#fixture = fixture)
    this.limit = defineLimit('bank', {
      concurrency: chance.integer(1, 3),
      perKey: chance.pick([undefined, 1, 2]),
      perSecond: chance.pick([undefined, undefined, 2, 4]),
    })
  }

  async serve(caller: Caller, key: string, work: () => Promise<void>): Promise<void> {
    const { world } = this.#fixture
    const call = { caller, key, startMs: world.nowMs }
    const name = `call ${this.calls.push(call)} for ${key}`
    world.trace.add(
      'bank',
      `${name} begins in ${caller.uses.client.id}, token ${caller.fencingToken}`,
    )
    world.count('limited calls')
    this.#running.add(call)
    this.#checkConcurrency(key)
    this.#checkRate()
    try {
      await work()
    } finally {
      world.trace.add('bank', `${name} ends`)
      this.#running.delete(call)
    }
  }

  /** Concurrency counts leases, so the calls of a worker that was declared dead do not count. */
  #checkConcurrency(key: string): void {
    const [fixture, { limit }] = [this.#fixture, this]
    const runs = fixture.cluster.storages.flatMap(({ state }) => [...state.leases.leased])
    const counted = [...this.#running].filter(
      ({ caller }) =>
        caller.uses.client.isAlive && runs.some(({ token }) => token === caller.fencingToken),
    )
    const keyCount = counted.filter((one) => one.key === key).length
    fixture.check(
      counted.length <= limit.concurrency!,
      'the total concurrency holds',
      'bank',
      limit,
    )
    fixture.check(
      keyCount <= (limit.perKey ?? Infinity),
      'the concurrency of a key holds',
      'bank',
      limit,
    )
    if (fixture.world.nowMs >= calmMs) this.calmPeak = Math.max(this.calmPeak, counted.length)
  }

  /** Faults can delay a call that has its permit, so during them only the total is checked. */
  #checkRate(): void {
    const { nowMs } = this.#fixture.world
    const { perSecond = Infinity } = this.limit
    const holds = this.calls.every(({ startMs }, index) => {
      const sinceMs = startMs < calmMs ? 0 : startMs - jitterMs
      return this.calls.length - index <= perSecond * Math.ceil((nowMs - sinceMs) / 1000)
    })
    this.#fixture.check(holds, 'the rate holds', 'bank', this.limit)
  }
}
