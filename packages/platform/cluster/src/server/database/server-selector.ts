/**
 * Knows which server of a database is current, and opens connections only to that one.
 *
 *     connect ─► the current host ─► the same server? ─► yes: done
 *                                          │ no, or it fails
 *                                          ▼
 *                    try all hosts ─► one primary: use it ─► several: compare their journals
 *
 * Servers are told apart by their ids, because one name can lead to two servers, and two names to
 * one.
 */
import type { Clock, Timer } from '@settee/kit/internal'
import { findCompleteServers, hasReached } from '../../core/primary.ts'
import type { JournalReader, Progress } from '../../core/primary.ts'
import { DatabaseFailure, toFailure, type Problem } from './failure.ts'

export interface ServerSession {
  readonly serverId: string
  destroy(): void
}

export interface SelectorPorts<Session extends ServerSession> {
  readonly clock: Clock
  /** The names of the hosts, for messages. */
  readonly hosts: readonly string[]
  /** Must have its own timeout. Rejects with a `DatabaseFailure` unless the host is a primary. */
  open(host: number, isKnownHost: boolean): Promise<Session>
  readerOf(session: Session): JournalReader
  /** Uses the connections that are open, and rejects if there is none. */
  readonly currentReader: JournalReader
  /** Called when the current server has ceased to be that. Its connections must not be used again. */
  onLeft(): void
}

/** Several servers accept writes. */
export interface Conflict {
  readonly hosts: readonly string[]
  /** Undefined if none is proven to be current. */
  readonly current: string | undefined
}

interface Server {
  readonly id: string
  readonly host: number
}

interface Candidate<Session> extends Server {
  readonly reader: JournalReader
  /** Undefined for the current server, if it was reached through the open connections. */
  readonly session?: Session
}

type Attempt<Session> =
  | { readonly host: number; readonly session: Session; readonly failure?: undefined }
  | { readonly host: number; readonly session?: undefined; readonly failure: DatabaseFailure }

/** Once a primary has answered, a host that was silent before gets only this long, in ms. */
const silentHostWaitMs = 250
/** While another host is silent, one that restarts or is being promoted is tried this often, in ms. */
const retryMs = 250
/** Behind one name, a second server is found only by chance, so it is remembered for this long. */
const conflictMemoryMs = 30_000
const maxOutdatedIds = 16
/** If all hosts fail, the first of these that occurs is the problem of the database. */
const problemOrder: readonly Problem[] = ['noConnections', 'denied', 'full', 'silent']

export class ServerSelector<Session extends ServerSession> {
  /** By journal, how far it had come on the current server. The users of the database update it. */
  readonly progress = new Map<string, Progress>()
  readonly #ports: SelectorPorts<Session>
  #current: Server | undefined
  /** The most recent current server. */
  #last: Server | undefined
  #conflict: (Conflict & { readonly seenAtMs: number }) | undefined
  readonly #silentHosts = new Set<number>()
  /** The hosts whose last answer did not say whether they are a primary. */
  readonly #absentHosts = new Set<number>()
  /** The hosts that were last known as standbys. Any other one may have an old primary. */
  readonly #standbyHosts = new Set<number>()
  /** The servers that were replaced, or that have lost a comparison. */
  #outdatedIds: readonly string[] = []
  /** Resolves when the last decision has ended. Never rejects. */
  #decisions: Promise<unknown> = Promise.resolve()

  constructor(ports: SelectorPorts<Session>) {
    this.#ports = ports
  }

  /** The id of the current server. */
  get serverId(): string | undefined {
    return this.#current?.id
  }

  get conflict(): Conflict | undefined {
    const ageMs = this.#ports.clock.monotonic() - (this.#conflict?.seenAtMs ?? -Infinity)
    return ageMs < conflictMemoryMs ? this.#conflict : undefined
  }

