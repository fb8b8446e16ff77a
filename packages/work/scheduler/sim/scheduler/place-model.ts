/**
 * Checks where runs start and which workers are declared dead, against the workers' requests so
 * far.
 */
import type { Content } from '../../src/core/commands.ts'
import type { Policy } from '../../src/core/options.ts'
import { pastShardCount } from '../../src/core/past-shards.ts'
import type { ShardRun, State } from '../../src/core/state.ts'
import type { Profile } from '../../src/protocol/worker-api.ts'
import { isSuspect, mustRunAlone, SuspectModel } from './suspect-model.ts'
import type { World } from './world.ts'

interface Seen {
  profile?: Profile
  lastSeenMs: number
  leftMs: number
  takesRuns: boolean
}

interface Place {
  readonly run: ShardRun
  readonly worker: string
  readonly group: string
}

const graceMs = 5000

/** Valid for one incarnation of the scheduler. */
export class PlaceModel {
  readonly #world: World
  readonly #state: State
  readonly #isLoaded: (run: ShardRun) => boolean
  readonly #silenceMs: number
  readonly #startedMs: number
  readonly #suspects: SuspectModel
  readonly #workers = new Map<string, Seen>()
  /** By token. */
  readonly #places = new Map<number, Place>()
  readonly #lastTokens = new Map<ShardRun, number>()

  constructor(world: World, state: State, silenceMs: number, isLoaded: (run: ShardRun) => boolean) {
    this.#world = world
    this.#state = state
    this.#isLoaded = isLoaded
    this.#silenceMs = silenceMs
    this.#startedMs = world.nowMs
    this.#suspects = new SuspectModel(world)
    for (const run of state.leases.leased) this.#place(run, run.token, run.consumer)
  }

  onRequest(worker: string, news: Partial<Seen>): void {
    Object.assign(this.#seen(worker), news, { lastSeenMs: this.#world.nowMs, leftMs: Infinity })
  }

  onLeft(worker: string): void {
    const seen = this.#seen(worker)
    seen.leftMs = Math.min(seen.leftMs, this.#world.nowMs)
    seen.takesRuns = false
  }

  /** @param placeholder has the values of the run, which the state does not have yet. */
  onReserved(start: Content<'start'>, placeholder: ShardRun): void {
    for (const other of this.#state.leases.open.values()) {
      const isOvertaken = this.#waits(other) && this.#obstacleOf(other, start.worker) === ''
      this.#world.check(!isOvertaken, 'a new run overtakes no older one', other.firing.job.name)
    }
    this.onStart(start, placeholder)
  }

  onWithdrawn(token: number): void {
    this.#places.delete(token)
  }

  onStart({ run: id, token, worker }: Content<'start'>, placeholder?: ShardRun): void {
    const world = this.#world
    const { open } = this.#state.leases
    const run = placeholder ?? open.get(id)!
    const { name } = run.firing.job
    // Runs that were cancelled before their start was applied.
    for (const [one, place] of this.#places)
      if (place.run.phase === 'done') this.#places.delete(one)
    const obstacle = this.#obstacleOf(run, worker)
    world.check(obstacle === '', `${obstacle} is respected`, name)
    const isAway = run.home === '' || !this.#isSurelyThere(run.home, run.firing.job.policy)
    world.check(isAway || run.home === worker, 'a shard runs on its worker', name)
    this.#lastTokens.set(run, token)
    const others = this.#places.keys().filter((one) => this.#places.get(one)!.worker === worker)
    this.#suspects.onStart(run, token, others.toArray())
    // The run's worker is reserved, so no other run may use it, whatever its priority.
    if (mustRunAlone(run)) return this.#place(run, token, worker)
    const met = new Set<string>()
    for (const other of open.values()) {
      if (!this.#waits(other)) continue
      const why = this.#obstacleOf(other, worker)
      world.check(
        why !== '' || priorityOf(other) <= priorityOf(run),
        'priority is respected',
        other.firing.job.name,
      )
      if (why !== '' || priorityOf(other) < priorityOf(run)) met.add(why || 'priority')
    }
    this.#place(run, token, worker)
    if (this.#isFull(worker)) world.count('full workers')
    for (const why of met) world.count(`waits for ${why}`)
  }

  onSplit({ run, homes }: Content<'split'>): void {
    const { firing } = this.#state.leases.open.get(run)!
    const { name, policy } = firing.job
    // A time that fires again keeps its original shard count.
    const mayLack = (policy.pastShards?.at(-1)?.[0] ?? 0) >= firing.scheduledAt
    const isRight = this.#workers
      .keys()
      .every((one) =>
        homes.includes(one)
          ? this.#mayRun(one, policy)
          : mayLack || !this.#isSurelyThere(one, policy),
      )
    this.#world.check(isRight, 'all workers get a shard', name)
    this.#world.count('splits')
  }

  isDraining(token: number): boolean {
    return !this.#seen(this.#places.get(token)!.worker).takesRuns
  }

  /** Returns whether the attempt's worker may be declared dead. */
  onEnd({ run: id, token, ending, pauseMs }: Content<'end'>): boolean {
    const { run: placed, worker } = this.#places.get(token)!
    const run = this.#state.leases.open.get(id) ?? placed
    const { name, policy } = run.firing.job
    const fullMs = Math.min(policy.backoff.minMs * 2 ** (run.attempt - 1), policy.backoff.maxMs)
    this.#world.check(
      ending !== 'failed' || (pauseMs >= 0.8 * fullMs && pauseMs <= fullMs),
      'a retry waits for its backoff',
      name,
    )
    this.#places.delete(token)
    return this.#isSilent(worker)
  }

  #place(run: ShardRun, token: number, worker: string): void {
    this.#places.set(token, { run, worker, group: run.firing.job.policy.group })
  }

  #seen(worker: string): Seen {
    if (!this.#workers.has(worker))
      this.#workers.set(worker, { lastSeenMs: this.#startedMs, leftMs: Infinity, takesRuns: false })
    return this.#workers.get(worker)!
  }

  #isSilent(worker: string): boolean {
    const { lastSeenMs, leftMs } = this.#seen(worker)
    return this.#world.nowMs >= Math.min(lastSeenMs + this.#silenceMs, leftMs + graceMs)
  }

  #isSurelyThere(worker: string, policy: Policy): boolean {
    return this.#mayRun(worker, policy) && !this.#isSilent(worker)
  }

  #mayRun(worker: string, { handler, zone, labels }: Policy): boolean {
    const { profile, takesRuns } = this.#seen(worker)
    if (!takesRuns || !profile?.handlers.some(({ name }) => name === handler)) return false
    return (
      ['', profile.zone].includes(zone) &&
      [undefined, profile.labels[0]!.value].includes(labels['disk'])
    )
  }

