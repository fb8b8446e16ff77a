/**
 * One attempt on an executor. An executor runs whatever it receives, even a logId that it has run
 * before. So `/run` is sent at most once, and the outcome is determined by polling.
 *
 *     no connection for /run                released: the attempt does not count
 *     /run is refused                       failed
 *     callback                              succeeded or failed
 *     idle, and its log has no end          lost: the executor has restarted
 *     idle, and no callback in two rounds   lost: the /run or the callback never arrived
 *     the executor is dead                  lost, and killed if the executor returns
 */
import { describeEntry, type Clock } from '@settee/kit/internal'
import {
  maxReasonLength,
  type WorkerApi,
  type Outcome,
  type Start,
  type Stop,
} from '../../protocol/worker-api.ts'
import { post, unsent, type Peer } from '../http.ts'
import { codes, paramsOf, registerIntervalMs, type Callback, type Trigger } from '../messages.ts'
import { WakeableTimer } from '../wakeable-timer.ts'
import type { SentRun } from './executor-store.ts'
import { LogTail } from './log-tail.ts'

/** The state that all attempts on one executor share. */
export interface ExecutorState {
  readonly peer: Peer
  readonly api: WorkerApi
  readonly isReady: boolean
  readonly isDead: boolean
  isAnswering: boolean
  runPath: string
  /** Whether the scheduler still counts the attempt as running. */
  holds(token: number): Promise<boolean>
}

/**
 * The polling interval is a tenth of the attempt's age, within these bounds. Long attempts are
 * polled less often because the executor reads the whole log file for each request.
 */
const pollInterval = { minMs: 500, maxMs: 5000 }
const callbackWaitMs = 2 * registerIntervalMs + 5000
/**
 * How long an executor must keep reporting a job as idle before the report is trusted. The Java
 * executor reads its idle flag without a lock, so a single report may be wrong.
 */
const minIdleMs = 2000

export class RemoteAttempt {
  readonly start: SentRun
  readonly jobId: number
  readonly timer: WakeableTimer
  sending: Promise<void> = Promise.resolve()
  /** Whether the outcome is durable. */
  isReported = false
  readonly #executor: ExecutorState
  readonly #log: LogTail
  #outcome: Outcome | undefined
  #stopReason: Stop['why'] | undefined
  #isKilled = false
  #hasCallback = false
  #idleMs: number | undefined

  constructor(executor: ExecutorState, clock: Clock, start: SentRun, jobId: number) {
    this.#executor = executor
    this.start = start
    this.jobId = jobId
    this.timer = new WakeableTimer(clock)
    this.#log = new LogTail(executor, clock, start)
  }

  get isEnding(): boolean {
    return this.#stopReason !== undefined || this.#outcome !== undefined
  }

  get isLost(): boolean {
    return this.#outcome?.kind === 'lost'
  }

  stop(why: Stop['why']): void {
    this.#stopReason ??= why
    this.timer.wake()
  }

