/** Our scheduler over our frames. */
import { Caller, type CallerOptions } from '@settee/bolt'
import { pollWaitMs } from '../protocol/desk.ts'
import type { Call, Holding, Link, Orders, Profile, Report } from '../protocol/desk.ts'
import { exchanges, protocol } from '../protocol/frames.ts'

/** A call whose time is over rejects with SETTEE_JOB_UNREACHABLE or SETTEE_JOB_UNCONFIRMED. */
export class FrameLink implements Link {
  readonly #caller: Caller

  constructor(options: CallerOptions) {
    this.#caller = new Caller(protocol, options)
  }

  join(profile: Profile): Promise<readonly string[]> {
    return this.#caller.call(exchanges.join, profile)
  }

  /** Rejects when its connection is lost: the next one says what the worker has by then. */
  poll(holding: Holding): Promise<Orders> {
    return this.#caller.poll(exchanges.poll, holding, pollWaitMs)
  }

  report(report: Report): Promise<readonly number[]> {
    return this.#caller.call(exchanges.report, report)
  }

  async enqueue(call: Call): Promise<void> {
    // Characters are near enough to bytes for a window.
    await this.#caller.bulk(exchanges.enqueue, call, call.payload.length + call.trace.length)
  }

  async close(): Promise<void> {
    this.#caller.close()
  }
}
