/** The decisions of a saga, for the run loop. core/engine.ts makes them from the graph and the log. */
import { readValue, writeValue } from '@settee/bolt/internal'
import {
  toStoredForm,
  classifyFailure,
  problemWithFormat,
  withProcessStart,
} from '@settee/durable/internal/core'
import type { CallResult, Problem, Release } from '@settee/durable/internal/core'
import {
  AttemptChannel,
  awaitNewCode,
  runEngine,
  RunningSteps,
} from '@settee/durable/internal/runner'
import type {
  ChannelSources,
  Engine,
  NextAction,
  ProcessRelease,
  RunningStep,
  StepEnvironment,
  StepErrors,
} from '@settee/durable/internal/runner'
import { stepKeyOf, undoSuffix } from '@settee/durable/internal/text'
import {
  attachReport,
  endedProblem,
  fitsHeader,
  never,
  toHeaderKey,
} from '@settee/scheduler/internal/durable'
import type {
  Attempt,
  Checkpoint,
  DurableApi,
  StoredSignal,
} from '@settee/scheduler/internal/durable'
import { decide, shapeOf } from '../core/engine.ts'
import { findWaitWithSchema } from '../core/events.ts'
import type { Ending, Flow, Graph, Variables, Wait } from '../core/graph.ts'
import type { Call } from '../core/pass.ts'
import { findReport } from '../core/report.ts'
import { lostAttempt, SagaLog, type Signal } from '../core/saga-log.ts'
import { readUndoneStep } from '../core/undone-step.ts'
import { sagaError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { readEntries } from './read-entries.ts'
import { SagaStore } from './saga-store.ts'
import { storeEnding } from './stored-ending.ts'

export interface RunnerOptions extends ChannelSources, StepEnvironment {
  readonly graph: Graph
  readonly api: Pick<DurableApi, 'save'>
  readonly isDraining: () => boolean
  readonly release?: ProcessRelease
}

const errors: StepErrors = {
  timeout: ({ timeoutMs }) =>
    sagaError('SETTEE_SAGA_TIMEOUT', messageCatalog.format('saga.timedOut', { ms: timeoutMs })),
  conflict: (message) => sagaError('SETTEE_SAGA_CONFLICT', message),
}

/** Leaves the attempt's last checkpoint in `attempt.checkpoint`. */
export async function runSaga(
  options: RunnerOptions,
  attempt: Attempt,
  input: unknown,
): Promise<void> {
  const { at, entries, signals } = attempt.start.sagaHistory!
  const channel = new AttemptChannel(options, attempt, at)
  const loaded = loadLog(options.graph, entries)
  attempt.checkpoint =
    loaded instanceof SagaLog
      ? await runEngine(new SagaEngine(options, channel, loaded, input), channel)
      : awaitNewCode(
          channel,
          {
            from: entries.length,
            entries: [],
            seen: signals.length,
            wakeAt: never,
            problemJson: '',
          },
          loaded,
        )
}

/** Returns a problem if the log is of other steps, or if a newer release has written it. */
function loadLog(graph: Graph, entries: readonly string[]): SagaLog | Problem {
  try {
    const sagaLog = new SagaLog(readEntries(entries))
    const [start] = sagaLog.entries
    if (start?.is !== 'start' || start.shape === shapeOf(graph)) return sagaLog
    return {
      key: '',
      message: messageCatalog.format('saga.stepsChanged', { version: graph.version }),
    }
  } catch (error) {
    return { key: '', message: problemWithFormat(error).message }
  }
}

function needsHeaderKeys(graph: Graph): boolean {
  const hasValidNames = ({ states }: Flow): boolean =>
    states.every(
      (state) =>
        fitsHeader(state.name) && (!('flows' in state) || state.flows.every(hasValidNames)),
    )
  return !fitsHeader(graph.name) || !hasValidNames(graph)
}

class SagaEngine implements Engine {
  readonly quietMs = 200
  readonly store: SagaStore
  readonly calls: RunningSteps
  wakeAt = Infinity
  readonly #options: RunnerOptions
  readonly #channel: AttemptChannel
  readonly #release: Release | undefined
  readonly #input: unknown
  readonly #sagaLog: SagaLog
  readonly #signals: Signal[] = []
  /** The events that a schema has yet to validate, by their index among the signals. */
  readonly #uncheckedEvents = new Map<number, Wait>()
  readonly #runningKeys = new Set<string>()
  /** The steps that have ended, and whose attributes may not be durable yet. */
  #unrecorded: [RunningStep, Call, CallResult][] | undefined
  #starting: readonly Call[] = []
  /** The number of entries that the last decision knew. */
  #decidedCount = 0

  constructor(options: RunnerOptions, channel: AttemptChannel, sagaLog: SagaLog, input: unknown) {
    const { api, release } = options
    const [onSignals, { attempt }] = [this.#addSignals, channel]
    this.calls = new RunningSteps(options, attempt, errors, {
      name: options.graph.name,
      readInput: () => deepCopy({ input })['input'],
    })
    this.store = new SagaStore(
      { api, channel, onSignals, afterPause: this.calls.endTimedOut },
      sagaLog,
    )
    this.#options = options
    this.#channel = channel
    this.#release = release && channel.dateRelease(release)
    this.#input = input
    this.#sagaLog = sagaLog
    this.#addSignals(attempt.start.sagaHistory!.signals)
    if (sagaLog.entries.length === 0 && needsHeaderKeys(options.graph)) {
      sagaLog.add({ is: 'start', shape: shapeOf(options.graph), at: channel.entryTime })
      sagaLog.add({ is: 'headerKeys', at: channel.entryTime })
    }
  }

  get hasWork(): boolean {
    return (
      this.#unrecorded !== undefined ||
      this.#sagaLog.entries.length > this.#decidedCount ||
      this.wakeAt <= this.#channel.confirmedAt
    )
  }

  async decide(): Promise<NextAction> {
    const { store } = this
    const { graph, isDraining, release } = this.#options
    const [input, code, startedAt] = [this.#input, release?.code, this.#release?.startedAt]
    const [sagaLog, signals, running] = [this.#sagaLog, this.#signals, this.#runningKeys]
    if (this.#unrecorded !== undefined) await this.#awaitAttributes()
    if (this.#uncheckedEvents.size > 0) await this.#checkEvents()
    const { entryTime: now, confirmedAt } = this.#channel
    const { calls, wakeAt, problem, isFinished } = isDraining()
      ? {
          calls: [],
          wakeAt: running.size === 0 ? confirmedAt : Infinity,
          problem: undefined,
          isFinished: false,
        }
      : decide({ graph, input, sagaLog, signals, running, now, confirmedAt, code, startedAt })
    if (running.size === 0 && isFinished)
      return attachReport(this.#finish(problem), findReport(sagaLog))
    if (running.size === 0) return this.#suspend(wakeAt, problem)
    // Keep the problem while its step is being retried, because starting a new attempt does not
    // resolve the problem.
    if (problem !== undefined || !running.has(store.problem?.key ?? '')) store.problem = problem
    this.wakeAt = wakeAt
    this.#starting = calls
    this.#decidedCount = sagaLog.entries.length
    return 'save'
  }

  startCalls(): void {
    for (const call of this.#starting) this.#startStep(call)
  }

  #suspend(wakeAt: number, problem: Problem | undefined): Checkpoint {
    const checkpoint = this.store.buildCheckpoint(Math.min(Math.ceil(wakeAt), never), problem)
    return problem?.awaitsNewCode ? awaitNewCode(this.#channel, checkpoint, problem) : checkpoint
  }

  /**
   * Returns the final checkpoint. A saga that has unused events remains as an incident until an
   * operator dismisses those events.
   */
  #finish(problem: Problem | undefined): Checkpoint {
    if (problem?.events === undefined) return this.store.buildCheckpoint(0, problem)
    this.#channel.log('warn', `the saga has ended, but ${problem.message}`)
    return {
      ...this.store.buildCheckpoint(never, undefined),
      problemJson: endedProblem(toStoredForm(problem)),
    }
  }

  readonly #addSignals = (storedSignals: readonly StoredSignal[]): void => {
    for (const { at, text } of storedSignals) {
      try {
        const signal = { ...(readValue(text) as Signal), at }
        const index = this.#signals.push(signal) - 1
        if (signal.event === undefined || this.#sagaLog.processed.has(index)) continue
        const wait = findWaitWithSchema(this.#options.graph, signal)
        if (wait !== undefined) this.#uncheckedEvents.set(index, wait)
      } catch {
        // Ignore an unreadable signal. It cannot be removed, so failing here would block all later
        // operator actions.
        this.#channel.log('warn', 'a signal cannot be read and is ignored')
        this.#signals.push({ at })
      }
    }
  }

  async #checkEvents(): Promise<void> {
    for (const [index, wait] of this.#uncheckedEvents) {
      const signal = this.#signals[index]!
      const { value, problem } = await wait.check!(signal.value, signal.by !== undefined)
      this.#signals[index] = problem === undefined ? { ...signal, value } : { ...signal, problem }
      if (problem === undefined) continue
      const message = messageCatalog.format('saga.invalidEvent', { event: wait.event, problem })
      this.#channel.log('warn', message)
    }
    this.#uncheckedEvents.clear()
  }

  #startStep(call: Call): void {
    const { action, variables, key } = call
    const id = this.#channel.attempt.start.key
    const plainKey = `saga ${this.#options.graph.name}/${encodeURIComponent(id)}/${stepKeyOf(key)}`
    const stepKey = this.#sagaLog.hasHeaderKeys ? toHeaderKey(plainKey) : plainKey
    const isUndo = key.endsWith(undoSuffix)
    const { attempts, earlier } = this.#sagaLog.slots.get(key)!
    this.calls.start({
      key,
      idempotencyKey: isUndo ? stepKey + undoSuffix : stepKey,
      undoes: isUndo ? stepKey : undefined,
      attempt: attempts,
      earlier,
      timeoutMs: action.timeoutMs,
      readUndoneStep: (hasCommitted) => readUndoneStep(this.#sagaLog, call, hasCommitted),
      release: this.#release,
      findPolicy: () => action.findPolicy?.(this.#options.stepDefaults),
      mustSucceed: this.#mustSucceed,
      channel: this.#channel,
      describeUnrecorded: () => messageCatalog.format('saga.unrecorded'),
      notes: {
        list: () => this.store.notes.list(key),
        add: (note) => this.#addNote(key, note),
        roomBytes: () => this.store.notes.roomBytes(this.store.savedLength),
      },
      owner: this.#channel,
      spanName: action.name,
      call: (step) => action.run(deepCopy(variables), step as never),
      onEnd: (step, result) => this.#endStep(step, call, result),
    })
  }

  readonly #mustSucceed = (): boolean => this.#sagaLog.finalKey(true) !== undefined

  #addNote(key: string, note: unknown): Promise<void> {
    // The delay lets the last note of a step share a save with the step's end.
    process.nextTick(this.#channel.wake)
    return this.store.notes.add(key, note, this.#channel.entryTime)
  }

  /** The wait is outside the step, so that an outage of the control plane cannot time the step out. */
  async #awaitAttributes(): Promise<void> {
    for (const [step, call, result] of this.#unrecorded!) {
      const writes = await Promise.allSettled(step.attributeWrites!.splice(0))
      const failure = writes.find((one) => one.status === 'rejected')
      if (failure && this.#channel.attempt.stopReason) throw this.#channel.attempt.stopReason
      this.#endStep(step, call, failure && 'result' in result ? { error: failure.reason } : result)
    }
    this.#unrecorded = undefined
  }

  #endStep(step: RunningStep, call: Call, result: CallResult): void {
    if (step.attributeWrites?.length) {
      this.#unrecorded ??= []
      this.#unrecorded.push([step, call, result])
      return this.#channel.wake()
    }
    const { key } = call
    const ending = this.#classifyOutcome(step, call, result)
    if (ending.error !== undefined)
      step.logFailure(ending, 'error' in result ? result.error : ending.error)
    this.#sagaLog.add({ is: 'end', key, ...ending, at: this.#channel.entryTime })
    this.#runningKeys.delete(key)
    this.#channel.wake()
  }

  #classifyOutcome(step: RunningStep, call: Call, outcome: CallResult): Ending {
    const { key, action, variables } = call
    const { graph, stepDefaults } = this.#options
    const { earlier } = this.#sagaLog.slots.get(key)!
    const judge = (): Ending => {
      const { shutdownReason } = this.calls
      if (shutdownReason !== undefined && 'error' in outcome && outcome.error === shutdownReason)
        return step.amend({ ...lostAttempt, retryMs: 0, isUncounted: true })
      const context = { now: this.#channel.entryTime, stepDefaults, classifyFailure }
      const ending = action.judge(outcome, variables, earlier, context)
      return 'error' in outcome ? step.amendFailure(ending, outcome.error) : step.amend(ending)
    }
    return withProcessStart(storeEnding(key, judge, graph, this.store), this.#release?.startedAt)
  }
}

/**
 * Each step gets a deep copy of the variables. Otherwise later steps would see a step's mutations,
 * and those mutations would disappear after a restart.
 */
function deepCopy(variables: Variables): Variables {
  return readValue(writeValue(variables)!) as Variables
}
