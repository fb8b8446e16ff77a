/** Replaces leaders, restores backups, and delivers requests to the current leader. */
import { isSetteeError } from '@settee/kit'
import { SimulatedProcess } from '@settee/sim/simulated-process'
import { defaultLimits } from '../../src/core/limits.ts'
import type { Scheduler } from '../../src/server/scheduler.ts'
import { Checker } from './checker.ts'
import { Leader, type Surroundings } from './leader.ts'
import { rememberedCalls, Storage, type Backup } from './storage.ts'
import type { World } from './world.ts'

export class Cluster {
  readonly checker: Checker
  readonly storage: Storage
  readonly process: SimulatedProcess
  readonly upgradeMs: number
  leader: Leader
  readonly #world: World
  readonly #around: Surroundings
  #backup: Backup | undefined
  #lateRestartCount = 0

  constructor(world: World) {
    const { chance } = (this.#world = world)
    const checker = (this.checker = new Checker(world))
    const storage = (this.storage = new Storage(checker))
    this.process = new SimulatedProcess('nodes', world.queue)
    // prettier-ignore
    const limits = {
      ...defaultLimits, silenceMs: 8000, rememberedCalls,
      evictAfterMs: chance.pick([1, 1, 400]), maxEvicted: chance.pick([5, 1000, 1000]),
      evictionTuning: {
        leadMs: 600, minWaitMs: 700, minIdleMs: 0, scanPauseMs: 2000, maxWokenCount: chance.pick([1, 4, 100]),
        inlineLength: chance.pick([0, 200, 5000]), partLength: chance.pick([300, 5000]),
      },
    }
    const upgradeMs = (this.upgradeMs = chance.pick([0, 0, 7000, Infinity]))
    const mayFail = () => this.#mayFail()
    this.#around = { world, storage, checker, limits, upgradeMs, lostUntilMs: new Map(), mayFail }
    this.leader = new Leader(this.#around, this.process.clock)
    world.spawn(this.#injectFaults())
  }

  /** Returns undefined if the request was refused, or its leader is gone. */
  async ask<Result>(request: (scheduler: Scheduler) => Promise<Result>) {
    const { leader } = this
    try {
      const answer = request(leader.scheduler).then((value) => ({ value }))
      const result = await Promise.race([answer, leader.end.promise])
      return leader.status === 'leading' ? result : undefined
    } catch (error) {
      if (isSetteeError(error) && /_JOB_(?!BAD_OPTION)/.test(error.code)) return undefined
      throw error
    }
  }

  /** Starts a leader from a new snapshot, unless the archive still needs the journal. */
  restartFromSnapshot(): void {
    if (this.checker.facts.unarchived.size === 0) this.storage.takeSnapshot(this.storage.follower)
    this.#replaceLeader('dead')
  }

  #mayFail(): void {
    // Deliveries to evicted firings are rare, and wait only briefly.
    const hasDelivery = this.leader.scheduler.state.stubs.inboxes.size > 0
    if (hasDelivery && this.#world.isCalm && this.#lateRestartCount++ % 8 === 0)
      return this.restartFromSnapshot()
    const share = hasDelivery ? 0.1 : 0.008
    if (this.#world.strikes('crashes', share)) this.#replaceLeader('dead')
    else if (this.#world.strikes('leader changes', share)) this.#replaceLeader('deposed')
  }

  #replaceLeader(status: 'deposed' | 'dead', backup?: Backup): void {
    const [world, old] = [this.#world, this.leader]
    world.trace.add('', `the leader is ${status}`)
    old.stop(status)
    if (status === 'deposed') world.queue.after(1500, () => old.stop('dead'))
    if (backup !== undefined) this.storage.restore(backup, world.chance.happens(0.5))
    this.leader = new Leader(this.#around, this.process.clock)
  }

  async #injectFaults(): Promise<void> {
    const [world, { limits }] = [this.#world, this.#around]
    const { evictAfterMs } = limits
    while (!world.isCalm) {
      await world.pause(1000)
      if (world.chance.happens(0.15)) this.#backup = this.storage.backUp()
      if (this.#backup && world.strikes('restores', 0.05)) this.#replaceLeader('dead', this.#backup)
      if (world.strikes('clock jumps', 0.15))
        this.process.jumpWall(world.chance.pick([-3000, -800, 2000, 3_600_000]))
      if (limits.evictAfterMs === 0 && world.chance.happens(0.4))
        Object.assign(limits, { evictAfterMs })
      else if (world.strikes('switches', 0.06)) Object.assign(limits, { evictAfterMs: 0 })
    }
    Object.assign(limits, { evictAfterMs })
  }
}
