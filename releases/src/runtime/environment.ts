/** The control plane and the runtime of the fixture with a Dapr workflow, an outbox and a cron binding. */
import { join } from 'node:path'
import {
  component,
  startEnvironment,
} from '../../../packages/sidecars/runtime/test/support/runtime.ts'

type Started = Awaited<ReturnType<typeof startEnvironment>>
type Environment = Started & {
  readonly app: Awaited<ReturnType<Started['startHttpApp']>>['address']
  readonly events: unknown[]
}

const outbox = { outboxPublishPubsub: 'bus', outboxPublishTopic: 'saved' }

export const components: ReturnType<typeof component>[] = [
  component('bus', 'pubsub.settee'),
  component('db', 'state.settee', outbox),
  component('ledger', 'state.settee', {
    ...outbox,
    outboxPublishTopic: 'booked',
    keyPrefix: 'name',
  }),
  component('nightly', 'bindings.cron', { schedule: 'CRON_TZ=Asia/Tokyo 30 2 29 2 *' }),
]

/** Also starts the application, which collects the events of the topic `saved`. */
export async function startControlPlane(
  stack: AsyncDisposableStack,
  folder: string,
  ...flags: string[]
): Promise<Environment> {
  const owner = { after: (stop?: unknown) => stack.defer(stop as () => Promise<void>) }
  const argv = [`--data=${join(folder, 'data')}`, '--mq.min-free=64MiB', ...flags]
  const environment = await startEnvironment(owner, argv)
  const events: unknown[] = []
  const { address: app } = await environment.startHttpApp(
    ({ path, method, body }) => {
      if (path === '/saved' && method === 'POST') events.push(JSON.parse(String(body)))
      return {}
    },
    () => ({ body: [{ pubsubname: 'bus', topic: 'saved', route: '/saved' }] }),
  )
  return { ...environment, app, events }
}