  /** Never rejects. */
  async send(start: Start, isSaved: boolean): Promise<void> {
    if (isSaved && this.#executor.isReady && !this.isEnding) await this.#trigger(start)
    else this.#setOutcome('released', 'the run was not sent to its executor')
    await this.#report().catch(() => {})
  }

  /**
   * Resolves when the outcome is durable. Does not wait for a pending `/kill`, because pyxxl
   * responds to `/kill` only after this callback.
   */
  async onCallback({ code, msg }: Callback): Promise<void> {
    this.#hasCallback = true
    await this.#log.read()
    const text = code === codes.ok ? msg.slice(0, maxReasonLength) : withoutFrames(msg)
    // If pyxxl fails to deliver a success callback, it sends a failure callback instead, so trust
    // the log.
    if (this.#log.progress === 'succeeded' && code !== codes.ok) this.#setOutcome('succeeded', '')
    else if (code === codes.ok)
      this.#setOutcome(
        'succeeded',
        this.start.wantsResult && text !== '' ? JSON.stringify(text) : '',
      )
    else
      this.#setOutcome(
        'failed',
        (this.#stopReason ? `stopped (${this.#stopReason}): ` : '') + (text || `code ${code}`),
      )
    await this.#report()
  }

  /** Resolves when the outcome is durable and the jobId is free, or on shutdown. Never rejects. */
  async follow(): Promise<void> {
    const { peer } = this.#executor
    await this.sending
    for (let ageMs = 0; !this.isReported || this.#mustKill();) {
      const elapsedMs = await this.timer.wait(
        Math.min(Math.max(ageMs / 10, pollInterval.minMs), pollInterval.maxMs),
      )
      if (peer.signal.aborted) return
      ageMs += elapsedMs
      if (this.#mustKill() && this.#executor.isAnswering) {
        // Any response counts as a successful kill, because an executor may refuse to kill a job
        // that it is not running.
        this.#isKilled = (await post(peer, 'kill', { jobId: this.jobId })).code > 0
      }
      if (this.#outcome === undefined && !this.#hasCallback) await this.#pollExecutor(elapsedMs)
      // This fails while the journal refuses writes; the next iteration tries again.
      await this.#report().catch(() => {})
    }
  }

  #mustKill(): boolean {
    return (
      !this.#isKilled &&
      (this.isLost || (this.#stopReason !== undefined && this.#outcome === undefined))
    )
  }

  async #trigger(start: Start): Promise<void> {
    const executor = this.#executor
    const { token, handler, payload, startedAt, shard, shardCount } = start
    // prettier-ignore
    const trigger: Trigger = {
      jobId: this.jobId, executorHandler: handler, executorParams: paramsOf(payload),
      executorBlockStrategy: 'SERIAL_EXECUTION', executorTimeout: 0, logId: token, logDateTime: startedAt,
      glueType: 'BEAN', broadcastIndex: shard, broadcastTotal: shardCount,
    }
    const body = { ...trigger, glueSource: '', glueUpdatetime: 0 }
    const path = executor.runPath
    let response = await post(executor.peer, path, body)
    if (response.code === codes.failed && response.msg.includes('uri-mapping')) {
      executor.runPath = path === 'run' ? 'trigger' : 'run'
      response = await post(executor.peer, executor.runPath, body)
    }
    if (response.code === codes.failed)
      this.#setOutcome('failed', `the executor refused the run: ${response.msg}`)
    if (response.code !== unsent) return
    executor.isAnswering = false
    this.#setOutcome('released', `the executor could not be reached: ${response.msg}`)
  }

  async #pollExecutor(elapsedMs: number): Promise<void> {
    const executor = this.#executor
    if (executor.isDead || !(await executor.holds(this.start.token)))
      return this.#setOutcome('lost', 'the executor did not respond within --xxl.executor-timeout')
    if (!executor.isAnswering) return
    // Check for idleness first: once the executor is idle, its log is complete.
    const isIdle = (await post(executor.peer, 'idleBeat', { jobId: this.jobId })).code === codes.ok
    const progress = (await this.#log.read()) ? this.#log.progress : 'unknown'
    this.#idleMs = isIdle ? (this.#idleMs ?? -elapsedMs) + elapsedMs : undefined
    if (this.#idleMs === undefined || this.#hasCallback) return
    if (progress === 'succeeded') return this.#setOutcome('succeeded', '')
    // The Java executor reports a job as idle as soon as it is killed, although the job's thread
    // may still be running.
    if (this.#stopReason !== undefined) return
    if (progress === 'begun' && this.#idleMs >= minIdleMs) {
      this.#setOutcome(
        'lost',
        'the executor no longer runs the job and has reported no result; it may have restarted',
      )
    } else if (this.#idleMs >= callbackWaitMs) {
      this.#setOutcome(
        'lost',
        `the executor is not running the job and has not called back in ${callbackWaitMs / 1000} s; the job may have run`,
      )
    }
  }

  #setOutcome(kind: Outcome['kind'], message: string): void {
    // Hide secrets here, because unlike Settee's workers, executors do not hide them.
    const text = kind === 'succeeded' ? message : describeEntry(message, undefined).message
    this.#outcome ??= { token: this.start.token, kind, text, traceId: '' }
  }

  async #report(): Promise<void> {
    if (this.#outcome === undefined || this.isReported) return
    await this.#executor.api.report({ notes: [], outcomes: [this.#outcome] })
    this.isReported = true
    this.timer.wake()
  }
}

/**
 * Removes the frames from a Java stack trace, which starts with reflection. The log has all of it.
 */
function withoutFrames(stack: string): string {
  return stack
    .replaceAll(/\r?\n\t(?:at |\.\.\. ).*/g, '')
    .replace(/^java\.lang\.reflect\.InvocationTargetException\s+Caused by: /, '')
    .trim()
}
