/**
 * Decides which run starts on which worker. All its data is derived from the state and the roster.
 *
 *     ready ─► job limiter ─► lane ─► worker
 *              pause, concurrency │      concurrency of worker, handler and group
 *                                 └ runs with equal requirements: if the first cannot start, none can
 *
 * A slot is taken and freed when the decision is made, not when it is durable. The journal
 * preserves the order, and the end of one run shares a flush with the start of the next. A run
 * that nothing keeps waiting can even be reserved a slot before the journal has created it.
 */
import { assert, MinHeap } from '@settee/kit/internal'
import { maxPartitions } from '../protocol/partition-map.ts'
import { maxShards } from '../protocol/worker-api.ts'
import type { Content } from './commands.ts'
import { DecisionRuns } from './decision-runs.ts'
import { adjustCount, candidatesOf, pickWorker, priorityOf, rankOf, takeFirst } from './lanes.ts'
import { placeOf, type JobLimiter, type Lane, type Ticket } from './lanes.ts'
import type { Policy } from './options.ts'
import { waitsForTurn } from './partitions/ownership.ts'
import { isUnstarted, pastShardCount } from './past-shards.ts'
import type { Ports } from './planner.ts'
import type { Member } from './roster.ts'
import type { Job, ShardRun } from './state.ts'
import { StuckFirings } from './stuck-firings.ts'
import { isolationOfRun, Suspects } from './suspects.ts'

/** The reason why a ready run cannot start. */
// prettier-ignore
export type Obstacle = 'paused' | 'concurrency' | 'noWorker' | 'newerCode' | 'group' | 'isolation' | 'busyWorkers'

/**
 * The clock value from which tokens are derived is capped at the year 2223, so that tokens remain
 * safe integers.
 */
const latestTokenAt = 8e12
/** Among suspect runs, the one with the fewest attempts goes first. */
const attemptWeight = 2 ** 40
/** Beyond this many lanes, finding out whether one of them has precedence costs too much. */
const maxLanesToOvertake = 16
/** A worker that has got runs polls again at once, unless a handler blocks it. */
const repollMs = 10

export class Dispatcher {
  readonly stuckFirings: StuckFirings
  readonly decisionRuns: DecisionRuns
  readonly #ports: Ports
  readonly #tickets = new Map<ShardRun, Ticket>()
  /** The tickets of runs that the state does not have yet, by token. */
  readonly #reserved = new Map<number, Ticket>()
  /** The ready runs whose histories are not loaded. */
  readonly #unloaded = new Set<ShardRun>()
  /** The shard counts of the splits that were decided, by the run that they replace. */
  readonly #splitCounts = new WeakMap<ShardRun, number>()
  readonly #limiters = new Map<Job, JobLimiter>()
  readonly #lanes = new Map<string, Lane>()
  /** The lanes for which a worker may be available. */
  #servableLanes = new Set<Lane>()
  readonly #groupRunCounts = new Map<string, number>()
  readonly #suspects = new Suspects()
  #lastUsedLane: Lane | undefined
  #rosterVersion = 0
  #lastToken: number
  #hasPartitions = false

