/**
 * Judges which server one process chooses, from what its logins have found.
 *
 * No node can avoid an old primary in three cases, so operators must fence it:
 *
 * - The current primary does not answer, and the old one has all that the process has seen.
 * - The current primary does not answer, and the old one was last known as a standby. It was
 *   promoted and replaced in between, and the process must use a promoted standby, also one that
 *   has restarted while there was no primary.
 * - The standby was asynchronous, and only the old primary has some confirmed commits.
 *
 * The first such write is counted, and the operator stops the old primary just before it takes
 * effect. Any other write to an old primary is a violation.
 */
import type { Session } from '../../src/server/database/dialect.ts'
import { toFailure, type DatabaseFailure, type Problem } from '../../src/server/database/failure.ts'
import type { ServerSelector } from '../../src/server/database/server-selector.ts'
import type { NodeHost } from './node-host.ts'
import type { Server, StorageWrite } from './storage.ts'
import { journalName, timeoutMs } from './world.ts'

type Selector = Pick<ServerSelector<Session>, 'progress' | 'conflict'>

interface Login {
  readonly host: number
  /** Whether this host was last known as a standby, and has not been missed since. */
  readonly wasStandby: boolean
  /** Set if it has reached a primary in time. */
  serverId?: string
}

/** The selector waits a little longer than this for a host that was silent before. */
const promptLoginMs = 200

export class SelectionAuditor {
  readonly #host: NodeHost
  readonly #name: string
  readonly #selector: Selector
  /** By host, the outcome of the last login. */
  readonly #outcomes = new Map<number, Problem | 'primary'>()
  /** The hosts that have answered as standbys. If one accepts writes later, it seems promoted. */
  readonly #standbyHosts = new Set<number>()
  /**
   * The hosts that were no standby when the process chose a server, failed a review's login, or were
   * reported as a second primary. A host leaves the set when it answers as a standby.
   */
  readonly #missedHosts = new Set<number>()
  #isStartingReview = false
  /** The logins since the last call of `connect` began. */
  #logins: Login[] = []
  /** The old primary that this process could not tell from the current one. */
  #unavoidable: Server | undefined
  #newestServerId: string | undefined

  constructor(host: NodeHost, name: string, selector: Selector) {
    this.#host = host
    this.#name = name
    this.#selector = selector
  }

  /** Whether the process has had to take an old primary for the current one. */
  get isMisled(): boolean {
    return this.#unavoidable !== undefined && this.#unavoidable.id === this.#newestServerId
  }

  async watchLogin(host: number, opening: Promise<Session>): Promise<Session> {
    const { world, databaseHosts } = this.#host
    const wasStandby = this.#standbyHosts.has(host) && !this.#missedHosts.has(host)
    const login: Login = { host, wasStandby }
    const startedMs = world.nowMs
    const isReview = this.#isStartingReview
    this.#logins.push(login)
    // Only the first wait for a silent host may cost a leader its lease.
    if (databaseHosts.find(host) === 'silent' && this.#outcomes.get(host) !== 'silent')
      this.#host.disrupt(1.1 * timeoutMs)
    try {
      const session = await opening
      if (world.nowMs - startedMs < promptLoginMs) login.serverId = session.serverId
      this.#outcomes.set(host, 'primary')
      return session
    } catch (error) {
      const { problem } = toFailure(error)
      this.#outcomes.set(host, problem)
      if (problem === 'standby') {
        this.#standbyHosts.add(host)
        this.#missedHosts.delete(host)
      } else if (isReview) this.#missedHosts.add(host)
      throw error
    }
  }

  /** `review` must start its logins before it returns. */
  async watchReview(review: () => Promise<void>): Promise<void> {
    this.#isStartingReview = true
    const reviewing = review()
    this.#isStartingReview = false
    await reviewing
    const { hosts = [], current } = this.#selector.conflict ?? {}
    for (const name of current === undefined ? [] : hosts)
      this.#missedHosts.add(this.#host.databaseHosts.names.indexOf(name))
  }

  async watchConnect(connect: () => Promise<Session>): Promise<Session> {
    const { databaseHosts } = this.#host
    const { hasProof, oldPrimary, primaryHost } = databaseHosts
    const wasStandby = this.#outcomes.get(primaryHost) === 'standby'
    this.#logins = []
    try {
      const session = await connect()
      this.#newestServerId = session.serverId
      for (const { host } of this.#logins)
        if (this.#outcomes.get(host) !== 'standby') this.#missedHosts.add(host)
      if (session.serverId === databaseHosts.oldPrimary?.id) this.#onOldPrimary()
      return session
    } catch (error) {
      const isUnchanged =
        primaryHost === databaseHosts.primaryHost && oldPrimary === databaseHosts.oldPrimary
      // While `connect` waits for a silent host, a review can find that the standby has gone.
      const isKnownStandby = wasStandby && !this.#missedHosts.has(primaryHost)
      this.#onRefusal(toFailure(error), hasProof && isUnchanged, isKnownStandby && isUnchanged)
      throw error
    }
  }

  onWriteToOldPrimary({ name }: StorageWrite): void {
    const { world, databaseHosts } = this.#host
    const { oldPrimary, hasLostCommits } = databaseHosts
    const isUnavoidable = this.#unavoidable === oldPrimary
    const subject = `${this.#name}: ${name} on ${oldPrimary!.id}`
    world.check(isUnavoidable || hasLostCommits, 'no write reaches an old primary', subject)
    world.count(
      `writes fenced by the operator, ${isUnavoidable ? 'only it answered' : 'it had lost commits'}`,
    )
    world.disrupt(0)
    databaseHosts.fence()
  }

  #onOldPrimary(): void {
    const { world, database, databaseHosts } = this.#host
    const server = databaseHosts.oldPrimary!
    const logins = this.#logins.filter(({ host }) => host === databaseHosts.primaryHost)
    const hasMissedPrimary = logins.some(({ serverId }) => serverId !== database.server.id)
    const { epoch, last } = this.#selector.progress.get(journalName) ?? { epoch: 0, last: 0 }
    const lease = server.storage.readLease(0)
    world.note(`${this.#name} connects to ${server.id}`)
    const hasAllSeen = lease.epoch >= epoch && lease.last >= last
    const seemsPromoted = this.#logins.some((one) => one.serverId === server.id && one.wasStandby)
    if (hasMissedPrimary && (hasAllSeen || seemsPromoted)) this.#unavoidable = server
  }

  #onRefusal({ problem, message }: DatabaseFailure, hasProof: boolean, wasStandby: boolean): void {
    const { world, databaseHosts } = this.#host
    const refusedHost = /^only (\w+) accepts writes/.exec(message)?.[1]
    if (problem !== 'twoPrimaries' && refusedHost === undefined) return
    this.#host.disrupt(500)
    if (problem === 'twoPrimaries') {
      world.count(
        `refusals of two ${message.includes('are equal') ? 'equal' : 'diverged'} primaries`,
      )
      world.check(!hasProof, 'the current primary is recognised', `${this.#name}: ${message}`)
    } else if (refusedHost !== databaseHosts.names[databaseHosts.primaryHost]) {
      world.count('refusals of an old primary')
    } else {
      // It lacks commits, and the process has not seen it as a standby. The message asks for this.
      world.count(
        `restarts by the operator, to use a${world.isSynchronous ? ' ' : 'n a'}synchronous standby`,
      )
      world.check(!wasStandby, 'a promoted standby is used', `${this.#name}: ${message}`)
      this.#host.restart()
    }
  }
}
