/** Calls the steps and compensations of one attempt, and turns what they do into entries. */
import { classifyFailure, holdBadResult, withProcessStart } from '@settee/durable/internal/core'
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
import { judgeFailure, Queue } from '@settee/kit/internal'
import type { InternalWorkflow } from '../client/workflow-types.ts'
import type { EntryData } from '../core/entries.ts'
import type { History } from '../core/history.ts'
import { hasSucceeded } from '../core/operation.ts'
import { discardedProgress, findProgress } from '../core/progress.ts'
import { workflowError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { decodeValue, encodeError, encodeValue } from '../values.ts'
import { describeThrown } from './execution.ts'
import type { Call, Instance } from './instance.ts'
import { describeInterruption } from './interruptions.ts'

/** An entry that a step has caused. */
export interface Arrival {
  readonly entry: EntryData
  /** Called when there is no room for the entry's value. Returns the entry to add instead. */
  readonly onRefused: (error: Error) => EntryData | undefined
  readonly onSaved?: () => void
}

type Environment = StepEnvironment & { readonly workflow: InternalWorkflow }

const maxNoteBytes = 4 * 2 ** 20
const maxProgressBytes = 1024
/** The reports of all steps of a workflow share one save in this time. */
const progressIntervalMs = 1000

const errors: StepErrors = {
  timeout: ({ key, timeoutMs }, { dueMs, silentAtMs = Infinity }) =>
    workflowError(
      'SETTEE_WORKFLOW_TIMEOUT',
      silentAtMs < dueMs
        ? `step "${key}" has not reported within its silenceMs`
        : `step "${key}" exceeded its time limit of ${timeoutMs} ms`,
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
  #nextSaveMs: number | undefined
  readonly #history: History

  constructor(
    environment: Environment,
    channel: AttemptChannel,
    release: Release,
    instance: Instance,
  ) {
    const owner = { name: environment.workflow.name, readInput: () => instance.readInput() }
    this.running = new RunningSteps(environment, channel.attempt, errors, owner)
    this.#history = instance.history
    this.#environment = environment
    this.#channel = channel
    this.#release = release
  }

  get isProgressDue(): boolean {
    const { saveAtMs } = this.running
    return saveAtMs !== undefined && saveAtMs <= this.#channel.clock.monotonic()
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
      readUndoneStep: (hasCommitted) => readUndoneStep(call, hasCommitted),
      release: this.#release,
      findPolicy: () => (isUndo ? undefined : this.#policyOf(call)),
      mustSucceed: this.#isBound,
      channel: this.#channel,
      describeUnrecorded: () => messageCatalog.format('workflow.unrecorded', { key }),
      returnsBarrierResult: true,
      progress: isUndo ? undefined : decodeValue(findProgress(operation)),
      onReport: isUndo ? undefined : this.#report,
      notes: this.#notesOf(call),
      limitName: code.limit?.limit.name,
      spanName: isUndo ? `compensate ${code.name}` : code.name,
      call: (step) =>
        isUndo
          ? code.compensate!(step, hasSucceeded(outcome) ? decodeValue(outcome!.value) : undefined)
          : this.#run(step, call),
      onEnd: (step, result) => this.#end(step, call, result),
    })
    if (!isUndo) this.#cancellable.set(started, call)
  }

  /** The steps are still awaited. Compensations continue. */
  abortCancelled(createReason: (operation: Call['operation']) => Error): void {
    for (const [step, { operation }] of this.#cancellable)
      if (operation.isCancelled && !step.signal.aborted) step.abort(createReason(operation))
  }

  onProgressSaving(): void {
    this.running.saveAtMs = undefined
    this.#nextSaveMs = this.#channel.clock.monotonic() + progressIntervalMs
  }

  readonly #isBound = (): boolean =>
    this.#history.pivots.size > 0 && this.#history.cancellation === undefined

  /** The function may report before `running.start` has returned. */
  #run(step: RunningStep, call: Call): unknown {
    this.#cancellable.set(step, call)
    return call.code.run(step)
  }

  /** A late report does not throw, because it may come from a timer or a stream's listener. */
  readonly #report = (step: RunningStep, value: unknown): void => {
    const call = this.#cancellable.get(step)
    const { attempt, clock, wake } = this.#channel
    if (call === undefined || attempt.stopReason !== undefined) return
    const { key, operation, code } = call
    const text = encodeProgress(key, value)
    if (code.silenceMs !== undefined) {
      if (step.silentAtMs === undefined) wake()
      step.silentAtMs = clock.monotonic() + code.silenceMs
    }
    if (text === undefined || text === findProgress(operation)) return
    operation.attempts.at(-1)!.progress = text
    if (this.running.shutdownReason !== undefined || this.running.saveAtMs !== undefined) return
    this.running.saveAtMs = this.#nextSaveMs ?? clock.monotonic()
    wake()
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
    const { key, operation } = call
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
    if (error !== undefined && error === this.running.shutdownReason) {
      const attempts = isUndo ? operation.undoAttempts : operation.attempts
      const { is, progress, value, ...ending } = describeInterruption(attempts.at(-1)!, true)
      return { is, key, ...step.amend(ending), progress, value }
    }
    if (isUndo) return this.#describeFailure(step, call, error, { status: 'unknown' })
    const policy = this.#policyOf(call)
    const ending = classifyFailure(error, earlierOutcomesOf(call), policy, this.#channel.entryTime)
    return this.#describeFailure(step, call, error, ending)
  }

  #policyOf({ code }: Call): ReturnType<Call['code']['policyWith']> {
    const { workflow, stepDefaults } = this.#environment
    return code.policyWith(workflow.stepDefaults, stepDefaults)
  }

  #describeFailure(
    step: RunningStep,
    { key, operation }: Call,
    error: unknown,
    ending: StepEnding,
  ): EntryData {
    const amended = step.amendFailure({ error: describeThrown(error), ...ending }, error)
    step.logFailure(amended, error)
    // The code gets only the error of the last attempt.
    const isLast = amended.retryMs === undefined && !key.endsWith(undoSuffix)
    const stored = withProcessStart(amended, this.#release.startedAt)
    const value = isLast ? encodeError(judgeFailure(error).error) : undefined
    const reported = key === operation.key ? operation.attempts.at(-1)!.progress : undefined
    // A loop that passes one barrier twice would take the first item's record for the next item's.
    const mustRestart = reported !== undefined && amended.cause === 'SETTEE_TX_BAD_OPTION'
    const progress = mustRestart ? discardedProgress : reported
    return { is: 'outcome', key, ...stored, progress, value }
  }

  #push(arrival: Arrival): void {
    this.arrivals.push(arrival)
    this.#channel.wake()
  }
}

function encodeProgress(key: string, value: unknown): string | undefined {
  const text = encodeValue(value, 'the progress of a step')
  if (text === undefined || Buffer.byteLength(text) <= maxProgressBytes) return text
  throw workflowError(
    'SETTEE_WORKFLOW_TOO_LARGE',
    `the progress of step "${key}" exceeds the limit of 1 KiB; report a position, not the data`,
  )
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
