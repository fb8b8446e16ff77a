/**
 * Live state. One event stream for all queries on the page feeds the query cache, so pages only
 * read queries. When the stream is lost, the last values stay.
 */
import {
  notifyManager,
  useQueryClient,
  type Query,
  type QueryCache,
  type QueryClient,
} from '@tanstack/react-query'
import { createContext, useContext, useEffect, useMemo, useRef, useState } from 'react'
import { useSyncExternalStore, type ReactNode } from 'react'
import { ApiError, isForbidden, openEvents } from './api.ts'
import { createConnection, type Connection } from './connection.ts'
import { followEvents } from './follow-events.ts'
import type { ServerEvent } from './sse-parser.ts'

export interface Live {
  readonly connection: Connection
  /** The error with which the control plane refused the stream; null if it did not. */
  readonly refusal: ApiError | null
  /** Reconnects immediately instead of waiting for the next scheduled attempt. */
  readonly tryNow: () => void
}

const context = createContext<Live | null>(null)

export function useLive(): Live {
  const live = useContext(context)
  if (live === null) throw new Error('useLive outside of LiveProvider')
  return live
}

export function LiveProvider(props: { readonly children: ReactNode }): ReactNode {
  const client = useQueryClient()
  const activeAddresses = useActiveAddresses(client.getQueryCache())
  const [connection, setConnection] = useState(() => createConnection(Date.now()))
  const [refusal, setRefusal] = useState<ApiError | null>(null)
  const latestConnection = useRef(connection)
  const endRetryWait = useRef(() => {})

  useEffect(() => {
    if (activeAddresses === '') return
    const controller = new AbortController()
    const ports = {
      async open(signal: AbortSignal) {
        try {
          const stream = await openEvents(activeAddresses.split('\n'), signal)
          setRefusal(null)
          return stream
        } catch (error) {
          if (!signal.aborted) setRefusal(error instanceof ApiError ? error : null)
          throw error
        }
      },
      now: Date.now,
      random: Math.random,
      wait: (delayMs: number, signal: AbortSignal) =>
        new Promise<void>((resolve) => {
          const timer = setTimeout(resolve, delayMs)
          endRetryWait.current = () => {
            clearTimeout(timer)
            resolve()
          }
          signal.addEventListener('abort', () => endRetryWait.current(), { once: true })
        }),
    }
    void followEvents(ports, {
      from: latestConnection.current,
      signal: controller.signal,
      onEvent(event) {
        storeEvent(client, event)
        confirmQueries(client, activeAddresses.split('\n'))
      },
      onConnection(next) {
        const hasReconnected = latestConnection.current.phase === 'waiting' && next.phase === 'live'
        latestConnection.current = next
        setConnection(next)
        // Do not repeat a forbidden query. Its address would be added to the event stream again,
        // and the server would then refuse the whole stream.
        if (hasReconnected)
          void client.invalidateQueries({ predicate: ({ state }) => !isForbidden(state.error) })
      },
    })
    return () => controller.abort()
  }, [client, activeAddresses])

  const live = useMemo(
    () => ({ connection, refusal, tryNow: () => endRetryWait.current() }),
    [connection, refusal],
  )
  return <context.Provider value={live}>{props.children}</context.Provider>
}

/**
 * Statuses that may be temporary: no token has been entered yet, the item does not exist yet,
 * there is no leader yet, or a proxy cannot reach the control plane.
 */
const temporaryStatuses: ReadonlySet<number> = new Set([401, 404, 502, 503, 504])

/** Returns the addresses of all active queries, one per line. */
function useActiveAddresses(cache: QueryCache): string {
  return useSyncExternalStore(
    (onChange) => cache.subscribe(notifyManager.batchCalls(onChange)),
    () =>
      cache
        .findAll({ type: 'active' })
        // Omit queries that failed permanently, because one refused topic would make the server
        // refuse the whole stream.
        .filter(
          ({ state: { error } }) =>
            !(error instanceof ApiError) || temporaryStatuses.has(error.status),
        )
        .map(({ queryKey }) => String(queryKey[0]))
        .toSorted()
        .join('\n'),
  )
}

/** When the stream last showed that it would have delivered a change of each query. */
const confirmedAt = new WeakMap<Query, number>()

function confirmQueries(client: QueryClient, addresses: readonly string[]): void {
  const queries = client.getQueryCache().findAll({ type: 'active' })
  for (const query of queries.filter(({ queryKey }) => addresses.includes(String(queryKey[0]))))
    confirmedAt.set(query, Date.now())
}

/** Returns the time as of which the oldest data of the page is known to be right. */
export function findDataTime(client: QueryClient): number | undefined {
  const times = client
    .getQueryCache()
    .findAll({ type: 'active' })
    .filter(({ state }) => state.data !== undefined)
    .map((query) => Math.max(query.state.dataUpdatedAt, confirmedAt.get(query) ?? 0))
  return times.length === 0 ? undefined : Math.min(...times)
}

/** The query keeps its last value, and the next event of its address clears the error. */
function storeFailure(client: QueryClient, text: string): void {
  const { address, message, isGone } = JSON.parse(text) as {
    address: string
    message: string
    isGone?: true
  }
  const query = client.getQueryCache().find({ queryKey: [address], exact: true })
  // A query without a value has the error of its own request.
  if (query?.state.data !== undefined)
    query.setState({ status: 'error', error: new ApiError(isGone ? 404 : 503, message) })
}

function storeEvent(client: QueryClient, { topic, text }: ServerEvent): void {
  if (topic === 'failure') return storeFailure(client, text)
  client.setQueryData([topic], JSON.parse(text))
}
