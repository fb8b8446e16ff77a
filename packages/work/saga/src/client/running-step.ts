/**
 * One attempt of a step or compensation: the `Step` object that its function and barriers receive.
 */
import {
  currentContext,
  currentWork,
  runWithContext,
  type Clock,
  type Tracer,
} from '@settee/kit/internal'
import {
  interceptBarrier,
  BarrierCallTracker,
  type Attempt,
  type BarrierInterceptor,
} from '@settee/scheduler/internal/durable'
import type { Ending, Outcome } from '../core/graph.ts'
import { sagaError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import type { Step } from './step.ts'

/**
 * What the attempts of a step store for later attempts. Notes belong to the step's idempotency key,
 * so they stay for as long as a step with that key can run again.
 */
export interface StepNotes {
  /** The notes of earlier attempts, oldest first. A compensation also gets those of its step. */
  list(): readonly unknown[]
  /**
   * Appends a note, which `writeValue` can encode, and resolves when it is durable. Rejects if the
   * attempt has ended, or if this process no longer runs the saga or workflow.
   */
  add(note: unknown): Promise<void>
  /** How many bytes the next note may have. Default: 60,000. */
  readonly roomBytes?: () => number
}

export interface StepAttempt {
  /** The id of the saga or workflow. */
  readonly id: string
  /** The step's key in logs and messages, such as `pay` or `pay!undo`. */
  readonly key: string
  readonly idempotencyKey: string
  readonly undoes: string | undefined
  readonly attempt: number
  /** How the earlier attempts ended. Only `undecided` is read. */
  readonly earlier: readonly Pick<Ending, 'undecided'>[]
  readonly uses: unknown
  readonly timeoutMs: number
  readonly clock: Clock
  readonly run: Attempt
  /** Decides about a compensation whose barrier has no record of the step. */
  readonly decideUnrecorded: () => 'run' | 'skip' | 'ask'
  readonly notes: StepNotes
}

const unrecordedMessage = messageCatalog.format('saga.unrecorded')

export class RunningStep implements Step<unknown> {
  readonly id: string
  readonly uses: unknown
  readonly attempt: number
  readonly idempotencyKey: string
  readonly undoes: string | undefined
  readonly fencingToken: number
  readonly log: Step['log']
  readonly dueMs: number
  readonly #options: StepAttempt
  #controller: AbortController | undefined
  #barrierCalls: BarrierCallTracker | undefined
  #isUnrecorded = false
  readonly [interceptBarrier]: BarrierInterceptor = (source, _, pass, name) => {
    const run = () => pass(undefined, () => this.#onUnrecorded())
    return (this.#barrierCalls ??= new BarrierCallTracker()).pass(
      `step "${this.#options.key}"`,
      source,
      run,
      name,
    )
  }

  constructor(options: StepAttempt) {
    const { id, key, attempt, run } = options
    this.id = id
    this.uses = options.uses
    this.attempt = attempt
    this.idempotencyKey = options.idempotencyKey
    this.undoes = options.undoes
    this.fencingToken = run.start.token
    this.log = (message, fields) =>
      run.writeLog('info', message, { id, step: key, attempt, ...fields })
    this.dueMs = options.clock.monotonic() + options.timeoutMs
    this.#options = options
  }

  get signal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal
  }

  /** Call this when the attempt times out, is cancelled, or loses its run. */
  abort(reason: unknown): void {
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }

  /** Corrects the outcome of the step's function, based on what its barrier calls have recorded. */
  amend(ending: Ending): Ending {
    // This applies even if the function caught the barrier's error.
    if (this.#isUnrecorded)
      return { status: 'unknown', error: unrecordedMessage, isHopeless: true, isUnrecorded: true }
    if (this.#barrierCalls === undefined) return ending
    // If one barrier call was refused but another barrier call has committed, the step had a
    // partial effect and must be compensated.
    const isPartial = ending.status === 'failed' && this.#barrierCalls.isPartial
    return isPartial || ending.status === 'unknown'
      ? { ...ending, status: 'unknown', hasPassed: true }
      : ending
  }

  #onUnrecorded(): 'run' | 'skip' {
    const decision = this.#options.decideUnrecorded()
    if (decision !== 'ask') return decision
    this.#isUnrecorded = true
    throw sagaError('SETTEE_SAGA_UNRECORDED', unrecordedMessage)
  }
}

/**
 * Calls the function of a step or compensation in its span and context. Never rejects. The runner
 * classifies the outcome, and then passes the result through `step.amend`.
 */
export async function runAttempt(
  step: RunningStep,
  tracer: Tracer,
  spanName: string,
  run: () => unknown,
): Promise<Outcome> {
  const context = currentContext()
  const span = tracer.open('internal', spanName, context.span)
  try {
    const stepContext = { ...context, ...(span && { span }), [currentWork]: step }
    const result = await runWithContext(stepContext, run)
    span?.end()
    return { result }
  } catch (error) {
    span?.end(error)
    return { error }
  }
}
