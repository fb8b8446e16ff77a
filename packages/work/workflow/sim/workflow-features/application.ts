/** One process with the real modules, worker and clients of an application, in a simulated context. */
import { fromContext } from '@settee/boot/internal'
import type { AppContext, FromContext, Module, ModuleInstance } from '@settee/boot/internal'
import { messageOf, openGuard, Secret, silentMeter, silentTracer } from '@settee/kit/internal'
import type { Clock, Logger } from '@settee/kit/internal'
import { jobs, type Jobs } from '@settee/scheduler/internal'
import {
  Client,
  forever,
  log,
  Transport,
} from '../../../scheduler/test/support/partition-simulation.ts'
import type { Cluster, World } from '../../../scheduler/test/support/partition-simulation.ts'
import { workflows, type Workflows } from '../../src/index.ts'

/** Gives steps and jobs the process in which they run. */
export const ownApplication: FromContext<Application> = fromContext(
  (ctx) => (ctx as unknown as { application: Application }).application,
)

const jobConfig = { concurrency: 256, timeout: 4000, 'drain-limit': 400, 'xxl-admin': '' }

export class Application {
  readonly client: Client
  readonly transport: Transport
  /** Its timers end with the process. */
  readonly clock: Clock
  readonly workflows: Workflows
  readonly jobs: Jobs
  readonly death = Promise.withResolvers<undefined>()
  readonly #instances: ModuleInstance[] = []
  /** The job client registers a resource with the client of transactions, which is not simulated. */
  readonly #shared = new Map<unknown, unknown>([
    [Symbol.for('settee.transactions'), { resources: new Set() }],
  ])

  constructor(world: World, cluster: Cluster, modules: readonly Module[]) {
    world.count('workers')
    const id = `worker-${world.counts['workers']}`
    this.client = new Client(world, cluster, id, world.chance.happens(0.5))
    this.clock = this.client.clock
    const ctx = this.#createContext(world)
    this.transport = new Transport(world, this.client, ctx)
    this.workflows = workflows(ctx)
    this.jobs = jobs(ctx)
    for (const module of modules) this.#instances.push(module.create(ctx, jobConfig as never))
    world.spawn(this.#start())
  }

  kill(): void {
    this.client.kill()
    this.death.resolve(undefined)
  }

  /** Stops as in a deployment. */
  async stop(): Promise<void> {
    for (const instance of this.#instances.toReversed()) await instance.close?.()
    for (const instance of this.#instances.toReversed()) await instance.stop?.()
    this.kill()
  }

  async #start(): Promise<void> {
    for (const instance of this.#instances) await instance.start?.()
    for (const instance of this.#instances) await instance.open?.()
  }

  #createContext(world: World): AppContext {
    const error = (cause: unknown): void =>
      world.trace.add('', `${this.client.id} logs: ${messageOf(cause)}`)
    const ownLog: Logger = { ...log, error, component: () => ownLog }
    return {
      application: this,
      identity: { name: 'bank', version: '1', zone: '', labels: {} },
      clock: this.clock,
      random: world.chance.random,
      log: ownLog,
      tracer: silentTracer,
      meter: silentMeter,
      guard: openGuard,
      token: new Secret(''),
      controlPlane: { addressOf: () => forever },
      settings: { of: () => jobConfig },
      share: (key: unknown, create: () => { value: unknown; instance: ModuleInstance }) => {
        if (this.#shared.has(key)) return this.#shared.get(key)
        const { value, instance } = create()
        this.#shared.set(key, value)
        this.#instances.push(instance)
        return value
      },
    } as unknown as AppContext
  }
}
