import type { LogFields } from '../telemetry/logger.ts'

/** What a job's `run`, a consumer's `message` and a `step` have in common. */
export interface HandlerContext {
  /** Names the work, and is the same in every attempt. */
  readonly id: string
  /** The number of this attempt, starting at 1. */
  readonly attempt: number
  /** Whether the work fails for good if this attempt fails. */
  readonly isLastAttempt: boolean
  /** Identical in every attempt. Pass it to an external service, so that it can detect repetitions. */
  readonly idempotencyKey: string
  /** Aborts when the attempt has timed out, or must end for another reason. */
  readonly signal: AbortSignal
  /** Writes a line to the console and to the application's log. Secrets in `fields` are hidden. */
  readonly log: (message: unknown, fields?: LogFields) => void
  /** Reports progress to the console. `total` defaults to 100. */
  readonly progress: (done: number, total?: number) => void
}
