/** Dead letters, half messages and dead firings, for tests of what operators do with them. */
import { createApp, type Module, type RunningApp } from '@settee/boot'
import { consume, queueSettings, topic } from '@settee/mq'
import { blankEnvelope, toStoredTopic } from '@settee/mq/internal/protocol'
import { brokerOf } from '@settee/mq/internal/module'
import { job, jobs, schedule } from '@settee/scheduler'
import { schedulerOf } from '@settee/scheduler/internal/module'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'

export async function startApplication(
  stack: AsyncDisposableStack,
  plane: RunningApp,
  name: string,
  modules: readonly Module[],
): Promise<RunningApp> {
  const app = await createApp({ name })
    .use(modules)
    .start({ argv: ['--url', listenerAddressOf(plane)] })
  return stack.adopt(app, (one) => one.stop())
}

/** Stores a message whose body is the JSON of `key`. */
export function storeMessage(plane: RunningApp, name: string, key: string, isHalf = false) {
  const body = Buffer.from(JSON.stringify(key))
  const message = { ...blankEnvelope, topic: toStoredTopic(name), id: key, keys: [key], body }
  return brokerOf(plane.context).send(message, isHalf ? 3_600_000 : undefined)
}

/** Starts the group `mail`, whose messages become dead letters while `error` is not empty. */
export async function startMail(stack: AsyncDisposableStack, plane: RunningApp, name: string) {
  const findGroup = () => brokerOf(plane.context).state.subscriptionOf(toStoredTopic(name), 'mail')
  const mail = {
    error: 'no mailbox',
    handled: [] as string[],
    listDead: () => [...(findGroup()?.leases.dead.keys() ?? [])].toSorted((a, b) => a - b),
    /** Resolves when the group has finished them, or given them up. */
    async send(...keys: readonly string[]) {
      await Promise.all(keys.map((key) => storeMessage(plane, name, key)))
      await until(() => findGroup()!.lag === 0)
    },
  }
  const handle = (key: string): void => {
    if (mail.error !== '') throw new Error(mail.error)
    mail.handled.push(key)
  }
  const consumer = consume(topic<string>(name), handle, { maxAttempts: 1, group: 'mail' })
  await startApplication(stack, plane, 'mail', [queueSettings, consumer])
  await until(() => findGroup() !== undefined)
  return mail
}

/** Starts a job whose firings are dead after one attempt while `error` is not empty. */
export async function startPayouts(stack: AsyncDisposableStack, plane: RunningApp, name: string) {
  const payout = job<string>(name)
  const findJob = () => schedulerOf(plane.context).state.jobs.get(name)
  const payouts = {
    error: 'the bank is down',
    paid: [] as string[],
    enqueue: (id: string, delayMs = 0) => jobs(app.context).enqueue(payout, id, { id, delayMs }),
    /** Resolves to the numbers of the job's open firings, once all of them are dead. */
    async fail(...ids: readonly string[]) {
      await Promise.all(ids.map((id) => payouts.enqueue(id)))
      await until(() => findJob()!.backlog?.deadCount === findJob()!.backlog?.firings.size)
      return Array.from(findJob()!.backlog!.firings, ({ id }) => id)
    },
  }
  const handler = schedule(payout, { maxAttempts: 1 }, ({ payload }) => {
    if (payouts.error !== '') throw new Error(payouts.error)
    payouts.paid.push(payload)
  })
  const app: RunningApp = await startApplication(stack, plane, name, [handler])
  await until(() => (findJob()?.version ?? 0) > 0)
  return payouts
}
