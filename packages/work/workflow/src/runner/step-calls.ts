/** Calls the steps and compensations of one attempt, and turns what they do into entries. */
import { classifyFailure, type CallResult, type StepEnding } from '@settee/durable/internal/core'
import { runAttempt, RunningStep, type StepNotes } from '@settee/durable/internal/runner'
import { undoSuffix } from '@settee/durable/internal/text'
import { isSetteeError, Queue, type Clock, type Tracer } from '@settee/kit/internal'
import type { Attempt } from '@settee/scheduler/internal/durable'
import type { EntryData } from '../core/entries.ts'
import { hasSucceeded } from '../core/operation.ts'
import { workflowError } from '../errors.ts'
import { decodeValue, encodeError, encodeValue } from '../values.ts'
import { describeThrown } from './execution.ts'
import type { Call } from './instance.ts'
import type { Identity } from './request.ts'
import { decideUnrecorded, describeUnrecorded, type Release } from './unrecorded.ts'

export interface StepCallsOptions {
  readonly uses: unknown
  readonly clock: Clock
  readonly tracer: Tracer
}

/** An entry that a step has caused. */
export interface Arrival {
  readonly entry: EntryData
  /** Called when there is no room for the entry's value. Returns the entry to add instead. */
  readonly onRefused: (error: Error) => EntryData | undefined
  readonly onSaved?: () => void
}

const maxNoteBytes = 4 * 2 ** 20

export class StepCalls {
  readonly arrivals = new Queue<Arrival>()
  onArrival: (() => void) | undefined
  hasCalled = false
  readonly #options: StepCallsOptions
  readonly #attempt: Attempt
  readonly #release: Release
  readonly #keyPrefix: string
  readonly #running = new Map<RunningStep, Call>()
  /** Rejects the notes that are not durable yet. */
  readonly #noteRejecters = new Set<(error: unknown) => void>()

  constructor(options: StepCallsOptions, attempt: Attempt, identity: Identity, release: Release) {
    const { name, id, generation } = identity
    this.#options = options
    this.#attempt = attempt
    this.#release = release
    this.#keyPrefix = `workflow ${name}/${encodeURIComponent(id)}/${generation}/`
  }

