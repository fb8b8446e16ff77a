/**
 * Represents one XXL-Job executor to the scheduler, as a worker that has every handler. The adapter
 * accepts runs while the executor is registered and responds to `/beat`.
 */
import { messageOf, Secret, type Access, type Logger } from '@settee/kit/internal'
import type { Authentication } from '@settee/wire/internal'
import { messageCatalog } from '../../message-catalog.ts'
import {
  anyHandler,
  maxReasonLength,
  type Assignments,
  type Start,
} from '../../protocol/worker-api.ts'
import { buildStart } from '../../server/starts.ts'
import type { Scheduler } from '../../server/scheduler.ts'
import { callTimeoutMs, post, type Peer, type Sender } from '../http.ts'
import { codes, registerIntervalMs } from '../messages.ts'
import { WakeableTimer } from '../wakeable-timer.ts'
import { RemoteAttempt, type ExecutorState } from './remote-attempt.ts'
import { ExecutorLink } from './executor-link.ts'
import type { Entry, ExecutorStore, SentRun } from './executor-store.ts'
import type { AdminConfig } from './settings.ts'

export interface AdapterOptions {
  readonly scheduler: Scheduler
  readonly store: ExecutorStore
  readonly config: AdminConfig
  readonly log: Logger
  readonly access: Access
}

const beatIntervalMs = 3000
const retryMs = 500
/** As in XXL-Job. */
const registrationTtlMs = 3 * registerIntervalMs
/** How long a dead executor is still polled, so that its lost runs can be killed if it returns. */
const killWindowMs = 15 * 60_000
/**
 * The first job id is far above the ids used by an XXL-Job admin that may still call the executor.
 * The ids must not collide, because a trigger for a different handler with the same job id would
 * kill the running job.
 */
const firstJobId = 1_000_000_000
const idsPerJob = 1000

export function workerNameOf(app: string, address: string): string {
  return `${app}@${address}`
}

export class ExecutorAdapter implements ExecutorState {
  peer: Peer
  readonly api: ExecutorLink
  /** By token. */
  readonly attempts: Map<number, RemoteAttempt> = new Map()
  isAnswering = false
  runPath = 'run'
  readonly #options: AdapterOptions
  readonly #name: string
  readonly #onGone: () => void
  readonly #stopController = new AbortController()
  readonly #timers: Record<'beat' | 'join', WakeableTimer>
  #authentication: Authentication
  #isStopping = false
  #silentMs = 0
  #unregisteredMs = 0

