/** What applications do with their jobs, and what each of them must then see. */
import type { Change, FiringView, SubmitResponse } from '../../src/protocol/job-client.ts'
import type { Keying } from '../../src/protocol/keys.ts'
import type { Client } from '../partitions/client.ts'
import type { Cluster } from '../partitions/cluster.ts'
import type { World } from '../partitions/world.ts'
import type { Effects, Payload } from './application.ts'
import type { Checker } from './checker.ts'

export class Stories {
  readonly #world: World
  readonly #cluster: Cluster<Checker>
  readonly #effects: Effects
  readonly #listClients: () => readonly Client[]
  #count = 0

  constructor(
    world: World,
    cluster: Cluster<Checker>,
    effects: Effects,
    listClients: () => readonly Client[],
  ) {
    this.#world = world
    this.#cluster = cluster
    this.#effects = effects
    this.#listClients = listClients
  }

  /** Resolves when the story has come to its right end. */
  begin(): Promise<void> {
    const { chance } = this.#world
    const name = `s${++this.#count}`
    const job = chance.pick(['plain', 'batched'])
    return chance.pick([
      () => this.#awaitMany(job, name),
      () => this.#failAndRetry(job, name),
      () => this.#cancel(job, name),
      () => this.#enqueueUnique(name),
      () => this.#enqueueUnique(name),
      () => this.#debounce(name),
      () => this.#schedule(name),
      () => this.#pause(chance.pick([job, 'keyed'])),
    ])()
  }

  async #awaitMany(job: string, name: string): Promise<void> {
    const { chance } = this.#world
    const awaitOne = async (index: number): Promise<void> => {
      const id = `${name}.${index}`
      await this.#enqueue(job, { name: id, ...(chance.happens(0.1) && { kind: 'newer' }) })
      await this.#expectResult(job, id, id)
    }
    await Promise.all(Array.from({ length: chance.integer(1, 6) }, (_, i) => awaitOne(i)))
  }

  async #failAndRetry(job: string, name: string): Promise<void> {
    const world = this.#world
    await this.#enqueue(job, { name, kind: 'refused' })
    const { status, error } = await this.#awaitEnd(job, name)
    world.check(
      status === 'dead' && error === name,
      'a refused firing is dead, with its reason',
      name,
    )
    while (!this.#effects.failures.has(name)) await world.pause(200)
    await world.pause(2000)
    this.#effects.repaired.add(name)
    // A deposed leader may not know the firing.
    while ((await this.#awaitEnd(job, name)).status === 'dead')
      await this.#change(job, { kind: 'retry', id: name })
    await this.#expectResult(job, name, name)
  }

  async #cancel(job: string, name: string): Promise<void> {
    const world = this.#world
    await this.#enqueue(job, { name }, 3_600_000)
    await world.pause(2000)
    for (let isOpen = true; isOpen;) {
      await this.#change(job, { kind: 'cancel', id: name })
      isOpen = (await this.#ask<FiringView>('status', { job, id: name }))?.status !== 'cancelled'
      world.check(!isOpen || this.#mayBeStale, 'a cancellation finds its firing', name)
    }
    world.check(!this.#effects.begun.has(name), 'a cancelled firing does not run', name)
  }

  async #enqueueUnique(name: string): Promise<void> {
    const { chance } = this.#world
    const mode = chance.pick(['waiting', 'unfinished'] as const)
    const keying = { key: `${mode} ${chance.integer(0, 1)}`, mode, maxDelayMs: 0 }
    const { joinedId } = await this.#enqueue('keyed', { name }, chance.pick([0, 0, 1500]), keying)
    const { results } = await this.#awaitEnd('keyed', name)
    this.#world.check(results.length === 1, 'an id leads to the firing that it has joined', name)
    if (joinedId !== '') await this.#expectResult('keyed', joinedId, joinedId)
  }

  async #debounce(key: string): Promise<void> {
    const world = this.#world
    const [delayMs, count] = [world.chance.pick([300, 1500]), world.chance.integer(2, 6)]
    for (let i = 1; i <= count; i++) {
      const keying = { key, mode: 'debounce', maxDelayMs: 2 * delayMs } as const
      await this.#enqueue('keyed', { name: `${key}.${i}` }, delayMs, keying)
      await world.pause(900)
    }
    await this.#expectResult('keyed', `${key}.${count}`, `${key}.${count}`)
  }

  async #schedule(key: string): Promise<void> {
    const world = this.#world
    const options = JSON.stringify({ catchUp: 'all', fixedRateMs: 700 })
    const payload = JSON.stringify({ name: key })
    const times = this.#cluster.checker.times.getOrInsert(key, new Set())
    await this.#change('scheduled', { kind: 'upsertSchedule', app: 'shop', key, options, payload })
    while (times.size < 3 || !world.isCalm || this.#mayBeStale) await world.pause(300)
    await this.#change('scheduled', { kind: 'removeSchedule', key })
    const all = [...times]
    const hasNoGap = all.every((at, i) => at === all[0]! + 700 * i)
    world.check(hasNoGap, 'a schedule that catches up misses no time', key)
    for (const at of all)
      await this.#expectResult('scheduled', `schedule/${key}/${new Date(at).toISOString()}`, key)
  }

  /** A backlog is evicted. The scenario resumes all jobs in the end. */
  async #pause(job: string): Promise<void> {
    await this.#change(job, { kind: 'pause' })
    await this.#world.pause(3000)
    await this.#change(job, { kind: 'resume' })
  }

  async resume(job: string): Promise<void> {
    await this.#change(job, { kind: 'resume' })
  }

  get #mayBeStale(): boolean {
    return this.#world.nowMs <= this.#cluster.deposedUntilMs + 3000
  }

  #enqueue(job: string, payload: Payload, delayMs = 0, keying?: Keying): Promise<SubmitResponse> {
    const stamp = { contentHash: 1, isDerived: false }
    const content = { payload: JSON.stringify(payload), trace: '', at: 0, delayMs, priority: 0 }
    const call = { job, id: payload.name, ...content, keying, stamp }
    return this.#ask<SubmitResponse>('submit', { call, isCheck: false }) as Promise<SubmitResponse>
  }

  #change(job: string, change: Change): Promise<unknown> {
    return this.#ask('change', { job, requestId: '', change })
  }

  async #expectResult(job: string, id: string, name: string): Promise<void> {
    const { results } = await this.#awaitEnd(job, id)
    this.#world.check(results[0] === `"result of ${name}"`, 'a caller gets the right result', id)
  }

  async #awaitEnd(job: string, id: string): Promise<FiringView> {
    for (; ; await this.#world.pause(100)) {
      const view = await this.#ask<FiringView>('result', { job, id, mayWait: true })
      this.#world.check(view !== undefined || this.#mayBeStale, 'a stored firing is found', id)
      if (view !== undefined && ['succeeded', 'dead', 'cancelled'].includes(view.status))
        return view
    }
  }

  /** Another process repeats the request if this one is killed. */
  async #ask<Response>(name: string, request: object): Promise<Response | undefined> {
    for (; ; await this.#world.pause(200)) {
      const client = this.#world.chance.pick(this.#listClients())
      const answer = await client.ask<Response>(name, request)
      if (client.isAlive && answer !== 'SETTEE_JOB_NOT_FOUND')
        return (answer ?? undefined) as Response
    }
  }
}
