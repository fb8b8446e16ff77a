/**
 * Simulates one seed: a scheduler that has work grows to several partitions under faults. Then the
 * faults stop, all work must end, and the leaders must be spread evenly.
 *
 *     Requests, Application ─► Client ─► Connection ─► Network ─► Leader ─► Storage ─► Checker
 */
import { isSetteeError } from '@settee/kit'
import type { SeedResult } from '@settee/sim/seeded-world'
import type { Edits } from '../../src/core/options.ts'
import { countOwners } from '../../src/core/partitions/layout.ts'
import type { State } from '../../src/core/state.ts'
import { Application } from './application.ts'
import { Checker } from './checker.ts'
import type { Client } from './client.ts'
import { Cluster } from './cluster.ts'
import { jobs, Programs } from './programs.ts'
import { Requests } from './requests.ts'
import { faultPeriodMs, World } from './world.ts'

const limits: readonly Edits[] = [
  { concurrency: 1 },
  { concurrency: 2 },
  { overlap: 'queue' },
  { group: 'bank' },
]

export function simulateSeed(seed: number): Promise<SeedResult> {
  const world = new World(seed)
  const scenario = new Scenario(world)
  world.spawn(scenario.live())
  return world.run(() => scenario.goal)
}

class Scenario {
  /** The goal that the simulation is waiting for; empty at the end. */
  goal = 'every request gets a response'
  readonly #world: World
  readonly #cluster: Cluster<Checker>
  readonly #programs: Programs
  readonly #requests: Requests
  readonly #applications: Application[]
  /** The saga is declared late, so that its ids may be spread only after a growth. */
  readonly #sagaDeclaredMs: number

  constructor(world: World) {
    this.#world = world
    this.#cluster = new Cluster(world, new Checker(world))
    this.#cluster.checker.onNewId = (id) => this.#cluster.network.repeatMessagesTo(id)
    this.#programs = new Programs(world.chance)
    this.#requests = new Requests(world, this.#cluster)
    this.#applications = [0, 1].map((host) => this.#launch(host))
    this.#sagaDeclaredMs = world.chance.pick([0, 2500, 4000])
  }

  async live(): Promise<void> {
    const [world, cluster] = [this.#world, this.#cluster]
    const { chance } = world
    const { checker, storages } = cluster
    const requests = [this.#grow()]
    this.#tend()
    if (chance.happens(0.7)) requests.push(this.#addLimit(jobs.e, chance.pick(limits)))
    if (chance.happens(0.1)) requests.push(this.#addLimit(jobs.w, { concurrency: 3 }))
    for (; !world.isCalm; await world.pause(340)) {
      const [one, other] = this.#applications.map(({ client }) => client) as [Client, Client]
      const isFirst = chance.happens(0.5)
      requests.push(this.#requests.sendOne(isFirst ? one : other, isFirst ? other : one))
    }
    await Promise.all(requests)
    const inAll = (holds: (state: State) => boolean) => () =>
      storages.every(({ state }) => holds(state))
    const isGrown = ({ partition }: State): boolean =>
      partition !== undefined && countOwners(partition.layout) === cluster.wantedCount
    await this.#reach('every partition gets its share of the ids', inAll(isGrown))
    this.goal = 'every request gets a response'
    await this.#requests.repeatAll(this.#applications[0]!.client)
    await this.#reach('all work ends', () => checker.succeededIds.size === checker.firings.size)
    await this.#reach('outboxes and receipts become empty', inAll(hasNoMessages))
    await this.#reach('the leaders stop moving', () => cluster.isSettled)
    await this.#reach('every partition knows all handlers', () => this.#areHandlersKnown())
    this.#checkEnd()
    this.goal = ''
  }

  /** A missing handler blocks work only if every worker lacks it, which few seeds reach. So it is checked directly. */
  #areHandlersKnown(): boolean {
    const cluster = this.#cluster
    return cluster.storages.every((_, partition) => {
      const members = cluster.leaderOf(partition)?.scheduler.roster.members
      return this.#applications.every(({ client }) =>
        Object.values(jobs).every((job) => members?.get(client.id)?.offers.has(job)),
      )
    })
  }

  #checkEnd(): void {
    const [world, cluster] = [this.#world, this.#cluster]
    const counts = cluster.countLeaders()
    const [least, most] = [Math.min(...counts), Math.max(...counts)]
    const isEven = most - least <= 1 && counts[0] === Math.max(least, 1)
    world.check(
      isEven,
      'leaders are spread evenly, and the main node has no extra one',
      `${counts.join()}`,
    )
    for (const partition of cluster.storages.keys()) cluster.leaderOf(partition)!.compare()
  }

  async #reach(goal: string, isReached: () => boolean): Promise<void> {
    this.goal = goal
    while (!isReached()) await this.#world.pause(200)
  }

  #launch(host: number): Application {
    return new Application(this.#world, this.#cluster, this.#programs, host === 0)
  }

  /** Updates the applications, and injects their faults. */
  readonly #tend = (): void => {
    const world = this.#world
    world.queue.after(world.chance.between(200, 600), this.#tend)
    for (const [host, application] of this.#applications.entries()) {
      const { client } = application
      if (world.nowMs >= this.#sagaDeclaredMs) application.declare(jobs.s)
      if (!world.strikes('stale maps', 0.8)) client.readRoutes()
      if (world.strikes('broken connections', 0.08)) client.breakConnection()
      if (!world.strikes('killed workers', 0.02)) continue
      client.kill()
      this.#applications[host] = this.#launch(host)
    }
  }

  async #grow(): Promise<void> {
    const world = this.#world
    await world.pause(300)
    for (let steps = world.chance.integer(1, 3); steps > 0; steps--) {
      const isFirst = this.#cluster.wantedCount === 1
      await world.pause(isFirst ? 1000 : faultPeriodMs / 2)
      this.#cluster.wantedCount += isFirst ? world.chance.integer(1, 2) : 1
    }
  }

  async #addLimit(job: string, edits: Edits): Promise<void> {
    const world = this.#world
    await new Promise<void>((resolve) =>
      world.queue.after(world.chance.between(1500, 4000), resolve),
    )
    this.#requests.isExportOrdered ||= edits.overlap === 'queue'
    const isStored = (): boolean => Boolean(this.#cluster.storages[0]!.state.jobs.get(job)?.edits)
    for (; !isStored(); await world.pause(500)) {
      const { catalog, state } = this.#cluster.leaderOf(0)?.scheduler ?? {}
      if (!state?.jobs.get(job)?.declared) continue
      const editing = catalog!.edit(job, edits).catch((error: unknown) => {
        if (!isSetteeError(error) || /BAD_OPTION/.test(error.code)) throw error
      })
      world.spawn(editing)
    }
  }
}

function hasNoMessages({ partition, firings, stubs, histories }: State): boolean {
  const { outbox, queues, receiptCounts, inboxes } = partition!
  const receipts = Array.from(inboxes.values(), (inbox) => inbox.receipts)
  const collections = [outbox, queues, receiptCounts, ...receipts, firings, stubs]
  return collections.every(({ size }) => size === 0) && (histories?.sizeBytes ?? 0) === 0
}
