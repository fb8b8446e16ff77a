/** Opens and closes the results of several shards, and runs a stream plan. */
import type { Sql } from '../core/compose.ts'
import { fastPathSupport, type TypeUse } from '../core/fast-path-support.ts'
import type { StreamPlan, Window } from '../core/select-plans.ts'
import { dbproxyError } from '../errors.ts'
import type { EngineContext } from './engine-context.ts'
import { settleAll, type HeldLink, type Links } from './links.ts'
import { Merger } from './merge.ts'
import { Sorter, type Row } from './sorter.ts'
import type { Column, Link, LinkReader, Reader, Summary } from './ports.ts'
import type { Transaction } from './transaction.ts'

/** The context of a running read, with the connections to its shards. */
export interface ReadContext {
  readonly engine: EngineContext
  readonly links: Links
  readonly heldLinks: readonly HeldLink[]
  readonly form: unknown
  readonly transaction: Transaction | undefined
  readonly open: OpenTogether
}

/** Opens statements on several shards, so that they read one snapshot. After an error, none is open. */
export type OpenTogether = (
  requests: readonly {
    readonly heldLink: HeldLink
    readonly sql: Sql
    readonly shape: Parameters<Link['open']>[1]
  }[],
) => Promise<AnyReader[]>

export type AnyReader = LinkReader<unknown, unknown>

const unlimitedWindow: Window = { offset: 0, count: Infinity }

/** @param columns the hidden columns through which the shards expose the values. */
export function areSupported(
  engine: EngineContext,
  columns: readonly Column[],
  uses: readonly TypeUse[],
): boolean {
  const { name, expose } = engine.dialect
  return uses.every((use, at) => fastPathSupport[name].hasType(columns[at * expose.length]!, use))
}

/** Returns all rows of one connection's result. */
export function readUnlimited(
  finalReader: AnyReader,
  transaction: Transaction | undefined,
): Reader<unknown> {
  return applyWindow(
    finalReader.head,
    unlimitedWindow,
    () => finalReader.read(),
    (isClosedEarly) => closeAll([finalReader], isClosedEarly ? transaction : undefined),
    rowOf,
  )
}

/**
 * Returns undefined, and releases the connections, if the fast path does not support the type of a
 * sort key.
 */
export async function readStream(
  plan: StreamPlan,
  readContext: ReadContext,
): Promise<Reader<unknown> | undefined> {
  const { engine, heldLinks, form, transaction } = readContext
  const { dialect } = engine
  const readers = await openAll(readContext, plan.sql, {
    form,
    hiddenCount: plan.keys.length * dialect.expose.length,
  })
  const close = (isClosedEarly?: boolean): Promise<void> =>
    closeAll(readers, isClosedEarly ? transaction : undefined)
  try {
    const merger = new Merger(readers)
    const { head, hiddenColumns } = readers[0]!
    if (plan.keys.length === 0)
      return applyWindow(head, plan, () => merger.nextUnordered(), close, rowOf)
    const uses = plan.keys.map(() => 'compared' as const)
    if (!areSupported(engine, hiddenColumns, uses)) return await close(true).then(() => undefined)
    const sorter = new Sorter(dialect, hiddenColumns, heldLinks)
    return applyWindow(head, plan, () => merger.next(sorter, plan.keys), close, rowOf)
  } catch (error) {
    await close()
    throw error
  }
}

export async function openAll(
  { heldLinks, open }: ReadContext,
  sql: Sql,
  shape: Parameters<Link['open']>[1],
): Promise<AnyReader[]> {
  const readers = await open(heldLinks.map((heldLink) => ({ heldLink, sql, shape })))
  const mismatchIndex = readers.findIndex((reader) => !hasSameColumns(reader, readers[0]!))
  if (mismatchIndex < 0) return readers
  await closeAll(readers)
  const message = `${heldLinks[0]!.server.name} and ${heldLinks[mismatchIndex]!.server.name} return different columns; run it again if a schema change is in progress, or else make their table definitions identical`
  throw dbproxyError('SETTEE_DBPROXY_SCHEMA_DIFFERS', message)
}

/** Waits for all readers. If one fails, closes the others. */
export function settleReaders(opening: readonly Promise<AnyReader>[]): Promise<AnyReader[]> {
  return settleAll(opening).catch(async (error: unknown) => {
    await Promise.allSettled(opening.map(async (one) => (await one).close()))
    throw error
  })
}

function hasSameColumns(one: AnyReader, other: AnyReader): boolean {
  return one.signature === other.signature
}

/**
 * @param transaction if given, the remaining rows are read and any error among them is recorded in
 *   this transaction, because the error may have ended a shard's local transaction.
 */
export async function closeAll(
  readers: readonly AnyReader[],
  transaction?: Transaction,
): Promise<void> {
  const closing = readers.map(async (reader) => {
    try {
      for (let isDone = transaction === undefined; !isDone;)
        isDone = (await reader.read()).length === 0
    } catch (error) {
      transaction!.unreportedError ??= error
    }
    await reader.close()
  })
  await Promise.all(closing)
}

export function rowOf({ row }: Row): unknown {
  return row
}

/** Applies OFFSET and LIMIT, and releases the connections at the end. */
export function applyWindow<Item>(
  head: unknown,
  { offset, count }: Window,
  next: () => Promise<readonly Item[]>,
  closeLinks: (isClosedEarly: boolean) => Promise<void>,
  toRow: (item: Item) => unknown,
): Reader<unknown> {
  let seenCount = 0
  let closing: Promise<void> | undefined
  let hasFailed = false
  const close = (): Promise<void> => (closing ??= closeLinks(!hasFailed))
  return {
    head,
    close,
    get summary(): Summary {
      return { command: 'SELECT', count: Math.min(count, Math.max(0, seenCount - offset)) }
    },
    async read() {
      while (closing === undefined && seenCount < offset + count) {
        hasFailed = true
        const rows = await next()
        hasFailed = false
        if (rows.length === 0) break
        const windowRows = rows.slice(Math.max(0, offset - seenCount), offset + count - seenCount)
        seenCount += rows.length
        if (windowRows.length > 0) return windowRows.map(toRow)
      }
      await close()
      return []
    },
  }
}

/** Wraps a result that is already complete in a reader. */
export function completedReader(
  summary: Summary,
  head?: unknown,
  rows: readonly Row[] = [],
): Reader<unknown> {
  const pendingBatches = [rows.map(rowOf)]
  return { head, summary, read: async () => pendingBatches.pop() ?? [], close: async () => {} }
}

/** A connection's result whose rows have all been read. */
export function bufferedReader(
  result: Pick<AnyReader, 'summary'> & Partial<AnyReader>,
  rows: readonly Row[],
): AnyReader {
  const { summary, head, hiddenColumns = [], signature = '' } = result
  const pendingBatches = [rows]
  const read = async (): Promise<readonly Row[]> => pendingBatches.pop() ?? []
  return { summary, head, hiddenColumns, signature, read, close: async () => {} }
}
