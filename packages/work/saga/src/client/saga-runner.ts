/**
 * The I/O shell around the engine. One scheduler run advances a saga until it ends or has to wait.
 *
 *     decide ─► save the saga log ─► call a step ─► outcome ─► decide ─► …
 *
 * A step is called only after its `begin` entry is durable, and only the newest run can save. So a
 * process that was wrongly declared dead starts no further step.
 */
import { readValue, writeValue } from '@settee/bolt/internal'
import type { AppContext } from '@settee/boot/internal'
import { maxErrorLength, type CallResult, type Problem } from '@settee/durable/internal/core'
import { AttemptChannel, runAttempt, RunningStep } from '@settee/durable/internal/runner'
import { undoSuffix } from '@settee/durable/internal/text'
import { describeError, isSetteeError } from '@settee/kit/internal'
import type { Run } from '@settee/scheduler/internal'
import {
  endedProblem,
  lengthOfEntries,
  maxEntriesLength,
  maxEntryBytes,
  never,
  HandledRun,
} from '@settee/scheduler/internal/durable'
import type {
  Attempt,
  Checkpoint,
  DurableApi,
  StoredSignal,
} from '@settee/scheduler/internal/durable'
import { decide, shapeOf } from '../core/engine.ts'
import { findWaitWithSchema } from '../core/events.ts'
import type { Ending, Graph, Variables, Wait } from '../core/graph.ts'
import type { Call } from '../core/pass.ts'
import { SagaLog, type Signal } from '../core/saga-log.ts'
import { decideUnrecorded } from '../core/unrecorded.ts'
import { sagaError } from '../errors.ts'
import { messageCatalog } from '../message-catalog.ts'
import { readEntries } from './read-entries.ts'
import { SagaNotes } from './saga-notes.ts'

export interface RunnerOptions extends Pick<AppContext, 'clock' | 'random' | 'tracer'> {
  readonly graph: Graph
  readonly uses: unknown
  readonly api: Pick<DurableApi, 'save'>
  readonly isDraining: () => boolean
  /** See `Release`. The first run converts the monotonic `startedMs` into `startedAt`. */
  readonly release?: { readonly code: number; readonly startedMs: number; startedAt?: number }
}

/** How often signals are fetched while steps are running. */
const signalPollIntervalMs = 1000
/**
 * How long a saga is suspended when its log does not match this process's definition. It is then
 * tried again, because during a rollout the next process may have the matching definition.
 */
const mismatchPauseMs = 10_000

export class SagaRunner {
  readonly #options: RunnerOptions
  readonly #attempt: Attempt
  readonly #channel: AttemptChannel
  readonly #release: RunnerOptions['release']
  readonly #input: unknown
  readonly #sagaLog: SagaLog
  readonly #notes: SagaNotes
  /**
   * Set if a newer release wrote the entries. The saga then waits for a process of that release.
   */
  readonly #newerFormatError: string | undefined
  readonly #signals: Signal[] = []
  /** The events that a schema has yet to validate, by their index among the signals. */
  readonly #uncheckedEvents = new Map<number, Wait>()
  readonly #runningKeys = new Set<string>()
  /** The steps that are running. */
  readonly #runningSteps = new Map<RunningStep, Call>()
  #savedCount: number
  #savedLength: number
  #problem: Problem | undefined
  #onOutcome: (() => void) | undefined

