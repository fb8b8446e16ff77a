/** Decides what a consumer reports to the queue when an attempt has failed. */
import { backoffMs, describeError, findRepetitionMistake, judgeFailure } from '@settee/kit/internal'
import type { BackoffOptions, Random } from '@settee/kit/internal'
import { cutReason, defaultMaxAttempts, maxLeaseOrDelayMs } from '../protocol/engine.ts'
import { maxReasonLength, release, unknownBodyReason } from '../protocol/engine.ts'
import type { Delivery, Outcome } from '../protocol/engine.ts'

/**
 * Thrown by a handler that chooses the outcome: `dead` makes the message a dead letter at once, and
 * `release` returns it to the queue without counting the attempt.
 */
export class OutcomeError extends Error {
  readonly kind: 'dead' | 'release'
  /** When a released message is delivered again. */
  readonly afterMs: number

  constructor(kind: 'dead' | 'release', reason: string, afterMs = 0) {
    super(reason)
    this.afterMs = afterMs
    this.kind = kind
  }
}

export interface RetryRules {
  /** 0 leaves the limit to the group. */
  readonly maxAttempts: number
  readonly backoff: BackoffOptions
  readonly random: Random
  readonly isBroadcast: boolean
  readonly hasOnFailure: boolean
}

/** How far an attempt has come. */
export type Stage = 'decoding' | 'validating' | 'handling'

/** For a queue that cannot tell which consumers have rejected a message, and so offers it to any. */
const unknownBodyRetryMs = 30_000

export function lastAttemptOf({ maxAttempts }: Delivery, rules: RetryRules): number {
  const limit = Math.min(maxAttempts ?? Infinity, rules.maxAttempts || Infinity)
  return limit === Infinity ? defaultMaxAttempts : limit
}

/** Whether the consumer must call `onFailure` before it gives up its lease. */
export function callsOnFailure({ isOwnQueue, failure }: Delivery, rules: RetryRules): boolean {
  return rules.hasOnFailure && isOwnQueue !== true && failure === undefined
}

/** @param badBodyStage the stage that has rejected the body with `thrown`, if one has. */
export function decideOutcome(
  delivery: Delivery,
  rules: RetryRules,
  thrown: unknown,
  badBodyStage?: Stage,
): Outcome {
  const { attempt, failure, isOwnQueue } = delivery
  const chosen = thrown instanceof OutcomeError ? thrown : undefined
  if (chosen?.kind === 'release') return { ...release, afterMs: chosen.afterMs }
  const verdict = judgeFailure(thrown)
  const reason = describeFailure(verdict.error)
  // No other process gets a broadcast message, and an instance's code never changes.
  const mayBeNewer = badBodyStage === 'validating' && !rules.isBroadcast
  if (mayBeNewer && failure === undefined)
    return { kind: 'release', afterMs: unknownBodyRetryMs, reason: unknownBodyReason(reason) }
  const isFinal = verdict.isFinal || chosen !== undefined || (badBodyStage && !mayBeNewer)
  // Otherwise the queue knows the limit, and may spare an attempt.
  const decidesLimit = rules.maxAttempts > 0 || callsOnFailure(delivery, rules)
  const isLast = failure === undefined && decidesLimit && attempt >= lastAttemptOf(delivery, rules)
  // The queue counts the calls of `onFailure`, and has its own backoff for them.
  const pauseMs =
    verdict.pauseMs ??
    (failure === undefined ? Math.ceil(backoffMs(attempt, rules.backoff, rules.random)) : 0)
  return {
    kind: isFinal || isLast ? 'dead' : 'retry',
    afterMs: isOwnQueue || rules.isBroadcast ? pauseMs : Math.min(pauseMs, maxLeaseOrDelayMs),
    reason,
  }
}

/** The reason starts with the code of an error that proves a mistake, even if it was wrapped. */
function describeFailure(error: unknown): string {
  const mistake = findRepetitionMistake(error)
  if (mistake !== undefined) return cutReason(`${mistake.code}: ${mistake.message}`)
  return describeError(error, maxReasonLength)
}