  /** The monotonic time at which the next step times out. */
  get dueMs(): number {
    let dueMs = Infinity
    for (const step of this.#running.keys()) dueMs = Math.min(dueMs, step.dueMs)
    return dueMs
  }

  async run(call: Call): Promise<void> {
    const { key, operation, code } = call
    const { uses, clock, tracer } = this.#options
    const isUndo = key !== operation.key
    const stepKey = this.#keyPrefix + operation.effectKey
    const earlier = earlierOutcomesOf(call)
    const step: RunningStep = new RunningStep({
      id: this.#attempt.start.key,
      key,
      idempotencyKey: isUndo ? stepKey + undoSuffix : stepKey,
      undoes: isUndo ? stepKey : undefined,
      attempt: earlier.length + 1,
      earlier,
      uses,
      timeoutMs: code.timeoutMs,
      clock,
      run: this.#attempt,
      decideUnrecorded: (hasCommitted) => decideUnrecorded(call, this.#release, hasCommitted),
      describeUnrecorded,
      returnsBarrierResult: true,
      notes: this.#notesOf(call, () => this.#running.has(step)),
    })
    const { outcome } = operation
    const run = isUndo
      ? () =>
          code.compensate!(step, hasSucceeded(outcome) ? decodeValue(outcome!.value) : undefined)
      : () => code.run(step)
    this.#running.set(step, call)
    this.hasCalled = true
    const spanName = isUndo ? `compensate ${code.name}` : code.name
    this.#end(step, await runAttempt(step, tracer, spanName, run))
  }

  readonly endTimedOut = (): void => {
    const nowMs = this.#options.clock.monotonic()
    for (const [step, { key, code }] of this.#running) {
      if (step.dueMs > nowMs) continue
      const message = `step "${key}" exceeded its time limit of ${code.timeoutMs} ms`
      const error = workflowError('SETTEE_WORKFLOW_TIMEOUT', message)
      this.#end(step, { error })
      step.abort(error)
    }
  }

  /** The steps are still awaited. Compensations continue. */
  abortCancelled(createReason: () => Error): void {
    for (const [step, { key, operation }] of this.#running)
      if (operation.isCancelled && key === operation.key && !step.signal.aborted)
        step.abort(createReason())
  }

  /** For an attempt that can store nothing more. */
  abandon(reason: unknown): void {
    const steps = [...this.#running.keys()]
    this.#running.clear()
    for (const step of steps) step.abort(reason)
    for (const reject of this.#noteRejecters) reject(reason)
  }

  #notesOf({ key, operation }: Call, isRunning: () => boolean): StepNotes {
    const earlierNotes = [...operation.notes]
    const add = (note: unknown): Promise<void> => {
      const { promise, resolve, reject } = Promise.withResolvers<void>()
      const checkRunning = (): boolean => {
        const message = `this attempt of step "${key}" has ended`
        if (!isRunning()) reject(workflowError('SETTEE_WORKFLOW_CONFLICT', message))
        return isRunning()
      }
      if (!checkRunning()) return promise
      this.#push({
        entry: { is: 'note', key, value: encodeValue(note, 'the result of a transaction') },
        onRefused: (error) => {
          reject(error)
          return undefined
        },
        onSaved: () => checkRunning() && resolve(),
      })
      this.#noteRejecters.add(reject)
      return promise.finally(() => this.#noteRejecters.delete(reject))
    }
    return {
      list: () => earlierNotes.map(({ value }) => decodeValue(value)),
      add: async (note) => add(note),
      roomBytes: () => maxNoteBytes,
    }
  }

  #end(step: RunningStep, outcome: CallResult): void {
    const call = this.#running.get(step)
    if (call === undefined) return
    this.#running.delete(step)
    const onRefused = (error: unknown): EntryData =>
      this.#describeFailure(step, call, error, { status: 'unknown', isHopeless: true })
    let entry: EntryData
    try {
      entry = this.#describe(step, call, outcome)
    } catch (error) {
      entry = onRefused(error)
    }
    this.#push({ entry, onRefused })
  }

  #describe(step: RunningStep, call: Call, outcome: CallResult): EntryData {
    const { key, operation, code } = call
    const isUndo = key !== operation.key
    if ('result' in outcome) {
      const ending = step.amend({ status: 'succeeded' })
      const hasValue = !isUndo && ending.status === 'succeeded'
      const value = hasValue
        ? encodeValue(outcome.result, `the result of step "${key}"`)
        : undefined
      return { is: 'outcome', key, ...ending, value }
    }
    const { error } = outcome
    if (isUndo) return this.#describeFailure(step, call, error, { status: 'unknown' })
    const isNested = isSetteeError(error) && error.details['isNested'] === true
    const ending: StepEnding = isNested
      ? { status: 'unknown', isHopeless: true }
      : classifyFailure(error, earlierOutcomesOf(call), code.policy)
    return this.#describeFailure(step, call, error, ending)
  }

  #describeFailure(
    step: RunningStep,
    { key }: Call,
    error: unknown,
    ending: StepEnding,
  ): EntryData {
    const amended = step.amend({ error: describeThrown(error), ...ending })
    const fields = { id: step.id, step: key, attempt: step.attempt }
    this.#attempt.writeLog(amended.status === 'failed' ? 'info' : 'warn', error, fields)
    // The code gets only the error of the last attempt.
    const isLast = amended.retryMs === undefined && !key.endsWith(undoSuffix)
    return { is: 'outcome', key, ...amended, value: isLast ? encodeError(error) : undefined }
  }

  #push(arrival: Arrival): void {
    this.arrivals.push(arrival)
    this.onArrival?.()
  }
}

function earlierOutcomesOf({ key, operation }: Call): StepEnding[] {
  const attempts = key === operation.key ? operation.attempts : operation.undoAttempts
  return attempts.flatMap(({ outcome }) => outcome ?? [])
}
