/**
 * Simulates one seed: applications use the features of jobs while nodes and workers are killed, firings
 * are evicted, and in most seeds the scheduler grows to several partitions.
 *
 *     Stories, Application ─► the clients, network and leaders of ../partitions ─► Checker
 */
import type { SeedResult } from '@settee/sim/seeded-world'
import { Cluster } from '../partitions/cluster.ts'
import { faultPeriodMs, World } from '../partitions/world.ts'
import { Application, Effects, jobNames } from './application.ts'
import { Checker } from './checker.ts'
import { Stories } from './stories.ts'

export function simulateSeed(seed: number): Promise<SeedResult> {
  const world = new World(seed, 'job-features')
  const scenario = new Scenario(world)
  world.spawn(scenario.live())
  return world.run(() => scenario.goal)
}

class Scenario {
  /** The goal that the simulation is waiting for; empty at the end. */
  goal = 'every story comes to its end'
  readonly #world: World
  readonly #cluster: Cluster<Checker>
  readonly #effects = new Effects()
  readonly #applications: Application[]

  constructor(world: World) {
    const { chance } = (this.#world = world)
    const evictionTuning = {
      leadMs: 600,
      minWaitMs: 700,
      minIdleMs: 0,
      maxWokenCount: chance.pick([1, 2]),
    }
    const limits = { evictAfterMs: chance.pick([0, 1, 1, 1]), evictionTuning }
    this.#cluster = new Cluster(world, new Checker(world), { limits })
    this.#applications = [this.#launch(false), this.#launch(false)]
  }

  async live(): Promise<void> {
    const [world, cluster] = [this.#world, this.#cluster]
    const listClients = () => this.#applications.map(({ client }) => client)
    const stories = new Stories(world, cluster, this.#effects, listClients)
    const partitionCount = world.chance.pick([1, 2, 3])
    const growsAtMs = world.chance.pick([0, faultPeriodMs / 3])
    world.queue.after(growsAtMs, () => (cluster.wantedCount = partitionCount))
    this.#tend()
    const begun: Promise<void>[] = []
    await world.pause(1500)
    for (; !world.isCalm; await world.pause(340)) begun.push(stories.begin())
    while (world.nowMs <= cluster.deposedUntilMs) await world.pause(200)
    this.#replace(0, true)
    let isOver = false
    world.spawn(Promise.all(begun).then(() => (isOver = true)))
    // A deposed leader may have answered a resume without storing it.
    for (const hasEnded = (): boolean => isOver; !hasEnded(); await world.pause(4000))
      for (const job of jobNames) await stories.resume(job)
    this.goal = 'all firings end, and all keys are free'
    while (!cluster.storages.every(({ state }) => state.openCount === 0)) await world.pause(200)
    for (const [partition, { state }] of cluster.storages.entries()) {
      const keyCount = state.jobs
        .values()
        .reduce((sum, { keys }) => sum + (keys?.byKey.size ?? 0), 0)
      world.check(keyCount === 0, 'no key outlasts its firing', `partition ${partition}`)
      cluster.leaderOf(partition)?.compare()
    }
    this.goal = ''
  }

  #launch(isNewRelease: boolean): Application {
    return new Application(this.#world, this.#cluster, this.#effects, isNewRelease)
  }

  #replace(host: number, isNewRelease: boolean): void {
    this.#applications[host]!.client.kill()
    this.#applications[host] = this.#launch(isNewRelease)
  }

  /** Updates the applications, and injects their faults. */
  readonly #tend = (): void => {
    const world = this.#world
    world.queue.after(world.chance.between(200, 600), this.#tend)
    for (const [host, { client }] of this.#applications.entries()) {
      if (!world.strikes('stale maps', 0.8)) client.readRoutes()
      if (world.strikes('broken connections', 0.08)) client.breakConnection()
      if (world.strikes('killed workers', 0.03)) this.#replace(host, world.chance.happens(0.3))
    }
  }
}
