/**
 * Offers a firing that awaits new code once to each worker, the newest first. An older one gets it
 * too, because the newest may be the faulty one. A durable firing waits deferred, and the run of an
 * ordinary job is held back. Nothing here is stored, so a new leader repeats the offers.
 */
import { awaitsNewCode } from '../protocol/durable.ts'
import { managerOf } from '../protocol/job-name.ts'
import type { Profile } from '../protocol/worker-api.ts'
import type { Ports } from './planner.ts'
import type { Member } from './roster.ts'
import type { Firing, ShardRun } from './state.ts'

const maxWakesPerSweep = 1000

export class StuckFirings {
  /** The ready runs of ordinary jobs that no connected worker can read. */
  readonly unreadableRuns = new Set<ShardRun>()
  readonly #ports: Ports
  /** A worker has a new profile whenever it joins, as it does after its handlers have changed. */
  readonly #tried = new WeakMap<Firing, WeakSet<Profile>>()
  /** The firings for which there may be an untried worker. */
  readonly #unchecked = new Set<Firing>()
  #rosterVersion = 0

  constructor(ports: Ports) {
    this.#ports = ports
  }

  /** Call this when an attempt has ended. */
  noteEnd(run: ShardRun): void {
    const { firing } = run
    this.unreadableRuns.delete(run)
    if (firing.history === undefined || managerOf(firing.job.name) === undefined) return
    if (!isStuck(firing)) return void this.#tried.delete(firing)
    this.noteTried(run)
    this.#unchecked.add(firing)
  }

  /** Call this when the run's worker has found that it needs other code. */
  noteTried({ firing, consumer }: ShardRun): void {
    const profile = this.#ports.roster.members.get(consumer)?.profile
    if (profile !== undefined) this.#tried.getOrInsert(firing, new WeakSet()).add(profile)
  }

  /** Returns whether the ready run of an ordinary job must wait for another worker to connect. */
  holdBack(run: ShardRun): boolean {
    const { firing } = run
    const isHeld =
      this.#tried.has(firing) && !managerOf(firing.job.name) && this.findWorker(firing) === ''
    if (isHeld) this.unreadableRuns.add(run)
    else this.unreadableRuns.delete(run)
    return isHeld
  }

  /** Returns the runs that were held back, and that a new worker may be able to read. */
  takeReadable(): ShardRun[] {
    return [...this.unreadableRuns].filter((run) => !this.holdBack(run))
  }

  /** Returns the id of the worker that should get the firing, or an empty string if any will do. */
  findWorker(firing: Firing): string {
    const tried = this.#tried.get(firing)
    if (tried === undefined && !isStuck(firing)) return ''
    let newest: Member | undefined
    for (const member of this.#ports.roster.workersOf(firing.job)) {
      const isNewer = member.startedMs >= (newest?.startedMs ?? -Infinity)
      if (isNewer && tried?.has(member.profile!) !== true) newest = member
    }
    return newest?.id ?? ''
  }

  sweep(): void {
    const { state, roster, decide } = this.#ports
    if (this.#rosterVersion !== roster.version)
      for (const firing of state.blocked) this.#unchecked.add(firing)
    this.#rosterVersion = roster.version
    let wakeCount = 0
    for (const firing of this.#unchecked) {
      this.#unchecked.delete(firing)
      if (firing.phase !== 'deferred' || !isStuck(firing) || this.findWorker(firing) === '')
        continue
      decide('due', { firing: firing.id })
      if (++wakeCount === maxWakesPerSweep) return
    }
  }
}

function isStuck({ history }: Firing): boolean {
  return history !== undefined && awaitsNewCode(history)
}
