/**
 * Reports the changes of another partition's claims to the arbiter, one request at a time, and receives the
 * offers. After any failure it opens a new session and reports all claims again.
 */
import { messageOf, runWithContext } from '@settee/kit/internal'
import type { ClaimTable } from './claim-table.ts'
import { callService, type PermitHost } from './ports.ts'

interface Session {
  readonly id: string
  sequence: number
  /** How many of the changed claims are from before the session. */
  backlogCount: number
}

const maxUpdates = 1000

export class ClaimReporter {
  readonly #host: PermitHost
  readonly #table: ClaimTable
  #session: Session | undefined
  /** Set if a further report is needed. */
  #next: PromiseWithResolvers<void> | undefined
  #current: PromiseWithResolvers<void> | undefined
  #isBusy = false
  #hasFailed = false

  constructor(host: PermitHost, table: ClaimTable) {
    this.#host = host
    this.#table = table
    host.services.set('limit.prompt', () => {
      this.#hasFailed = false
      void this.report()
    })
  }

  /** Resolves when the arbiter has answered, and at the latest with the next sweep. */
  report(): Promise<void> {
    if (this.#hasFailed || !this.#host.isRunning) return Promise.resolve()
    this.#next ??= Promise.withResolvers()
    if (!this.#isBusy) runWithContext({}, () => queueMicrotask(() => void this.#drain()))
    this.#isBusy = true
    return this.#next.promise
  }

  /** The report also finds out whether partition 0 has a new leader. */
  sweep(): void {
    this.#current?.resolve()
    this.#next?.resolve()
    this.#hasFailed = false
    if (this.#table.claims.size + this.#table.changed.size > 0) void this.report()
  }

  async #drain(): Promise<void> {
    while ((this.#current = this.#next) !== undefined) {
      this.#next = undefined
      try {
        if (!this.#hasFailed && this.#host.isRunning) await this.#send()
      } catch (error) {
        this.#host.log.debug(`the claims on limits were not reported: ${messageOf(error)}`)
        this.#session = undefined
        this.#hasFailed = true
        this.#table.changed.clear()
      }
      this.#current.resolve()
    }
    this.#isBusy = false
  }

  async #send(): Promise<void> {
    const [host, table] = [this.#host, this.#table]
    const partition = host.state.partition!.index
    const session = (this.#session ??= await this.#open(partition))
    const updates = table.takeUpdates(maxUpdates)
    session.backlogCount = Math.max(session.backlogCount - updates.length, 0)
    const offers = await callService(host, 0, 'limit.report', {
      partition,
      session: session.id,
      sequence: ++session.sequence,
      updates,
      stalledJobs: table.listStalled(),
      isComplete: session.backlogCount === 0,
    })
    if (!host.isRunning) return
    for (const id of offers) table.offer(id)
    if (table.changed.size > 0) void this.report()
  }

  async #open(partition: number): Promise<Session> {
    const { claims, changed } = this.#table
    const id = await callService(this.#host, 0, 'limit.open', { partition })
    // The write proves that no later leader has permits of which this one knows nothing.
    await this.#host.writer.durable()
    changed.clear()
    for (const claim of claims.values()) changed.add(claim)
    return { id, sequence: 0, backlogCount: changed.size }
  }
}
