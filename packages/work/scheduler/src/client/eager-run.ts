/**
 * One start of a saga or workflow whose handler runs before the scheduler has assigned it. Up to its
 * first checkpoint a handler only computes, so the attempt can be discarded without a trace.
 *
 *     preparing ─ first checkpoint ─► proposed ─ a grant, or a poll that brings the run ─► assigned
 *         │                              └ no decision ─► in doubt ─ such a poll ───────────┘
 *         └► discarded, with an ordinary enqueue              └► discarded
 */
import { isSetteeError } from '@settee/kit/internal'
import { hasSameEntries, mayBeFirst } from '../protocol/eager.ts'
import type { EagerApi, EagerRequest, EagerResponse, Grant } from '../protocol/eager.ts'
import type { WorkflowCheckpoint } from '../histories/protocol/history.ts'
import type { Call, EnqueueVerdict, Outcome, Report, Start } from '../protocol/worker-api.ts'
import type { ReportReceipt } from '../protocol/worker-api.ts'
import type { Attempt, EagerRun } from './run.ts'
import type { Worker } from './worker.ts'

export interface Owner extends Pick<EagerApi, 'finish'> {
  readonly worker: Worker
  request(request: EagerRequest): Promise<EagerResponse>
  /** @param hasFailed whether the handler has run in vain. */
  forget(run: LocalRun, hasFailed: boolean): void
}

/** What the last attempt of a firing has stored. */
export interface LocalEnd {
  readonly entries: readonly string[]
  readonly result: string
}

/** The scheduler sends an assigned run in response to the next poll, or one of the following ones. */
const maxPollsInDoubt = 20

export class LocalRun implements EagerRun {
  readonly call: Call
  readonly savedEntries: string[] = []
  readonly #owner: Owner
  readonly #enqueue: () => Promise<EnqueueVerdict>
  readonly #verdict = Promise.withResolvers<EnqueueVerdict>()
  #phase: 'preparing' | 'proposed' | 'inDoubt' | 'assigned' | 'discarded' = 'preparing'
  #attempt: Attempt | undefined
  #entries: readonly string[] = []
  readonly #deferred: (() => void)[] = []
  #pollCount = 0
  #onDecided: ((at: number | undefined) => void) | undefined
  #onEnd: ((end: LocalEnd | undefined) => void) | undefined
  #mayWait = true

  /** @param enqueue sends the call in the ordinary way. */
  constructor(owner: Owner, call: Call, enqueue: () => Promise<EnqueueVerdict>) {
    this.#owner = owner
    this.call = call
    this.#enqueue = enqueue
  }

  get verdict(): Promise<EnqueueVerdict> {
    return this.#verdict.promise
  }

  get isPreparing(): boolean {
    return this.#phase === 'preparing'
  }

  /** Whether the enqueue has yet to get its response. */
  get isOpen(): boolean {
    return this.#phase === 'preparing' || this.#phase === 'proposed'
  }

  get isAssigned(): boolean {
    return this.#phase === 'assigned'
  }

  get isAwaited(): boolean {
    return this.#onEnd !== undefined
  }

  bind(attempt: Attempt): void {
    this.#attempt = attempt
  }

  supervise(result: unknown): unknown {
    return Promise.resolve(result).catch((error: unknown) => {
      if (this.isAssigned) throw error
    })
  }

  /** Sends the ordinary enqueue, unless the call has been sent. */
  fallBack(): void {
    if (!this.isPreparing) return
    this.discard()
    this.#verdict.resolve(this.#enqueue())
  }

