/** The transaction that changes archives. It locks their heads first, and stores them last. */
import type { ArchiveDatabase, Query } from './database.ts'
import { selectHeads, updateHeads, type ArchiveKey } from './head-rows.ts'
import { decodeHead, type Head } from './head.ts'
import { Inserts } from './insert-batch.ts'

export interface HeadOwner {
  readonly database: ArchiveDatabase
  readonly key: ArchiveKey
  /** As it was last read or written. */
  head: Head
}

/** May change `head`. Rows that it leaves in `inserts` are sent before the commit. */
export type Work<Result> = (query: Query, head: Head, inserts: Inserts) => Promise<Result>

export interface Change {
  readonly owner: HeadOwner
  readonly work: Work<unknown>
}

/**
 * @param changes of different archives in the same database.
 * @returns the changes that were made: those whose head `lock` has found.
 */
export async function changeHeads(changes: readonly Change[], lock: string): Promise<Change[]> {
  const { database } = changes[0]!.owner
  const keys = changes.map(({ owner }) => owner.key)
  const made = new Map<Change, Head>()
  const run = async (query: Query): Promise<void> => {
    const texts = await selectHeads(query, keys, lock)
    const inserts = new Inserts(database.dialect)
    const changed: { key: ArchiveKey; text: string }[] = []
    for (const [i, change] of changes.entries()) {
      const before = texts[i]
      if (before === undefined) continue
      const head = decodeHead(before)
      await change.work(query, head, inserts)
      made.set(change, head)
      const text = JSON.stringify(head)
      if (text !== before) changed.push({ key: change.owner.key, text })
    }
    await inserts.send(query)
    await updateHeads(query, changed)
  }
  const partitions = changes.map(({ owner }) => owner.database.tables)
  await database.transaction(run, partitions)
  for (const [{ owner }, head] of made) owner.head = head
  return [...made.keys()]
}
