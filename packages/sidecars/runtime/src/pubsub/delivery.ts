/** One event on its way to the application, and the application's response to it. */
import type { CloudEvent } from './cloud-event.ts'

export interface Delivery {
  readonly event: CloudEvent
  readonly path: string
  /** The properties of the message, with its idempotency key and attempt number. */
  readonly metadata: Readonly<Record<string, string>>
  readonly signal: AbortSignal
}

export interface Verdict {
  /**
   * `DROP` means that the application does not want the event, `UNDELIVERABLE` that no retry can
   * help, and `DOWN` that the event should wait without using up an attempt.
   */
  readonly status: 'SUCCESS' | 'RETRY' | 'DROP' | 'UNDELIVERABLE' | 'DOWN'
  readonly reason: string
  /** The HTTP or gRPC status of a failed request. */
  readonly failedStatus?: number
  /** Set if the application has not responded at all. */
  readonly isCutOff?: boolean
  /** Set if no routing rule matches the event. */
  readonly isUnrouted?: boolean
}

/**
 * Resolves with one verdict for each delivery. Only a bulk subscription passes more than one. If it
 * rejects, the attempt fails, but no event goes to the dead-letter topic.
 */
export type Deliver = (
  deliveries: readonly Delivery[],
  limit: { readonly timeoutMs?: number; readonly signal?: AbortSignal },
) => Promise<readonly Verdict[]>

const statuses = ['SUCCESS', 'RETRY', 'DROP'] as const

/** @param given the number of the status in gRPC, or its name in HTTP. */
export function toVerdict(given: number | string): Verdict {
  const status = typeof given === 'number' ? statuses[given] : statuses.find((one) => one === given)
  const reason = `the application has responded with ${status ?? 'an unknown status'}`
  return { status: status ?? 'RETRY', reason }
}
