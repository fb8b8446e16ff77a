/** The pages of a list that the API cuts by `skip` and `limit`. */
import { usePages } from '@settee/console/internal/web'
import type { ReactNode } from 'react'

/** @param listKey names the list and its filter. The first page is shown whenever it changes. */
export function useSkip(
  limit: number,
  listKey = '',
): {
  /** The fields of the request. */
  readonly page: { readonly limit: number; readonly skip: number | undefined }
  readonly pager: (count: number) => ReactNode
} {
  const { cursor: skip, pager } = usePages<number>(listKey)
  const end = (skip ?? 0) + limit
  return {
    page: { limit, skip },
    pager: (count) => pager(count > end ? end : undefined, count <= (skip ?? 0)),
  }
}
