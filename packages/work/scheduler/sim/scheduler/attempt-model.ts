/** Checks that the journal's record of attempts matches what the handlers saw and did. */
import type { Run as Handled } from '../../src/client/run.ts'
import type { Content } from '../../src/core/commands.ts'
import type { Ending, Firing, ShardRun } from '../../src/core/state.ts'
import type { Outcome } from '../../src/protocol/worker-api.ts'
import type { World } from './world.ts'

/** The state of a run, over all its attempts. */
interface RunRecord {
  fate: 'open' | 'running' | 'succeeded' | 'dead'
  count: number
  lastToken: number
}

interface Attempt {
  readonly run: ShardRun
  readonly worker: string
  readonly number: number
  /** The earliest virtual times for its timeout, its abandonment, and the next attempt. */
  readonly timeoutMs: number
  abandonMs: number
  againMs: number
  /** The outcome according to the handler; `released` until the handler starts. */
  truth: Ending
  /** The outcome according to the journal. */
  ending: Ending
}

const stopLimitMs = 30_000

export class AttemptModel {
  lastToken = 0
  readonly attempts = new Map<number, Attempt>()
  readonly #world: World
  readonly #records = new Map<ShardRun, RunRecord>()
  readonly #firstTokens = new Map<number, number>()
  /** Tokens of workers that were rightly declared dead. */
  readonly orphans = new Set<number>()
  /** The orphans whose worker had said that it is stopping. */
  readonly drained = new Set<number>()
  /** The placeholders of the runs that were reserved before the journal had created them, by token. */
  readonly reserved = new Map<number, ShardRun>()

  constructor(world: World) {
    this.#world = world
  }

  recordOf(run: ShardRun): RunRecord {
    if (!this.#records.has(run)) this.#records.set(run, { fate: 'open', count: 0, lastToken: 0 })
    return this.#records.get(run)!
  }

  /** @param atMs when the journal record was written; the same applies to the next two methods. */
  onStarted(run: ShardRun, { token, worker }: Content<'start'>, atMs: number): void {
    const world = this.#world
    const { name, policy } = run.firing.job
    const record = this.recordOf(run)
    world.check(token > this.lastToken, 'fencing tokens only increase', name)
    world.check(record.fate === 'open', 'a run starts again only after a failure', name)
    world.check(
      atMs >= (this.attempts.get(record.lastToken)?.againMs ?? 0),
      'a retry waits for its backoff',
      name,
    )
    world.count(record.count === 0 ? 'first attempts' : 'further attempts')
    if (!this.#firstTokens.has(run.firing.id)) this.#firstTokens.set(run.firing.id, token)
    record.fate = 'running'
    this.lastToken = record.lastToken = token
    // The scheduler counts whole ms.
    // prettier-ignore
    this.attempts.set(token, {
      run, worker, number: ++record.count, timeoutMs: atMs + policy.timeoutMs - 2, abandonMs: Infinity,
      againMs: 0, truth: 'released', ending: 'running',
    })
  }

  /** Called after each command `start`, with the run that it names. */
  checkReserved(token: number, run: ShardRun | undefined): void {
    const placeholder = this.reserved.get(token)
    if (placeholder === undefined) return
    this.reserved.delete(token)
    const { job, key } = placeholder.firing
    const isSame = run?.firing.job.name === job.name && run.firing.key === key
    this.#world.check(isSame && run.token === token, 'a reserved run has the forecast id', job.name)
    this.#world.count('runs started with their trigger')
  }

  onStopped(run: ShardRun, why: string, atMs: number): void {
    const attempt = this.attempts.get(this.recordOf(run).lastToken)
    if (attempt?.ending !== 'running') return
    this.#world.check(
      why !== 'timeout' || atMs >= attempt.timeoutMs,
      'an attempt does not time out early',
      run.firing.job.name,
    )
    attempt.abandonMs = Math.min(attempt.abandonMs, atMs + stopLimitMs - 2)
  }

  onEnded({ token, ending, pauseMs }: Content<'end'>, atMs: number): void {
    const world = this.#world
    const attempt = this.attempts.get(token)!
    const { name, policy } = attempt.run.firing.job
    const record = this.recordOf(attempt.run)
    const isFenced =
      ending === 'abandoned'
        ? atMs >= attempt.abandonMs
        : ending === 'lost' && this.orphans.has(token)
    // A clean shutdown uses no attempt, unless the job has only one.
    const isShutDown = attempt.truth === 'lost' || this.drained.has(token)
    const isGivenBack = ending === 'released' && isShutDown && policy.maxAttempts > 1
    world.check(attempt.ending === 'running', 'an attempt ends only once', name)
    world.check(
      isFenced || isGivenBack || ending === attempt.truth,
      'only its own worker decides the outcome of an attempt',
      name,
    )
    world.count(`attempts ${ending}`)
    attempt.ending = ending
    if (ending === 'released') record.count--
    const mayGoOn = (ending === 'failed' || ending === 'lost') && record.count < policy.maxAttempts
    if (ending === 'succeeded') record.fate = ending
    else record.fate = ending === 'released' || mayGoOn ? 'open' : 'dead'
    if (record.fate === 'open') attempt.againMs = atMs + pauseMs - 2
  }

  onRetried({ runs }: Firing): void {
    for (const record of runs.map((run) => this.recordOf(run))) {
      if (record.fate === 'dead') Object.assign(record, { fate: 'open', count: 0 })
    }
  }

  /** Whether no run of its firing had started before this attempt. */
  isFirstOfFiring(token: number): boolean {
    return this.#firstTokens.get(this.attempts.get(token)!.run.firing.id) === token
  }

  /** Whether the journal has this attempt running on this worker. */
  isHeld(worker: string, token: number): boolean {
    const attempt = this.attempts.get(token)
    return attempt?.worker === worker && attempt.ending === 'running'
  }

  /** Called when a handler starts. */
  onBegun({
    fencingToken,
    job,
    attempt: number,
  }: Pick<Handled, 'fencingToken' | 'job' | 'attempt'>): Attempt {
    const attempt = this.attempts.get(fencingToken)!
    const isFirst = attempt.truth === 'released' && attempt.ending !== 'released'
    this.#world.check(isFirst, 'an attempt starts only once', job)
    this.#world.check(attempt.number === number, 'a handler gets the correct attempt number', job)
    attempt.truth = 'running'
    return attempt
  }

  onAborted({ fencingToken, job }: Handled<unknown>, why: string): void {
    const isStopped = this.attempts.get(fencingToken)!.abandonMs < Infinity
    const isRight =
      isStopped || why === 'closed' || (why === 'lost' && this.orphans.has(fencingToken))
    this.#world.check(isRight, 'a signal aborts only for a valid reason', job)
    this.#world.count(`signals ${why}`)
  }

  /** Called when the scheduler responds to a report. */
  onReported(outcomes: readonly Outcome[], late: readonly number[]): void {
    for (const { token } of outcomes) {
      const { ending, run } = this.attempts.get(token)!
      const { name } = run.firing.job
      this.#world.check(ending !== 'running', 'an acknowledged report is durable', name)
      if (!late.includes(token)) continue
      this.#world.check(
        ending === 'lost' || ending === 'abandoned',
        'a refused outcome has no effect',
        name,
      )
      this.#world.count('late answers')
    }
  }
}
