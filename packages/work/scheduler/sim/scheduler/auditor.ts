/**
 * Applies each durable record once to a separate state, which never crashes and never uses a
 * snapshot. After each command it checks that the firings have made exactly the expected
 * transitions.
 */
import type { Run as Handled } from '../../src/client/run.ts'
import { applyRecord } from '../../src/core/apply.ts'
import type { Command, JournalRecord } from '../../src/core/commands.ts'
import { historyCommandFields } from '../../src/histories/core/commands.ts'
import { isWorkflow } from '../../src/histories/core/history.ts'
import { State, type Firing, type Job, type ShardRun } from '../../src/core/state.ts'
import type { Call } from '../../src/protocol/worker-api.ts'
import { AttemptModel } from './attempt-model.ts'
import { HistoryModel, type AnyCommand } from './history-model.ts'
import { isLive, TimeModel } from './time-model.ts'
import type { World } from './world.ts'

export type { AnyCommand }

/** The values that the handlers of a firing must receive. */
interface Given {
  readonly key: string
  readonly scheduledAt: number
  readonly payload: string
  /** Handlers return their tokens. */
  readonly results: readonly number[]
}

interface Entry extends Given {
  /** The values before the current command. */
  phase: Firing['phase']
  stop: string
  shardCount: number
}

export const rememberedCalls = 256

export class Auditor {
  readonly state = new State(rememberedCalls)
  readonly times: TimeModel
  readonly attempts: AttemptModel
  /** By id. */
  readonly calls = new Map<string, { readonly call: Call; isRefused: boolean; hasFired: boolean }>()
  /** An attempt has added to the memory of a durable firing. */
  onSaved: ((firing: Firing, token: number) => void) | undefined
  /** Called after each command, with the virtual time at which it was written. */
  onApplied: ((atMs: number) => void) | undefined
  readonly #world: World
  readonly #histories: HistoryModel
  readonly #entries = new Map<Firing, Entry>()
  readonly #open = new Set<Firing>()
  /** By job and key. */
  readonly #owedSteps = new Map<string, Given>()
  readonly #observed = new Map<number, Firing>()
  /** By job and key: the first firing that has started. */
  readonly #splits = new Map<string, { readonly id: number; readonly shardCount: number }>()
  #atMs = 0

  constructor(world: World) {
    this.#world = world
    this.times = new TimeModel(world)
    this.attempts = new AttemptModel(world)
    this.#histories = new HistoryModel(world, this.state, this.attempts)
    this.state.listeners.add({
      onFiring: (one) => this.#observed.set(one.id, one),
    })
  }

  /** @param atMs when the record was written. */
  read({ at, steadyMs, commands }: JournalRecord, atMs: number): void {
    this.#atMs = atMs
    applyRecord(this.state, { at, steadyMs, commands: [] })
    for (const command of commands as readonly AnyCommand[]) {
      this.#apply(command)
      this.onApplied?.(atMs)
    }
  }

