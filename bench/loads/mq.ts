/** The load of `mq --against`: messages, from `send` until one group has handled them. */
import { consume, createApp, producer, topic, transactions } from 'settee'
import type { Load, Operations, Setup } from '../src/against/load.ts'
import { startApp } from './support/application.ts'
import { createArrivals } from './support/arrivals.ts'

export const load: Load = {
  workloads: {
    send: {
      title: 'message',
      cases: [
        { inFlight: 64, warmUpCount: 20_000 },
        { inFlight: 1, warmUpCount: 2000 },
      ],
      start: (setup) => startMessages(setup, false),
    },
    transaction: {
      title: 'message in a transaction',
      cases: [
        { inFlight: 64, warmUpCount: 10_000 },
        { inFlight: 1, warmUpCount: 800 },
      ],
      start: (setup) => startMessages(setup, true),
    },
  },
}

async function startMessages(setup: Setup, isInTransaction: boolean): Promise<Operations> {
  const { expect, arrive } = createArrivals()
  const news = topic<{ number: number }>('news')
  const consumer = consume(news, ({ number }) => arrive(number))
  const ctx = await startApp(setup, createApp({ name: 'bench' }).use(consumer))
  const [tx, { send }] = [transactions(ctx), producer(ctx)]
  const announce = (number: number): Promise<unknown> =>
    isInTransaction
      ? tx.run({ name: 'announce' }, () => send(news, { number }))
      : send(news, { number })
  return { operate: (number) => expect(number, () => announce(number)) }
}
