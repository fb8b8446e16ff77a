/** Stores the changes that one attempt makes to its attributes, one request at a time. */
import { hash53 } from '@settee/kit/internal'
import {
  keepAttributes,
  readAttributes,
  withAttributes,
} from '@settee/scheduler/internal/histories'
import type { AttributeUpdate } from '@settee/scheduler/internal/histories'
import { badOption } from '../errors.ts'
import { mergeAttributes, type AttributeChanges } from '../protocol/attributes.ts'

type Send = (update: Omit<AttributeUpdate, 'token'>) => Promise<void>

export class AttributeWriter {
  readonly #send: Send
  #stored: string
  #idle: Promise<unknown> = Promise.resolve()

  /** @param trace the headers with which the attempt has started. */
  constructor(trace: string, send: Send) {
    this.#stored = keepAttributes(trace)
    this.#send = send
  }

  /**
   * Resolves when the changes are durable. Those of a replay change nothing, and cost no request.
   * @param mustAsk lets the control plane refuse attributes even then.
   * @throws SETTEE_SAGA_BAD_OPTION beyond a limit, SETTEE_JOB_REFUSED, or the attempt's `stopReason`.
   */
  store(changes: AttributeChanges, mustAsk = false): Promise<void> {
    const storing = this.#idle.then(async () => {
      const merged = mergeAttributes(readAttributes(this.#stored), changes, badOption)
      const headers = withAttributes('', merged)
      if (headers === this.#stored && !mustAsk) return
      await this.#send({ previous: hash53(this.#stored), headers })
      this.#stored = headers
    })
    this.#idle = storing.catch(() => {})
    return storing
  }
}