  /** Why the current server may be an old primary; undefined if all other hosts are standbys. */
  get doubt(): string | undefined {
    const { hosts } = this.#ports
    const current = this.#current && hosts[this.#current.host]
    const others = this.conflict?.hosts.filter((name) => name !== current) ?? []
    if (others.length > 0)
      return `${current} is used, but ${others.join(' and ')} accepts writes too`
    const absent = [...this.#absentHosts].map((host) => hosts[host])
    return absent.length > 0
      ? `${current} is used, and ${absent.join(' and ')} cannot be checked`
      : undefined
  }

  /** Call this when the current server has not answered, so that `connect` does not wait for it. */
  noteSilence(): void {
    if (this.#current !== undefined) this.#silentHosts.add(this.#current.host)
  }

  /** Opens a connection to the current server. @throws DatabaseFailure. */
  async connect(): Promise<Session> {
    const current = this.#current
    const isDirect = current !== undefined && !this.#silentHosts.has(current.host)
    const first = isDirect ? await this.#attempt(current.host) : undefined
    if (first?.session !== undefined && first.session.serverId === this.#current?.id)
      return first.session
    const attempts = await this.#attemptAll(first)
    const { session, host } = await this.#decideInTurn(attempts, false)
    if (session !== undefined) return session
    throw (
      attempts.find((one) => one.host === host)?.failure ??
      new DatabaseFailure('twoPrimaries', `${this.#ports.hosts[host]} leads to several servers`)
    )
  }

  /** Looks for a second primary on the other hosts. Call this regularly. Never rejects. */
  async review(): Promise<void> {
    const current = this.#current
    if (current === undefined || this.#ports.hosts.length === 1) return
    const others = [...this.#ports.hosts.keys()].filter((host) => host !== current.host)
    const attempts = await Promise.all(others.map((host) => this.#attempt(host)))
    this.#forgetAbsentStandbys(attempts)
    // A failure of the current server is left to the next call of `connect`.
    const chosen = await this.#decideInTurn(attempts, true).catch(() => undefined)
    chosen?.session?.destroy()
  }

  async #attempt(host: number): Promise<Attempt<Session>> {
    try {
      const session = await this.#ports.open(host, host === this.#last?.host)
      this.#silentHosts.delete(host)
      this.#absentHosts.delete(host)
      return { host, session }
    } catch (error) {
      const failure = toFailure(error)
      this.#silentHosts[failure.problem === 'silent' ? 'add' : 'delete'](host)
      this.#absentHosts[failure.problem === 'standby' ? 'delete' : 'add'](host)
      if (failure.problem === 'standby') this.#standbyHosts.add(host)
      return { host, failure }
    }
  }

  /** Tries all hosts at once, except that of `first`. */
  async #attemptAll(first: Attempt<Session> | undefined): Promise<Attempt<Session>[]> {
    const { clock, hosts } = this.#ports
    const attempts = new Map<number, Attempt<Session>>()
    const enough = Promise.withResolvers<void>()
    const awaited = new Set([...hosts.keys()].filter((host) => !this.#silentHosts.has(host)))
    const retries = new Map<number, Timer>()
    let deadline: Timer | undefined
    let isLate = false
    const start = (host: number): void => void this.#attempt(host).then(add)
    const add = (attempt: Attempt<Session>): void => {
      const { host, failure } = attempt
      if (isLate) return attempt.session?.destroy()
      awaited.delete(host)
      if (attempts.set(host, attempt).size === hosts.length) return enough.resolve()
      if (failure?.problem === 'away' || failure?.problem === 'standby')
        retries.set(
          host,
          clock.after(retryMs, () => start(host)),
        )
      if (awaited.size === 0 && attempts.values().some(({ session }) => session))
        deadline ??= clock.after(silentHostWaitMs, enough.resolve)
    }
    for (const host of hosts.keys()) {
      if (host === first?.host) add(first)
      else start(host)
    }
    await enough.promise
    isLate = true
    for (const timer of [deadline, ...retries.values()]) timer?.cancel()
    return [...attempts.values()].sort((one, other) => one.host - other.host)
  }

  /** Closes the sessions of `attempts`, except that of the result. */
  #decideInTurn(attempts: Attempt<Session>[], isReview: boolean): Promise<Candidate<Session>> {
    const decide = async (): Promise<Candidate<Session>> => {
      let chosen: Candidate<Session> | undefined
      try {
        chosen = await this.#choose(await this.#listCandidates(attempts, isReview))
        this.#select(chosen)
        this.#forgetAbsentStandbys(attempts)
        return chosen
      } finally {
        for (const { session } of attempts) if (session !== chosen?.session) session?.destroy()
      }
    }
    const decision = this.#decisions.then(decide)
    this.#decisions = decision.catch(() => {})
    return decision
  }

  /** Returns each server that accepts writes once. Rejects if there is none. */
  async #listCandidates(
    attempts: readonly Attempt<Session>[],
    isReview: boolean,
  ): Promise<Candidate<Session>[]> {
    const { currentReader: reader, hosts } = this.#ports
    const current = this.#current
    // A review has not tried the host of the server that was left in the meantime.
    if (isReview && current === undefined) throw new DatabaseFailure('away', 'no server is current')
    const candidates = new Map<string, Candidate<Session>>()
    for (const { host, session } of attempts) {
      if (session === undefined) continue
      const id = session.serverId
      if (!candidates.has(id) || host === current?.host)
        candidates.set(id, { id, host, session, reader: this.#ports.readerOf(session) })
    }
    if (candidates.size === 0) {
      if (hosts.length > 1) this.#conflict = undefined
      throw combineFailures(attempts, hosts)
    }
    if (current === undefined) return [...candidates.values()]
    // A second name of the current server is no reason to change the host.
    if (isReview) candidates.delete(current.id)
    if (candidates.has(current.id)) return [...candidates.values()]
    try {
      await reader.listJournals()
      return [{ ...current, reader }, ...candidates.values()]
    } catch (error) {
      const failure = attempts.find(({ host }) => host === current.host)?.failure
      // A server that is out of connections is still running.
      if (isReview || failure?.problem === 'noConnections') throw failure ?? error
      return [...candidates.values()]
    }
  }

  async #choose(candidates: readonly Candidate<Session>[]): Promise<Candidate<Session>> {
    const { clock, hosts: names } = this.#ports
    if (candidates.length === 1) {
      if (names.length > 1) this.#conflict = undefined
      await this.#refuseIfOutdated(candidates[0]!)
      return candidates[0]!
    }
    const complete = await findCompleteServers(candidates)
    // If the journals are equal, no leader has used another server, so the node stays where it is.
    const chosen =
      complete.length === 1 ? complete[0] : complete.find(({ id }) => id === this.#current?.id)
    // The comparison says nothing about a third server that does not answer.
    if (chosen !== undefined && candidates.every(({ host }) => host !== this.#last?.host))
      await this.#refuseIfOutdated(chosen)
    const hosts = candidates.map(({ host }) => names[host]!).sort()
    const current = chosen && names[chosen.host]
    this.#conflict = { hosts, current, seenAtMs: clock.monotonic() }
    if (chosen !== undefined) {
      for (const { id, host } of candidates.filter((other) => other !== chosen)) {
        this.#standbyHosts.delete(host)
        this.#markOutdated(id)
      }
      return chosen
    }
    this.#leave()
    const reason = complete.length === 0 ? 'each has writes that another lacks' : 'they are equal'
    throw new DatabaseFailure(
      'twoPrimaries',
      `${hosts.join(' and ')} accept writes, and their journals do not show which is current (${reason}); stop the old primary, or make it read-only`,
    )
  }

  /** An old primary must not be used merely because the current one is restarting. */
  async #refuseIfOutdated({ id, host, reader }: Candidate<Session>): Promise<void> {
    const last = this.#last ?? { id, host }
    // If one of these lacks commits, they are lost, and the journal reports that.
    const isSuccessor = id === last.id || host === last.host || this.#standbyHosts.has(host)
    if (isSuccessor && !this.#outdatedIds.includes(id)) return
    if (await hasReached(reader, this.progress)) return
    throw new DatabaseFailure(
      'away',
      `only ${this.#ports.hosts[host]} accepts writes, and it lacks commits, as an old primary does; start the current primary at ${this.#ports.hosts[last.host]}, or restart the nodes if that is lost`,
    )
  }

  #select({ id, host }: Server): void {
    if (id !== this.#current?.id) this.#leave()
    if (this.#last !== undefined) this.#markOutdated(this.#last.id)
    this.#standbyHosts.delete(host)
    this.#outdatedIds = this.#outdatedIds.filter((one) => one !== id)
    this.#current = this.#last = { id, host }
  }

  /** A standby that has gone may have been promoted and replaced unnoticed. */
  #forgetAbsentStandbys(attempts: readonly Attempt<Session>[]): void {
    for (const { host, failure } of attempts)
      if (failure !== undefined && failure.problem !== 'standby') this.#standbyHosts.delete(host)
  }

  #markOutdated(id: string): void {
    this.#outdatedIds = [...new Set([id, ...this.#outdatedIds])].slice(0, maxOutdatedIds)
  }

  #leave(): void {
    if (this.#current === undefined) return
    this.#current = undefined
    this.#ports.onLeft()
  }
}

function combineFailures(
  attempts: readonly Attempt<unknown>[],
  hosts: readonly string[],
): DatabaseFailure {
  const failures = attempts.flatMap(({ failure }) => failure ?? [])
  const problem = problemOrder.find((one) => failures.some((failure) => failure.problem === one))
  // If the primary has refused the login, it does not matter that the other hosts are standbys.
  const isRefusal = problem !== undefined && problem !== 'silent'
  const messages = attempts.flatMap(({ host, failure }) => {
    if (failure === undefined || (isRefusal && failure.problem === 'standby')) return []
    const isNamed = hosts.length === 1 || failure.message.includes(hosts[host]!)
    return isNamed ? failure.message : `${hosts[host]}: ${failure.message}`
  })
  return new DatabaseFailure(problem ?? 'away', messages.join('; '))
}