  /**
   * Whether the run could start on any worker. A shard that is bound to a worker, or a suspect, may
   * hold a slot of its job and block the others.
   */
  #waits(run: ShardRun): boolean {
    const isDecided = (this.#lastTokens.get(run) ?? 0) > this.#state.leases.lastToken
    if (run.phase !== 'ready' || isDecided) return false
    // An evicted history is still being read from the table.
    if (!this.#isLoaded(run)) return false
    // The firing is about to be resharded.
    if ((pastShardCount(run.firing) ?? run.shardCount) !== run.shardCount) return false
    for (const { runs } of run.firing.job.backlog!.firings) {
      const [first] = runs
      if (runs.some((one) => one.phase === 'ready' && isSuspect(one))) return false
      if (first !== undefined && (first.home !== '' || first.shardCount === 0)) return false
    }
    return true
  }

  #count(isMeant: (place: Place) => boolean): number {
    let count = 0
    for (const place of this.#places.values()) if (isMeant(place)) count++
    return count
  }

  #isFull(worker: string): boolean {
    return this.#count((one) => one.worker === worker) >= this.#seen(worker).profile!.concurrency
  }

  #obstacleOf({ firing: { job, cause } }: ShardRun, worker: string): string {
    const { handler, concurrency, group, groupConcurrency } = job.policy
    if (job.isPaused && cause !== 'person') return 'a pause'
    if (!this.#mayRun(worker, job.policy)) return 'routing'
    if (this.#count(({ run }) => run.firing.job === job) >= (concurrency || Infinity))
      return 'the limit of a job'
    if (group !== '' && this.#count((one) => one.group === group) >= groupConcurrency)
      return 'the limit of a group'
    const offer = this.#seen(worker).profile!.handlers.find(({ name }) => name === handler)!
    const count = this.#count(
      (one) => one.worker === worker && one.run.firing.job.policy.handler === handler,
    )
    if (count >= offer.concurrency) return 'the limit of a handler'
    return this.#isFull(worker) ? 'the limit of a worker' : ''
  }
}

function priorityOf({ firing }: ShardRun): number {
  return firing.priority || firing.job.policy.priority
}
