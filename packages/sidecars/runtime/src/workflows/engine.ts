/**
 * The decisions of a Dapr workflow, for the run loop. An attempt lasts while a turn or an activity
 * is running.
 *
 *     turn ─► save ─► activities ─► results ─► turn ─► …
 *
 * An activity is handed out only after its turn is durable. Its result shares the save of the next
 * turn, unless that turn is slow. Without a worker, the attempt suspends the firing and succeeds.
 */
import type { Problem } from '@settee/durable/internal/core'
import {
  awaitNewCode,
  HistoryChannel,
  HistoryStore,
  runEngine,
  suspendUnreadable,
} from '@settee/durable/internal/runner'
import type {
  Calls,
  ChannelOptions,
  CheckpointSource,
  Engine,
  NextAction,
} from '@settee/durable/internal/runner'
import { attachReport, never, type Attempt } from '@settee/scheduler/internal/durable'
import { maxSummaryLength, type WorkflowCheckpoint } from '@settee/scheduler/internal/histories'
import { encodeResult, encodeSummary } from '@settee/workflow/internal/external'
import type { Operation } from '@settee/workflow/internal/external'
import { Activities } from './activities.ts'
import { endingOf } from './events.ts'
import { admitInputs, findNextTimerAt, isOneWay, recordResult } from './inputs.ts'
import { Instance } from './instance.ts'
import { findFinalReport, findOverdueReport, findUnreadDueAt } from './reports.ts'
import type { Retention } from './retention.ts'
import { summarize } from './summary.ts'
import { Turns, type TurnOptions } from './turns.ts'

export interface RunOptions extends ChannelOptions, TurnOptions {
  readonly appId: string
  readonly retention: Retention
  /** Whether the workers have gone, or the runtime is stopping. */
  readonly isLeaving: () => boolean
}

const maxWaitMs = 60_000
/** Up to this length, the last entries go with the attempt's outcome, which cannot be repeated. */
const maxFinalLength = 16_384

/** Returns the checkpoint that suspends or ends the firing. */
export async function runAttempt(
  options: RunOptions,
  attempt: Attempt,
): Promise<WorkflowCheckpoint> {
  const channel = new HistoryChannel(options, attempt)
  const { entries, signals } = await channel.load(0, 0)
  let instance: Instance
  try {
    instance = new Instance({ appId: options.appId, id: attempt.start.key }, attempt.start.payload)
    instance.load(entries, signals)
  } catch (error) {
    return suspendUnreadable(channel, error)
  }
  const engine = new DaprEngine(options, channel, instance)
  const checkpoint = await runEngine(engine, channel)
  // A workflow can end while a turn or an activity is running.
  engine.abandon()
  return checkpoint
}

class DaprEngine implements Engine, Calls, CheckpointSource {
  readonly quietMs = 200
  readonly store: HistoryStore
  readonly calls: Calls = this
  hasWork = false
  readonly #options: RunOptions
  readonly #channel: HistoryChannel
  readonly #instance: Instance
  readonly #turns: Turns
  readonly #activities: Activities
  /** The activities whose `attempt` entries are being saved. */
  #starting: Operation[] = []

  constructor(options: RunOptions, channel: HistoryChannel, instance: Instance) {
    this.store = new HistoryStore(channel, instance, this)
    this.#options = options
    this.#channel = channel
    this.#instance = instance
    this.#turns = new Turns(options, instance, channel, this.#notify)
    this.#activities = new Activities(options, instance, channel.attempt.context, this.#notify)
  }

