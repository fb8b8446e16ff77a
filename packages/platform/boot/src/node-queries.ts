/**
 * Queries between the nodes of a cluster.
 *
 *     one connection per query:   ─► a line of JSON   ◄─ JSON, then the connection closes
 *
 * A node refuses a query by closing the connection without a response, because the caller
 * takes any JSON for a result.
 */
import type { Socket } from 'node:net'
import type { Logger } from '@settee/kit/internal'
import { readBody } from '@settee/wire/internal'
import { readLines } from '@settee/wire/internal/read-lines'
import type { Cluster } from './cluster.ts'

/** The options of {@link serveNodeQueries}. */
export interface NodeQueryOptions<Query> {
  readonly channel: string
  /** A connection that is silent for this long is closed. */
  readonly idleTimeoutMs: number
  readonly log: Pick<Logger, 'warn'>
  /** Returns the response, or a promise of it. An error closes the connection. */
  readonly respond: (query: Query) => unknown
}

/** A query has only the few names and filters that fit into the URL of an admin request. */
const maxQueryBytes = 64 * 1024
const maxResponseBytes = 256 * 2 ** 20

/** Responds to the queries that other nodes send to a channel. */
export function serveNodeQueries<Query>(
  cluster: Pick<Cluster, 'serve'>,
  { channel, idleTimeoutMs, log, respond }: NodeQueryOptions<Query>,
): void {
  cluster.serve(channel, (socket, from) => {
    const disconnect = (): void => void socket.destroy()
    const serve = async (line: string): Promise<void> => {
      socket.end(JSON.stringify(await respond(JSON.parse(line) as Query)))
    }
    let served: Promise<void> | undefined
    readLines(socket.setTimeout(idleTimeoutMs, disconnect), {
      maxLineBytes: maxQueryBytes,
      onLine: (line) => void (served ??= serve(line).catch(disconnect)),
      onTooLong: () =>
        log.warn(
          `refused a query of the node at ${from.address} on the channel "${channel}", because it has more than ${maxQueryBytes} bytes`,
        ),
    })
  })
}

/** Sends a query over a new connection to a channel, and returns the response. */
export async function sendNodeQuery(socket: Socket, query: object): Promise<unknown> {
  socket.write(`${JSON.stringify(query)}\n`)
  const createTooLongError = (): Error =>
    new Error(`the response of the node has more than ${maxResponseBytes} bytes`)
  const response = await readBody(socket, maxResponseBytes, createTooLongError)
  return JSON.parse(response.toString())
}
