/** Calls the steps and compensations of one attempt, and ends each of them exactly once. */
import type { HandlerWrappers } from '@settee/boot/internal'
import { throwReturnedFailure, type Clock, type Tracer } from '@settee/kit/internal'
import type { Attempt } from '@settee/scheduler/internal/durable'
import type { CallResult } from '../core/step-ending.ts'
import type { StepDefaults } from '../definition/step-defaults.ts'
import type { Calls } from '../runner/run-loop.ts'
import { runAttempt, RunningStep } from './running-step.ts'
import type { StepAttempt, StepNotes } from './step-attempt.ts'

export interface StepEnvironment {
  readonly uses: unknown
  readonly clock: Clock
  readonly tracer: Tracer
  /** Those of the application. */
  readonly stepDefaults?: StepDefaults
  readonly wrappers?: HandlerWrappers
}

/** The saga or workflow, as the wrappers of handlers see it. */
export interface StepOwner {
  readonly name: string
  readonly readInput: () => unknown
}

/** What an engine says about the call of a step or compensation. */
export interface StepCall extends Omit<StepAttempt, 'id' | 'uses' | 'clock' | 'run' | 'scope'> {
  readonly call: (step: RunningStep) => unknown
  /** Not called if the attempt has lost its firing. */
  readonly onEnd: (step: RunningStep, result: CallResult) => void
}

/** Each kind of work has its own codes for these errors. */
export interface StepErrors {
  readonly timeout: (call: StepCall, step: RunningStep) => Error
  readonly conflict: (message: string) => Error
}

export class RunningSteps implements Calls {
  /** When the progress that the steps have reported is to be saved, by the monotonic clock. */
  saveAtMs: number | undefined
  /** The error with which a shutdown has ended the steps. It uses none of their attempts. */
  shutdownReason: Error | undefined
  readonly #environment: StepEnvironment
  readonly #attempt: Attempt
  readonly #errors: StepErrors
  readonly #owner: StepOwner
  readonly #running = new Map<RunningStep, StepCall>()
  /** The functions that reject the notes that are not durable yet, each with its step. */
  readonly #pendingNotes = new Map<(error: unknown) => void, RunningStep>()

  constructor(
    environment: StepEnvironment,
    attempt: Attempt,
    errors: StepErrors,
    owner: StepOwner,
  ) {
    this.#owner = owner
    this.#environment = environment
    this.#attempt = attempt
    this.#errors = errors
  }

  get dueMs(): number {
    let dueMs = this.saveAtMs ?? Infinity
    for (const step of this.#running.keys())
      dueMs = Math.min(dueMs, step.dueMs, step.silentAtMs ?? Infinity)
    return dueMs
  }

  start(call: StepCall): RunningStep {
    const { uses, clock, tracer } = this.#environment
    const run = this.#attempt
    const scope = this.#environment
    const notes: StepNotes = { ...call.notes, add: (note) => this.#addNote(step, call, note) }
    const step = new RunningStep({ ...call, id: run.start.key, uses, clock, run, notes, scope })
    this.#running.set(step, call)
    if (this.shutdownReason !== undefined) {
      this.fail(step, this.shutdownReason)
      return step
    }
    run.handOver = this.#handOver
    void runAttempt(step, tracer, call, () => this.#invoke(step, call)).then((result) =>
      this.#end(step, result),
    )
    return step
  }

  #invoke(step: RunningStep, call: StepCall): unknown {
    const { wrappers } = this.#environment
    if (wrappers?.isEmpty !== false) return throwReturnedFailure(call.call(step))
    const { id, attempt, isLastAttempt } = step
    const [name, payload] = [`${this.#owner.name}/${call.spanName}`, this.#owner.readInput()]
    // The attempt may have timed out while a wrapper was waiting.
    const work = (): unknown => {
      if (!this.#running.has(step)) throw this.#endedError(call)
      return throwReturnedFailure(call.call(step))
    }
    return wrappers.run({ kind: 'step', name, id, attempt, isLastAttempt, payload }, work)
  }

  readonly endTimedOut = (): void => {
    const nowMs = this.#environment.clock.monotonic()
    for (const [step, call] of this.#running) {
      if (step.dueMs > nowMs && (step.silentAtMs ?? Infinity) > nowMs) continue
      this.fail(step, this.#errors.timeout(call, step))
    }
  }

  /** Ends an attempt without waiting for its function. */
  fail(step: RunningStep, error: Error): void {
    this.#end(step, { error })
    step.abort(error)
  }

  /** Ends all attempts, so that their outcomes are stored. A listener of their signals can still report progress. */
  readonly #handOver = (error: Error): void => {
    this.shutdownReason = error
    for (const step of this.#running.keys()) {
      step.abort(error)
      this.#end(step, { error })
    }
  }

  abandon(reason: unknown): void {
    const steps = [...this.#running.keys()]
    this.#running.clear()
    this.#attempt.handOver = undefined
    for (const step of steps) step.abort(reason)
    for (const reject of this.#pendingNotes.keys()) reject(reason)
  }

  /** A note that is rejected because its attempt has ended may still be stored. */
  async #addNote(step: RunningStep, call: StepCall, note: unknown): Promise<void> {
    if (!this.#running.has(step)) throw this.#endedError(call)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    call.notes.add(note).then(resolve, reject)
    this.#pendingNotes.set(reject, step)
    await promise.finally(() => this.#pendingNotes.delete(reject))
  }

  #end(step: RunningStep, result: CallResult): void {
    const call = this.#running.get(step)
    if (call === undefined) return
    this.#running.delete(step)
    call.onEnd(step, result)
    for (const [reject, owner] of this.#pendingNotes)
      if (owner === step) reject(this.#endedError(call))
  }

  #endedError({ key }: StepCall): Error {
    return this.#errors.conflict(`this attempt of step "${key}" has ended`)
  }
}
