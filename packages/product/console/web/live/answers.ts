/** Hooks for live queries and for changes, typed by the API contracts. */
import { systemApi } from '@settee/boot/internal/api'
import type { Methods } from '@settee/kit/internal/contract'
import {
  keepPreviousData,
  QueryClient,
  useQuery,
  type QueryFunctionContext,
  type UseQueryResult,
} from '@tanstack/react-query'
import { useState } from 'react'
import { addressOf, ApiError, ask, type AnswerOf, type Question } from './api.ts'
import type { Api } from './module-api.ts'

export const system = { module: 'system', contract: systemApi } as const

/** How long the responses of a page stay cached after the user has left it, in ms. */
const cacheTimeMs = 60 * 60_000

export function createQueryClient(): QueryClient {
  return new QueryClient({
    defaultOptions: {
      queries: {
        // The event stream delivers every change, so age alone does not make a response stale.
        staleTime: Infinity,
        gcTime: cacheTimeMs,
        refetchOnWindowFocus: false,
        // Always refetch, because a query receives no events while its page is closed.
        refetchOnMount: 'always',
        // A control plane on loopback is reachable even while the browser is offline.
        networkMode: 'always',
        // The stream reconnects with backoff and then refreshes all queries. An error response is
        // not retried.
        retry: (failures, error) => !(error instanceof ApiError) && failures < 2,
      },
    },
  })
}

/**
 * Returns the response of a GET method, and keeps it up to date while the component is mounted.
 *
 * ```ts
 * const query = useAnswer(tx, 'transaction', { xid })
 * ```
 *
 * @param keepsLast shows the previous response while another loads, so that a list does not jump;
 *     `isPlaceholderData` is then true.
 */
export function useAnswer<ApiMethods extends Methods, Name extends keyof ApiMethods & string>(
  api: Api<ApiMethods>,
  name: Name,
  request?: Question<ApiMethods[Name]>,
  keepsLast = false,
): UseQueryResult<AnswerOf<ApiMethods[Name]>> {
  return useQuery({
    ...queryOptionsFor<AnswerOf<ApiMethods[Name]>>(addressOf(api, name, request)),
    ...(keepsLast && { placeholderData: keepPreviousData }),
  })
}

/**
 * Returns query options for `useQueries`, for pages with a variable number of queries. If an event
 * arrives while the request is in flight, the event is newer and the response is dropped.
 */
export function queryOptionsFor<Body>(address: string) {
  const queryKey = [address] as const
  return {
    queryKey,
    queryFn: async ({ client, signal }: QueryFunctionContext): Promise<Body> => {
      const updateCountAtStart = client.getQueryState(queryKey)?.dataUpdateCount
      const response = (await ask(address, signal)) as Body
      const currentState = client.getQueryState<Body>(queryKey)
      return currentState?.data === undefined || currentState.dataUpdateCount === updateCountAtStart
        ? response
        : currentState.data
    },
  }
}

/**
 * Returns the server's time as of the last event. It does not advance while the control plane is
 * unreachable.
 */
export function useServerNow(): number {
  const { data } = useAnswer(system, 'overview')
  const [openedAt] = useState(Date.now)
  return data?.now ?? openedAt
}
