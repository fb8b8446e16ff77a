/** Carries the calls between partitions. It loses, delays, reorders and repeats them. */
import { isSetteeError } from '@settee/kit'
import type { Envelope } from '../../src/core/partitions/commands.ts'
import { jobError } from '../../src/errors.ts'
import type { CallPartition, Services, SyncRequest } from '../../src/partitions/services.ts'
import type { Leader } from './leader.ts'
import type { Node } from './node.ts'
import type { World } from './world.ts'

type FindLeader = (from: Node, partition: number) => Leader | undefined

export const notSent = jobError('SETTEE_JOB_BUSY', 'no leader can be reached')
export const unconfirmed = jobError('SETTEE_JOB_UNCONFIRMED', 'the connection was lost')

export class Network {
  readonly #world: World
  readonly #findLeader: FindLeader
  /** By the id of the target. Each function delivers a copy of an earlier message. */
  readonly #repeats = new Map<string, (() => void)[]>()

  constructor(world: World, findLeader: FindLeader) {
    this.#world = world
    this.#findLeader = findLeader
  }

  /** @param isAlive whether the caller still exists. If not, its calls never end. */
  connect(from: Node, isAlive: () => boolean): CallPartition {
    return ((partition: number, name: keyof Services, request: unknown) =>
      new Promise((resolve, reject) => {
        if (!isAlive()) return
        this.#call(from, partition, name, request).then(
          (response) => isAlive() && resolve(response as never),
          (error: Error) => isAlive() && reject(error),
        )
      })) as CallPartition
  }

  /** A copy does most harm if its target was missing before, and has just been started. */
  repeatMessagesTo(id: string): void {
    for (const repeat of this.#repeats.get(id) ?? []) this.#world.queue.after(5, repeat)
  }

  async #call(from: Node, partition: number, name: keyof Services, request: unknown) {
    const world = this.#world
    const leader = this.#findLeader(from, partition)
    if (leader?.node === from) return this.#serve(leader, name, request)
    if (leader === undefined || this.#isCut(from, leader.node)) return this.#fail(notSent, 600)
    const json = JSON.stringify(request)
    const serve = () => this.#serve(leader, name, JSON.parse(json))
    const repeat = (): void =>
      void this.#serve(this.#findLeader(from, partition), name, JSON.parse(json)).catch(() => {})
    if (world.strikes('duplicates', name === 'deliver' ? 0.4 : 0.03))
      world.queue.after(world.chance.between(0, 3000), repeat)
    if (name === 'deliver' && world.faults.has('duplicates')) {
      const { id } = (request as { envelopes: Envelope[] }).envelopes[0]!.target
      this.#repeats.set(id, [...(this.#repeats.get(id) ?? []), repeat])
    }
    if (name === 'sync' && (request as SyncRequest).update && world.strikes('late layouts', 0.3))
      await world.pause(2000)
    const lossShare = name === 'deliver' ? 0.15 : 0.03
    if (world.strikes('lost requests', lossShare)) return this.#fail(unconfirmed, 500)
    await this.#travel()
    const [result] = await Promise.allSettled([serve()])
    if (world.strikes('lost responses', lossShare) || this.#isCut(from, leader.node))
      return this.#fail(unconfirmed, 1500)
    await this.#travel()
    if (result.status === 'rejected') throw result.reason
    return (JSON.parse(JSON.stringify([result.value])) as unknown[])[0] ?? undefined
  }

  #serve(leader: Leader | undefined, name: keyof Services, request: unknown): Promise<unknown> {
    if (leader?.status !== 'leading' && leader?.status !== 'deposed') return Promise.reject(notSent)
    return new Promise((resolve, reject) => {
      const onDeath = (): void => reject(unconfirmed)
      leader.onDeath.add(onDeath)
      const serve = async () => leader.partition.services[name](request as never)
      void serve()
        .then(resolve, (error: Error) => {
          this.#world.check(isSetteeError(error), 'no error is unexpected', String(error.stack))
          reject(error)
        })
        .then(() => leader.onDeath.delete(onDeath))
    })
  }

  #isCut(one: Node, other: Node): boolean {
    return this.#world.nowMs < Math.max(one.isolatedUntilMs, other.isolatedUntilMs)
  }

  #travel(): Promise<void> {
    return this.#world.pause(this.#world.strikes('delays', 0.05) ? 1500 : 4)
  }

  async #fail(error: Error, maxMs: number): Promise<never> {
    await this.#world.pause(maxMs)
    throw error
  }
}
