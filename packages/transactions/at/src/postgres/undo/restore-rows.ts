/**
 * Brings the rows of a step into their target states. The server checks a unique index for each
 * row, so the order can matter. These methods are tried in turn, and each result is verified:
 *
 * ```
 * one statement ─► the updates one by one, as for shifted values ─► delete and insert, as for swapped values
 * ```
 */
import { sqlState } from '@settee/drivers/internal/postgres'
import { savepointSql } from '../internal-query.ts'
import { withoutForeignCascades, cascadingKeysOf } from './constraints.ts'
import {
  completeCells,
  isPermanentFailure,
  RestoreError,
  rowIdOf,
  storedCells,
  type Attempt,
  type RowWrite,
} from './context.ts'
import { findCurrentRows } from './current-rows.ts'
import { skippedReason, verifyRows } from './verify-rows.ts'
import { eventOf, firingTriggers, writeRows, writtenColumns } from './write-rows.ts'

/** @throws RestoreError, and errors of the server. */
export async function restoreRows(attempt: Attempt, allWrites: readonly RowWrite[]): Promise<void> {
  const writes = joinByKey(allWrites).filter((one) => !one.to || writtenColumns(one).length > 0)
  if (writes.length === 0) return
  await withoutForeignCascades(attempt, writes, async () => {
    if (writes.some((write) => dependsOnOrder(write, writes.length))) {
      return tryMethods(attempt, writes)
    }
    await writeAll(attempt, writes)
    const mayCascade =
      writes.some(({ to }) => to) && writes.some((write) => cascadingKeysOf(write).length > 0)
    const hasTriggers = writes.some(({ table }) => firingTriggers(attempt, table).length > 0)
    if (mayCascade || hasTriggers) await verifyRows(attempt, writes)
  })
}

/** Turns a delete and an insert of the same key into an update, which starts no cascade. */
function joinByKey(writes: readonly RowWrite[]): readonly RowWrite[] {
  const deletions = new Map<string, RowWrite>()
  for (const write of writes) {
    if (!write.to && write.key.length > 0) deletions.set(rowIdOf(write, write.from!), write)
  }
  const joined = new Set<RowWrite>()
  const result = writes.map((write) => {
    const deletion = write.from ? undefined : deletions.get(rowIdOf(write, write.to!))
    if (deletion === undefined) return write
    joined.add(deletion)
    const to = storedCells(write.table, completeCells(write.to!, deletion.from))
    return { ...write, from: deletion.from, to }
  })
  return result.filter((write) => !joined.has(write))
}

function dependsOnOrder(write: RowWrite, writeCount: number): boolean {
  if (eventOf(write) !== 'UPDATE') return false
  const { table, key } = write
  const written = writtenColumns(write)
  if (written.some((i) => table.columns[i]!.isAlwaysIdentity)) return true
  const unique = table.valueKeys.flatMap(({ kind, columns }) => (kind === 'unique' ? columns : []))
  const mayChange = (i: number): boolean => written.includes(i) || table.columns[i]!.isGenerated
  return writeCount > 1 && [...key, ...unique].some(mayChange)
}

const methodSavepoint = savepointSql('method')
const rowSavepoint = savepointSql('row')

async function tryMethods(attempt: Attempt, writes: readonly RowWrite[]): Promise<void> {
  const { client } = attempt
  let firstError: unknown
  await client.query({ text: methodSavepoint.begin })
  for (const method of [writeAll, writeOneByOne, deleteAndInsert]) {
    try {
      await method(attempt, writes)
      await verifyRows(attempt, writes)
      await client.query({ text: methodSavepoint.release })
      return
    } catch (error) {
      if (!(error instanceof RestoreError) && !isPermanentFailure(error)) throw error
      firstError ??= error
      await client.query({ text: methodSavepoint.rewind })
    }
  }
  throw firstError
}

async function writeAll(attempt: Attempt, writes: readonly RowWrite[]): Promise<void> {
  if ((await writeRows(attempt, writes)) !== writes.length) throw new RestoreError(skippedReason)
}

/** Starts with the reverse of the statement's order, and postpones what a constraint rejects. */
async function writeOneByOne(attempt: Attempt, writes: readonly RowWrite[]): Promise<void> {
  const { UPDATE: updates = [], DELETE = [], INSERT = [] } = Object.groupBy(writes, eventOf)
  let pending: (readonly RowWrite[])[] = []
  for (const group of Map.groupBy(updates, ({ table }) => table.oid).values()) {
    if (await haveKeysReturned(attempt, group)) continue
    const singleWrites = group.toReversed().map((write) => [write])
    pending = pending.concat(await writeWhilePossible(attempt, singleWrites))
  }
  pending = await writeWhilePossible(attempt, [DELETE, INSERT, ...pending])
  await writeAll(attempt, pending.flat())
}

/** Whether the cascade of a restored parent has already moved the rows to their earlier keys. */
async function haveKeysReturned(attempt: Attempt, updates: readonly RowWrite[]): Promise<boolean> {
  const moved = updates.filter((one) => rowIdOf(one, one.from!) !== rowIdOf(one, one.to!))
  if (moved.length === 0 || moved[0]!.key.length === 0) return false
  const current = await findCurrentRows(attempt.client, moved, ({ to }) => to)
  return moved.every((one) => rowIdOf(one, current.get(one) ?? []) === rowIdOf(one, one.to!))
}

/** @returns the batches that constraints still reject. */
async function writeWhilePossible(
  attempt: Attempt,
  batches: (readonly RowWrite[])[],
): Promise<(readonly RowWrite[])[]> {
  const { client } = attempt
  const rejected: (readonly RowWrite[])[] = []
  for (const batch of batches.filter(({ length }) => length > 0)) {
    await client.query({ text: rowSavepoint.begin })
    try {
      // A cascade may have made the write already. Only rows with a key can be verified later.
      await (batch.every(({ key }) => key.length > 0) ? writeRows : writeAll)(attempt, batch)
      await client.query({ text: rowSavepoint.release })
    } catch (error) {
      if (!sqlState(error)?.startsWith('23')) throw error
      await client.query({ text: rowSavepoint.cancel })
      rejected.push(batch)
    }
  }
  if (rejected.length === batches.length) return rejected
  return writeWhilePossible(attempt, rejected.toReversed())
}

function deleteAndInsert(attempt: Attempt, writes: readonly RowWrite[]): Promise<void> {
  const split = writes.flatMap((write) => {
    const deletion = { ...write, to: undefined }
    const isSafe = attempt.mode === 'replica' || cascadingKeysOf(deletion).length === 0
    const isSplit = isSafe && dependsOnOrder(write, writes.length)
    return isSplit ? [deletion, { ...write, from: undefined }] : [write]
  })
  return writeAll(attempt, split)
}
