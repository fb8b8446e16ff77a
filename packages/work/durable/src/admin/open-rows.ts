/** Reads the open firings of several jobs in the order of their ids, without their histories. */
import { setImmediate as turn } from 'node:timers/promises'
import { MinHeap } from '@settee/kit/internal'
import type { Attributes } from '@settee/scheduler/internal/histories'
import { toOpenItem } from '@settee/scheduler/internal/module'
import type { Firing, Job, OpenItem, Scheduler } from '@settee/scheduler/internal/module'

/** What a list knows about an open or ended firing. Only an evicted one has no `firing`. */
export interface Row extends OpenItem {
  readonly job: Job
}

/** A page of one job, and the position in it. */
interface Source {
  readonly job: Job
  readonly items: readonly OpenItem[]
  readonly limit: number
  index: number
}

const maxPageLength = 1000

export function rowOf(firing: Firing): Row {
  return { ...toOpenItem(firing), job: firing.job }
}

/** @param expectedCount how many rows the caller probably reads. It sizes the first pages. */
export async function* scanOpen(
  { openWork }: Scheduler,
  jobs: readonly Job[],
  afterId: number,
  expectedCount: number,
  attributes?: Attributes,
): AsyncGenerator<Row> {
  const sources = new MinHeap<Source>()
  async function addPage(job: Job, after: number, wanted: number): Promise<void> {
    const limit = Math.min(wanted, maxPageLength)
    const items = await openWork.page(job, { after, limit, attributes })
    if (items.length > 0) sources.push(items[0]!.id, { job, items, limit, index: 0 })
  }
  const busyJobs = jobs.filter((job) => openWork.count(job) > 0)
  for (const job of busyJobs)
    await addPage(job, afterId, Math.ceil(expectedCount / busyJobs.length))
  for (let source = sources.pop(); source !== undefined; source = sources.pop()) {
    const { job, items, limit } = source
    const item = items[source.index++]!
    yield { ...item, job }
    if (source.index < items.length) sources.push(items[source.index]!.id, source)
    else {
      await turn()
      await addPage(job, item.id, 2 * limit)
    }
  }
}
