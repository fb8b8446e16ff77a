/**
 * Runs one seed with two or three nodes under load. The phases are: faults, a fault-free period,
 * work beside an old primary, truncation of the log, one timed takeover, and convergence of all nodes.
 */
import type { SeedResult } from '@settee/sim/seeded-world'
import { takeoverAddress } from '../../src/core/succession.ts'
import { Auditor } from './auditor.ts'
import { DatabaseHosts } from './database-hosts.ts'
import { Database } from './database.ts'
import { Host } from './host.ts'
import type { Node } from './node.ts'
import { leaseMs, streams, World } from './world.ts'

/** From the end of a leader to the first answer of the next. */
const takeoverLimitsMs = { stop: 200, kill: 500, hang: 2000 } as const
const maxWaitMs = 40_000
/**
 * Two checkpoints at the largest setting, plus the batches written while the third checkpoint is
 * taken.
 */
const maxBatchCount = 100
const maxPartCount = 4 * streams.length

export function simulateSeed(seed: number): Promise<SeedResult> {
  return new Life(new World(seed)).run()
}

class Life {
  readonly #world: World
  readonly #auditor: Auditor
  readonly #database: Database
  readonly #databaseHosts: DatabaseHosts
  readonly #hosts: readonly Host[]
  #goal = 'time passes'
  #commandCount = 0

