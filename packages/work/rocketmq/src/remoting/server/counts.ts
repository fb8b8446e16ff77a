/** The counters of the remoting listener, from which its metrics are read. */
import type { Meter } from '@settee/kit/internal'
import { metrics } from '../../metrics.ts'
import type { ResponseName } from '../protocol/codes.ts'

export class Counts {
  requests = 0
  transactionChecks = 0
  droppedTraces = 0
  readonly #meter: Meter
  readonly #refusals = new Map<ResponseName, number>()

  constructor(meter: Meter, countConnections: () => number) {
    this.#meter = meter
    metrics.register(meter, {
      settee_mq_remoting_connections: countConnections,
      settee_mq_remoting_requests_total: () => this.requests,
      settee_mq_remoting_checks_total: () => this.transactionChecks,
      settee_mq_remoting_dropped_traces_total: () => this.droppedTraces,
    })
  }

  countRefusal(response: ResponseName): void {
    const count = this.#refusals.get(response) ?? 0
    this.#refusals.set(response, count + 1)
    if (count > 0) return
    const read = (): number => this.#refusals.get(response)!
    metrics.register(this.#meter, { settee_mq_remoting_refusals_total: read }, { response })
  }
}
