/** The workflow client of any application. Its code is loaded when the application starts. */
import { checkContext, type AppContext } from '@settee/boot/internal'
import { trackWork } from '@settee/kit/internal'
import { jobClientOf } from '@settee/scheduler/internal/durable'
import type { Workflows } from './client-types.ts'
import type { WorkflowClient } from './workflow-client.ts'

const workflowsKey = Symbol('workflows')

/**
 * Returns the workflow client of an application. Like `jobs(ctx)`, call it while the application
 * starts.
 *
 * ```ts
 * const { start, signal, result } = workflows(ctx)
 * await start(renewal, plan, { id: plan.id })
 * await signal(renewal, plan.id, upgraded, { tier: 'gold' })
 * ```
 */
export function workflows(ctx: AppContext): Workflows {
  checkContext('workflows()', ctx)
  return ctx.share(workflowsKey, () => {
    const { signals } = jobClientOf(ctx)
    let client: WorkflowClient | undefined
    const loading = import('./workflow-client.ts').then(
      ({ WorkflowClient }) => (client = new WorkflowClient(ctx)),
    )
    const bind =
      (name: keyof WorkflowClient, work?: string) =>
      (...args: unknown[]): never => {
        const run = (loaded: WorkflowClient) =>
          Reflect.apply(loaded[name], loaded, args) as Promise<unknown>
        const promise = client ? run(client) : loading.then(run)
        return (work ? trackWork(`${work} a workflow`, promise) : promise) as never
      }
    signals.confirms.set('workflow', bind('confirm'))
    signals.cancel = bind('rollBack')
    const value: Workflows = {
      start: bind('start', 'a start of'),
      signal: bind('signal', 'a signal to'),
      signalWithStart: bind('signalWithStart', 'a signal to'),
      request: bind('request'),
      cancel: bind('cancel', 'a cancellation of'),
      result: bind('result'),
      status: bind('status'),
      list: bind('list'),
      query: bind('query'),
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