  discard(): void {
    if (this.#phase === 'assigned' || this.#phase === 'discarded') return
    this.#phase = 'discarded'
    this.#owner.forget(this, this.#attempt !== undefined)
    this.#attempt?.stop('lost')
    this.#onDecided?.(undefined)
  }

  async propose(checkpoint: WorkflowCheckpoint): Promise<number | undefined> {
    if (!mayBeFirst(checkpoint) || this.#owner.worker.isDraining) this.fallBack()
    if (!this.isPreparing) return undefined
    this.#phase = 'proposed'
    this.#entries = checkpoint.entries
    const { sagaHistory, history } = this.#attempt!.start
    const decision = new Promise<number | undefined>((resolve) => (this.#onDecided = resolve))
    this.#verdict.resolve(
      this.#send({ call: this.call, at: (history ?? sagaHistory)!.at, checkpoint }),
    )
    return decision
  }

  /**
   * Continues the attempt if a poll brings its run, because the grant is late or lost. As a new
   * attempt, the run would take its first step for one that was interrupted.
   */
  onStart(start: Start): void {
    if (this.#phase !== 'proposed' && this.#phase !== 'inDoubt') return
    const { job, payload, attempt, scheduledAt, startedAt, history, sagaHistory } = start
    // Only an attempt that started in the record of its enqueue can have such entries.
    const isOwn =
      job === this.call.job &&
      payload === this.call.payload &&
      attempt === 1 &&
      startedAt === scheduledAt &&
      hasSameEntries((history ?? sagaHistory)!.entries, this.#entries)
    if (isOwn) this.#assign(start, undefined)
    else this.discard()
  }

  onPolled(): void {
    if (this.#phase === 'inDoubt' && ++this.#pollCount >= maxPollsInDoubt) this.discard()
  }

  defer(action: () => void): boolean {
    if (!this.isAssigned) this.#deferred.push(action)
    return !this.isAssigned
  }

  onReturned(kind: Outcome['kind']): boolean {
    if (!this.isAssigned) {
      this.fallBack()
      this.discard()
      return false
    }
    if (kind !== 'succeeded' || this.#attempt!.checkpoint?.wakeAt !== 0) this.endWait(false)
    return true
  }

  finish(report: Report): Promise<ReportReceipt> {
    return this.#owner.finish(report)
  }

  /** Resolves with undefined if the caller must ask the scheduler. */
  waitForEnd(): Promise<LocalEnd | undefined> | undefined {
    if (!this.isAssigned || !this.#mayWait || this.isAwaited) return undefined
    if (this.#owner.worker.hasReported(this.#attempt!.start.token)) return undefined
    return new Promise((resolve) => (this.#onEnd = resolve))
  }

  endWait(hasEnded: boolean): void {
    if (!this.isAssigned || !this.#mayWait) return
    this.#mayWait = false
    this.#owner.forget(this, false)
    const last = hasEnded ? this.#attempt!.checkpoint : undefined
    this.#onEnd?.(
      last && { entries: [...this.savedEntries, ...last.entries], result: last.result ?? '' },
    )
    this.#onEnd = undefined
  }

  async #send(request: EagerRequest): Promise<EnqueueVerdict> {
    let response: EagerResponse
    try {
      response = await this.#owner.request(request)
    } catch (error) {
      if (isSetteeError(error, 'SETTEE_JOB_UNCONFIRMED')) this.#doubt()
      else this.discard()
      throw error
    }
    if (response.isInDoubt) this.#doubt()
    else if (response.grant === undefined) this.discard()
    else if (this.#phase === 'proposed') this.#accept(response.grant, response.at)
    return response.verdict
  }

  #doubt(): void {
    if (this.#phase === 'proposed') this.#phase = 'inDoubt'
    this.#owner.worker.recheck()
  }

  #accept({ token, jobId, firingId, startedAt, isUpToDate }: Grant, at: number): void {
    const { start } = this.#attempt!
    const history = start.history && { ...start.history, firingId }
    const assigned = { ...start, token, jobId, scheduledAt: startedAt, startedAt, history }
    this.#assign(assigned, isUpToDate ? at : undefined)
  }

  #assign(start: Start, at: number | undefined): void {
    if (!this.#owner.worker.adopt(this.#attempt!, start)) return this.discard()
    this.#phase = 'assigned'
    for (const action of this.#deferred.splice(0)) action()
    // The code that follows the start runs before the first step, as it does with another worker.
    queueMicrotask(() => process.nextTick(this.#onDecided!, at))
  }
}
