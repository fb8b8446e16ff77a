/** Asks the other nodes of a cluster for their subscribers, which the gossip does not contain. */
import type { Socket } from 'node:net'
import type { AppContext, ClusterNode } from '@settee/boot/internal'
import { sendNodeQuery, serveNodeQueries } from '@settee/boot/internal/node-queries'
import type { ServiceSummary, Subscriber } from '../api.ts'
import { listSubscribers, summarize, type RegistryView } from './read-model.ts'
import { findServices } from './service-names.ts'

/** Without a `dataId`, it asks for the summaries of all services that have subscribers. */
export interface Query {
  readonly dataId?: string
  readonly namespace?: string
  readonly group?: string
}

interface Response {
  readonly services: readonly ServiceSummary[]
  readonly subscribers: readonly Subscriber[]
}

export interface PeerResponses extends Response {
  readonly silentNodes: readonly string[]
}

const channel = 'registry-subscribers'
const timeoutMs = 1000

type Context = Pick<AppContext, 'cluster' | 'clock'>

export function servePeers(
  { cluster, log }: Pick<AppContext, 'cluster' | 'log'>,
  view: RegistryView,
): void {
  if (cluster === undefined) return
  serveNodeQueries<Query>(cluster, {
    channel,
    idleTimeoutMs: timeoutMs * 10,
    log,
    respond: (query) => respond(view, query, cluster.self.address),
  })
}

function respond({ data, overrides }: RegistryView, query: Query, node: string): Response {
  const { dataId } = query
  const candidates =
    dataId === undefined ? [...data.values()] : findServices(data, { ...query, dataId })
  const services = candidates.filter(({ subscriptions }) => subscriptions.size > 0)
  return {
    services: services.map((datum) => summarize(datum, overrides)),
    subscribers:
      dataId === undefined ? [] : services.flatMap((one) => listSubscribers(one, overrides, node)),
  }
}

export async function askPeers(ctx: Context, query: Query): Promise<PeerResponses> {
  const peers = ctx.cluster?.peers ?? []
  const responses = await Promise.all(
    peers.map(async (peer) =>
      peer.isReachable ? askNode<Response>(ctx, peer, channel, query) : undefined,
    ),
  )
  return {
    services: responses.flatMap((one) => one?.services ?? []),
    subscribers: responses.flatMap((one) => one?.subscribers ?? []),
    silentNodes: peers.filter((_peer, i) => !responses[i]).map(({ address }) => address),
  }
}

/** Resolves with undefined if the node is too slow, or is of a release without this channel. */
export function askNode<Result>(
  { cluster, clock }: Context,
  peer: ClusterNode,
  channelName: string,
  query: object,
): Promise<Result | undefined> {
  const { promise, resolve } = Promise.withResolvers<Result | undefined>()
  const timer = clock.after(timeoutMs, () => resolve(undefined))
  const exchange = async (socket: Socket): Promise<Result> => {
    void promise.then(() => socket.destroy())
    return (await sendNodeQuery(socket, query)) as Result
  }
  cluster!
    .connect(peer, channelName)
    .then(exchange)
    .then(resolve, () => resolve(undefined))
  return promise.finally(() => timer.cancel())
}
