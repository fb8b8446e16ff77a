/**
 * The client of protocol/eager.ts. It decides which starts of sagas and workflows run ahead in this
 * process, and lets a caller wait for their result without a request.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { runRequest, type Clock } from '@settee/kit/internal'
import { maxEagerLength, type EagerApi, type EagerRequest } from '../protocol/eager.ts'
import type { EagerResponse } from '../protocol/eager.ts'
import { isWorkflowJob } from '../protocol/job-name.ts'
import { isStaged } from '../protocol/marked-text.ts'
import type { Call, EnqueueVerdict, Start } from '../protocol/worker-api.ts'
import { LocalRun, type LocalEnd, type Owner } from './eager-run.ts'
import type { EagerHooks, Worker } from './worker.ts'

/** After a start has run ahead in vain, some of the job's next starts take the ordinary way. */
interface Backoff {
  failures: number
  skipCount: number
}

const maxSkipCount = 64
/** How long a scheduler that has not told its time is not asked again. */
const retryMs = 60_000
const resolved = Promise.resolve()

export class EagerStarts implements EagerHooks, Owner {
  readonly worker: Worker
  readonly finish: EagerApi['finish']
  readonly #api: EagerApi
  readonly #clock: Clock
  /** A run must not inherit the async context of its starter, not even the stores of other libraries. */
  readonly #inOwnContext = runRequest({}, () => AsyncLocalStorage.snapshot(), undefined, undefined)
  readonly #jobs = new Map<string, Backoff>()
  readonly #runs = new Map<string, LocalRun>()
  /** The newest start. It is the only one that may still be unsent. */
  #last: LocalRun | undefined
  #deadline: NodeJS.Immediate | undefined
  /** The scheduler's time minus the monotonic time. */
  #offsetMs: number | undefined
  #askAtMs = -Infinity
  #isBurst = false

  constructor(worker: Worker, api: EagerApi, clock: Clock) {
    this.worker = worker
    this.#api = api
    this.#clock = clock
    this.finish = (report) => api.finish(report)
    worker.eagerHooks = this
  }

  get openCount(): number {
    return this.#runs
      .values()
      .filter((run) => run.isOpen)
      .toArray().length
  }

  /** @param job its handler must save only through `EagerRun.propose` while it is not assigned. */
  allow(job: string): void {
    this.#jobs.set(job, { failures: 0, skipCount: 0 })
  }

  /** @param enqueue sends the call in the ordinary way. */
  start(call: Call, enqueue: () => Promise<EnqueueVerdict>): Promise<EnqueueVerdict> {
    // The starts of one turn share their flushes, which an eager start would break up.
    const isAlone = this.#last?.isPreparing !== true && !this.#isBurst
    if (!isAlone) this.#noteBurst()
    this.flush()
    const name = nameOf(call.job, call.id)
    if (!isAlone || !this.#mayRunAhead(call) || this.#runs.has(name)) return enqueue()
    const run = (this.#last = new LocalRun(this, call, enqueue))
    this.#runs.set(name, run)
    this.#inOwnContext(() => void resolved.then(() => process.nextTick(this.#runAhead, run)))
    return run.verdict
  }

  /** Sends a start that is still being prepared, so that a later request cannot overtake it. */
  readonly flush = (): void => {
    const run = this.#last
    this.#last = undefined
    clearImmediate(this.#deadline)
    run?.fallBack()
  }

  /** Returns undefined, or resolves with it, if the caller must ask the scheduler. */
  waitForEnd(job: string, id: string): Promise<LocalEnd | undefined> | undefined {
    if (this.#last?.call.id === id) this.flush()
    return this.#runs.get(nameOf(job, id))?.waitForEnd()
  }

  async request(request: EagerRequest): Promise<EagerResponse> {
    const sentMs = this.#clock.monotonic()
    this.flush()
    const response = await this.#api.start(request)
    this.#offsetMs = response.at - sentMs
    if (response.grant !== undefined) this.#jobs.get(request.call.job)!.failures = 0
    return response
  }

  forget({ call }: LocalRun, hasFailed: boolean): void {
    this.#runs.delete(nameOf(call.job, call.id))
    this.worker.recheck()
    if (!hasFailed) return
    const backoff = this.#jobs.get(call.job)!
    backoff.skipCount = Math.min(2 ** backoff.failures++ - 1, maxSkipCount)
  }

  onAssignments(starts: readonly Start[]): void {
    if (this.#offsetMs === undefined) void this.#askTime()
    if (this.#runs.size === 0) return
    for (const start of starts) this.#runs.get(nameOf(start.job, start.key))?.onStart(start)
    for (const run of this.#runs.values()) run.onPolled()
  }

  close(): void {
    this.flush()
    for (const run of this.#runs.values()) run.discard()
  }

  #noteBurst(): void {
    if (this.#isBurst) return
    this.#isBurst = true
    queueMicrotask(() => process.nextTick(() => (this.#isBurst = false)))
  }

  #mayRunAhead({ job, payload, at, delayMs }: Call): boolean {
    const backoff = this.#jobs.get(job)
    if (backoff === undefined || at + delayMs > 0 || payload.length > maxEagerLength) return false
    if (isStaged(payload) || !this.worker.isQuiet) return false
    if (backoff.skipCount === 0) return this.#offsetMs !== undefined
    backoff.skipCount--
    return false
  }

  async #askTime(): Promise<void> {
    const sentMs = this.#clock.monotonic()
    if (sentMs < this.#askAtMs) return
    this.#askAtMs = sentMs + retryMs
    const at = await this.#api.time().catch(() => undefined)
    if (at !== undefined) this.#offsetMs = at - this.#clock.monotonic()
  }

  readonly #runAhead = (run: LocalRun): void => {
    if (this.#offsetMs === undefined) run.fallBack()
    if (!run.isPreparing) return
    // The enqueue must not wait for a handler that waits for something else.
    this.#deadline = setImmediate(this.flush)
    const at = Math.floor(this.#offsetMs! + this.#clock.monotonic())
    this.worker.runAhead(buildStart(run.call, at), run)
  }
}

function nameOf(job: string, id: string): string {
  return `${job}/${id}`
}

/** Builds the message that the scheduler would send, without the values that only it knows. */
function buildStart({ job, id: key, payload, trace }: Call, at: number): Start {
  const sagaHistory = { at, entries: [], signals: [] }
  const history = isWorkflowJob(job)
    ? { ...sagaHistory, firingId: 0, generation: 0, entryCount: 0, signalCount: 0 }
    : undefined
  // prettier-ignore
  return {
    token: 0, job, jobId: 0, handler: job, key, scheduledAt: at, startedAt: at, shard: 0, shardCount: 1,
    attempt: 1, payload, results: [], wantsResult: false, trace, sagaHistory: history ? undefined : sagaHistory, history,
  }
}