  constructor(world: World) {
    this.#world = world
    this.#auditor = new Auditor(world)
    this.#database = new Database(world, this.#auditor)
    this.#databaseHosts = new DatabaseHosts(world, this.#database)
    this.#hosts = ['a', 'b', 'c']
      .slice(0, world.chance.pick([2, 3, 3]))
      .map((name) => new Host(name, world, this.#auditor, this.#database, this.#databaseHosts))
    // Random timing alone rarely hits a checkpoint or a takeover.
    this.#database.onCommit = ({ name }) => {
      if (name === 'append' || !world.strikes('failovers', 0.02)) return
      world.queue.after(world.chance.between(0, 20), () => this.#failOver())
    }
    // Nor does it often leave a commit that only the old primary has.
    this.#database.onLogged = ({ name }) => {
      if (world.isSynchronous && world.strikes('failovers', name === 'beat' ? 0.03 : 0.004))
        world.queue.after(0, () => this.#failOver())
    }
  }

  get #nodes(): readonly Node[] {
    return this.#hosts.map(({ node }) => node)
  }

  run(): Promise<SeedResult> {
    this.#ask()
    this.#world.spawn(this.#live())
    return this.#world.run(() => this.#goal)
  }

  async #live(): Promise<void> {
    const [world, auditor] = [this.#world, this.#auditor]
    while (!world.isCalm) {
      this.#disruptHost(world.chance.pick(this.#hosts))
      this.#disruptAll()
      await world.pause(400)
    }
    await this.#recover()
    const checkpointCount = auditor.checkpointCount + 3
    await this.#until('the log is bounded', () => {
      const { batches, parts } = this.#database.primary
      const isSmall = batches.length <= maxBatchCount && parts.length <= maxPartCount
      return isSmall && auditor.checkpointCount >= checkpointCount
    })
    await this.#until('all converge', () => this.#isSettled())
    await (world.hasSuccession ? this.#failDeployment() : this.#timeTakeover())
    world.idleUntilMs = Infinity
    await this.#until(
      'all converge',
      () => this.#isSettled() && this.#nodes.every((node) => auditor.hasAll(node)),
    )
    await this.#until('every call is answered', () => this.#nodes.every((one) => !one.openCount))
    await this.#until('the report of a second primary ends', () => this.#countConflicts() === 0)
    auditor.checkLosses()
    this.#goal = ''
  }

  /** If the journals show which primary is current, work must resume without the operator. */
  async #recover(): Promise<void> {
    const [world, databaseHosts] = [this.#world, this.#databaseHosts]
    if (!databaseHosts.hasProof) databaseHosts.fence()
    await this.#until('all converge', () => this.#isSettled())
    const settledMs = world.nowMs
    await this.#until('the leader can use its tables', () =>
      this.#nodes.some(({ rowUser }) => rowUser.succeededAtMs >= settledMs),
    )
    await this.#until(
      'a second primary is reported',
      () => !databaseHosts.oldPrimary || this.#countConflicts() === this.#hosts.length,
    )
    if (databaseHosts.oldPrimary) world.count('recoveries beside an old primary')
    databaseHosts.fence()
  }

  #countConflicts(): number {
    return this.#nodes.filter(({ process }) => process.owner.selector.conflict).length
  }

  #isSettled(): boolean {
    const world = this.#world
    const { server, primary } = this.#database
    const { leader } = primary.lease
    if (world.hasSuccession && this.#isHandoverDue()) return false
    const address = world.hasSuccession ? takeoverAddress : leader
    return (
      [world, ...this.#hosts].every(({ disruptedUntilMs }) => disruptedUntilMs < world.nowMs) &&
      // A node that was paused during a failover may still wait for the former primary.
      this.#nodes.every(({ process }) => process.owner.selector.serverId === server.id) &&
      this.#nodes.every(({ isAwake, journal }) => isAwake && journal.leader?.address === address) &&
      this.#nodes.some(({ id, journal }) => id === leader && journal.isCurrent)
    )
  }

  async #until(invariant: string, holds: () => boolean): Promise<void> {
    const world = this.#world
    const untilMs = world.nowMs + maxWaitMs
    while (!holds()) {
      world.check(world.nowMs < untilMs, invariant, `not after ${maxWaitMs} ms of calm`)
      await world.sleep(100)
    }
  }

  /** Clients send requests to every node that thinks it leads. */
  readonly #ask = (): void => {
    const { chance, queue, nowMs, idleUntilMs } = this.#world
    queue.after(chance.between(0, chance.pick([5, 120, 120])), this.#ask)
    this.#auditor.checkLeases()
    for (const { node } of this.#hosts) {
      if (nowMs < idleUntilMs || !node.isAwake || !node.isLeading) continue
      if (chance.happens(0.2)) node.confirm()
      while (chance.happens(0.6)) {
        const stream = chance.happens(0.02) ? 2 : chance.pick([0, 0, 1])
        const options = { linger: chance.happens(0.4), early: chance.happens(0.5) }
        node.propose(stream, ++this.#commandCount, options)
      }
    }
  }

  #disruptHost(host: Host): void {
    const [world, { node }] = [this.#world, host]
    const forMs = world.chance.between(0, world.chance.pick([300, 2500, 7000]))
    const untilMs = world.nowMs + forMs
    if (world.strikes('kills', 0.05)) this.#kill(node, forMs, world.chance.happens(0.7))
    else if (node.isAwake && world.strikes('stops', 0.05)) node.stop(forMs)
    else if (node.phase !== 'stopping' && world.strikes('pauses', 0.05)) host.pause(forMs)
    else if (world.strikes('nodes behind', 0.05)) host.behindUntilMs = untilMs
    else if (world.strikes('partitions', 0.05)) host.cutUntilMs = untilMs
    else if (world.strikes('slow nodes', 0.05)) host.slowUntilMs = untilMs
    else if (node.isAwake && world.strikes('wrong guesses', 0.05)) this.#guess(node)
    if (host.cutUntilMs !== untilMs && host.slowUntilMs !== untilMs) return
    world.note(`${node.id} is cut off or slow for ${Math.round(forMs)} ms`)
    host.disrupt(forMs + 1000)
  }

  #disruptAll(): void {
    const [world, database] = [this.#world, this.#database]
    const forMs = world.chance.between(0, world.chance.pick([1000, 6000]))
    if (world.chance.happens(0.1)) world.idleUntilMs = world.nowMs + forMs / 2
    if (world.strikes('absent standbys', 0.03)) {
      database.standbyAwayUntilMs = world.nowMs + forMs
      world.disrupt(forMs)
    } else if (world.strikes('failovers', 0.02)) {
      this.#failOver()
    } else if (world.strikes('restarts', 0.02)) {
      database.restart()
    } else if (world.nowMs > database.standbyAwayUntilMs && world.chance.happens(0.2))
      database.ship()
  }

  /** The only node that knows of the last commits may die with the primary. */
  #failOver(): void {
    const world = this.#world
    if (!this.#databaseHosts.failOver()) return
    const leader = this.#nodes.find(({ isLeading }) => isLeading)
    if (leader && world.strikes('kills', 0.6))
      this.#kill(leader, world.chance.pick([0, 6000]), true)
  }

  #guess(node: Node): void {
    const { leader } = this.#database.primary.lease
    this.#world.note(`${node.id} takes ${leader} for dead`)
    this.#world.disrupt(2.2 * leaseMs)
    this.#auditor.guessedUntilMs = this.#world.nowMs + 3.2 * leaseMs
    node.journal.suspect(leader)
  }

  /** @param isNoticed a process that dies closes its connections, a machine does not. */
  #kill(node: Node, downMs: number, isNoticed: boolean): void {
    const { isLeading, id } = node
    node.kill(downMs)
    if (!isNoticed || !isLeading) return
    for (const { clock, journal } of this.#nodes) clock.after(2, () => journal.suspect(id))
  }

  #isHandoverDue(): boolean {
    return this.#nodes.some(
      ({ process, isLeading }) => !process.hasLed || (isLeading && process.succession!.isRequested),
    )
  }

  /** The leader dies, a displaced process returns, and the restarted one takes over again. */
  async #failDeployment(): Promise<void> {
    const world = this.#world
    const leader = this.#nodes.find(({ isLeading }) => isLeading)!
    leader.kill(3 * leaseMs)
    await world.sleep(2.5 * leaseMs)
    world.check(
      this.#nodes.some((one) => one.isLeading),
      'a displaced process returns',
      leader.id,
    )
    await this.#until('a new process takes over', () =>
      this.#nodes.some((one) => one.isLeading && one.host === leader.host),
    )
  }

  async #timeTakeover(): Promise<void> {
    const world = this.#world
    const leader = this.#nodes.find(({ isLeading }) => isLeading)!
    const others = this.#nodes.filter((node) => node !== leader)
    const behind = others.filter(() => world.chance.happens(0.2))
    for (const one of others) one.host.behindUntilMs = behind.includes(one) ? Infinity : 0
    const areAllBehind = behind.length === others.length
    const how = world.chance.pick(['stop', 'kill', 'hang'] as const)
    const limitMs = takeoverLimitsMs[how] + (areAllBehind ? 1.2 * leaseMs : 0)
    const startMs = world.nowMs
    if (how === 'stop') leader.stop(limitMs)
    else if (how === 'kill') this.#kill(leader, limitMs, true)
    else leader.host.pause(limitMs)
    while (!others.some(({ hasAcknowledged }) => hasAcknowledged)) {
      others.find(({ isLeading }) => isLeading)?.propose(0, ++this.#commandCount)
      await world.sleep(10)
      world.check(world.nowMs - startMs <= limitMs, 'a takeover is in time', `after a ${how}`)
    }
    if (areAllBehind) return world.count('takeovers by a node that is behind')
    world.check(
      !behind.some(({ isLeading }) => isLeading),
      'a node that is behind lets others lead',
      how,
    )
    const withinMs = Math.ceil(Math.round(world.nowMs - startMs) / 100) * 100
    world.count(`takeovers after a ${how} within ${withinMs} ms`)
  }
}
