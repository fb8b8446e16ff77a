/** Enqueues an ordinary job faster than it runs, changes its firings, and checks what it reads of them. */
import { jobStatusOf } from '../../src/core/job-status.ts'
import type { Job } from '../../src/core/state.ts'
import { keyModes } from '../../src/protocol/keys.ts'
import type { Cluster } from './cluster.ts'
import { jobs, payloadOf } from './contents.ts'
import type { Order } from './order-model.ts'
import type { World } from './world.ts'

export class OrderClient {
  readonly #world: World
  readonly #cluster: Cluster
  #count = 0

  constructor(world: World, cluster: Cluster) {
    this.#world = world
    this.#cluster = cluster
  }

  get #orders(): Map<number, Order> {
    return this.#cluster.checker.facts.orders
  }

  async request(): Promise<unknown> {
    const { chance } = this.#world
    const job = this.#cluster.leader.scheduler.state.jobs.get(jobs.order)
    const order = this.#orders.size > 0 ? chance.pick([...this.#orders.values()]) : undefined
    if (job === undefined || order === undefined || chance.happens(0.3))
      return Promise.all(Array.from({ length: chance.integer(1, 25) }, () => this.#enqueue()))
    this.#checkCounts(job)
    if (chance.happens(0.3)) return this.#enqueueKeyed(job)
    if (chance.happens(0.35)) return this.#change(job, order)
    return chance.happens(0.7) ? this.#find(job, order) : this.#listDead(job)
  }

  /** Retries what is dead, until nothing is open. */
  async finish(): Promise<void> {
    const isOpen = ({ status }: Order) => status !== 'succeeded' && status !== 'cancelled'
    while (this.#orders.values().some(isOpen)) {
      const all = { job: jobs.order, firing: 0, isDeadOnly: true }
      const kind = this.#world.chance.pick(['retry', 'cancel'] as const)
      await this.#cluster.ask(({ writer }) => writer.submit(kind, all))
      await this.#world.pause(2000)
    }
  }

  #enqueue(): Promise<unknown> {
    const { chance } = this.#world
    const id = `o${this.#count++}`
    const delayMs = chance.happens(0.15) ? chance.integer(500, 6000) : 0
    const more = { trace: '', at: 0, delayMs, priority: chance.pick([0, 0, 0, 9]) }
    const call = { job: jobs.order, id, payload: payloadOf(id), ...more }
    return this.#cluster.ask(({ receipts }) => receipts.enqueue(call))
  }

  #enqueueKeyed(job: Job): Promise<unknown> {
    const { chance } = this.#world
    const [key, mode] = [`o${this.#count++}`, chance.pick([...keyModes, 'debounce'] as const)]
    return this.#cluster.ask(async ({ writer, jobFirings, now, hasFormatVersion }) => {
      if (!hasFormatVersion(6)) return
      const keying = { key: mode, mode, maxDelayMs: 20_000 }
      const fields = { job: job.name, cause: 'call', key, payload: payloadOf(key) } as const
      const content = { ...fields, trace: '', at: now + 4000, priority: 0, keying }
      if ((await writer.submit('callKeyed', content)) !== 0) return
      await jobFirings.recall(job, job.keys!.byKey.get(mode)?.firing ?? 0)
      await writer.submit('callKeyed', content)
    })
  }

  #change(job: Job, order: Order): Promise<unknown> {
    const { chance } = this.#world
    const kind = chance.pick(['cancel', 'retry'] as const)
    const isForAll = this.#world.strikes('cancellations', 0.3)
    const content = {
      job: job.name,
      firing: isForAll ? 0 : order.id,
      isDeadOnly: chance.happens(0.3),
    }
    const isWaitingOnly = isForAll && chance.happens(0.3)
    const isDeferred = isWaitingOnly && chance.happens(0.5)
    if (!isForAll) order.isInLine = false
    return this.#cluster.ask(async ({ writer, jobFirings }) => {
      if (isWaitingOnly) return writer.submit('cancelWaiting', { job: job.name, isDeferred })
      if (!isForAll) await jobFirings.recall(job, order.id)
      return writer.submit(kind, content)
    })
  }

  #checkCounts(job: Job): void {
    const { state, jobFirings } = this.#cluster.leader.scheduler
    if (state.blocks.room === undefined || state.stubs.tables.has(job)) return
    const { deferred, waiting, ...others } = jobFirings.count(job)
    const counts = { open: 0, running: 0, dead: 0, succeeded: 0, cancelled: 0 }
    for (const { status } of this.#orders.values())
      counts[status === 'stopping' ? 'running' : status]++
    const given = { ...counts, ...others, open: deferred + waiting }
    const [one, other] = [JSON.stringify(given), JSON.stringify(counts)]
    this.#world.check(one === other, 'the counts of a job are true', `${one} for ${other}`)
  }

  async #find(job: Job, order: Order): Promise<void> {
    const { id, key, status, payload } = order
    const check = (holds: boolean, rule: string) => this.#world.check(holds, rule, key)
    const answer = await this.#cluster.ask(({ jobFirings }) => jobFirings.find(job, key))
    if (answer === undefined) return
    const firing = answer.value
    check(firing?.id === id, 'a job is found by its id')
    if (order.status !== status || order.payload !== payload || firing === undefined) return
    if (status === 'succeeded') check(firing.runs[0]!.result === order.result, 'a result is kept')
    if (status === 'succeeded' || status === 'cancelled')
      check(jobStatusOf(firing) === status, 'an ended job has its status')
    else if (firing.phase === 'dead') check(firing.payload === payload, 'a payload is unchanged')
  }

  async #listDead(job: Job): Promise<void> {
    const dead = [...this.#orders.values()].filter(({ status }) => status === 'dead')
    const commandCount = this.#cluster.checker.changeCount
    const answer = await this.#cluster.ask(({ jobFirings }) => jobFirings.list(job, 'dead', 0, 999))
    if (answer === undefined || commandCount !== this.#cluster.checker.changeCount) return
    const isListed = ({ id }: Order) => answer.value.some((one) => one.id === id)
    this.#world.check(dead.every(isListed), 'a list has all dead firings', job.name)
  }
}
