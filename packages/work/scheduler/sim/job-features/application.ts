/** A process with the real worker and the real batches. What a handler does depends only on its payload. */
import { openGuard, refuse, retryAfter, silentMeter, silentTracer } from '@settee/kit'
import { Batches } from '../../src/client/batches.ts'
import type { Job } from '../../src/client/job.ts'
import { HandledRun, type Run } from '../../src/client/run.ts'
import { Worker, type WorkerContext } from '../../src/client/worker.ts'
import { Client } from '../partitions/client.ts'
import type { Cluster } from '../partitions/cluster.ts'
import { log, type World } from '../partitions/world.ts'

export const jobNames = ['plain', 'keyed', 'batched', 'scheduled'] as const

export interface Payload {
  readonly name: string
  /** `refused` fails until {@link Effects.repaired} has its name. `newer` needs a new release. */
  readonly kind?: 'refused' | 'newer'
}

/** What all processes have done. */
export class Effects {
  /** The names of the payloads whose handlers have begun. */
  readonly begun = new Set<string>()
  /** The ids for which `onFailure` was called. */
  readonly failures = new Set<string>()
  readonly repaired = new Set<string>()
}

const retries = { maxAttempts: 100, backoff: { minMs: 50, maxMs: 300 } }
const batch = { size: 3, maxWaitMs: 80, concurrency: 2 }

export class Application {
  readonly client: Client
  readonly isNewRelease: boolean
  readonly #world: World
  readonly #effects: Effects

  constructor(world: World, cluster: Cluster, effects: Effects, isNewRelease: boolean) {
    const { chance } = (this.#world = world)
    world.count('workers')
    this.#effects = effects
    this.isNewRelease = isNewRelease
    this.client = new Client(
      world,
      cluster,
      `worker-${world.counts['workers']}`,
      chance.happens(0.5),
    )
    const identity = { name: 'shop', zone: '', labels: {} } as WorkerContext['identity']
    const { clock, workerApi } = this.client
    const ports = { tracer: silentTracer, guard: openGuard, meter: silentMeter, log, clock }
    const worker = new Worker({ identity, random: chance.random, ...ports }, workerApi, 4)
    const batches = new Batches<Payload>((runs) => runs.map(this.#handle), batch, clock)
    for (const name of jobNames) {
      const isBatched = name === 'batched'
      const options = JSON.stringify({
        ...retries,
        hasOnFailure: true,
        batch: isBatched || undefined,
      })
      const offer = { name, concurrency: isBatched ? 6 : 2, options, payload: '' }
      worker.add(offer, this.#define(name), (run) => {
        if (HandledRun.attemptOf(run).start.details!.failureReason === undefined)
          return isBatched ? batches.add(run) : this.#handle(run)
        return this.client.isAlive && effects.failures.add(run.id).size
      })
    }
    world.spawn(worker.start())
  }

  #define(name: string): Job<Payload> {
    const validate = (value: unknown) =>
      (value as Payload).kind === 'newer' && !this.isNewRelease
        ? { issues: [{ message: 'unknown kind' }] }
        : { value: value as Payload }
    return { name, schema: { '~standard': { version: 1, vendor: 'sim', validate } } }
  }

  readonly #handle = async ({ payload: { name, kind } }: Run<Payload>): Promise<string> => {
    const world = this.#world
    if (this.client.isAlive) this.#effects.begun.add(name)
    await world.pause(300)
    if (kind === 'refused' && !this.#effects.repaired.has(name)) throw refuse(name)
    if (world.chance.happens(0.1)) throw retryAfter(world.chance.pick([10, 1500]))
    return `result of ${name}`
  }
}
