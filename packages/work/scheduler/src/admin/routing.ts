/** Passes each request to the handlers for one partition or for several, which load on demand. */
import { jobError } from '../errors.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { createHandlers } from './handlers.ts'
import type { JobMonitor } from './monitor.ts'
import type { PartitionAdmin } from './partitions/index.ts'
import type { Handlers } from './queries.ts'

type Functions = Readonly<Record<string, (...args: unknown[]) => unknown>>

export interface Admin {
  readonly handlers: Handlers
  /** Serves a request of partition 0. */
  serve(call: { readonly name: string; readonly request: unknown }): Promise<unknown>
}

export function createAdmin(scheduler: Scheduler, monitor: JobMonitor): Admin {
  const local = createHandlers(scheduler, monitor)
  let loading: Promise<PartitionAdmin> | undefined
  const load = () =>
    (loading ??= import('./partitions/index.ts').then(({ createPartitionAdmin }) =>
      createPartitionAdmin(scheduler, local),
    ))
  const route =
    (name: string) =>
    async (...args: unknown[]) => {
      const handlers = scheduler.peers === undefined ? local : (await load()).createHandlers()
      return (handlers as unknown as Functions)[name]!(...args)
    }
  const routes = Object.fromEntries(Object.keys(local).map((name) => [name, route(name)]))
  return {
    handlers: routes as unknown as Handlers,
    async serve({ name, request }) {
      const service = (await load()).service as unknown as Functions
      if (Object.hasOwn(service, name)) return service[name]!(request)
      throw jobError('SETTEE_JOB_REFUSED', `a node does not know the request ${name}`)
    },
  }
}
