/** Marks the unsuccessful runs in a list that a retry or a new start has replaced. */
import type { Row } from '@settee/durable/internal/admin'
import type { Monitor } from '@settee/durable/internal/server'
import type { WorkflowView } from '../api.ts'
import { viewOf } from './views.ts'

/**
 * Returns the function that describes the rows of one page, which has the latest run of an id first.
 * It misses a later run that is archived and not on the page, because a search for each row is slow.
 */
export function createRowDescriber(monitor: Monitor): (row: Row) => WorkflowView {
  const listed = new Set<string>()
  return (row) => {
    const view = viewOf(row)
    const { workflow, id, run, status, endedAt } = view
    const isListed = listed.has(`${workflow}/${id}`)
    listed.add(`${workflow}/${id}`)
    if (endedAt === null || status === 'succeeded' || status === 'continued') return view
    const latest = monitor.scheduler.eviction.peekId(row.job.name, id) ?? run
    return isListed || latest !== run ? { ...view, hasLaterRun: true } : view
  }
}
