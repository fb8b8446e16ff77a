/** The saga client of any application. Only `start` is here; the rest is loaded with the client. */
import { checkContext, type AppContext } from '@settee/boot/internal'
import type { Delivery } from '@settee/durable/internal/client'
import { currentContext, remember, trackWork } from '@settee/kit/internal'
import type { Enqueued } from '@settee/scheduler/internal'
import { findNewIdProblem, jobClientOf } from '@settee/scheduler/internal/durable'
import { sagaError } from '../errors.ts'
import { jobNameOf } from '../job.ts'
import type { Sagas } from './client-types.ts'
import type { SagaClient } from './saga-client.ts'

const sagasKey = Symbol('sagas')
const maxTrackedStarts = 10_000

/**
 * Returns the saga client of an application. Like `jobs(ctx)`, call it while the application
 * starts.
 *
 * ```ts
 * const { start, signal, result } = sagas(ctx)
 * await start(deliver, order, { id: order.id })
 * await signal(deliver, order.id, pickedUp, { courier: 'Ada' })
 * ```
 */
export function sagas(ctx: AppContext): Sagas {
  checkContext('sagas()', ctx)
  return ctx.share(sagasKey, () => {
    const { enqueueWith, signals } = jobClientOf(ctx)
    const starts = new Map<string, true>()
    signals.confirms.set('saga', async (delivery: Delivery) => (await loading).confirm(delivery))
    let client: SagaClient | undefined
    const loading: Promise<SagaClient> = import('./saga-client.ts').then(
      ({ SagaClient }) => (client = new SagaClient(ctx, signals.join, starts)),
    )
    const call = (name: keyof Sagas, args: unknown[]): never => {
      const run = (loaded: SagaClient) =>
        Reflect.apply(loaded[name], loaded, args) as Promise<never>
      return (client ? run(client) : loading.then(run)) as never
    }
    const value: Sagas = {
      start({ graph }, input, options) {
        const problem = findNewIdProblem(options?.id)
        if (problem !== undefined)
          return Promise.reject(sagaError('SETTEE_SAGA_BAD_OPTION', problem, { status: 400 }))
        const { xid } = currentContext()
        const job = { name: jobNameOf(graph) }
        const payload = input === undefined ? [] : [input]
        const started =
          options && Object.hasOwn(options, 'attributes')
            ? trackWork<Enqueued>('a start of a saga', call('start', [job, payload, options]))
            : enqueueWith(undefined, job, payload, options)
        if (xid === undefined) return started
        return started.then((result) => {
          remember(starts, maxTrackedStarts, `${xid} ${graph.name} ${result.id}`, true)
          return result
        })
      },
      signal: (...args) => trackWork('a signal to a saga', call('signal', args)),
      cancel: (...args) => trackWork('a cancellation of a saga', call('cancel', args)),
      result: (...args) => call('result', args),
      status: (...args) => call('status', args),
      list: (...args) => call('list', args),
    }
    return {
      value,
      instance: {
        start: async () => {
          await loading
        },
      },
    }
  })
}
