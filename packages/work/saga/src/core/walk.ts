/**
 * Replays a flow from its start by following the saga log, and starts the next step at the point
 * where the log ends. The same code therefore continues a saga after a crash, after a week-long
 * wait, or right after the previous step.
 */
import { undoSuffix } from '@settee/durable/internal/text'
import { messageOf } from '@settee/kit/internal'
import { messageCatalog } from '../message-catalog.ts'
import type {
  Branch,
  Choice,
  Ending,
  Flow,
  Scope,
  Sleep,
  State,
  Status,
  Task,
  Variables,
  Wait,
} from './graph.ts'
import type { Call, Pass } from './pass.ts'
import { isSucceededOrSkipped } from './saga-log.ts'

/** A step or scope that has started and is not running now. */
export interface VisitedStep {
  readonly key: string
  readonly state: Task | Scope
  readonly status: Status
  readonly branches: readonly Walk[]
}

/**
 * Why a flow has stopped. A `waiting` flow will continue later. A `halted` flow will not continue,
 * because the saga is being compensated.
 */
type Stop = 'waiting' | 'halted'

/**
 * The maximum number of state visits in one flow, so that a cycle of choices cannot run forever.
 */
const maxVisits = 2000

export class Walk implements Branch {
  readonly variables: Variables
  readonly visitedSteps: VisitedStep[] = []
  stop: Stop | undefined
  error: string | undefined
  ending: Ending | undefined
  /** How many visited steps a compensation trigger has covered; -1 if no trigger was reached. */
  #undoneCount = -1
  readonly #pass: Pass

  constructor(pass: Pass, flow: Flow, prefix: string, variables: Variables) {
    this.#pass = pass
    this.variables = Object.assign(Object.create(null) as Variables, variables)
    const visits = new Map<string, number>()
    for (let name = flow.start, count = 0; name !== ''; count++) {
      const state = flow.states.find((one) => one.name === name)
      if (state === undefined) return
      const visit = (visits.get(name) ?? 0) + 1
      visits.set(name, visit)
      const ending: Ending | Stop =
        count < maxVisits
          ? this.#visit(state, visit === 1 ? prefix + name : `${prefix}${name}#${visit}`)
          : {
              status: 'failed',
              error: `the flow has visited ${maxVisits} states and is in an endless loop at state "${name}"`,
            }
      if (typeof ending === 'string') {
        this.stop = ending
        return
      }
      this.ending = ending
      Object.assign(this.variables, ending.writes)
      if (ending.next === undefined) this.error = ending.error
      name = this.error === undefined ? (ending.next ?? state.next) : ''
    }
  }

