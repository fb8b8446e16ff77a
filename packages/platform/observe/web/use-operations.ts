/** Loads the statistics of operations page by page, those with the most total time first. */
import { useAnswer, usePages } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { observe } from './api.ts'

const limit = 500

export function useOperations(filter: { readonly service?: string; readonly minutes: number }): {
  readonly query: ReturnType<typeof useAnswer<typeof observe.contract.methods, 'operations'>>
  readonly pager: ReactNode
} {
  const { cursor: skip, pager } = usePages<number>(JSON.stringify(filter))
  const query = useAnswer(observe, 'operations', { ...filter, limit, skip }, true)
  return { query, pager: pager(query.data?.length === limit ? (skip ?? 0) + limit : undefined) }
}
