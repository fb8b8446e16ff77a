/**
 * Carries the access checks that a follower makes for its partitions to the leader, which keeps the
 * traffic reports. A batch whose confirmation is lost is not repeated, so nothing counts twice.
 */
import type { AppContext } from '@settee/boot/internal'
import { isSetteeError, runWithContext, type Timer } from '@settee/kit/internal'
import { startAlignedTimer } from '../server/aligned-timer.ts'
import type { Scheduler } from '../server/scheduler.ts'
import type { CallPartition } from './services.ts'

/** The member `trafficCounts` of the access module's instance. */
interface TrafficCounts {
  /** Returns the checks since the last call as plain data, or undefined if there were none. */
  take(): unknown
  add(batch: unknown): void
}

interface Source {
  readonly ctx: AppContext
  readonly main: Scheduler
  readonly call: CallPartition
}

const service = 'partition.traffic'
const intervalMs = 1000

export class TrafficRelay {
  readonly #source: Source
  readonly #counts: TrafficCounts | undefined
  #unsent: unknown
  #isSending = false
  #timer: Timer | undefined

  constructor(source: Source) {
    this.#source = source
    const instances = source.ctx.modules.map(({ instance }) => instance)
    this.#counts = instances.find((one) => 'trafficCounts' in one)?.trafficCounts as
      | TrafficCounts
      | undefined
    source.main.services.set(service, (batch: unknown) => this.#counts?.add(batch))
  }

  start(): void {
    this.#timer = runWithContext({}, () =>
      startAlignedTimer(this.#source.ctx.clock, intervalMs, this.#tick),
    )
  }

  /** Sends what is left, without waiting for the confirmation. */
  stop(): void {
    this.#timer?.cancel()
    void this.#flush()
  }

  readonly #tick = (): void => {
    this.start()
    void this.#flush()
  }

  async #flush(): Promise<void> {
    if (this.#isSending) return
    const request = this.#unsent ?? this.#counts?.take()
    if (request === undefined) return
    this.#unsent = undefined
    this.#isSending = true
    try {
      await this.#source.call(0, 'module', { name: service, request })
    } catch (error) {
      if (isSetteeError(error, 'SETTEE_JOB_BUSY')) this.#unsent = request
    } finally {
      this.#isSending = false
    }
  }
}
