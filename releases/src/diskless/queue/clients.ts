/** The remoting clients of the fixture. Each round has its own topics, groups and accounts. */
import {
  startConsumer,
  type RemotingConsumer,
} from '../../../../packages/work/rocketmq/test/support/remoting-consumer.ts'
import {
  connectRemoting,
  type RemotingClient,
} from '../../../../packages/work/rocketmq/test/support/remoting-fixture.ts'
import { eventually } from '../../processes.ts'
import type { Round, RunningNode } from '../fixture.ts'

/** It is made up for the fixtures and protects nothing. */
export const secretKey = 'fixture-account-secret'

/** The id, the keys and the number of these properties each need a stored form of their own. */
export const unusualProperties: Readonly<Record<string, string>> = {
  UNIQ_KEY: 'u~0123456789abcdef',
  KEYS: 'two  spaces',
  ...Object.fromEntries(Array.from({ length: 140 }, (_, i) => [`p${i}`, `值${i}`])),
}

export interface Clients extends AsyncDisposable {
  readonly connect: (account?: 'admin' | 'reader') => Promise<RemotingClient>
  readonly subscribe: (group: string) => Promise<RemotingConsumer>
}

export function createClients({ remotingAddress }: RunningNode, round: Round): Clients {
  const stack = new AsyncDisposableStack()
  const connect: Clients['connect'] = async (account = 'admin') => {
    const keys = { accessKey: `${account}-${round}`, secretKey }
    // The listener may open a little later than the admin API.
    const client = await eventually(() => connectRemoting(remotingAddress, keys))
    return stack.adopt(client, (one) => one.close())
  }
  const options = { topic: round, from: 'CONSUME_FROM_FIRST_OFFSET' }
  return {
    connect,
    subscribe: async (group) =>
      startConsumer(await connect(), 'ada', { ...options, group: `${group}-${round}` }),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  }
}