  constructor(options: RunnerOptions, attempt: Attempt, input: unknown) {
    const { at, entries, signals } = attempt.start.memory!
    this.#options = options
    this.#attempt = attempt
    this.#input = input
    try {
      this.#sagaLog = new SagaLog(readEntries(entries))
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_FORMAT_NEWER')) throw error
      this.#sagaLog = new SagaLog()
      this.#newerFormatError = error.message
    }
    this.#notes = new SagaNotes(this.#sagaLog, entries)
    this.#savedCount = entries.length
    this.#savedLength = lengthOfEntries(entries)
    this.#channel = new AttemptChannel(options, attempt, at)
    this.#addSignals(signals)
    const { release } = options
    // An attempt that runs ahead has only an estimate of the time, which must not outlast it.
    this.#release = release && this.#channel.isAhead ? { ...release } : release
    if (this.#release)
      this.#release.startedAt ??= at - Math.ceil(attempt.startMs - this.#release.startedMs)
  }

  static create(options: RunnerOptions, run: Run<unknown>, input: unknown): SagaRunner {
    return new SagaRunner(options, HandledRun.attemptOf(run), input)
  }

  async run(): Promise<void> {
    try {
      this.#attempt.checkpoint = this.#checkMismatch() ?? (await this.#advance())
    } catch (error) {
      const steps = [...this.#runningSteps]
      this.#runningSteps.clear()
      for (const [step, { key }] of steps) {
        this.#notes.onEnded(key, () => error)
        step.abort(error)
      }
      throw error
    }
  }

  #checkMismatch(): Checkpoint | undefined {
    if (this.#newerFormatError !== undefined) {
      return this.#buildCheckpoint(this.#channel.now + mismatchPauseMs, {
        key: '',
        sentence: this.#newerFormatError,
      })
    }
    const { graph } = this.#options
    const [startEntry] = this.#sagaLog.entries
    if (startEntry?.is !== 'start' || startEntry.shape === shapeOf(graph)) return undefined
    const message = messageCatalog.format('saga.stepsChanged', { version: graph.version })
    return this.#buildCheckpoint(this.#channel.now + mismatchPauseMs, {
      key: '',
      sentence: message,
    })
  }

  async #advance(): Promise<Checkpoint> {
    const { graph, isDraining, release } = this.#options
    const [input, code] = [this.#input, release?.code]
    const [sagaLog, signals, running] = [this.#sagaLog, this.#signals, this.#runningKeys]
    for (;;) {
      if (this.#uncheckedEvents.size > 0) await this.#checkEvents()
      const { entryTime: now, confirmedAt } = this.#channel
      const { calls, wakeAt, problem, isFinished } = isDraining()
        ? {
            calls: [],
            wakeAt: running.size === 0 ? confirmedAt : Infinity,
            problem: undefined,
            isFinished: false,
          }
        : decide({ graph, input, sagaLog, signals, running, now, confirmedAt, code })
      if (running.size === 0 && isFinished) return this.#finish(problem)
      if (running.size === 0)
        return this.#buildCheckpoint(Math.min(Math.ceil(wakeAt), never), problem)
      // Keep the problem while its step is being retried, because starting a new attempt does not
      // resolve the problem.
      if (problem !== undefined || !running.has(this.#problem?.key ?? '')) this.#problem = problem
      const storedSignals = await this.#save(this.#buildCheckpoint(0, this.#problem))
      this.#addSignals(storedSignals)
      for (const call of calls) void this.#runStep(call)
      if (
        storedSignals.length === 0 &&
        sagaLog.entries.length === this.#savedCount &&
        wakeAt > this.#channel.confirmedAt
      )
        await this.#wait(wakeAt)
    }
  }

  /**
   * Returns the final checkpoint. A saga that has unused events remains as an incident until an
   * operator dismisses those events.
   */
  #finish(problem: Problem | undefined): Checkpoint {
    if (problem?.events === undefined) return this.#buildCheckpoint(0, problem)
    this.#attempt.writeLog('warn', `the saga has ended, but ${problem.sentence}`, {
      id: this.#attempt.start.key,
    })
    return { ...this.#buildCheckpoint(never, undefined), trouble: endedProblem(problem) }
  }

  /**
   * Waits for a step's outcome or for `wakeAt`. One timer also covers the timeouts of all steps.
   */
  async #wait(wakeAt: number): Promise<void> {
    const { clock } = this.#options
    let waitMs = Math.min(wakeAt - this.#channel.now, signalPollIntervalMs)
    for (const { dueMs } of this.#runningSteps.keys())
      waitMs = Math.min(waitMs, dueMs - clock.monotonic())
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = clock.after(Math.max(Math.ceil(waitMs), 1), resolve)
    this.#onOutcome = resolve
    await promise
    timer.cancel()
    this.#endTimedOutSteps()
  }

  #endTimedOutSteps(): void {
    for (const [step, { action }] of this.#runningSteps) {
      if (step.dueMs > this.#options.clock.monotonic()) continue
      const error = sagaError(
        'SETTEE_SAGA_TIMEOUT',
        messageCatalog.format('saga.timedOut', { ms: action.timeoutMs }),
      )
      this.#endStep(step, { error })
      step.abort(error)
    }
  }

  #unsavedEntries(): string[] {
    return this.#sagaLog.entries.slice(this.#savedCount).map((entry) => writeValue(entry)!)
  }

  #buildCheckpoint(wakeAt: number, problem: Problem | undefined): Checkpoint {
    const entries = this.#unsavedEntries()
    if (
      entries.some(isTooLarge) ||
      this.#savedLength + lengthOfEntries(entries) > maxEntriesLength
    ) {
      throw sagaError(
        'SETTEE_SAGA_BAD_OPTION',
        `the saga log exceeds ${maxEntriesLength} characters, or one of its entries exceeds ${maxEntryBytes} bytes`,
      )
    }
    return {
      from: this.#savedCount,
      entries,
      seen: this.#signals.length,
      wakeAt,
      trouble: problem === undefined ? '' : JSON.stringify(problem),
    }
  }

  async #save(checkpoint: Checkpoint): Promise<readonly StoredSignal[]> {
    const channel = this.#channel
    const { signals } =
      channel.isAhead && (await channel.propose(checkpoint))
        ? { signals: [] }
        : await channel.request(
            (token) => this.#options.api.save(token, checkpoint),
            () => this.#endTimedOutSteps(),
          )
    this.#attempt.eager?.savedEntries.push(...checkpoint.entries)
    this.#savedCount += checkpoint.entries.length
    this.#savedLength += lengthOfEntries(checkpoint.entries)
    this.#notes.onSaved(this.#savedCount)
    return signals
  }

  #addSignals(storedSignals: readonly StoredSignal[]): void {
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
        this.#attempt.writeLog('warn', 'a signal cannot be read and is ignored', {
          id: this.#attempt.start.key,
        })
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
      this.#attempt.writeLog('warn', message, { id: this.#attempt.start.key })
    }
    this.#uncheckedEvents.clear()
  }

  async #runStep(call: Call): Promise<void> {
    const { action, variables, key } = call
    const { graph, uses, clock, tracer } = this.#options
    const id = this.#attempt.start.key
    const idempotencyKey = `saga ${graph.name}/${encodeURIComponent(id)}/${key}`
    const { attempts, earlier } = this.#sagaLog.slots.get(key)!
    const step: RunningStep = new RunningStep({
      id,
      key,
      idempotencyKey,
      undoes: key.endsWith(undoSuffix) ? idempotencyKey.slice(0, -undoSuffix.length) : undefined,
      attempt: attempts,
      earlier,
      uses,
      timeoutMs: action.timeoutMs,
      clock,
      run: this.#attempt,
      decideUnrecorded: (hasCommitted) => this.#decideUnrecorded(call, hasCommitted),
      describeUnrecorded: () => messageCatalog.format('saga.unrecorded'),
      notes: {
        list: () => this.#notes.list(key),
        add: (note) => this.#addNote(step, key, note),
        roomBytes: () => this.#notes.roomBytes(this.#savedLength),
      },
    })
    this.#runningSteps.set(step, call)
    const run = () => action.run(deepCopy(variables), step as never)
    this.#endStep(step, await runAttempt(step, tracer, action.name, run))
  }

  #addNote(step: RunningStep, key: string, note: unknown): Promise<void> {
    if (!this.#runningSteps.has(step)) return Promise.reject(attemptEndedError(key))
    // The delay lets the last note of a step share a save with the step's end.
    process.nextTick(() => this.#onOutcome?.())
    return this.#notes.add(key, note, this.#channel.entryTime)
  }

  readonly #decideUnrecorded = (call: Call, hasCommitted: boolean) => {
    const release = this.#release
    return decideUnrecorded(
      this.#sagaLog,
      call,
      release && { startedAt: 0, ...release },
      hasCommitted,
    )
  }

  #endStep(step: RunningStep, outcome: CallResult): void {
    const call = this.#runningSteps.get(step)
    if (call === undefined) return
    this.#runningSteps.delete(step)
    const { key } = call
    const ending = this.#classifyOutcome(step, call, outcome)
    if (ending.error !== undefined) {
      const message = 'error' in outcome ? outcome.error : ending.error
      this.#attempt.writeLog(ending.status === 'failed' ? 'info' : 'warn', message, {
        id: step.id,
        step: key,
        attempt: step.attempt,
      })
    }
    this.#sagaLog.add({ is: 'end', key, ...ending, at: this.#channel.entryTime })
    this.#runningKeys.delete(key)
    this.#notes.onEnded(key, () => attemptEndedError(key))
    this.#onOutcome?.()
  }

  #classifyOutcome(step: RunningStep, call: Call, outcome: CallResult): Ending {
    const { key, action, variables } = call
    try {
      const { earlier } = this.#sagaLog.slots.get(key)!
      const ending: Ending = step.amend(action.judge(outcome, variables, earlier))
      const error = ending.error && describeError(ending.error, maxErrorLength)
      const text = writeValue(error === undefined ? ending : { ...ending, error })!
      if (isTooLarge(text + key + ' '.repeat(100)))
        throw new Error(`it exceeds ${maxEntryBytes} bytes`)
      // Half of the log is reserved for compensations. Small results are exempt unless the saga is
      // a state machine, because only a state machine can loop and so fill the log with small
      // results.
      if (
        ending.writes !== undefined &&
        !key.endsWith(undoSuffix) &&
        (text.length > 1000 || !this.#options.graph.compensatesFailures) &&
        2 * (this.#savedLength + lengthOfEntries(this.#unsavedEntries()) - this.#notes.length) >
          maxEntriesLength
      )
        throw new Error('the saga log is full')
      // Return the value as it would be read after a restart.
      return readValue(text) as Ending
    } catch (error) {
      return {
        status: 'unknown',
        isHopeless: true,
        error: `the result of the step cannot be stored: ${describeError(error, maxErrorLength)}`,
      }
    }
  }
}

/**
 * Each step gets a deep copy of the variables. Otherwise later steps would see a step's mutations,
 * and those mutations would disappear after a restart.
 */
function deepCopy(variables: Variables): Variables {
  return readValue(writeValue(variables)!) as Variables
}

function attemptEndedError(key: string): Error {
  return sagaError('SETTEE_SAGA_CONFLICT', `this attempt of step "${key}" has ended`)
}

function isTooLarge(text: string): boolean {
  return 3 * text.length > maxEntryBytes && Buffer.byteLength(text) > maxEntryBytes
}