  /** Whether the flow has compensated itself with a trigger, and no later outcome is unknown. */
  get isUndone(): boolean {
    const stepsAfterTrigger = this.visitedSteps.slice(this.#undoneCount)
    return this.#undoneCount >= 0 && stepsAfterTrigger.every(({ status }) => status !== 'unknown')
  }

  /**
   * Whether a compensation is still needed. After a trigger, only steps that define a compensation
   * count.
   */
  get needsCompensation(): boolean {
    if (!this.isUndone) return this.visitedSteps.some(mayHaveChangedData)
    return this.visitedSteps
      .slice(this.#undoneCount)
      .some((one) => mayHaveChangedData(one) && (one.state.type !== 'task' || one.state.undo))
  }

  /**
   * As in Seata's DefaultStatusDecisionStrategy, a flow that fails after it may have changed data
   * has the status `unknown`.
   */
  get status(): Status {
    if (this.isUndone) return 'failed'
    if (this.error === undefined && this.visitedSteps.every(isSucceededOrSkipped))
      return 'succeeded'
    return this.visitedSteps.some((one) => one.status === 'unknown' || mayHaveChangedData(one))
      ? 'unknown'
      : 'failed'
  }

  /** Compensates the visited steps one at a time, last first. Returns true when all are done. */
  compensate(): boolean {
    return this.visitedSteps.toReversed().every((visited) => this.#compensateStep(visited))
  }

  /**
   * Returns the unsuccessful steps at which the flow has ended, each with a function to retry it.
   */
  lastFailures(): { readonly key: string; readonly repeat: () => void }[] {
    const pass = this.#pass
    const lastStep = this.visitedSteps.at(-1)
    if (lastStep === undefined || isSucceededOrSkipped(lastStep)) return []
    const { key, state, branches } = lastStep
    if (state.type === 'task')
      return [{ key, repeat: () => pass.begin(this.#buildCall(state, key)) }]
    if (!branches[0]?.isUndone) return branches.flatMap((one) => one.lastFailures())
    // Do not restart the called state machine, because that would lose track of the steps that ran
    // after its compensation trigger.
    if (branches[0].needsCompensation) return []
    // A state machine that has compensated itself restarts as a new branch, because its log keys
    // are already in use.
    const starts = [{}, ...pass.engineInput.sagaLog.slots.get(key)!.entered!.branches!]
    return [{ key, repeat: () => pass.add({ is: 'enter', key, branches: starts }) }]
  }

  #visit(state: State, key: string): Ending | Stop {
    switch (state.type) {
      case 'task':
        return this.#visitTask(state, key)
      case 'choice':
      case 'sleep':
      case 'wait':
        return this.#visitDecision(state, key)
      case 'parallel':
      case 'loop':
      case 'sub':
        return this.#visitScope(state, key)
      case 'compensate':
        if (!this.visitedSteps.some(mayHaveChangedData))
          return {
            status: 'failed',
            error: this.ending?.error ?? `the saga reached state "${state.name}"`,
          }
        this.#undoneCount = this.visitedSteps.length
        return this.compensate() ? { status: 'succeeded' } : 'waiting'
      case 'succeed':
        return { status: 'succeeded', next: '' }
      case 'fail':
        return { status: 'failed', error: state.message ?? state.name, writes: { ...state.sets } }
    }
  }

  #visitTask(state: Task, key: string): Ending | Stop {
    const pass = this.#pass
    const { sagaLog, running } = pass.engineInput
    if (running.has(key)) return 'waiting'
    const slot = sagaLog.slots.get(key)
    const ending = slot?.ending
    if (ending?.incident !== undefined && !pass.isCompensating) return this.#insist(state, key)
    if (ending === undefined || ending.retryMs !== undefined || ending.incident !== undefined) {
      if (!pass.isCompensating) return this.#startAttempt(this.#buildCall(state, key), 'forward')
      if (slot !== undefined)
        this.visitedSteps.push({ key, state, status: 'unknown', branches: [] })
      return 'halted'
    }
    if (this.#mustSucceed(key, ending)) return this.#insist(state, key, ending.status === 'failed')
    this.visitedSteps.push({ key, state, status: ending.status, branches: [] })
    return ending
  }

  /** Stays at a failed step until it is retried or skipped. */
  #insist(state: Task, key: string, isHopeless = false): Stop {
    const pass = this.#pass
    if (!pass.applySkip(key) && pass.shouldRetry(key, 'forward', isHopeless))
      pass.begin(this.#buildCall(state, key))
    return 'waiting'
  }

  /** Starts the first attempt, the attempt after a crash, or a retry whose pause is over. */
  #startAttempt(call: Call, retryAction: 'forward' | 'compensate'): Stop {
    const pass = this.#pass
    const ending = pass.engineInput.sagaLog.slots.get(call.key)?.ending
    if (ending !== undefined && pass.applySkip(call.key)) return 'waiting'
    if (
      ending === undefined ||
      pass.consumeAction(retryAction, call.key) ||
      pass.isDue(ending.at + ending.retryMs!)
    )
      pass.begin(call)
    return 'waiting'
  }

  /**
   * Decides what happens after a failure. Returns true if the step must be retried, because a pivot
   * may have taken effect or an operator must decide. Otherwise returns false, and starts the
   * compensation if the saga compensates its failures.
   */
  #mustSucceed(key: string, { error, undecided }: Ending): boolean {
    const pass = this.#pass
    const { graph, sagaLog } = pass.engineInput
    if (undecided !== undefined && !pass.isCompensating) return true
    if (error === undefined || !graph.compensatesFailures || pass.isCompensating) return false
    if (sagaLog.finalKey(true) !== undefined) return true
    pass.add({
      is: 'turn',
      to: 'compensate',
      why: messageCatalog.format('saga.stepFailed', { key, error }),
    })
    return false
  }

  #visitDecision(state: Choice | Sleep | Wait, key: string): Ending | Stop {
    const pass = this.#pass
    const { slots } = pass.engineInput.sagaLog
    if (slots.get(key)?.ending === undefined) {
      if (pass.isCompensating) return 'halted'
      if (slots.get(key)?.entered === undefined) this.#enter(state, key)
      if (slots.get(key)!.ending === undefined) this.#checkWait(state as Sleep | Wait, key)
    }
    const { ending } = slots.get(key)!
    if (ending === undefined || !this.#mustSucceed(key, ending)) return ending ?? 'waiting'
    if (!pass.applySkip(key) && pass.shouldRetry(key, 'forward', true)) this.#enter(state, key)
    return 'waiting'
  }

  #enter(state: Choice | Sleep | Wait, key: string): void {
    const { now } = this.#pass.engineInput
    this.#pass.logResultOf(key, () => {
      if (state.type === 'choice')
        return { is: 'end', key, status: 'succeeded', next: state.choose(this.variables) }
      if (state.type === 'sleep')
        return { is: 'enter', key, until: Math.max(state.until(this.variables, now), now) }
      return { is: 'enter', key, until: state.timeoutMs === 0 ? 0 : now + state.timeoutMs }
    })
  }

