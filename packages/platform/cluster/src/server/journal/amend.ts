/** Adds records to the journal of a stopped cluster, as a leader whose term is one transaction. */
import { randomUUID } from 'node:crypto'
import type { LeaseView, Position } from '../../core/engine.ts'
import { nextBatch, outdated } from '../../core/reading.ts'
import { beginBatch, encodeRecord, openTerm } from '../../protocol/batch.ts'
import type { SqlEngine } from '../engine/sql-engine.ts'

/**
 * @param writeMore runs last in the same transaction.
 * @returns false, without any change, if a node has led or written since `lease` was read.
 */
export async function amendJournal(
  engine: SqlEngine,
  lease: LeaseView,
  { stream, records }: { readonly stream: string; readonly records: readonly Uint8Array[] },
  writeMore: () => Promise<void>,
): Promise<boolean> {
  const [id, conflict] = [randomUUID(), outdated('a node has used the journal')]
  const write = async (): Promise<void> => {
    if (!(await engine.claim(lease, id, ''))) throw conflict
    const fence = await engine.readLease(lease.last)
    if (fence.last !== lease.last) throw conflict
    let position: Position = { number: fence.last, sum: fence.sum! }
    for (const record of records) {
      const writer = beginBatch()
      if (position.number === fence.last) openTerm(writer, id)
      encodeRecord(writer, stream, record)
      const batch = nextBatch(position, writer.bytes())
      if (!(await engine.append(fence, batch))) throw conflict
      position = batch
    }
    await engine.resign(fence)
    await writeMore()
  }
  return engine.atomically(write).then(
    () => true,
    (error: unknown) => (error === conflict ? false : Promise.reject(error)),
  )
}
