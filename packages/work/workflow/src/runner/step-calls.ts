/** Calls the steps and compensations of one attempt, and turns what they do into entries. */
import {
  classifyFailure,
  decideUnrecorded,
  holdBadResult,
  withProcessStart,
} from '@settee/durable/internal/core'
import type { CallResult, Release, StepEnding, UndoneStep } from '@settee/durable/internal/core'
import { RunningSteps, writeResult } from '@settee/durable/internal/runner'
import type {
  AttemptChannel,
  RunningStep,
  StepEnvironment,
  StepErrors,
  StepNotes,
} from '@settee/durable/internal/runner'
import { undoSuffix } from '@settee/durable/internal/text'
import { Queue } from '@settee/kit/internal'
import type { InternalWorkflow } from '../client/workflow-types.ts'
import type { EntryData } from '../core/entries.ts'
import { hasSucceeded } from '../core/operation.ts'
import { workflowError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { decodeValue, encodeError, encodeValue } from '../values.ts'
import { describeThrown } from './execution.ts'
import type { Call } from './instance.ts'

/** An entry that a step has caused. */
export interface Arrival {
  readonly entry: EntryData
  /** Called when there is no room for the entry's value. Returns the entry to add instead. */
  readonly onRefused: (error: Error) => EntryData | undefined
  readonly onSaved?: () => void
}

type Environment = StepEnvironment & { readonly workflow: InternalWorkflow }

const maxNoteBytes = 4 * 2 ** 20

const errors: StepErrors = {
  timeout: ({ key, timeoutMs }) =>
    workflowError(
      'SETTEE_WORKFLOW_TIMEOUT',
      `step "${key}" exceeded its time limit of ${timeoutMs} ms`,
    ),
  conflict: (message) => workflowError('SETTEE_WORKFLOW_CONFLICT', message),
}

export class StepCalls {
  readonly arrivals = new Queue<Arrival>()
  readonly running: RunningSteps
  readonly #environment: Environment
  readonly #channel: AttemptChannel
  readonly #release: Release
  /** The running steps, without the compensations. */
  readonly #cancellable = new Map<RunningStep, Call>()

  constructor(environment: Environment, channel: AttemptChannel, release: Release) {
    this.running = new RunningSteps(environment, channel.attempt, errors)
    this.#environment = environment
    this.#channel = channel
    this.#release = release
  }

  start(call: Call): void {
    const { key, operation, code, stepKey } = call
    const { outcome } = operation
    const isUndo = key !== operation.key
    const earlier = earlierOutcomesOf(call)
    const started = this.running.start({
      key,
      idempotencyKey: isUndo ? stepKey + undoSuffix : stepKey,
      undoes: isUndo ? stepKey : undefined,
      attempt: earlier.length + 1,
      earlier,
      timeoutMs: code.timeoutMs,
      decideUnrecorded: (hasCommitted) =>
        decideUnrecorded(readUndoneStep(call, hasCommitted), this.#release),
      describeUnrecorded: () => messageCatalog.format('workflow.unrecorded', { key }),
      returnsBarrierResult: true,
      notes: this.#notesOf(call),
      spanName: isUndo ? `compensate ${code.name}` : code.name,
      call: (step) =>
        isUndo
          ? code.compensate!(step, hasSucceeded(outcome) ? decodeValue(outcome!.value) : undefined)
          : code.run(step),
      onEnd: (step, result) => this.#end(step, call, result),
    })
    if (!isUndo) this.#cancellable.set(started, call)
  }

  /** The steps are still awaited. Compensations continue. */
  abortCancelled(createReason: (operation: Call['operation']) => Error): void {
    for (const [step, { operation }] of this.#cancellable)
      if (operation.isCancelled && !step.signal.aborted) step.abort(createReason(operation))
  }

  #notesOf({ key, operation }: Call): StepNotes {
    const earlierNotes = [...operation.notes]
    return {
      list: () => earlierNotes.map(({ value }) => decodeValue(value)),
      add: (note) =>
        new Promise((resolve, reject) => {
          const value = encodeValue(note, 'the result of a transaction')
          const onRefused = (error: Error): undefined => {
            reject(error)
          }
          this.#push({ entry: { is: 'note', key, value }, onRefused, onSaved: resolve })
        }),
      roomBytes: () => maxNoteBytes,
    }
  }

  #end(step: RunningStep, call: Call, outcome: CallResult): void {
    this.#cancellable.delete(step)
    const onRefused = (error: unknown): EntryData =>
      this.#describeFailure(step, call, error, holdBadResult(error))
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
      const ending = withProcessStart(step.amend({ status: 'succeeded' }), this.#release.startedAt)
      const hasValue = !isUndo && ending.status === 'succeeded'
      const value = hasValue
        ? encodeValue(outcome.result, `the result of step "${key}"`, writeResult)
        : undefined
      return { is: 'outcome', key, ...ending, value }
    }
    const { error } = outcome
    if (isUndo) return this.#describeFailure(step, call, error, { status: 'unknown' })
    const { workflow, stepDefaults } = this.#environment
    const policy = code.policyWith(workflow.stepDefaults, stepDefaults)
    const ending = classifyFailure(error, earlierOutcomesOf(call), policy, this.#channel.entryTime)
    return this.#describeFailure(step, call, error, ending)
  }

  #describeFailure(
    step: RunningStep,
    { key }: Call,
    error: unknown,
    ending: StepEnding,
  ): EntryData {
    const amended = step.amendFailure({ error: describeThrown(error), ...ending }, error)
    step.logFailure(amended, error)
    // The code gets only the error of the last attempt.
    const isLast = amended.retryMs === undefined && !key.endsWith(undoSuffix)
    const stored = withProcessStart(amended, this.#release.startedAt)
    return { is: 'outcome', key, ...stored, value: isLast ? encodeError(error) : undefined }
  }

  #push(arrival: Arrival): void {
    this.arrivals.push(arrival)
    this.#channel.wake()
  }
}

function earlierOutcomesOf({ key, operation }: Call): StepEnding[] {
  const attempts = key === operation.key ? operation.attempts : operation.undoAttempts
  return attempts.flatMap(({ outcome }) => outcome ?? [])
}

function readUndoneStep(call: Call, hasCommitted: boolean): UndoneStep {
  const { outcome, attempts, predecessor } = call.operation
  return {
    ifUnrecorded: call.code.ifUnrecorded,
    status: outcome?.status,
    attempts: attempts.map((each) => ({ code: each.begin?.code, ending: each.outcome })),
    undoEndings: earlierOutcomesOf(call),
    mayHaveOtherEffect: hasCommitted || predecessor !== undefined,
  }
}
