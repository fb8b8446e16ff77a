/** What somebody still waits for. Retention never removes it, so its limits hold producers back. */
import { entryBytes, weightOf } from './entry.ts'
import { entryAt, type Page, type Topic } from './topic.ts'

/** What the groups of a topic have not finished, and what is delayed or half; rather too much. */
export function backlogBytesOf(topic: Topic, firstSegment: number): number {
  let sum = topic.heldBytes
  for (const { leases } of topic.subscriptions.values()) {
    sum += leases.sizeBytes + leases.size * entryBytes
  }
  const cursor = topic.slowestCursor
  for (let page = topic.pageFrom(cursor); page; page = topic.pageFrom(topic.endOf(page))) {
    sum += page.weightBytes
    if (page.entries === undefined) continue
    if (page.offset >= cursor && page.oldestSegment >= firstSegment) continue
    for (let offset = page.offset; offset < topic.endOf(page); offset++) {
      const entry = entryAt(page, offset)
      if (offset < cursor || entry.segment < firstSegment) sum -= weightOf(entry)
    }
  }
  return sum
}

/** The offsets on `page` that a group has not finished. */
export function neededOffsets(topic: Topic, page: Page): number[] {
  const cursor = topic.slowestCursor
  const busy = [...topic.subscriptions.values()].filter(({ leases }) => leases.size > 0)
  const offsets: number[] = []
  for (let offset = page.offset; offset < topic.endOf(page); offset++) {
    if (offset >= cursor || busy.some((one) => one.taskAt(offset))) offsets.push(offset)
  }
  return offsets
}
