/**
 * Runs the queue in its own process, so that it can be killed. Accepts the flags of the control
 * plane.
 */
import { TestAccess } from '@settee/test-support/test-access'
import { createApp, http } from '@settee/boot'
import { answerLines } from '@settee/interop/lines'
import { eventually } from '@settee/interop/report'
import { tx } from '@settee/tx/internal/module'
import { brokerOf } from '../../../packages/work/mq/src/module.ts'
import { mq, remoting, rocketmq } from '../../../packages/work/rocketmq/src/module.ts'

const access = new TestAccess()
const app = await createApp({ name: 'settee' })
  .use(access.module)
  .use(tx)
  .use(mq)
  .use(rocketmq)
  .use(remoting)
  .use(http({ port: 0 }))
  .start({ argv: process.argv.slice(2) })
const broker = brokerOf(app.context)

await answerLines<{ topic: string; group: string; maxAttempts: number; service: string }>({
  createToken: ({ service }) => access.createToken(service).token,
  allowOnly: ({ topic, service }) =>
    access.setRules({ topics: { [topic]: { send: [service], consume: [service] } } }, topic),
  listeners: () => Object.fromEntries(app.listeners.map(({ name, address }) => [name, address])),
  subscribe: ({ topic, group, maxAttempts }) =>
    broker.admin.subscribe(topic, group, { maxAttempts, minBackoffMs: 250 }),
  replay: ({ topic, group }) => broker.admin.seek(topic, group, 'replayed', 0),
  skip: ({ topic, group }) => broker.admin.seek(topic, group, 'skipped', broker.topicOf(topic).end),
  /**
   * Waits until no more messages can arrive, so that a scenario can assert that a message never
   * does.
   */
  async finish({ topic, group }) {
    const isDone = () =>
      broker.state.subscriptionOf(topic, group)?.lag === 0 && broker.topicOf(topic).heldBytes === 0
    await eventually(`${group} has finished ${topic}`, isDone, 55_000)
    await broker.store.durable()
    return broker.subscriptionOf(topic, group).totals
  },
})
