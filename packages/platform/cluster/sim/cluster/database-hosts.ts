/**
 * The hosts in the address of the database, and the operator who looks after them. Either one name
 * always leads to the primary, or each of two machines has a name. After a failover, the machine of
 * the former primary goes through these states:
 *
 *     down or silent ─► (boots as an old primary ─► is stopped) ─► (is rebuilt as the standby)
 *
 * In the meantime, commits go to a standby that is not in the address and is never promoted.
 */
import type { Database } from './database.ts'
import type { Server, Storage } from './storage.ts'
import { timeoutMs, type World } from './world.ts'

/** What a login finds. */
export type HostState = Server | 'standby' | 'down' | 'silent'

/**
 * The old primary may have one renewal that the standby lacked, and the newest renewal of the
 * current primary proves nothing.
 */
const renewalsForProof = 3

export class DatabaseHosts {
  readonly names: readonly string[]
  primaryHost = 0
  /** Whether the former primary has confirmed commits that the standby lacked. */
  hasLostCommits = false
  readonly #world: World
  readonly #database: Database
  #other: HostState = 'standby'
  #beatAtPromotion = 0
  #promotedAtMs = 0
  #bootCount = 0

  constructor(world: World, database: Database) {
    this.#world = world
    this.#database = database
    this.names = world.chance.happens(0.7) ? ['db0', 'db1'] : ['db']
    this.primaryHost = world.chance.integer(0, this.names.length - 1)
  }

  get oldPrimary(): Server | undefined {
    return typeof this.#other === 'string' ? undefined : this.#other
  }

  /** Whether the journals must show which of two primaries is current. */
  get hasProof(): boolean {
    const renewalCount = this.#database.primary.lease.beat - this.#beatAtPromotion
    return !this.hasLostCommits && renewalCount >= renewalsForProof
  }

  find(host: number): HostState {
    const { nowMs } = this.#world
    if (host !== this.primaryHost) return this.#other
    if (nowMs < this.#promotedAtMs) return 'standby'
    return nowMs < this.#database.downUntilMs ? 'down' : this.#database.server
  }

  /** @returns false if there is no standby. */
  failOver(): boolean {
    if (this.#other !== 'standby') return false
    const [world, database] = [this.#world, this.#database]
    const former = database.server
    const lostCount = database.failOver()
    if (this.names.length === 1) return true
    this.hasLostCommits = lostCount > 0 && !world.isSynchronous
    this.primaryHost = 1 - this.primaryHost
    this.#beatAtPromotion = database.primary.lease.beat
    this.#promotedAtMs = database.downUntilMs
    this.#other = former.state = world.chance.happens(0.2) ? 'silent' : 'down'
    if (former.state === 'silent') world.disrupt(timeoutMs + 1000)
    // Its unshipped commits matter most before the current primary has any of its own.
    const bootLimitsMs = lostCount > 0 ? [100, 100, 4000] : [100, 1000, 4000, 4000]
    if (world.chance.happens(0.7)) this.#after(bootLimitsMs, () => this.#boot(former.storage))
    else this.#rebuildLater()
    return true
  }

  /** Stops the old primary, if one is running. */
  fence(): void {
    const server = this.oldPrimary
    if (server === undefined) return
    this.#world.note(`the old primary ${server.id} is stopped`)
    this.#other = server.state = 'down'
    this.#rebuildLater()
  }

  #boot(storage: Storage): void {
    const world = this.#world
    if (world.isCalm) return
    const server: Server = { id: `old${++this.#bootCount}`, storage, state: 'up' }
    this.#other = server
    world.note(`the old primary boots as ${server.id}`)
    world.count('old primaries')
    // Random timing alone rarely leaves the old primary as the only one.
    if (world.chance.happens(0.5))
      this.#after([100, 2000], () => world.isCalm || this.#database.restart())
    if (world.chance.happens(0.6))
      this.#after([1000, 6000], () => this.#other === server && this.fence())
  }

  #rebuildLater(): void {
    if (this.#world.chance.happens(0.15)) return
    this.#after([0, 500, 3000], () => {
      this.#world.note('the former primary is the standby')
      this.#other = 'standby'
    })
  }

  #after(limitsMs: readonly number[], run: () => unknown): void {
    const { queue, chance } = this.#world
    queue.after(chance.between(0, chance.pick(limitsMs)), run)
  }
}
