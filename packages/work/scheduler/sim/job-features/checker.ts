/** Follows the durable commands of all partitions, with its own model of who holds each key. */
import type { Command, Content } from '../../src/core/commands.ts'
import type { Firing, State } from '../../src/core/state.ts'
import type { JournalChecker } from '../partitions/storage.ts'
import type { World } from '../partitions/world.ts'

interface Holder {
  readonly mode: string
  readonly firing: number
  readonly latestAt: number
  /** The payload that must run. */
  payload: string
}

export class Checker implements JournalChecker {
  /** The scheduled times that each schedule has enqueued, by its key. */
  readonly times = new Map<string, Set<number>>()
  readonly #world: World
  readonly #states: State[] = []
  readonly #holders = new Map<string, Holder>()
  readonly #keyedIds = new Set<string>()
  /** The unfinished firing of each schedule. */
  readonly #scheduled = new Map<string, number>()

  constructor(world: World) {
    this.#world = world
  }

  watch(index: number, state: State): void {
    this.#states[index] = state
    state.listeners.add({ onFiring: (firing) => this.#onChanged(firing) })
  }

  follow(index: number, { kind, content }: Command, apply: () => number): void {
    const state = this.#states[index]!
    const { lastFiringId } = state
    this.#world.count(`${kind} commands`)
    const result = apply()
    if (result === 0) return
    if (kind === 'callKeyed')
      this.#onKeyed(state, content as Content<'callKeyed'>, result, result > lastFiringId)
    if (kind === 'start')
      this.#onStarted(state.leases.open.get((content as Content<'start'>).run)!.firing)
    if (kind === 'cancel') this.#release((content as Content<'cancel'>).firing)
    if (kind !== 'fire') return
    for (let id = lastFiringId + 1; id <= state.lastFiringId; id++)
      this.#onScheduled(state.firings.get(id))
  }

  #onKeyed({ at }: State, call: Content<'callKeyed'>, result: number, isNew: boolean): void {
    const world = this.#world
    const { key, mode, maxDelayMs } = call.keying
    const holder = this.#holders.get(key)
    world.trace.add(key, `${call.key} gives ${result}`)
    if (this.#keyedIds.has(call.key))
      return world.check(result > 0 && !isNew, 'a repeated enqueue changes nothing', key)
    this.#keyedIds.add(call.key)
    if (holder === undefined) {
      world.check(isNew, 'an enqueue with a free key creates a firing', key)
      const latestAt = Math.max(at + maxDelayMs, call.at)
      this.#holders.set(key, { mode, firing: result, payload: call.payload, latestAt })
      return
    }
    world.count('joined enqueues')
    world.check(result === -holder.firing, 'an enqueue joins the holder of its key', key)
    if (mode === 'debounce') holder.payload = call.payload
  }

  #onStarted({ id, payload, scheduledAt }: Firing): void {
    for (const [key, holder] of this.#holders) {
      if (holder.firing !== id) continue
      this.#world.check(payload === holder.payload, 'a firing runs with the right payload', key)
      const isInTime = holder.mode !== 'debounce' || scheduledAt <= holder.latestAt
      this.#world.check(isInTime, 'a debounced firing keeps its longest delay', key)
      if (holder.mode !== 'unfinished') this.#holders.delete(key)
    }
  }

  #onScheduled(firing: Firing | undefined): void {
    if (firing?.job.name !== 'scheduled') return
    const key = firing.key.split('/')[1]!
    const times = this.times.getOrInsert(key, new Set())
    this.#world.check(!times.has(firing.scheduledAt), 'a time of a schedule fires once', key)
    this.#world.check(!this.#scheduled.has(key), 'a schedule does not overlap itself', key)
    times.add(firing.scheduledAt)
    this.#scheduled.set(key, firing.id)
  }

  #onChanged({ id, phase }: Firing): void {
    if (phase === 'succeeded' || phase === 'dead' || phase === 'cancelled') this.#release(id)
  }

  #release(firing: number): void {
    for (const [key, holder] of this.#holders)
      if (holder.firing === firing) this.#holders.delete(key)
    for (const [key, id] of this.#scheduled) if (id === firing) this.#scheduled.delete(key)
  }
}