  constructor(ports: Ports) {
    const { state, roster } = (this.#ports = ports)
    this.stuckFirings = new StuckFirings(ports)
    this.decisionRuns = new DecisionRuns(ports, this.#startDecision)
    this.#lastToken = state.leases.lastToken
    this.#suspects.nowMs = state.steadyMs
    for (const run of state.leases.leased) {
      const ticket = this.#makeTicket(run)
      this.#assign(ticket, roster.memberOf(run.consumer, run.graceMs), run.token)
      this.#addToLimiter(ticket)
    }
  }

  /** The number of items held, for leak checks. It is 0 once all runs have ended. */
  get size(): number {
    const collections = [
      this.#tickets,
      this.#reserved,
      this.#unloaded,
      this.#limiters,
      this.#lanes,
      this.#servableLanes,
      this.#groupRunCounts,
      this.#suspects,
    ]
    return collections.reduce((sum, { size }) => sum + size, 0)
  }

  /** Call this before the first layout is written. Returns the last token that names no partition. */
  enablePartitions(): number {
    this.#hasPartitions = true
    return this.#lastToken
  }

  /** Starts every run that can start. */
  step(now: number, steadyMs = this.#ports.state.steadyMs): void {
    this.admitReady(now, steadyMs)
    this.#startInLanes()
    this.decisionRuns.step(now, steadyMs)
  }

  #startInLanes(): void {
    if (this.#servableLanes.size === 0) return this.#suspects.reserve([])
    const lanes = [...this.#servableLanes].sort(
      (one, other) => other.priority - one.priority || one.lastToken - other.lastToken,
    )
    this.#reserveWorkers(lanes)
    for (let activeLanes of Map.groupBy(lanes, ({ priority }) => priority).values()) {
      while (activeLanes.length > 0)
        activeLanes = activeLanes.filter((lane) => this.#startFirst(lane))
    }
  }

  /** Queues the runs that have become ready. This may write commands. */
  admitReady(now: number, steadyMs: number): void {
    const { state, roster } = this.#ports
    this.#suspects.nowMs = steadyMs
    // Derive tokens from the clock, so that they still increase after a journal is lost or
    // restored.
    this.#lastToken = Math.max(this.#lastToken, 1000 * Math.min(now, latestTokenAt))
    for (let run = state.leases.takeReady(); run !== undefined; run = state.leases.takeReady()) {
      if (this.#ports.isLoaded?.(run.firing) === false) this.#unloaded.add(run)
      else if (!this.#tickets.has(run) && !this.#reshardIfNeeded(run)) this.#admit(run)
    }
    if (this.#rosterVersion !== roster.version)
      for (const run of this.stuckFirings.takeReadable()) this.readmit(run)
    if (this.#rosterVersion !== roster.version) this.#servableLanes = new Set(this.#lanes.values())
    if (this.#rosterVersion !== roster.version) this.#ports.permits?.onWorkersChanged()
    this.#rosterVersion = roster.version
  }

  /**
   * Takes a slot for a run that the state does not have yet, and returns the command that starts
   * it. Returns undefined if a pause, a limit or older work would keep the run waiting. Call
   * {@link admitReady} before, and {@link confirm} or {@link withdraw} afterwards.
   *
   * @param run a placeholder with the id that the run will have.
   * @param starter the only worker that may get the run. It needs no open poll.
   */
  reserve(run: ShardRun, starter?: Member): Content<'start'> | undefined {
    const { job } = run.firing
    const { policy } = job
    const isLimited = (this.#limiters.get(job)?.passedCount ?? -1) >= policy.concurrency
    if (this.#isHeld(run) || isLimited || this.#isGroupFull(policy)) return undefined
    const member = this.#pickAtOnce(job, starter)
    if (member === undefined || this.#hasOlderWork(member, policy)) return undefined
    if (policy.limit !== undefined && this.#ports.permits?.tryTake(run) !== true) return undefined
    const ticket = this.#makeTicket(run)
    const token = (member.lastToken = this.#nextToken())
    this.#addToLimiter(ticket)
    this.#assign(ticket, member, token)
    this.#reserved.set(token, ticket)
    return { run: run.offset, token, worker: member.id, silenceMs: member.silenceMs }
  }

  /** Call this when a run has been leased. It replaces the placeholder, if the run was reserved. */
  confirm(run: ShardRun): void {
    const ticket = this.#reserved.get(run.token)
    if (ticket === undefined) return
    const { job, key } = ticket.run.firing
    assert(run.firing.job === job && run.firing.key === key, 'a reserved run has the forecast id')
    this.#reserved.delete(run.token)
    this.#ports.permits?.replace(ticket.run, run)
    this.#tickets.delete(ticket.run)
    this.#tickets.set((ticket.run = run), ticket)
    if (ticket.phase === 'placed') ticket.member!.runs.set(run.token, run)
  }

  /** Frees the slot of a reserved run whose commands were not applied. */
  withdraw(token: number): void {
    const ticket = this.#reserved.get(token)
    if (this.#reserved.delete(token)) this.forget(ticket!.run)
  }

  /** Ends the current attempt of a run, unless its end was already decided. */
  end(run: ShardRun, outcome: Omit<Content<'end'>, 'run' | 'token'>): void {
    const ticket = this.#tickets.get(run)
    if (ticket?.phase !== 'placed') return
    this.#free(ticket)
    const { ending, pauseMs, text, traceId } = outcome
    // Until it is durable, a crash could undo the decision that a worker is dead.
    if (ending === 'succeeded') this.#ports.permits?.release(run)
    this.#ports.decide('end', {
      run: run.offset,
      token: ticket.token,
      ending,
      pauseMs,
      text,
      traceId,
    })
  }

  /** Drops the ticket of a run that has changed in the state and is not leased. */
  forget(run: ShardRun): void {
    const ticket = this.#tickets.get(run)
    if (ticket !== undefined) this.#free(ticket)
    this.#tickets.delete(run)
    this.#unloaded.delete(run)
    this.stuckFirings.noteEnd(run)
    this.#ports.permits?.release(run)
  }

  /** Call this when the history of the run's firing has been loaded. */
  resume(run: ShardRun): void {
    if (this.#unloaded.delete(run)) this.#admit(run)
  }

  /** Call this when a waiting run has got or lost the offer of a permit. */
  readmit(run: ShardRun): void {
    this.#free(this.#tickets.get(run)!)
    this.#admit(run)
  }

  /** Queues the waiting runs of a job again, after the job has changed. */
  review(job: Job): void {
    const runs = [...(job.backlog?.firings ?? [])].flatMap((firing) => firing.runs)
    const tickets = runs.flatMap((run) => this.#tickets.get(run) ?? [])
    for (const ticket of this.#reserved.values())
      if (ticket.run.firing.job === job) tickets.push(ticket)
    this.#limiters.delete(job)
    const waitingTickets = tickets.filter(
      ({ phase }) => phase === 'limited' || phase === 'admitted',
    )
    for (const ticket of tickets) ticket.limiter = undefined
    for (const ticket of tickets) if (ticket.phase === 'placed') this.#addToLimiter(ticket)
    for (const ticket of waitingTickets.sort((one, other) => rankOf(one.run) - rankOf(other.run))) {
      this.#free(ticket)
      this.#admit(ticket.run)
    }
  }

  /** Returns 0 if the run has yet to be split. A split counts as soon as it is decided. */
  shardCountOf(run: ShardRun): number {
    return this.#splitCounts.get(run) ?? run.shardCount
  }

  obstacleOf(run: ShardRun): Obstacle {
    const { policy, isPaused } = run.firing.job
    const isLimited = this.#tickets.get(run)?.phase === 'limited'
    if (isLimited && isPaused) return 'paused'
    const members = this.#ports.roster.workersOf(run.firing.job)
    if (members.length === 0) return 'noWorker'
    if (this.stuckFirings.unreadableRuns.has(run)) return 'newerCode'
    if (isLimited) return 'concurrency'
    if (this.#isGroupFull(policy)) return 'group'
    const isolation = isolationOfRun(run)
    return members.some((one) => this.#suspects.admits(one, isolation))
      ? 'busyWorkers'
      : 'isolation'
  }

  #pickAtOnce(job: Job, starter: Member | undefined): Member | undefined {
    const members = this.#ports.roster.workersOf(job)
    const requirements = { policy: job.policy, home: '', isolation: 'none' } as const
    if (starter !== undefined)
      return members.includes(starter)
        ? pickWorker([starter], requirements, this.#suspects, false)
        : undefined
    // No other worker could take the run, so it need not wait for the poll that is on its way.
    const isPollDue =
      members.length === 1 && this.#suspects.nowMs < members[0]!.suppliedMs + repollMs
    return pickWorker(members, requirements, this.#suspects, !isPollDue)
  }

  /** Whether a waiting run could use this worker, or a slot of this job's group. */
  #hasOlderWork(member: Member, { group }: Policy): boolean {
    if (this.#servableLanes.size > maxLanesToOvertake) return true
    for (const lane of this.#servableLanes) {
      const sharesGroup = group !== '' && lane.policy.group === group
      if (sharesGroup || this.#membersOf(lane).includes(member)) return true
    }
    return false
  }

  #reserveWorkers(lanes: readonly Lane[]): void {
    const pools: (readonly Member[])[] = []
    for (const lane of lanes) {
      if (lane.isolation !== 'alone' || this.#isGroupFull(lane.policy)) continue
      const members = candidatesOf(this.#membersOf(lane), lane)
      if (members.length > 0) pools.push(members)
    }
    this.#suspects.reserve(pools)
  }

  /**
   * Whether the run must be replaced by new runs, because its scheduled time had a different shard
   * count when it first fired. If so, writes the `reshard` command.
   */
  #reshardIfNeeded({ firing, shard, shardCount: count }: ShardRun): boolean {
    const shardCount = pastShardCount(firing) ?? count
    if (count === 0 || shardCount === count || !isUnstarted(firing)) return false
    if (shard === 0) this.#ports.decide('reshard', { firing: firing.id, shardCount })
    return true
  }

  #isHeld({ firing: { job, cause } }: ShardRun): boolean {
    return (job.isPaused && cause !== 'person') || waitsForTurn(this.#ports.state, job)
  }

  /** With partitions, the remainder of a token names its partition. */
  #nextToken(): number {
    const { partition } = this.#ports.state
    if (partition === undefined && !this.#hasPartitions) return ++this.#lastToken
    const last = Math.max(this.#lastToken, partition?.layout.minToken ?? 0)
    const token = last - (last % maxPartitions) + (partition?.index ?? 0)
    return (this.#lastToken = token > last ? token : token + maxPartitions)
  }

  #makeTicket(run: ShardRun): Ticket {
    const { policy } = run.firing.job
    // prettier-ignore
    const ticket: Ticket = { run, policy, isolation: isolationOfRun(run), phase: 'limited', limiter: undefined, lane: undefined, member: undefined, token: 0 }
    this.#tickets.set(run, ticket)
    return ticket
  }

  #admit(run: ShardRun): void {
    const ticket = this.#makeTicket(run)
    const { job } = run.firing
    // The ticket waits until `review` is called for its job.
    if (this.stuckFirings.holdBack(run) || this.#isHeld(run))
      return this.#ports.permits?.release(run)
    if (this.#ports.permits?.admit(run) === false) return
    const limiter = this.#limiters.get(job)
    if (limiter === undefined || limiter.passedCount < job.policy.concurrency)
      return this.#enterLane(ticket)
    limiter.waiting.push(rankOf(run), ticket)
    if (rankOf(run) >= limiter.lastRank) return
    // Take the limiter slot of a lower-priority run that has not started. That run might wait
    // behind all other jobs, and would block this run for that long.
    let last = ticket
    for (const one of limiter.admitted) if (rankOf(one.run) > rankOf(last.run)) last = one
    limiter.lastRank = rankOf(last.run)
    if (last === ticket) return
    this.#free(last)
    this.#admit(last.run)
  }

  #addToLimiter(ticket: Ticket): void {
    const { job } = ticket.run.firing
    if (job.policy.concurrency === 0) return
    if (ticket.member?.decisionTokens.has(ticket.token)) return
    ticket.limiter = this.#limiters.get(job) ?? {
      passedCount: 0,
      admitted: new Set(),
      lastRank: -Infinity,
      waiting: new MinHeap(),
    }
    ticket.limiter.passedCount++
    this.#limiters.set(job, ticket.limiter)
  }

  #enterLane(ticket: Ticket): void {
    const lane = (this.#lastUsedLane = this.#laneOf(ticket))
    this.#addToLimiter(ticket)
    const { limiter, run } = ticket
    limiter?.admitted.add(ticket)
    if (limiter !== undefined) limiter.lastRank = Math.max(limiter.lastRank, rankOf(run))
    ticket.phase = 'admitted'
    ticket.lane = lane
    lane.count++
    const attempt = ticket.isolation === 'none' ? 0 : run.attempt
    lane.tickets.push(attempt * attemptWeight + placeOf(run), ticket)
  }

  #laneOf({ run, policy, isolation }: Ticket): Lane {
    const home = run.home || this.stuckFirings.findWorker(run.firing)
    const priority = priorityOf(run)
    const isUnsplit = run.shardCount === 0
    const job = this.#ports.roster.isRestricted(run.firing.job) ? run.firing.job : undefined
    const last = this.#lastUsedLane
    const matchesLastLane =
      last?.policy === policy && last.priority === priority && last.home === home
    const hasLastKey =
      matchesLastLane &&
      last.job === job &&
      last.isUnsplit === isUnsplit &&
      last.isolation === isolation
    if (hasLastKey && last.count > 0) return last
    const keyParts = [policy.group, policy.groupConcurrency, priority, home, isUnsplit, isolation]
    const key = hasLastKey
      ? last.key
      : this.#ports.roster.poolOf(policy).key + JSON.stringify([...keyParts, job?.id])
    let lane = this.#lanes.get(key)
    if (lane === undefined) {
      // prettier-ignore
      lane = { key, policy, job, priority, home, isUnsplit, isolation, tickets: new MinHeap(), count: 0, lastToken: this.#lastToken }
      this.#lanes.set(key, lane)
      this.#servableLanes.add(lane)
    }
    return lane
  }

  #membersOf({ job, policy }: Lane): readonly Member[] {
    const { roster } = this.#ports
    return job === undefined ? roster.poolOf(policy).members : roster.workersOf(job)
  }

  /** Moves the ticket's job out of a shared lane, if it has been restricted since it entered. */
  #moveIfRestricted({ run, lane }: Ticket): boolean {
    const { job } = run.firing
    if (lane!.job !== undefined || !this.#ports.roster.isRestricted(job)) return false
    this.review(job)
    return true
  }

  /** Starts the first run of a lane. Returns false if none can start. */
  #startFirst(lane: Lane): boolean {
    const { decide } = this.#ports
    const members = this.#membersOf(lane)
    if (members.length === 0) this.#servableLanes.delete(lane)
    if (members.length === 0 || lane.count === 0) return false
    if (lane.isUnsplit) {
      const ticket = takeFirst(lane.tickets)!
      if (this.#moveIfRestricted(ticket)) return true
      this.#free(ticket)
      const ids = members.map(({ id }) => id).sort()
      const length = pastShardCount(ticket.run.firing) ?? Math.min(ids.length, maxShards)
      this.#splitCounts.set(ticket.run, length)
      const homes = Array.from({ length }, (_, shard) => ids[shard % ids.length]!)
      decide('split', { run: ticket.run.offset, homes })
      return true
    }
    const member = this.#isGroupFull(lane.policy)
      ? undefined
      : pickWorker(members, lane, this.#suspects)
    if (member === undefined) return false
    const ticket = takeFirst(lane.tickets)!
    if (this.#moveIfRestricted(ticket)) return true
    const token = (lane.lastToken = member.lastToken = this.#nextToken())
    this.#leaveLane(lane)
    this.#assign(ticket, member, token)
    decide('start', {
      run: ticket.run.offset,
      token,
      worker: member.id,
      silenceMs: member.silenceMs,
    })
    return true
  }

  /** A suspect gets no decision run, because its end would reset the count of attempts. */
  readonly #startDecision = (run: ShardRun, members: readonly Member[]): void => {
    const waiting = this.#tickets.get(run)
    const isWaiting = waiting?.phase === 'limited' || waiting?.phase === 'admitted'
    if (!isWaiting || waiting.isolation !== 'none' || this.#isHeld(run)) return
    const home = this.stuckFirings.findWorker(run.firing)
    const member = members.find(
      (one) => (home || one.id) === one.id && this.#suspects.admits(one, 'none'),
    )
    if (member === undefined) return
    const token = this.#nextToken()
    this.#free(waiting)
    member.decisionTokens.add(token)
    this.#assign(this.#makeTicket(run), member, token)
    const { id: worker, silenceMs } = member
    this.#ports.decide('start', { run: run.offset, token, worker, silenceMs })
  }

  #isGroupFull({ group, groupConcurrency }: Policy): boolean {
    return (this.#groupRunCounts.get(group) ?? 0) >= groupConcurrency
  }

  #assign(ticket: Ticket, member: Member, token: number): void {
    ticket.limiter?.admitted.delete(ticket)
    ticket.phase = 'placed'
    ticket.member = member
    ticket.token = token
    if (ticket.policy.limit !== undefined) this.#ports.permits?.take(ticket.run)
    this.#suspects.add(member, ticket.run, ticket.isolation)
    member.runs.set(token, ticket.run)
    if (!member.decisionTokens.has(token)) this.#adjustCounts(ticket, 1)
  }

  #adjustCounts({ member, policy: { handler, group, batch } }: Ticket, sign: 1 | -1): void {
    if (batch) member!.batchedCount += sign
    adjustCount(member!.counts, handler, sign)
    if (group !== '') adjustCount(this.#groupRunCounts, group, sign)
  }

  #leaveLane(lane: Lane): void {
    if (--lane.count > 0) return
    this.#lanes.delete(lane.key)
    this.#servableLanes.delete(lane)
  }

  #free(ticket: Ticket): void {
    const { phase, limiter, run } = ticket
    ticket.phase = 'over'
    ticket.limiter = undefined
    if (phase === 'admitted') this.#leaveLane(ticket.lane!)
    if (phase === 'placed') {
      ticket.member!.runs.delete(ticket.token)
      if (ticket.isolation !== 'none') this.#suspects.remove(ticket.member!, run)
      if (!ticket.member!.decisionTokens.delete(ticket.token)) this.#adjustCounts(ticket, -1)
    }
    if (limiter === undefined) return
    limiter.admitted.delete(ticket)
    const { job } = run.firing
    const next =
      --limiter.passedCount < job.policy.concurrency ? takeFirst(limiter.waiting) : undefined
    if (next !== undefined) this.#enterLane(next)
    if (limiter.passedCount === 0) this.#limiters.delete(job)
  }
}
