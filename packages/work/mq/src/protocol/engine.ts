/**
 * The interface through which producers and consumers use a queue: the embedded queue (in process,
 * or over Settee's own protocol), or RocketMQ (over gRPC).
 */
import type { AttemptNote, TaskOutcome } from '@settee/kit/internal'
import type { Envelope } from './message.ts'

export interface Engine {
  /** How often the lease of a message is renewed while its handler runs, in ms. */
  readonly renewEveryMs: number
  /** Set if the queue redelivers the messages of a lost consumer together, not one at a time. */
  readonly lacksIsolation?: boolean
  /**
   * Throws if `send` would fail permanently. Called before a message joins a transaction, because a
   * failure after the commit could no longer roll the transaction back.
   */
  check?(message: Envelope): void | Promise<void>
  /** Resolves when the message is on disk. Retries with the same id until the timeout. */
  send(message: Envelope): Promise<Stored>
  /**
   * Whether a send with this id would be a duplicate; false if the queue cannot answer now.
   * @throws SETTEE_MQ_CONFLICT if the id belongs to other content.
   */
  hasId?(topic: string, id: string, contentHash?: number): Promise<boolean>
  /** Whether the group has subscribed to the topic. */
  hasGroup?(topic: string, group: string): Promise<boolean>
  /** Returns false if it is too late to recall the message. */
  recall(topic: string, recallHandle: string): Promise<boolean>
  /**
   * Waits for at least one message. Returns an empty list after `waitMs`, or when `signal` aborts.
   */
  receive(request: ReceiveRequest, signal: AbortSignal): Promise<readonly Delivery[]>
  /**
   * Reports an outcome, and resolves with the receipt to use from now on. Retries until the
   * timeout.
   * @throws SETTEE_MQ_LEASE_LOST.
   */
  settle(group: string, delivery: Delivery, outcome: Outcome): Promise<string>
  /** Sends log lines and progress. Only for a delivery with `isOwnQueue`. */
  note?(group: string, delivery: Delivery, note: AttemptNote): Promise<void>
  /**
   * Immediately sends the outcomes settled in this turn of the event loop. An engine with this
   * method never changes a receipt, so one outcome need not wait for the response to another.
   */
  flush?(): void
  close(): Promise<void>
}

export interface Stored {
  /** The offset in the topic; 0 for a delayed or half message, and for a repeat of an old one. */
  readonly offset: number
  /** Empty unless the message is delayed. */
  readonly recallHandle: string
  /**
   * Set if the id was already known and nothing was stored. The other fields then describe the
   * original message.
   */
  readonly isDuplicate?: boolean
}

/**
 * The reason sent with renewals for a timed-out handler that blocks its order key. The server
 * compares this text, so it must not change.
 */
export const overdueReason = 'its handler has not ended after its timeout'

/** Whether a dead letter holds the later messages of its order key. */
export const onDeadLetterValues = ['hold', 'continue'] as const
export type OnDeadLetter = (typeof onDeadLetterValues)[number]

/** What Settee's own consumers state, and RocketMQ's clients do not. */
export interface OwnTerms {
  readonly onDeadLetter: OnDeadLetter
  /** `application` if the group is the default of `consume`, and `option` if `consume` names it. */
  readonly groupSource: (typeof groupSources)[number]
  /** A hash of the handler's source code; 0 if it is unknown. */
  readonly handlerHash: number
  readonly hasOnFailure: boolean
}

export const groupSources = ['unknown', 'application', 'option'] as const
export const defaultOwnTerms: OwnTerms = {
  onDeadLetter: 'hold',
  groupSource: 'unknown',
  handlerHash: 0,
  hasOnFailure: false,
}

export interface ReceiveRequest {
  readonly topic: string
  readonly group: string
  /** An empty list matches all messages. */
  readonly tags: readonly string[]
  /** A SQL92 expression, which is used in place of `tags`. */
  readonly filter?: string | undefined
  /** 0 keeps the group's current value. */
  readonly maxAttempts: number
  /** Whether a new group skips the existing messages. */
  readonly startsAtEnd: boolean
  readonly maxCount: number
  /** How long the messages are reserved for this consumer. */
  readonly leaseMs: number
  readonly waitMs: number
  readonly own?: OwnTerms | undefined
}

export interface TopicList {
  readonly names: readonly string[]
  /** Changes when the names change. */
  readonly digest: string
}

export interface Delivery {
  readonly message: Envelope
  readonly offset: number
  /** When the message was published, in ms since the Unix epoch. */
  readonly storedAt: number
  /** The number of the attempt, starting at 1. */
  readonly attempt: number
  readonly receipt: string
  /** The limit of the group, if the queue states it. */
  readonly maxAttempts?: number | undefined
  /**
   * Set by the embedded queue over Settee's own protocol, after release 0.4.0. It delivers final
   * failures, keeps notes, and accepts a pause of more than {@link maxLeaseOrDelayMs}.
   */
  readonly isOwnQueue?: true
  /** If set, the message has failed for good with this reason, and is only for `onFailure`. */
  readonly failure?: string | undefined
}

/** Its reason is truncated to {@link maxReasonLength}. */
export type Outcome = TaskOutcome

export const maxReasonLength = 300

/** A reason that is too long ends with an ellipsis. */
export function cutReason(reason: string): string {
  if (reason.length <= maxReasonLength) return reason
  return `${reason.slice(0, maxReasonLength - 1).toWellFormed()}…`
}

/** Journals contain it, so it must not change. @format */
const unknownBodyPrefix = 'it waits for newer code: '

/** The reason with which a consumer releases a message that its schema rejects. */
export function unknownBodyReason(problem: string): string {
  return unknownBodyPrefix + problem
}

export function isUnknownBodyReason(reason: string): boolean {
  return reason.startsWith(unknownBodyPrefix)
}

/** How often the embedded queue delivers a dead letter to an `onFailure` that fails. */
export const maxFailureCalls = 10
/** The longest lease and the longest retry delay, as in RocketMQ. */
export const maxLeaseOrDelayMs = 12 * 3_600_000
/** The maximum number of messages in one receive. */
export const maxReceiveCount = 1024
export const ack: Outcome = { kind: 'ack', afterMs: 0, reason: '' }
export const release: Outcome = { kind: 'release', afterMs: 0, reason: '' }

/** As in RocketMQ: the first attempt and 16 retries. */
export const defaultMaxAttempts = 17
/** With 17 attempts, about five hours in total. */
export const defaultBackoff = { minMs: 1000, maxMs: 3_600_000, jitter: 0.2 } as const