  /** @param sender undefined for an executor that is restored after a restart. */
  constructor(
    options: AdapterOptions,
    app: string,
    address: string,
    onGone: () => void,
    sender?: Sender,
  ) {
    const { scheduler, store, config } = (this.#options = options)
    this.#name = workerNameOf(app, address)
    this.#onGone = onGone
    this.#timers = {
      beat: new WakeableTimer(scheduler.clock),
      join: new WakeableTimer(scheduler.clock),
    }
    const entry = store.entries.get(this.#name)
    this.#authentication = sender?.authentication ??
      entry?.authentication ?? { caller: undefined, hasSharedToken: true }
    // A service's own token is not stored, so it is unknown until the executor registers again.
    const token = this.#authentication.hasSharedToken
      ? config.token
      : (sender?.token ?? new Secret(''))
    this.peer = { app, address, token, signal: this.#stopController.signal }
    this.api = new ExecutorLink({
      scheduler,
      access: options.access,
      worker: this.#name,
      silenceMs: Math.max(Math.ceil(config['executor-timeout']), beatIntervalMs),
      readCaller: () => this.#authentication.caller,
    })
    if (entry?.isWithdrawn) this.#unregisteredMs = Infinity
    for (const [token, jobId, remote] of entry?.sent ?? []) {
      const run = scheduler.roster.members.get(this.#name)?.runs.get(token)
      const sent = remote ? { token, ...remote } : run && buildStart(run)
      if (sent !== undefined) void this.#track(this.#addAttempt(sent, jobId))
    }
    void this.#beatLoop()
    void this.#pollLoop()
  }

  get isDead(): boolean {
    return this.#silentMs > this.#options.config['executor-timeout']
  }

  get isReady(): boolean {
    const { caller } = this.#authentication
    const isRevoked = caller !== undefined && this.#options.access.isRevoked(caller.credential)
    return this.isAnswering && !this.#isWithdrawn && !this.#isStopping && !isRevoked
  }

  /** Executors that use `--xxl.token` count as one service. */
  belongsTo({ authentication }: Sender): boolean {
    return serviceOf(authentication) === serviceOf(this.#authentication)
  }

  get #isWithdrawn(): boolean {
    return this.#unregisteredMs >= registrationTtlMs
  }

  holds(token: number): Promise<boolean> {
    return this.api.holds(token)
  }

  async register({ authentication, token }: Sender): Promise<void> {
    const { scheduler, config } = this.#options
    if (authentication.caller?.name !== this.#authentication.caller?.name) scheduler.reviewRights()
    this.#authentication = authentication
    this.api.reviewCaller()
    // An executor expects its own token from the admin, and must not learn `--xxl.token`.
    this.peer = { ...this.peer, token: authentication.hasSharedToken ? config.token : token }
    this.#unregisteredMs = 0
    if (!this.isAnswering) this.#timers.beat.wake()
    await this.#reconcile()
  }

  /** Stops sending new runs to the executor. Its current runs continue. */
  async withdraw(): Promise<void> {
    this.#unregisteredMs = Infinity
    await this.#reconcile()
  }

  /**
   * Waits for every `/run` request in flight, so that no request has an unknown outcome after a
   * graceful restart.
   */
  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all(Array.from(this.attempts.values(), ({ sending }) => sending))
    this.#end()
  }

  #end(): void {
    this.#isStopping = true
    this.#stopController.abort()
    this.api.close()
    for (const timer of Object.values(this.#timers)) timer.wake()
    for (const { timer } of this.attempts.values()) timer.wake()
  }

  async #beatLoop(): Promise<void> {
    const { scheduler, store, log } = this.#options
    let hasWarned = false
    while (!this.#isStopping) {
      const fromMs = scheduler.steadyMs
      const { code, msg } = await post(this.peer, 'beat', {})
      this.isAnswering = code === codes.ok
      if (this.isAnswering) {
        this.#silentMs = 0
        hasWarned = false
      } else if (!hasWarned && this.#silentMs >= beatIntervalMs && !this.#isWithdrawn) {
        hasWarned = true
        log.warn(`an executor gets no runs until it responds: ${msg.slice(0, maxReasonLength)}`, {
          worker: this.#name,
        })
      }
      const requestMs = Math.min(scheduler.steadyMs - fromMs, callTimeoutMs)
      // An executor that has just registered may not be listening yet.
      const isStartingUp = !this.isAnswering && this.#silentMs < beatIntervalMs
      const elapsedMs =
        requestMs + (await this.#timers.beat.wait(isStartingUp ? retryMs : beatIntervalMs))
      this.#unregisteredMs += elapsedMs
      if (code !== codes.ok) this.#silentMs += elapsedMs
      if (!this.#isStopping && this.#isGone()) {
        this.#end()
        this.#onGone()
        this.api.leave()
        await store.write(this.#name, null)
      } else void this.#reconcile()
    }
  }

  #isGone(): boolean {
    const isKillExpired = ({ isReported }: RemoteAttempt) =>
      isReported && this.#silentMs > killWindowMs
    return this.#isWithdrawn && this.attempts.values().every(isKillExpired)
  }

  async #pollLoop(): Promise<void> {
    while (!this.#isStopping) {
      const running: number[] = []
      const ending: number[] = []
      for (const [token, { isEnding }] of this.attempts) (isEnding ? ending : running).push(token)
      try {
        const assignments = await this.api.poll({ running, ending, isDraining: !this.isReady })
        if (!this.#isStopping) await this.#applyAssignments(assignments)
      } catch (error) {
        this.#options.log.warn(
          `cannot fetch runs for an executor, and will try again: ${messageOf(error)}`,
          {
            worker: this.#name,
          },
        )
        await this.#timers.join.wait(beatIntervalMs)
      }
    }
  }

  async #applyAssignments({ isUnknown, starts, stops }: Assignments): Promise<void> {
    if (isUnknown) {
      const { concurrency } = this.#options.config
      const handlers = [{ name: anyHandler, concurrency, options: '', payload: '' }]
      const labels = [{ name: 'address', value: this.peer.address }]
      await this.api.join({
        app: this.peer.app,
        zone: '',
        labels,
        ageMs: 0,
        concurrency,
        handlers,
      })
    }
    if (starts.length > 0) this.#startAttempts(starts)
    for (const { token, why } of stops) this.attempts.get(token)?.stop(why)
    const releasedOutcome = {
      kind: 'released',
      text: messageCatalog.format('job.stoppedBeforeStart'),
      traceId: '',
    } as const
    const outcomes = stops.flatMap(({ token }) =>
      this.attempts.has(token) ? [] : { ...releasedOutcome, token },
    )
    await this.api.report({ notes: [], outcomes })
  }

  /**
   * Concurrent runs need distinct job ids. Ids are reused, because a Java executor keeps a thread
   * for each job id for 90 s.
   */
  #startAttempts(starts: readonly Start[]): void {
    const usedJobIds = new Set(this.attempts.values().map(({ jobId }) => jobId))
    const { jobs } = this.#options.scheduler.state
    const attempts = starts.map((start) => {
      // Each partition numbers the jobs in its own way.
      const ownId = jobs.get(start.job)?.id ?? start.jobId
      let jobId = firstJobId + ((ownId * idsPerJob) % firstJobId)
      while (usedJobIds.has(jobId)) jobId++
      usedJobIds.add(jobId)
      return this.#addAttempt(start, jobId)
    })
    const savePromise = this.#save()
    for (const [i, attempt] of attempts.entries()) {
      attempt.sending = savePromise.then((isSaved) => attempt.send(starts[i]!, isSaved))
      void this.#track(attempt)
    }
  }

  #addAttempt(start: SentRun, jobId: number): RemoteAttempt {
    const attempt = new RemoteAttempt(this, this.#options.scheduler.clock, start, jobId)
    this.attempts.set(start.token, attempt)
    return attempt
  }

  async #track(attempt: RemoteAttempt): Promise<void> {
    await attempt.follow()
    this.attempts.delete(attempt.start.token)
  }

  /**
   * Stores the registration state. Also called after each heartbeat, to store an expired
   * registration and to retry a failed write.
   */
  async #reconcile(): Promise<void> {
    // After the adapter has stopped, its attempts are gone from memory, but the store must keep the
    // runs that were sent.
    if (this.#stopController.signal.aborted) return
    const entry = this.#options.store.entries.get(this.#name)
    if (
      entry?.isWithdrawn !== this.#isWithdrawn ||
      JSON.stringify(entry.authentication) !== JSON.stringify(this.#authentication)
    )
      await this.#save()
  }

  #save(): Promise<boolean> {
    const { app, address } = this.peer
    const sent: Entry['sent'] = Array.from(this.attempts, ([token, { jobId, start }]) => {
      const { startedAt, wantsResult } = start
      return this.api.isRemote(token) ? [token, jobId, { startedAt, wantsResult }] : [token, jobId]
    })
    return this.#options.store.write(this.#name, {
      app,
      address,
      authentication: this.#authentication,
      isWithdrawn: this.#isWithdrawn,
      sent,
    })
  }
}

function serviceOf({ caller, hasSharedToken }: Authentication): string | undefined {
  return hasSharedToken ? undefined : caller?.name
}
