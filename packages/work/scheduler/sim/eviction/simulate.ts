/**
 * Simulates one seed: sagas, workflows and jobs are evicted and woken under faults. Then
 * the faults stop, all work must end and reach the archive, and no row may be left.
 *
 *     clients, Worker ─► Cluster ─► Leader ─► Storage: journal, table, follower ─► Checker
 */
import type { SeedResult } from '@settee/sim/seeded-world'
import type { Scheduler } from '../../src/server/scheduler.ts'
import { Cluster } from './cluster.ts'
import { jobOf, jobs, payloadOf, signalOf } from './contents.ts'
import { OrderClient } from './order-client.ts'
import { Worker } from './worker.ts'
import { World } from './world.ts'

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
  readonly #cluster: Cluster
  readonly #keys: string[] = []

  constructor(world: World) {
    this.#world = world
    this.#cluster = new Cluster(world)
  }

  async live(): Promise<void> {
    const [world, cluster] = [this.#world, this.#cluster]
    const { checker, storage } = cluster
    world.spawn(new Worker(world, cluster).work())
    const requests: Promise<unknown>[] = []
    const orders = new OrderClient(world, cluster)
    for (; !world.isCalm; await world.pause(350)) {
      requests.push(this.#request())
      if (cluster.upgradeMs === 0) requests.push(orders.request())
    }
    await Promise.all(requests)
    // With little work left, no later eviction hides a timer or delivery that a restart has lost.
    // But a restart reads the rows again, which would hide a leader that never retries a lost row.
    const restartCount = world.faults.has('lost rows') && world.chance.happens(0.5) ? 0 : 3
    for (let i = 0; i < restartCount; i++) {
      await world.pause(9000)
      cluster.restartFromSnapshot()
    }
    this.goal = 'all orders end'
    await orders.finish()
    await this.#reach('all work ends', ({ state }) => state.openCount === 0)
    const isLeft = checker.facts.mails.values().some((status) => status === 'waiting')
    world.check(!isLeft && checker.facts.open.size === 0, 'no work vanishes', 'some has')
    for (const job of Object.values(jobs))
      await cluster.ask(({ writer }) => writer.submit('remove', { job }))
    await this.#reach('all work is archived', () => checker.facts.unarchived.size === 0)
    await this.#reach('no row is left', () => storage.rows.size === 0)
    await this.#reach('nothing leaks', isClean)
    cluster.leader.compare()
    this.goal = ''
  }

  async #reach(goal: string, isReached: (scheduler: Scheduler) => boolean): Promise<void> {
    this.goal = goal
    while (!isReached(this.#cluster.leader.scheduler)) await this.#world.pause(1000)
  }

  #request(): Promise<unknown> {
    const { chance } = this.#world
    if (this.#keys.length < 3 || chance.happens(0.25)) {
      const kind = chance.pick(['w', 'w', 's', 'm'])
      const count = this.#keys.filter((key) => key.startsWith(kind)).length
      this.#keys.push(`${kind}${count}`)
      return this.#start(this.#keys.at(-1)!)
    }
    if (this.#world.strikes('cancellations', 0.04)) {
      const all = { job: jobs.mail, firing: 0, isDeadOnly: false }
      return this.#cluster.ask(({ writer }) => writer.submit('cancel', all))
    }
    const key = chance.pick(this.#keys)
    if (key.startsWith('m') || chance.happens(0.15)) return this.#start(key)
    if (chance.happens(0.2)) return this.#list(jobOf(key))
    return chance.happens(0.3) ? this.#peek(key) : this.#signal(key, `x${chance.integer(0, 3)}`)
  }

  async #start(key: string): Promise<void> {
    const { chance } = this.#world
    const delayMs = key.startsWith('m') || chance.happens(0.2) ? chance.integer(1000, 6000) : 0
    const content = { job: jobOf(key), id: key, payload: payloadOf(key), trace: '' }
    const call = { ...content, at: 0, delayMs, priority: 0 }
    const answer = await this.#cluster.ask(({ receipts }) => receipts.enqueue(call))
    const isTrue = answer?.value !== 'different' || delayMs === 0
    this.#world.check(isTrue, 'a repeated start is a duplicate', key)
  }

  async #signal(key: string, signalId: string): Promise<void> {
    const { checker } = this.#cluster
    const isKnown = checker.facts.signalIds.get(key)?.has(signalId) === true
    const call = { job: jobOf(key), id: key, signalId, text: signalOf(key, signalId) }
    const answer = await this.#cluster.ask(({ durables }) => durables.signal(call))
    if (answer === undefined) return
    this.#world.check(!isKnown || !answer.value, 'a signal or reply is stored once', key)
    checker.addSignal(key, signalId)
  }

  async #peek(key: string): Promise<void> {
    const check = this.#cluster.checker.expect(key)
    const firing = (await this.#cluster.ask(({ eviction }) => eviction.peek(jobOf(key), key)))
      ?.value
    const { generation = 0, isContinued } = firing?.history ?? {}
    if (firing && !isContinued) check({ ...firing.history!, ...firing, generation })
  }

  async #list(name: string): Promise<void> {
    const { checker, leader } = this.#cluster
    const job = leader.scheduler.state.jobs.get(name)
    if (job === undefined) return
    const open = [...checker.facts.open].filter(([, key]) => jobOf(key) === name)
    const isCounted = leader.scheduler.openWork.count(job) === open.length
    this.#world.check(isCounted, 'the count of open work is true', name)
    const answer = await this.#cluster.ask(({ openWork }) => openWork.page(job, { limit: 100 }))
    for (const [id, key] of answer ? open : []) {
      const isListed = answer!.value.some((one) => one.id === id && [key, ''].includes(one.key))
      this.#world.check(isListed || !checker.facts.open.has(id), 'a list has all open work', key)
    }
  }
}

function isClean({ state, eviction, dispatcher }: Scheduler): boolean {
  const { stubs, blocks, sizeBytes, deadBytes, histories } = state
  if (blocks.byJob.size + blocks.outcomeBytes + blocks.endedBytes + deadBytes !== 0) return false
  if (eviction.blocks.lines.byJob.size > 0) return false
  const sizes = [stubs.tables.size, stubs.inboxes.size, sizeBytes, histories?.sizeBytes ?? 0]
  return [...sizes, dispatcher.size, [...eviction.incidents()].length].every((size) => size === 0)
}
