/**
 * One evaluation of a saga: collects new log entries, the steps to call, and the next wake time.
 */
import { mayHaveFix, retryPolicy, type Problem } from '@settee/durable/internal/core'
import { messageOf } from '@settee/kit/internal'
import { messageCatalog } from '../message-catalog.ts'
import type { Action, Ending, Graph, Status, Variables } from './graph.ts'
import type { Entry, EntryData, SagaLog, Signal } from './saga-log.ts'

export interface EngineInput {
  readonly graph: Graph
  readonly input: unknown
  readonly sagaLog: SagaLog
  readonly signals: readonly Signal[]
  /** Keys of the calls that this process has started and that have not ended. */
  readonly running: Set<string>
  /** An upper estimate of the current time. Sleeps and timeouts are measured from it. */
  readonly now: number
  /**
   * A lower bound on the current time. All signals sent before this time are known. Sleeps and
   * timeouts expire according to this time. Default `now`.
   */
  readonly confirmedAt?: number
  /**
   * The hash of the running release. It is recorded with each attempt of a step that has a
   * compensation; see `decideUnrecorded`.
   */
  readonly code?: number | undefined
  /** When this process started. It retries the steps that met a mistake before that. */
  readonly startedAt?: number | undefined
}

/** A call to make after the saga log is durable. */
export interface Call {
  readonly key: string
  readonly action: Action
  readonly variables: Variables
  readonly isFinal: boolean
}

export class Pass {
  readonly engineInput: EngineInput
  readonly calls: Call[] = []
  wakeAt = Infinity
  problem: Problem | undefined
  /** The pending operator action; cleared when it is applied. */
  pendingAction: Signal | undefined
  /**
   * Whether a new entry affects states that were already visited, so that another pass is needed.
   */
  isStale = false

  constructor(engineInput: EngineInput, action: Signal | undefined) {
    this.engineInput = engineInput
    this.pendingAction = action
  }

  get isCompensating(): boolean {
    return this.engineInput.sagaLog.turn?.to === 'compensate'
  }

  /** Takes over `entry`, because copying objects of so many shapes is slow. */
  add(entry: EntryData): void {
    const timed: EntryData & { at?: number } = entry
    timed.at = this.engineInput.now
    this.engineInput.sagaLog.add(timed as Entry)
    if (entry.is === 'turn' || entry.is === 'again') this.isStale = true
  }

  end(key: string, ending: Ending): void {
    this.add({ is: 'end', key, ...ending })
  }

  /**
   * Logs the result of a function from the saga's definition. If the function throws, logs a
   * failure of the state `key` instead.
   */
  logResultOf(key: string, decide: () => EntryData, status: Status = 'failed'): void {
    try {
      this.add(decide())
    } catch (error) {
      this.end(key, { status, error: messageOf(error) })
    }
  }

  begin(call: Call): void {
    const code = 'undo' in call.action ? this.engineInput.code : undefined
    const entry: { is: 'begin'; key: string; isFinal?: true; code?: number } = {
      is: 'begin',
      key: call.key,
    }
    if (call.isFinal) entry.isFinal = true
    if (code !== undefined) entry.code = code
    this.add(entry)
    this.engineInput.running.add(call.key)
    this.calls.push({ ...call, variables: { ...call.variables } })
  }

  isDue(at: number): boolean {
    if (at <= (this.engineInput.confirmedAt ?? this.engineInput.now)) return true
    this.wakeAt = Math.min(this.wakeAt, at)
    return false
  }

  isRequested(action: Signal['order'], key: string): boolean {
    return (
      this.pendingAction !== undefined &&
      this.pendingAction.order === action &&
      this.pendingAction.key === key
    )
  }

  consumeAction(action: Signal['order'], key: string): boolean {
    if (!this.isRequested(action, key)) return false
    this.pendingAction = undefined
    return true
  }

  /** Applies a pending `skip` action for this key, and returns whether there was one. */
  applySkip(key: string): boolean {
    const writes = this.pendingAction?.value as Variables | undefined
    if (!this.consumeAction('skip', key)) return false
    this.end(key, { status: 'skipped', ...(writes && { writes }) })
    return (this.isStale = true)
  }

  /** Whether a failed step that must succeed should be retried now. */
  shouldRetry(key: string, action: Signal['order'], isHopeless = false): boolean {
    const { entered, ending, ...slot } = this.engineInput.sagaLog.slots.get(key)!
    if (ending!.incident !== undefined) return this.#shouldResume(key, action)
    const attempts = entered?.branches?.length ?? slot.attempts
    const { minMs, maxMs, attemptsBeforeIncident, maxAttempts } = retryPolicy
    const retriesAutomatically =
      !isHopeless && ending!.isHopeless !== true && attempts < maxAttempts
    if (!retriesAutomatically || attempts >= attemptsBeforeIncident)
      this.#report(key, attempts, retriesAutomatically)
    if (this.consumeAction(action, key)) return true
    const pauseMs = ending!.askedMs ?? Math.min(minMs * 2 ** (attempts - 1), maxMs)
    return retriesAutomatically && this.isDue(ending!.at + pauseMs)
  }

  /** Like `shouldRetry`, for a step whose outcome is an incident. */
  #shouldResume(key: string, action: Signal['order']): boolean {
    const { sagaLog, startedAt } = this.engineInput
    const { attempts, ending } = sagaLog.slots.get(key)!
    const { at, retryMs } = ending!
    this.#report(key, attempts, retryMs !== undefined)
    if (this.consumeAction(action, key) || mayHaveFix(ending!, startedAt)) return true
    return retryMs !== undefined && this.isDue(at + retryMs)
  }

  /** A saga has one problem. A mistake has precedence, because a deployment must wake the saga. */
  #report(key: string, attempts: number, isRetried: boolean): void {
    const { ending, earlier } = this.engineInput.sagaLog.slots.get(key)!
    const { status, error = status, incident, cause } = ending!
    const isMistake = incident === 'mistake'
    if (this.problem !== undefined && (!isMistake || this.problem.awaitsNewCode)) return
    const stack = [...earlier, ending!].findLast((one) => one.cause === cause && one.stack)?.stack
    const code = isRetried ? 'saga.stepRetrying' : 'saga.stepNotRetried'
    const values = { key, attempts, error }
    this.problem = {
      key,
      message: messageCatalog.format(isMistake ? 'saga.stepMistake' : code, values),
      ...(cause !== undefined && { cause }),
      ...(stack !== undefined && { stack }),
      ...(isMistake && { awaitsNewCode: true }),
    }
  }
}
