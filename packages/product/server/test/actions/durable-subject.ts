/** One saga or workflow with a worker of its own, for the rows of both kinds. */
import { createApp, type Module } from '@settee/boot'
import { until } from '@settee/test-support/until'
import { Site, type Fields } from './row.ts'

export const start = (stack: AsyncDisposableStack) => Site.start(stack)

export async function deploy(
  site: Site,
  stack: AsyncDisposableStack,
  { kind, name, module }: { kind: 'saga' | 'workflow'; name: string; module: Module },
) {
  const argv = ['--url', site.url]
  stack.adopt(await createApp({ name }).use(module).start({ argv }), (app) => app.stop())
  const target = { [kind]: name, id: 'a' }
  const call = (action: string, fields: Fields = {}) =>
    site.call(`${kind}.${action}`, { ...target, ...fields })
  const reach = (status: string, id = 'a') =>
    until(async () => (await call('show', { id })).status === status)
  const setPaused = (isPaused: boolean) =>
    site.call(`job.${isPaused ? 'pause' : 'resume'}`, { job: `${kind}:${name}@1` })
  return {
    target,
    call,
    reach,
    readStatus: async () => (await call('show')).status,
    listReported: async () =>
      (await site.call(`${kind}.reports`, { name })).flatMap(({ ids }) => ids).toSorted(),
    begin: async (status: string, id = 'a'): Promise<void> => {
      await call('start', { id })
      await reach(status, id)
    },
    /** Keeps the worker away until the next action is in the change log as pending. */
    delayNextAction: async (): Promise<void> => {
      await setPaused(true)
      const isPending = ({ outcome, request }) => outcome === 'pending' && request[kind] === name
      const resumed = until(async () => (await site.call('system.changes')).some(isPending)).then(
        () => setPaused(false),
      )
      stack.defer(() => resumed)
    },
  }
}
