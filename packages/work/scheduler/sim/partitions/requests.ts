/** Enqueues, starts and signals as applications do, and checks each response. */
import type { EagerResponse } from '../../src/protocol/eager.ts'
import type { EnqueueVerdict } from '../../src/protocol/worker-api.ts'
import type { Answer, Client } from './client.ts'
import type { Checker } from './checker.ts'
import type { Cluster } from './cluster.ts'
import { jobOf, jobs, workflowCount } from './programs.ts'
import type { World } from './world.ts'

export class Requests {
  /** Whether the operator has given `export` an order. */
  isExportOrdered = false
  readonly #world: World
  readonly #cluster: Cluster<Checker>
  readonly #ids: string[] = []
  readonly #storedIds = new Set<string>()
  #signalCount = 0

  constructor(world: World, cluster: Cluster<Checker>) {
    this.#world = world
    this.#cluster = cluster
  }

  /** The clients may have different maps, so the second one often repeats a new id at once. */
  async sendOne(client: Client, other: Client): Promise<void> {
    const { chance } = this.#world
    const durableIds = this.#ids.filter((id) => jobOf(id).includes('@'))
    if (durableIds.length > 0 && chance.happens(0.15))
      return this.#signal(client, chance.pick(durableIds))
    const id = this.#createId()
    await this.#start(client, id)
    if (chance.happens(0.5)) await this.#start(other, id)
  }

  async repeatAll(client: Client): Promise<void> {
    await Promise.all(this.#ids.map((id) => this.#start(client, id)))
  }

  #createId(): string {
    const [{ chance }, { checker }] = [this.#world, this.#cluster]
    const letter = chance.pick(['m', 'e', 'e', 'e', 'e', 'a', 'b', 's', 's', 'w', 'w'])
    const id = letter + (letter === 'w' ? chance.integer(0, workflowCount - 1) : this.#ids.length)
    const isOrdered =
      letter === 'b' || (letter === 'e' && this.isExportOrdered && checker.isGathered(jobs.e))
    const isEarlier = (one: string): boolean => one[0] === letter && checker.firings.has(one)
    if (isOrdered) checker.predecessors.set(id, this.#ids.filter(isEarlier))
    this.#ids.push(id)
    return id
  }

  async #start(client: Client, id: string): Promise<void> {
    const [world, { firings }] = [this.#world, this.#cluster.checker]
    const existed = firings.has(id)
    const verdict = await this.#enqueue(client, id)
    if (verdict === undefined) return
    world.trace.add(id, `a client is told ${verdict}`)
    world.check(firings.has(id), 'an acknowledged id is durable', id)
    const isNew = verdict === 'stored' && !existed && !this.#storedIds.has(id)
    // To a leader whose clock is behind, the original may seem to be delayed.
    const isKnown =
      verdict === 'duplicate' || (verdict === 'different' && world.faults.has('wrong clocks'))
    world.check(isNew || isKnown, 'a used id is a duplicate', id)
    if (verdict === 'stored') this.#storedIds.add(id)
  }

  async #enqueue(client: Client, id: string): Promise<Answer<EnqueueVerdict> | undefined> {
    const job = jobOf(id)
    const delayMs = job === jobs.m ? 1500 * (Number(id.slice(1)) % 2) : 0
    const call = { job, id, payload: '', trace: '', at: 0, delayMs, priority: 0 }
    if (job === jobs.w) return client.ask('launch', { call })
    if (job !== jobs.s || this.#world.chance.happens(0.5)) return client.ask('enqueue', call)
    // The grant of this eager start is dropped, so a poll must bring its run.
    const checkpoint = { from: 0, entries: ['step'], seen: 0, wakeAt: 0, problemJson: '' }
    const at = client.clock.now()
    const response = await client.ask<EagerResponse>('start', { call, at, checkpoint })
    return typeof response === 'object' ? response.verdict : response
  }

  async #signal(client: Client, id: string): Promise<void> {
    const [world, cluster] = [this.#world, this.#cluster]
    const { firings, succeededIds, messages } = cluster.checker
    const [job, text] = [jobOf(id), `client ${++this.#signalCount}`]
    const [existed, sentMs] = [firings.has(id), world.nowMs]
    const signal = { job, id, signalId: text, text }
    const answer = await client.ask<boolean>(job === jobs.w ? 'post' : 'signal', signal)
    world.trace.add(id, `the signal "${text}" is answered with ${answer}`)
    if (typeof answer === 'boolean')
      world.check(messages.storedSignals.has(text), 'an acknowledged signal is durable', id)
    // A deposed leader knows no later workflow, with or without partitions.
    const mayMiss = !existed || sentMs <= cluster.deposedUntilMs
    world.check(answer !== 'SETTEE_JOB_NOT_FOUND' || mayMiss, 'a signal finds its workflow', id)
    const isTrue = answer !== 'SETTEE_JOB_CONFLICT' || succeededIds.has(id)
    world.check(isTrue, 'only work that has ended refuses a signal', id)
  }
}
