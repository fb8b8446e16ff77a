/** What pages ask and change: live answers of the API, typed by its contracts. */
import { systemApi } from '@settee/boot/api'
import type { Methods } from '@settee/kit/contract'
import {
  keepPreviousData,
  QueryClient,
  useMutation,
  useQuery,
  type QueryFunctionContext,
  type UseMutationResult,
  type UseQueryResult,
} from '@tanstack/react-query'
import { useState } from 'react'
import type { Fields } from '../address.ts'
import {
  addressOf,
  ApiError,
  ask,
  change,
  type AnswerOf,
  type Api,
  type Question,
  type Reason,
} from './api.ts'

export const system = { module: 'system', contract: systemApi } as const

/** How long the answers of a page are kept after it was left, in ms. */
const keptMs = 60 * 60_000

export function createQueryClient(): QueryClient {
  return new QueryClient({
    defaultOptions: {
      queries: {
        // The stream says when something changed, so nothing is stale by age alone.
        staleTime: Infinity,
        gcTime: keptMs,
        refetchOnWindowFocus: false,
        // What was left is followed by no stream.
        refetchOnMount: 'always',
        // A control plane on loopback is there without any network.
        networkMode: 'always',
        // The stream reconnects with backoff and then refreshes all; a refusal stays a refusal.
        retry: (failures, error) => !(error instanceof ApiError) && failures < 2,
      },
    },
  })
}

/**
 * The answer of a GET, kept up to date for as long as it is shown.
 *
 * ```ts
 * const query = useAnswer(tx, 'transaction', { xid })
 * ```
 *
 * @param keepsLast lets the last answer stand in while another loads, for lists that would jump;
 *     `isPlaceholderData` says so.
 */
export function useAnswer<Offered extends Methods, Name extends keyof Offered & string>(
  api: Api<Offered>,
  name: Name,
  request?: Question<Offered[Name]>,
  keepsLast = false,
): UseQueryResult<AnswerOf<Offered[Name]>> {
  return useQuery({
    ...answerAt<AnswerOf<Offered[Name]>>(addressOf(api, name, request)),
    ...(keepsLast && { placeholderData: keepPreviousData }),
  })
}

/**
 * For `useQueries`, which asks for a number of things that only the page knows. An answer that an
 * event has overtaken on its way is older than that, and is dropped.
 */
export function answerAt<Answer>(address: string) {
  const queryKey = [address] as const
  return {
    queryKey,
    queryFn: async ({ client, signal }: QueryFunctionContext): Promise<Answer> => {
      const countBefore = client.getQueryState(queryKey)?.dataUpdateCount
      const answer = (await ask(address, signal)) as Answer
      const now = client.getQueryState<Answer>(queryKey)
      return now?.data === undefined || now.dataUpdateCount === countBefore ? answer : now.data
    },
  }
}

/** The server's clock as of the last event; it stands still while the control plane is away. */
export function useServerNow(): number {
  const { data } = useAnswer(system, 'overview')
  const [openedAt] = useState(Date.now)
  return data?.now ?? openedAt
}

/**
 * Changes something by hand: `useChange(tx, 'repairBranch', { xid, branchId, choice })`. Of several
 * requests each is tried, also when another is refused.
 */
export function useChange(
  api: Api,
  name: string,
  requests: Fields | readonly Fields[],
): UseMutationResult<unknown, Error, Reason> {
  return useMutation({
    async mutationFn(reason: Reason) {
      const errors: unknown[] = []
      let answer: unknown
      for (const request of [requests].flat()) {
        answer = await change(api, name, request, reason).catch((error: unknown) =>
          errors.push(error),
        )
      }
      if (errors.length > 0) throw errors[0]
      return answer
    },
  })
}
