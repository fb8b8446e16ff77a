/**
 * Offers a durable firing that awaits new code once to each worker, the newest first. An older one
 * gets it too, because the newest may be the faulty one. Nothing here is stored, so a new leader
 * repeats the offers.
 */
import { awaitsNewCode } from '../protocol/durable.ts'
import type { Profile } from '../protocol/worker-api.ts'
import type { Ports } from './planner.ts'
import type { Member } from './roster.ts'
import type { Firing, ShardRun } from './state.ts'

const maxWakesPerSweep = 1000

export class StuckFirings {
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
  noteEnd({ firing, consumer }: ShardRun): void {
    if (firing.history === undefined) return
    const profile = this.#ports.roster.members.get(consumer)?.profile
    if (!isStuck(firing)) return void this.#tried.delete(firing)
    if (profile !== undefined)
      this.#tried.set(firing, (this.#tried.get(firing) ?? new WeakSet<Profile>()).add(profile))
    this.#unchecked.add(firing)
  }

  /** Returns the id of the worker that should get the firing, or an empty string if any will do. */
  findWorker(firing: Firing): string {
    if (!isStuck(firing)) return ''
    const tried = this.#tried.get(firing)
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
      if (firing.phase !== 'deferred' || this.findWorker(firing) === '') continue
      decide('due', { firing: firing.id })
      if (++wakeCount === maxWakesPerSweep) return
    }
  }
}

function isStuck({ history }: Firing): boolean {
  return history !== undefined && awaitsNewCode(history)
}