  get wakeAt(): number {
    return findNextTimerAt(this.#instance)
  }

  get dueMs(): number {
    const { clock, isLeaving } = this.#options
    const turnAt = isLeaving() && !this.#turns.isRunning ? Infinity : this.#turns.dueAt
    return clock.monotonic() + Math.min(turnAt - this.#channel.now, maxWaitMs)
  }

  get problem(): Problem | undefined {
    return (
      this.#turns.problem ??
      this.#activities.problem ??
      findOverdueReport(this.#instance, this.#channel.now)
    )
  }

  get hasCalled(): boolean {
    return this.#activities.hasStarted
  }

  get isEnding(): boolean {
    return this.#instance.history.close !== undefined
  }

  async decide(): Promise<NextAction> {
    const [instance, turns, activities] = [this.#instance, this.#turns, this.#activities]
    const { unstarted } = instance
    const { stopReason } = this.#channel.attempt
    if (stopReason !== undefined) throw stopReason
    this.hasWork = false
    const hasTurned = this.#collect()
    if (this.#canEnd) return this.#end()
    const isLeaving = this.#options.isLeaving()
    if (!isLeaving) turns.startIfDue()
    if (!isLeaving && !this.isEnding) activities.offerMissing()
    if (!isLeaving && unstarted.size > 0) return this.#prepareActivities()
    if (!turns.isRunning && activities.isIdle) return this.#suspend()
    return hasTurned || !turns.isRunning ? 'save' : 'defer'
  }

  startCalls(): void {
    const operations = this.#starting.splice(0)
    if (operations.length === 0) return
    if (this.#options.isLeaving()) return this.#notify()
    this.#instance.unstarted.clear()
    for (const operation of operations) this.#activities.start(operation)
  }

  abandon(): void {
    this.#turns.withdraw()
    this.#activities.withdrawAll()
  }

  summarize(): string {
    const isStalled = ['mismatch', 'full'].includes(this.#turns.problem?.kind ?? '')
    return encodeSummary(summarize(this.#instance, isStalled), maxSummaryLength)
  }

  onSaved(): void {
    this.#instance.unsavedLength = 0
  }

  readonly #notify = (): void => {
    this.hasWork = true
    this.#channel.wake()
  }

  get #canEnd(): boolean {
    const {
      history: { close, finish, open },
      unstarted,
    } = this.#instance
    if (close === undefined) return false
    if (close.how === 'cancelled' || finish !== undefined) return true
    // Like Dapr, a workflow that returns still hands out the activities that it has not awaited.
    return unstarted.size + this.#activities.unsent.size === 0 && !open.values().some(isOneWay)
  }

  /** Records what has arrived. Returns whether that includes a turn. */
  #collect(): boolean {
    const [instance, { now, confirmedAt }] = [this.#instance, this.#channel]
    const hasTurned = this.#turns.collect()
    for (const [operation, response] of this.#activities.results.splice(0))
      recordResult(instance, operation, response, now)
    for (const operation of admitInputs(instance, confirmedAt)) this.#activities.abandon(operation)
    return hasTurned
  }

  #prepareActivities(): NextAction {
    const instance = this.#instance
    this.#starting = [...instance.unstarted]
    for (const { key } of this.#starting)
      instance.add({ is: 'attempt', key }, this.#channel.entryTime)
    return 'save'
  }

  /** Long entries are saved first. The engine then decides again, because a signal may have arrived. */
  #suspend(): NextAction {
    const instance = this.#instance
    this.hasWork = instance.unsavedLength > maxFinalLength
    if (this.hasWork) return 'save'
    const { problem } = this
    const turnAt = this.#turns.problem === undefined ? this.#turns.dueAt : Infinity
    const workAt = instance.unstarted.size > 0 ? 0 : turnAt
    const reportAt = problem === undefined ? findUnreadDueAt(instance) : Infinity
    const wakeAt = Math.max(
      Math.min(workAt, reportAt, findNextTimerAt(instance), never),
      this.#channel.confirmedAt,
    )
    const checkpoint = {
      ...this.store.buildCheckpoint(instance.unsaved.nextBatch(), problem),
      wakeAt,
    }
    return problem?.awaitsNewCode ? awaitNewCode(this.#channel, checkpoint, problem) : checkpoint
  }

  async #end(): Promise<WorkflowCheckpoint> {
    const instance = this.#instance
    const { history, result, unsaved, signals } = instance
    const { how, job, value, kept = [] } = history.close!
    if (instance.unsavedLength > maxFinalLength) await this.store.save()
    const report = findFinalReport(instance)
    if (how !== 'continued')
      await this.#options.retention.schedule(instance.identity.id, endingOf(result).status)
    // A checkpoint with an effect needs an entry.
    if (history.finish === undefined || how === 'continued')
      instance.add({ is: 'finish', status: result.status, report }, this.#channel.entryTime)
    const checkpoint = attachReport(this.store.buildCheckpoint(unsaved.nextBatch()), report)
    if (how !== 'continued') return { ...checkpoint, result: encodeResult(instance.result) }
    const unseen = signals.keys().filter((index) => !history.processed.has(index))
    // A suspension that came during the last turn holds for the next generation.
    const suspension = instance.isSuspended
      ? [signals.findLastIndex(({ order }) => order === 'suspend')]
      : []
    const unread = [...kept, ...suspension, ...unseen]
    const next = { kind: 'continue', job: job!, payload: value!, unread } as const
    return { ...checkpoint, effects: [...checkpoint.effects!, next] }
  }
}