  #checkWait(state: Sleep | Wait, key: string): void {
    const pass = this.#pass
    const { sagaLog, signals } = pass.engineInput
    const until = sagaLog.slots.get(key)!.entered!.until || Infinity
    // An event counts if the scheduler received it before the timeout, even if a worker reads it
    // only later.
    const index =
      state.type === 'sleep'
        ? -1
        : signals.findIndex(
            (one, i) =>
              one.event === state.event &&
              one.at <= until &&
              (one.key ?? key) === key &&
              one.problem === undefined &&
              !sagaLog.processed.has(i),
          )
    if (index >= 0) {
      pass.add({ is: 'heard', index })
      pass.end(key, { status: 'succeeded', writes: { [state.name]: signals[index]!.value } })
    } else if (!pass.applySkip(key) && pass.isDue(until)) {
      const failsOnTimeout = state.type === 'wait' && !state.isOptional
      pass.end(
        key,
        failsOnTimeout
          ? {
              status: 'failed',
              error: messageCatalog.format('saga.eventTimedOut', {
                event: state.event,
                ms: state.timeoutMs,
              }),
            }
          : { status: 'succeeded' },
      )
    }
  }

  #visitScope(state: Scope, key: string): Ending | Stop {
    const pass = this.#pass
    const { slots } = pass.engineInput.sagaLog
    const { enter, leave } = state
    if ((slots.get(key)?.entered ?? slots.get(key)?.ending) === undefined) {
      if (pass.isCompensating) return 'halted'
      pass.logResultOf(key, () => ({
        is: 'enter',
        key,
        ...(enter && { branches: enter(this.variables) }),
      }))
    }
    const slot = slots.get(key)!
    if (slot.entered === undefined) return slot.ending!
    const { branches, error } = this.#walkBranches(
      state,
      key,
      slot.entered.branches ?? state.flows.map(() => ({})),
    )
    if (branches.some(({ stop }) => stop === 'waiting')) return 'waiting'
    if (leave === undefined)
      Object.assign(this.variables, ...branches.map(({ variables }) => variables))
    if (slot.ending === undefined && !pass.isCompensating) {
      const end = { is: 'end', key, status: 'succeeded' } as const
      if (error !== undefined) pass.end(key, { status: 'failed', error })
      else
        pass.logResultOf(key, () => ({ ...end, ...leave?.(branches, this.variables) }), 'unknown')
    }
    this.visitedSteps.push({ key, state, status: slot.ending?.status ?? 'unknown', branches })
    return slot.ending ?? 'halted'
  }

  /** Walks the branches that have started or may start. No branch starts after one has failed. */
  #walkBranches(
    state: Scope,
    key: string,
    starts: readonly Variables[],
  ): { branches: Walk[]; error?: string } {
    const { slots } = this.#pass.engineInput.sagaLog
    const counts = { all: starts.length, active: 0, completed: 0 }
    const branches: Walk[] = []
    for (const [i, branchVariables] of starts.entries()) {
      const flow = state.flows[state.enter === undefined ? i : 0]!
      const prefix = `${key}[${i}]/`
      if (state.type === 'sub') {
        if (i < starts.length - 1) continue
      } else if (!slots.has(prefix + flow.start)) {
        const hasFailed = counts.active + counts.completed < i
        if (hasFailed || counts.active >= state.concurrency) break
        try {
          if (state.isComplete?.(this.variables, counts)) break
        } catch (error) {
          return { branches, error: messageOf(error) }
        }
      }
      const branch = new Walk(
        this.#pass,
        flow,
        prefix,
        state.type === 'sub' ? branchVariables : { ...this.variables, ...branchVariables },
      )
      if (branch.stop === 'waiting') counts.active++
      else if (branch.status === 'succeeded') counts.completed++
      branches.push(branch)
    }
    return { branches }
  }

  #compensateStep(visited: VisitedStep): boolean {
    const pass = this.#pass
    const { state, branches } = visited
    const key = visited.key + undoSuffix
    const ending = pass.engineInput.sagaLog.slots.get(key)?.ending
    if (ending?.status === 'succeeded') Object.assign(this.variables, ending.writes)
    if (!mayHaveChangedData(visited) || (ending !== undefined && isSucceededOrSkipped(ending)))
      return true
    // If a called state machine has already compensated itself, do not run its overall
    // compensation, because that would undo the same steps again.
    if (state.undo === undefined || (visited.status === 'failed' && branches[0]?.isUndone)) {
      const blockingReason =
        state.type === 'task'
          ? messageCatalog.format('saga.noCompensation', { key: visited.key })
          : this.#prepareCompensation(visited.key, state, branches)
      if (blockingReason === undefined)
        return branches.toReversed().every((one) => one.compensate())
      if (pass.applySkip(key)) return true
      pass.problem ??= { key, message: blockingReason }
    } else if (!pass.engineInput.running.has(key)) {
      const call = { key, action: state.undo, variables: this.variables, isFinal: false }
      if (ending === undefined || ending.retryMs !== undefined)
        this.#startAttempt(call, 'compensate')
      else if (!pass.applySkip(key) && pass.shouldRetry(key, 'compensate')) pass.begin(call)
    }
    return false
  }

  /**
   * Passes the variables for compensations to the branches. Returns an error message if that fails.
   */
  #prepareCompensation(
    key: string,
    { undoWith }: Scope,
    branches: readonly Walk[],
  ): string | undefined {
    try {
      for (const { variables } of branches)
        Object.assign(variables, undoWith?.(this.variables, variables))
      return undefined
    } catch (error) {
      return messageCatalog.format('saga.cannotCompensate', { key, error: messageOf(error) })
    }
  }

  #buildCall(action: Task, key: string): Call {
    return {
      key,
      action,
      variables: this.variables,
      isFinal: action.kind === 'pivot' || action.kind === 'retriable',
    }
  }
}

/** A skipped step may also have changed data, because the outcome of its attempts is unknown. */
export function mayHaveChangedData({ state, status, branches }: VisitedStep): boolean {
  if (state.type === 'task') return state.kind !== 'query' && status !== 'failed'
  // The calling state's Status rule may yield FA (failed) even if the nested steps have changed
  // data.
  if (state.type === 'sub')
    return status !== 'failed' || branches.some((one) => one.needsCompensation)
  return branches.some(({ visitedSteps }) => visitedSteps.some(mayHaveChangedData))
}
