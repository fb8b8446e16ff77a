/**
 * The services that steps call. As with a barrier, an effect applies once for each idempotency key,
 * and not after its compensation. Calls fail at random, before or after their effect.
 */
import type { Step } from '@settee/durable/internal'
import { sleep } from '@settee/kit/internal'
import type { World } from '../../../scheduler/test/support/partition-simulation.ts'
import type { Application } from './application.ts'

type SimulatedStep = Step<Application>

export interface Effect {
  /** The id of the workflow that the trace shows it under. */
  readonly id: string
  /** What the scenario means by it. It is unique for the id. */
  readonly label: string
  readonly calls: { readonly step: SimulatedStep; isRunning: boolean }[]
  isApplied: boolean
  /** Infinite until a compensation has succeeded. */
  undoneMs: number
}

export class Services {
  readonly #world: World
  /** By idempotency key. */
  readonly #effects = new Map<string, Effect>()

  constructor(world: World) {
    this.#world = world
  }

  listEffects(id: string): Effect[] {
    return [...this.#effects.values()].filter((one) => one.id === id)
  }

  /** Returns the labels of the effects that have applied and are not undone, sorted. */
  listKept(id: string): string[] {
    const kept = this.listEffects(id).filter(
      ({ isApplied, undoneMs }) => isApplied && undoneMs === Infinity,
    )
    return kept.map(({ label }) => label).sort()
  }

  /** Half of the calls ignore their abort signal, and may succeed after it. */
  async apply(step: SimulatedStep, id: string, label: string, maxMs = 200): Promise<void> {
    const { chance, trace } = this.#world
    const effect = this.#find(step.idempotencyKey, id, label)
    const call = { step, isRunning: true }
    effect.calls.push(call)
    trace.add(id, `${step.uses.client.id} calls ${label}, attempt ${step.attempt}`)
    await sleep(chance.between(1, maxMs), step.uses.clock)
    call.isRunning = false
    this.#mayFail()
    effect.isApplied ||= effect.undoneMs === Infinity
    trace.add(id, `${label} applies`)
    if (chance.happens(0.5)) step.signal.throwIfAborted()
    this.#mayFail()
  }

  async undo(step: SimulatedStep, id: string, label: string): Promise<void> {
    const effect = this.#find(step.undoes!, id, label)
    const isBusy = effect.calls.some(
      (one) => one.isRunning && one.step.fencingToken === step.fencingToken,
    )
    this.#world.check(!isBusy, 'a compensation waits for its step', id)
    await sleep(this.#world.chance.between(1, 200), step.uses.clock)
    this.#mayFail()
    effect.undoneMs = Math.min(effect.undoneMs, this.#world.nowMs)
    this.#world.count('compensations')
    this.#world.trace.add(id, `${label} is undone`)
  }

  #find(key: string, id: string, label: string): Effect {
    const world = this.#world
    const known = this.#effects.get(key)
    const namesake = this.listEffects(id).find((one) => one.label === label)
    if (known !== namesake) world.trace.add(id, `${label} has the key ${key}`)
    world.check(known === namesake, 'an effect has one idempotency key, and a key one effect', id)
    const effect = known ?? { id, label, calls: [], isApplied: false, undoneMs: Infinity }
    this.#effects.set(key, effect)
    return effect
  }

  #mayFail(): void {
    if (!this.#world.isCalm && this.#world.chance.happens(0.08))
      throw new Error('the service is away')
  }
}
