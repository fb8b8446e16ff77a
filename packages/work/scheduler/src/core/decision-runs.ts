/**
 * Keeps workflows responsive while long steps hold the slots. A workflow that waits for a slot gets a
 * decision run: an attempt beyond the concurrency limits, which handles timers and signals and calls
 * no step. If a step is then ready, the workflow waits again at its place in the queue, and gets the
 * next decision run for a new timer or signal.
 *
 * Nothing here is stored. After a restart, a waiting workflow gets one decision run more.
 */
import { longRunMs, type Outcome } from '../protocol/worker-api.ts'
import { placeOf, slotWaits } from './lanes.ts'
import { entryCountOf, hasUnseenSignal, isWorkflow } from '../histories/core/history.ts'
import type { Ports } from './planner.ts'
import type { Member } from './roster.ts'
import type { Job, ShardRun } from './state.ts'

/** Starts the run on the first of these workers that may get it, if the run lacks only a slot. */
type StartDecision = (run: ShardRun, members: readonly Member[]) => void

const maxRunsPerWorker = 32
const minScanPauseMs = 100
/** The pause grows with the firings that a scan has visited, which bounds its share of the CPU. */
const scannedPerMs = 100

export class DecisionRuns {
  readonly #ports: Ports
  readonly #startDecision: StartDecision
  /** The next run of each job is the last. */
  readonly #queues = new Map<Job, ShardRun[]>()
  /** When a worker last had no slot for a run, because of the runs of other partitions. */
  readonly #heldBackMs = new WeakMap<Job, number>()
  #nowMs = 0
  #nextScanMs = 0

  constructor(ports: Ports, startDecision: StartDecision) {
    this.#ports = ports
    this.#startDecision = startDecision
  }

  /** Call this when all runs that have a slot have started. */
  step(now: number, steadyMs: number): void {
    this.#nowMs = steadyMs
    if (steadyMs >= this.#nextScanMs) this.#scan(now)
    if (this.#queues.size > 0) for (const [job, runs] of this.#queues) this.#start(job, runs)
  }

  /** Call this with each outcome of a workflow's attempt, before the attempt ends. */
  noteOutcome(run: ShardRun, member: Member, { token, kind, text }: Outcome): void {
    const dueAt = kind === 'succeeded' && text !== '' ? Number(text) : NaN
    if (Number.isNaN(dueAt)) return void slotWaits.delete(run.firing)
    slotWaits.set(run.firing, { place: placeOf(run), dueAt })
    if (!member.decisionTokens.has(token)) this.#heldBackMs.set(run.firing.job, this.#nowMs)
  }

  #scan(now: number): void {
    const { roster, state } = this.#ports
    const names = new Set(roster.members.values().flatMap((one) => one.profile?.deciders ?? []))
    let count = names.size * roster.members.size
    this.#queues.clear()
    for (const name of names) {
      const job = state.jobs.get(name)
      if (!job?.backlog?.activeCount || !this.#isStalled(job, now)) continue
      count += job.backlog.firings.size
      this.#queues.set(job, this.#listDue(job, now))
    }
    this.#nextScanMs = this.#nowMs + Math.max(minScanPauseMs, count / scannedPerMs)
  }

  /** Whether half of the runs that the job waits for are long. Behind short ones, waiting costs less. */
  #isStalled(job: Job, now: number): boolean {
    if (this.#nowMs < (this.#heldBackMs.get(job) ?? -Infinity) + 3 * longRunMs) return true
    const { roster } = this.#ports
    const own = { count: 0, longCount: 0 }
    const others = { count: 0, longCount: 0 }
    // A worker that is stopping still counts towards the job's `concurrency`.
    for (const { profile, runs, decisionTokens } of roster.members.values()) {
      if (profile?.app !== job.policy.app) continue
      for (const [token, run] of runs) {
        if (decisionTokens.has(token)) continue
        const counts = run.firing.job === job ? own : others
        counts.count++
        if (run.token === token && run.attempts.at(-1)!.startedAt <= now - longRunMs)
          counts.longCount++
      }
    }
    const { count, longCount } = own.count > 0 ? own : others
    return longCount > 0 && 2 * longCount >= count
  }

  /** Timers and signals have precedence over workflows that have not begun. */
  #listDue(job: Job, now: number): ShardRun[] {
    const [woken, fresh]: [ShardRun[], ShardRun[]] = [[], []]
    for (const firing of job.backlog!.firings) {
      const [run] = firing.runs
      if (run?.phase !== 'ready' || !isWorkflow(firing)) continue
      const hasSignal = hasUnseenSignal(firing.history)
      if (!hasSignal && (slotWaits.get(firing)?.dueAt ?? 0) > now) continue
      if (hasSignal || entryCountOf(firing.history) > 0) woken.push(run)
      else fresh.push(run)
    }
    return fresh.reverse().concat(woken.sort((one, other) => other.offset - one.offset))
  }

  /** A run that cannot start is found again by the next scan. */
  #start(job: Job, runs: ShardRun[]): void {
    const hasRoom = ({ isPolling, decisionTokens, profile }: Member): boolean =>
      isPolling &&
      decisionTokens.size < maxRunsPerWorker &&
      profile!.deciders?.includes(job.name) === true
    while (runs.length > 0) {
      const members = this.#ports.roster.workersOf(job).filter(hasRoom)
      if (members.length === 0) return
      members.sort((one, other) => one.decisionTokens.size - other.decisionTokens.size)
      this.#startDecision(runs.pop()!, members)
    }
    this.#queues.delete(job)
  }
}
