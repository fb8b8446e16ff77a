/** Runs whose worker has died start one by one, and their last attempt has a worker to itself. */
import { stripLog } from '../../src/core/failure-log.ts'
import type { ShardRun } from '../../src/core/state.ts'
import { messageCatalog } from '../../src/message-catalog.ts'
import type { World } from './world.ts'

interface Start {
  readonly atMs: number
  readonly isAlone: boolean
}

/** The scheduler counts whole ms. */
const apartMs = 5000 - 2
const aloneMs = 30_000 - 2

export function isSuspect({ attempts }: ShardRun): boolean {
  const last = attempts.findLast(({ ending }) => ending !== 'released')
  if (last?.ending !== 'lost') return false
  const code = messageCatalog.identify(stripLog(last.reason))?.code
  return code === 'job.workerSilent' || code === 'job.workerGone'
}

export function mustRunAlone(run: ShardRun): boolean {
  return isSuspect(run) && run.attempt + 1 >= run.firing.job.policy.maxAttempts
}

/** Valid for one incarnation of the scheduler. */
export class SuspectModel {
  readonly #world: World
  readonly #startedMs: number
  /** By token. */
  readonly #starts = new Map<number, Start>()

  constructor(world: World) {
    this.#world = world
    this.#startedMs = world.nowMs
  }

  /** @param others the tokens that the worker has already. */
  onStart(run: ShardRun, token: number, others: readonly number[]): void {
    const world = this.#world
    const { name } = run.firing.job
    for (const other of others) {
      const start = this.#starts.get(other)
      if (start === undefined) continue
      const ageMs = world.nowMs - start.atMs
      world.check(!start.isAlone || ageMs >= aloneMs, 'a final attempt runs alone', name)
      world.check(!isSuspect(run) || ageMs >= apartMs, 'suspect runs start one at a time', name)
    }
    if (!isSuspect(run)) return
    const isLast = mustRunAlone(run)
    const mayShare = !isLast || world.nowMs - this.#startedMs >= aloneMs
    world.check(others.length === 0 || mayShare, 'a final attempt runs alone', name)
    world.count(isLast ? 'suspects alone' : 'suspects apart')
    this.#starts.set(token, { atMs: world.nowMs, isAlone: isLast && others.length === 0 })
  }
}