  checkGiven(handled: Handled<unknown>): void {
    const { firing, shard } = this.attempts.attempts.get(handled.fencingToken)!.run
    const { key, scheduledAt, payload, results, shardCount } = this.#entries.get(firing)!
    const wanted = [
      `job ${firing.job.name}/${key}/${shard}`,
      scheduledAt,
      payload,
      results,
      shardCount,
    ]
    const given = [
      handled.idempotencyKey,
      +handled.scheduledAt,
      JSON.stringify(handled.payload),
      handled.results,
      handled.shardCount,
    ]
    this.#world.check(
      given.join('|') === wanted.join('|'),
      'a handler gets the expected input',
      handled.job,
    )
  }

  #apply(command: AnyCommand): void {
    const { state } = this
    const { kind, content } = command
    const { at, steadyMs, lastFiringId } = state
    const run = 'run' in content ? state.leases.open.get(content.run) : undefined
    const firing =
      kind === 'due' || kind === 'signal' || kind === 'reshard'
        ? state.firings.get(content.firing)
        : run?.firing
    const [result] = applyRecord(state, { at, steadyMs, commands: [command] })
    const job = 'job' in content ? state.jobs.get(content.job) : firing?.job
    const details = kind === 'define' ? content.declared + content.edits : JSON.stringify(content)
    this.#world.trace.add(job?.name ?? '', `at ${at} ${kind} ${details} gives ${result}`)
    if (kind === 'start') this.attempts.checkReserved(content.token, run)
    const isForWorkflow = isWorkflow(firing) || kind in historyCommandFields
    if (isForWorkflow && run !== undefined && result !== 0) {
      this.#histories.onRun(command, run, this.#atMs)
      if (kind === 'append') this.onSaved?.(run.firing, content.token)
    }
    this.#histories.check(command, this.#atMs)
    if (!isForWorkflow) this.#checkCommand(command, result!, run, firing, lastFiringId)
  }

  #checkCommand(
    command: AnyCommand,
    result: number,
    run: ShardRun | undefined,
    firing: Firing | undefined,
    lastFiringId: number,
  ): void {
    const { kind, content } = command
    const job = 'job' in content ? this.state.jobs.get(content.job) : firing?.job
    if (kind === 'cancel' || kind === 'retry') this.#onAsked(command)
    else if (result === 0) this.#world.count(`${kind} without effect`)
    else if (kind === 'start') {
      const { phase, stop } = this.#entries.get(firing!)!
      this.#world.check(phase === 'active' && stop === '', 'only active firings start', job!.name)
      this.#checkShards(run!)
      this.attempts.onStarted(run!, content, this.#atMs)
    } else if (kind === 'timeout') this.attempts.onStopped(run!, kind, this.#atMs)
    else this.#onDone(command, job!, firing!)
    this.#checkNewFirings(command, job, lastFiringId)
  }

  #onDone({ kind, content }: AnyCommand, job: Job, firing: Firing): void {
    if (kind === 'define') this.times.onDefined(job, this.state.at)
    else if (kind === 'move') this.times.onMoved(job, content)
    else if (kind === 'calendar') this.times.calendars.set(content.name, content.except)
    else if (kind === 'due') this.#onFired(firing, false)
    else if (kind === 'split') this.#entries.get(firing)!.shardCount = content.homes.length
    else if (kind === 'reshard') this.#entries.get(firing)!.shardCount = content.shardCount
    else if (kind === 'end') this.attempts.onEnded(content, this.#atMs)
    else if (kind === 'save') this.onSaved!(firing, content.token)
    if (kind === 'end' && content.ending === 'succeeded') this.#rest(firing)
    if (kind === 'signal' && this.#entries.get(firing)?.phase === 'deferred') this.#rest(firing)
  }

  /** A barrier identifies a time by its shards, so a replay with other shards would repeat work. */
  #checkShards({ firing, shardCount }: ShardRun): void {
    const { job, key, scheduledAt, id } = firing
    const name = `${job.id}/${key || scheduledAt}`
    const first = this.#splits.get(name) ?? { id, shardCount }
    this.#splits.set(name, first)
    this.#world.check(first.shardCount === shardCount, 'a replay has the same shards', job.name)
    if (first.id !== id) this.#world.count('runs replayed')
  }

  #rest(firing: Firing): void {
    if (!firing.history?.wakeAt) return
    const { signals, seen } = firing.history
    this.#entries.get(firing)!.phase = signals.length > seen ? 'queued' : 'deferred'
  }

  #onAsked({ content }: Command<'cancel' | 'retry'>): void {
    for (const firing of this.#open) {
      if (firing.job.name !== content.job || ![0, firing.id].includes(content.firing)) continue
      const entry = this.#entries.get(firing)!
      if ('isDeadOnly' in content) {
        if (entry.phase === 'dead' || !content.isDeadOnly) this.#stop(firing, 'cancelled')
      } else if (entry.phase === 'dead') {
        entry.phase = 'queued'
        this.attempts.onRetried(firing)
        this.#world.count('firings retried')
      }
    }
  }

  #checkNewFirings({ kind, content }: AnyCommand, job: Job | undefined, lastId: number): void {
    const { state } = this
    const born: Firing[] = []
    for (let id = lastId + 1; id <= state.lastFiringId; id++)
      born.push(state.firings.get(id) ?? this.#observed.get(id)!)
    for (const firing of born) {
      if (kind === 'fire') this.#onTime(firing, content.mustQueue)
      else if (kind === 'call') this.#onCall(firing)
    }
    this.#compare(job)
    for (const firing of born) if (kind !== 'fire' && kind !== 'call') this.#onStep(firing)
    this.#world.check(
      this.#owedSteps.size === 0,
      'a follow-up job fires exactly once',
      job?.name ?? '',
    )
  }

  #onTime(firing: Firing, mustQueue: boolean): void {
    const { job, phase, scheduledAt } = firing
    this.times.onFired(firing)
    if (phase === 'missed') return this.#world.count('firings missed')
    const isSkipped = job.policy.overlap === 'skip' && !mustQueue && this.#liveOf(job).length > 0
    this.#world.check(
      isSkipped === (phase === 'skipped'),
      'the overlap policy is respected',
      job.name,
    )
    if (isSkipped) return this.#world.count('firings skipped')
    this.#enter(firing, {
      key: new Date(scheduledAt).toISOString(),
      scheduledAt,
      payload: '',
      results: [],
    })
    this.#onFired(firing, mustQueue)
  }

  #onCall(firing: Firing): void {
    const { key, job, scheduledAt, priority } = firing
    const made = this.calls.get(key)!
    const { call } = made
    this.#world.check(!made.hasFired, 'an enqueue fires only once', job.name)
    this.#world.check(!made.isRefused, 'a refused enqueue never fires', job.name)
    this.#world.check(
      scheduledAt >= call.at && priority === call.priority,
      'an enqueue is stored unchanged',
      job.name,
    )
    made.hasFired = true
    this.#enter(firing, { key, scheduledAt, payload: call.payload, results: [] })
    if (scheduledAt <= this.state.at) this.#onFired(firing, false)
    else this.#world.count('firings deferred')
  }

  #onStep(firing: Firing): void {
    const name = `${firing.job.name} ${firing.key}`
    this.#enter(firing, this.#owedSteps.get(name)!)
    this.#world.check(
      this.#owedSteps.delete(name),
      'a follow-up job fires exactly once',
      firing.job.name,
    )
    this.#world.count('steps')
    this.#onFired(firing, true)
    this.#compare(firing.job)
  }

  #enter(firing: Firing, given: Given): void {
    this.#entries.set(firing, { phase: 'deferred', stop: '', shardCount: -1, ...given })
    this.#open.add(firing)
  }

  #onFired(firing: Firing, mustQueue: boolean): void {
    const { overlap } = firing.job.policy
    const others = this.#liveOf(firing.job)
    if (others.length > 0) this.#world.count(`overlaps with ${overlap}`)
    if (overlap === 'replace' && !mustQueue)
      for (const other of others) this.#stop(other, 'replaced')
    this.#entries.get(firing)!.phase = 'queued'
  }

  #stop(firing: Firing, why: string): void {
    this.#entries.get(firing)!.stop ||= why
    for (const run of firing.runs) this.attempts.onStopped(run, why, this.#atMs)
  }

  #liveOf(job: Job): Firing[] {
    return [...this.#open].filter((one) => one.job === job && isLive(this.#entries.get(one)!.phase))
  }

  /** Computes the phase of each firing of the job from its attempts alone. */
  #compare(job: Job | undefined): void {
    const firings = [...this.#open].filter((one) => one.job === job)
    for (const firing of firings) this.#conclude(firing)
    let isBusy = firings.some((one) => this.#entries.get(one)!.phase === 'active')
    for (const firing of firings) {
      const { name, version, policy } = firing.job
      const entry = this.#entries.get(firing)!
      if (entry.phase === 'queued' && version > 0 && (!isBusy || policy.overlap === 'beside')) {
        entry.phase = 'active'
        if (entry.shardCount < 0) entry.shardCount = policy.shards === 'all' ? 0 : policy.shards
        isBusy = true
      }
      const invariant =
        isLive(entry.phase) && isLive(firing.phase)
          ? 'the overlap policy is respected'
          : 'the phase of a firing matches its runs'
      this.#world.check(entry.phase === firing.phase, invariant, name)
    }
  }

  #conclude(firing: Firing): void {
    const { job, runs } = firing
    const entry = this.#entries.get(firing)!
    if (entry.stop === '' && entry.phase !== 'active') return
    const records = runs.map((run) => this.attempts.recordOf(run))
    if (records.some(({ fate }) => fate === 'running' || (fate === 'open' && entry.stop === '')))
      return
    if (isLive(entry.phase)) this.times.onOver(firing, this.state.at)
    // A durable firing that asks to resume has work left, even if its attempt has succeeded.
    const isComplete = runs.length > 0 && !firing.history?.wakeAt
    const hasSucceeded = isComplete && records.every(({ fate }) => fate === 'succeeded')
    entry.phase = hasSucceeded ? 'succeeded' : ((entry.stop || 'dead') as Firing['phase'])
    this.#world.count(`firings ${entry.phase}`)
    if (entry.phase !== 'dead') this.#open.delete(firing)
    if (!hasSucceeded) return
    const isWhole = runs.length === entry.shardCount && runs.every(({ shard }, i) => shard === i)
    this.#world.check(isWhole, 'each shard runs', job.name)
    const { scheduledAt, payload } = entry
    const key = `${job.name}/${entry.key}`
    const results = records.map(({ lastToken }) => lastToken)
    for (const next of job.policy.next)
      this.#owedSteps.set(`${next} ${key}`, { key, scheduledAt, payload, results })
  }
}
