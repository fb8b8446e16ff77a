/**
 * Live state: one event stream for all answers that the page shows feeds the query cache, so pages
 * read queries and never know where the newest value came from. When the stream is lost, the last
 * values stay.
 */
import { notifyManager, useQueryClient, type QueryCache } from '@tanstack/react-query'
import { createContext, useContext, useEffect, useMemo, useRef, useState } from 'react'
import { useSyncExternalStore, type ReactNode } from 'react'
import { ApiError, isForbidden, openEvents } from './api.ts'
import { createConnection, type Connection } from './connection.ts'
import { followEvents } from './follow-events.ts'

export interface Live {
  readonly connection: Connection
  /** Why the control plane answers nothing although it is there; null when it does not refuse. */
  readonly refusal: ApiError | null
  /** Ends the wait for the next attempt. */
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
  const followed = useFollowed(client.getQueryCache())
  const [connection, setConnection] = useState(() => createConnection(Date.now()))
  const [refusal, setRefusal] = useState<ApiError | null>(null)
  const latest = useRef(connection)
  const wake = useRef(() => {})

  useEffect(() => {
    if (followed === '') return
    const controller = new AbortController()
    const ports = {
      async open(signal: AbortSignal) {
        try {
          const stream = await openEvents(followed.split('\n'), signal)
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
          wake.current = () => {
            clearTimeout(timer)
            resolve()
          }
          signal.addEventListener('abort', () => wake.current(), { once: true })
        }),
    }
    void followEvents(ports, {
      from: latest.current,
      signal: controller.signal,
      onEvent: ({ topic, text }) => client.setQueryData([topic], JSON.parse(text)),
      onConnection(next) {
        const isBack = latest.current.phase === 'waiting' && next.phase === 'live'
        latest.current = next
        setConnection(next)
        // Asked again, what is forbidden would be followed again, and end the stream again.
        if (isBack)
          void client.invalidateQueries({ predicate: ({ state }) => !isForbidden(state.error) })
      },
    })
    return () => controller.abort()
  }, [client, followed])

  const live = useMemo(
    () => ({ connection, refusal, tryNow: () => wake.current() }),
    [connection, refusal],
  )
  return <context.Provider value={live}>{props.children}</context.Provider>
}

/** Refusals that need not last: nobody has entered the token yet; there is no such thing, or no leader, yet. */
const mayCome: ReadonlySet<number> = new Set([401, 404, 503])

/** The addresses of all answers that are on the page, a line each. */
function useFollowed(cache: QueryCache): string {
  return useSyncExternalStore(
    (onChange) => cache.subscribe(notifyManager.batchCalls(onChange)),
    () =>
      cache
        .findAll({ type: 'active' })
        // One that is refused would take the others with it.
        .filter(({ state: { error } }) => !(error instanceof ApiError) || mayCome.has(error.status))
        .map(({ queryKey }) => String(queryKey[0]))
        .toSorted()
        .join('\n'),
  )
}
