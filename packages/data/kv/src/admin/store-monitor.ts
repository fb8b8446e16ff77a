/** Reads a store's status at intervals, so that a control plane has the store's incidents. */
import { messageOf, type Clock, type Logger, type Timer } from '@settee/kit/internal'
import type { StoreStatus } from '../api.ts'
import { findFillingRange, OpenIncidents, type Finding, type OpenIncident } from './incidents.ts'

const intervalMs = 30_000

export class StoreMonitor {
  readonly #readStatus: () => Promise<StoreStatus>
  readonly #clock: Clock
  readonly #incidents: OpenIncidents
  /** From the last status that could be read. */
  #filling: readonly Finding[] = []
  #hasFailed = false
  #isStopped = false
  #checking: Promise<void> | undefined
  #timer: Timer | undefined

  constructor(readStatus: () => Promise<StoreStatus>, clock: Clock, log: Logger) {
    this.#readStatus = readStatus
    this.#clock = clock
    this.#incidents = new OpenIncidents(clock, log)
  }

  get incidents(): readonly OpenIncident[] {
    return this.#incidents.all
  }

  start(): void {
    this.#checking = this.#check()
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    await this.#checking
  }

  async #check(): Promise<void> {
    try {
      const { ranges } = await this.#readStatus()
      this.#filling = ranges.flatMap(({ range, sizeBytes, maxBytes }) =>
        findFillingRange(range, sizeBytes, maxBytes ?? Infinity),
      )
      this.#hasFailed = false
      this.#incidents.update(this.#filling)
    } catch (error) {
      // One failure is no incident, because the store may be starting together with this process.
      if (this.#hasFailed) this.#incidents.update([...this.#filling, describeFailure(error)])
      this.#hasFailed = true
    }
    if (!this.#isStopped) this.#timer = this.#clock.after(intervalMs, () => this.start())
  }
}

function describeFailure(error: unknown): Finding {
  const problem = messageOf(error)
  const message = `the key-value store cannot be read: ${problem}; check its nodes and --kv.url`
  return { id: 'kvUnreadable', kind: 'kvUnreadable', message, values: { problem } }
}
