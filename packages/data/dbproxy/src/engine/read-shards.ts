/** Runs the plans of a SELECT over several shards. */
import type { Sql } from '../core/compose.ts'
import { ambiguousTimeMarker } from '../core/local-time.ts'
import { hasClippedSum } from '../core/merged-sums.ts'
import type { GatherPlan } from '../core/plan-gather.ts'
import { fastPathSupport, type TypeUse } from '../core/fast-path-support.ts'
import type { StreamPlan, Window } from '../core/select-plans.ts'
import { dbproxyError, refuse } from '../errors.ts'
import type { EngineContext } from './engine-context.ts'
import { openOn, readAll, settleAll, sizeOf, tooLarge, type HeldLink, type Links } from './links.ts'
import { exposedOf, Merger, Sorter, type Row } from './merge.ts'
import type { Column, Link, LinkReader, Reader, Summary } from './ports.ts'
import type { Transaction } from './transaction.ts'

/** The context of a running read, with the connections to its shards. */
export interface ReadContext {
  readonly engine: EngineContext
  readonly links: Links
  readonly heldLinks: readonly HeldLink[]
  readonly form: unknown
  readonly transaction: Transaction | undefined
}

type AnyReader = LinkReader<unknown, unknown>

const unlimitedWindow: Window = { offset: 0, count: Infinity }

/** @param columns the hidden columns through which the shards expose the values. */
function areSupported(
  engine: EngineContext,
  columns: readonly Column[],
  uses: readonly TypeUse[],
): boolean {
  const { name, expose } = engine.dialect
  return uses.every((use, at) => fastPathSupport[name].hasType(columns[at * expose.length]!, use))
}

function hasAmbiguousLocalTime({ hidden }: Row): boolean {
  return hidden.some((cell, at) => at % 3 === 2 && cell === ambiguousTimeMarker)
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
  )
}

/**
 * Returns undefined, and releases the connections, if the fast path does not support the type of a
 * sort key.
 */
export async function readStream(
  plan: StreamPlan,
  { engine, heldLinks, form, transaction }: ReadContext,
): Promise<Reader<unknown> | undefined> {
  const { dialect } = engine
  const readers = await openAll(heldLinks, plan.sql, {
    form,
    hiddenCount: plan.keys.length * dialect.expose.length,
  })
  const close = (isClosedEarly?: boolean): Promise<void> =>
    closeAll(readers, isClosedEarly ? transaction : undefined)
  try {
    const merger = new Merger(readers)
    const { head, hiddenColumns } = readers[0]!
    if (plan.keys.length === 0) return applyWindow(head, plan, () => merger.nextUnordered(), close)
    const uses = plan.keys.map(() => 'compared' as const)
    if (!areSupported(engine, hiddenColumns, uses)) return await close(true).then(() => undefined)
    const sorter = new Sorter(dialect, plan.keys, hiddenColumns, heldLinks[0]!.server)
    return applyWindow(head, plan, () => merger.next(sorter), close)
  } catch (error) {
    await close()
    throw error
  }
}

/**
 * Returns undefined, and releases the connections, if the fast path does not support the type or a
 * value of a partial-aggregate column.
 */
export async function readGathered(
  plan: GatherPlan,
  readContext: ReadContext,
): Promise<Reader<unknown> | undefined> {
  const { engine, heldLinks, form, transaction } = readContext
  const { dialect, limits } = engine
  const names = plan.naming && (await readColumnNames(heldLinks[0]!, plan.naming))
  const readers = await openAll(heldLinks, plan.partial, undefined)
  const columns = readers[0]!.hiddenColumns
  const types = columns.filter((_, index) => index % dialect.expose.length === 0)
  /** Returns undefined if a shard could not send all digits of a sum. */
  const buildFinalSql = (rows: readonly Row[], isBatch: boolean): Sql | undefined => {
    const literals = rows.map((row) =>
      types.map((_, index) => dialect.literalOf(exposedOf(dialect, columns, row, index))),
    )
    const isClipped =
      dialect.name === 'mysql' && literals.some((row) => hasClippedSum(row, plan.uses))
    return isClipped ? undefined : plan.finish(types, literals, isBatch, names)
  }
  try {
    const convertedPlan = plan.convert?.(types)
    if (convertedPlan !== undefined) {
      await discardAll(readers)
      return await readGathered(convertedPlan, readContext)
    }
    if (!areSupported(engine, columns, plan.uses)) {
      return await closeAll(readers, transaction).then(() => undefined)
    }
    const merger = new Merger(readers)
    // Prefer batches where possible: the extra connection that they need costs the server less than
    // a single statement with megabytes of rows.
    const canBatch =
      plan.groups.length > 0 &&
      plan.groups.every(({ index }) =>
        fastPathSupport[dialect.name].hasType(types[index]!, 'compared'),
      ) &&
      transaction?.canUseSeparateConnection !== false &&
      (plan.keys.length === 0 || plan.count < Infinity)
    const rows = await merger.takeAll(limits.maxMergeBytes / (canBatch ? 8 : 1))
    if (rows !== undefined) {
      await closeAll(readers)
      if (dialect.name === 'mysql' && rows.some(hasAmbiguousLocalTime)) return undefined
      const finalSql = buildFinalSql(rows, false)
      if (finalSql === undefined) return undefined
      const finalReader = await openOn(heldLinks[0]!, finalSql, { form, hiddenCount: 0 })
      return readUnlimited(finalReader, transaction)
    }
    if (!canBatch) {
      throw tooLarge(
        'the groups or distinct values',
        'narrow the query, sort by the GROUP BY columns, add a LIMIT',
      )
    }
    const sorter = new Sorter(dialect, plan.groups, columns, heldLinks[0]!.server)
    const nextBatch = async (): Promise<Sql | undefined> => {
      const batch = await merger.next(sorter, limits.maxMergeBytes)
      if (batch.length === 0) return undefined
      const finalSql = buildFinalSql(batch, true)
      if (finalSql !== undefined) return finalSql
      throw refuse(0, 'a sum has more than 65 digits', 'cast its operand to DOUBLE')
    }
    return await readInBatches(plan, readContext, nextBatch, readers)
  } catch (error) {
    await closeAll(readers)
    throw error
  }
}

/**
 * Runs the final aggregation in batches of fully received groups. This needs an extra connection,
 * because the other connections are still sending rows.
 */
async function readInBatches(
  plan: GatherPlan,
  { engine, links, heldLinks, form, transaction }: ReadContext,
  nextBatch: () => Promise<Sql | undefined>,
  readers: readonly AnyReader[],
): Promise<Reader<unknown>> {
  const { dialect, limits } = engine
  const extraLink = await links.open(heldLinks[0]!.shard, heldLinks[0]!.server)
  const close = (isClosedEarly?: boolean): Promise<void> =>
    closeAll(readers, isClosedEarly ? transaction : undefined).finally(() => links.drop(extraLink))
  let finalReader: AnyReader | undefined
  const next = async (): Promise<readonly Row[]> => {
    for (let sql = await nextBatch(); sql !== undefined; sql = await nextBatch()) {
      finalReader = await extraLink.link.open(sql, {
        form,
        hiddenCount: plan.keys.length * dialect.expose.length,
      })
      const rows = await readAll(finalReader, limits.maxMergeBytes)
      if (rows.length > 0) return rows
    }
    return []
  }
  try {
    await links.catchUp(extraLink)
    let leadingRows = await next()
    if (plan.keys.length > 0) {
      const sorter = new Sorter(dialect, plan.keys, finalReader!.hiddenColumns, extraLink.server)
      for (let moreRows = await next(); moreRows.length > 0; moreRows = await next()) {
        const combinedRows = [...leadingRows, ...moreRows]
        const order = combinedRows
          .map((_, at) => at)
          .toSorted(await sorter.comparerOf(combinedRows))
        leadingRows = order.slice(0, plan.offset + plan.count).map((at) => combinedRows[at]!)
        if (sizeOf(leadingRows) > limits.maxMergeBytes)
          throw tooLarge('the groups up to the LIMIT', 'lower the LIMIT')
      }
    }
    const pendingBatches = leadingRows.length === 0 ? [] : [leadingRows]
    return applyWindow(finalReader!.head, plan, async () => pendingBatches.pop() ?? next(), close)
  } catch (error) {
    await close()
    throw error
  }
}

async function readColumnNames(heldLink: HeldLink, sql: Sql): Promise<string[]> {
  const reader = await openOn(heldLink, sql, undefined)
  await readAll(reader, Infinity)
  return reader.hiddenColumns.map(({ name }) => name)
}

async function openAll(
  heldLinks: readonly HeldLink[],
  sql: Sql,
  shape: Parameters<Link['open']>[1],
): Promise<AnyReader[]> {
  const opening = heldLinks.map((heldLink) => openOn(heldLink, sql, shape))
  try {
    const readers = await settleAll(opening)
    const mismatchIndex = readers.findIndex((reader) => !hasSameColumns(reader, readers[0]!))
    if (mismatchIndex < 0) return readers
    const message = `${heldLinks[0]!.server.name} and ${heldLinks[mismatchIndex]!.server.name} return different columns; make their table definitions identical`
    throw dbproxyError('SETTEE_DBPROXY_SCHEMA_DIFFERS', message)
  } catch (error) {
    await Promise.allSettled(opening.map(async (one) => (await one).close()))
    throw error
  }
}

function hasSameColumns(one: AnyReader, other: AnyReader): boolean {
  return one.signature === other.signature
}

/**
 * @param transaction if given, the remaining rows are read and any error among them is recorded in
 *   this transaction, because the error may have ended a shard's local transaction.
 */
async function closeAll(readers: readonly AnyReader[], transaction?: Transaction): Promise<void> {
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

/** Reads the results to their end, so that the connections can run another statement. */
async function discardAll(readers: readonly AnyReader[]): Promise<void> {
  const reading = readers.map(async (reader) => {
    for (let isDone = false; !isDone;) isDone = (await reader.read()).length === 0
  })
  await settleAll(reading)
  await closeAll(readers)
}

/** Applies OFFSET and LIMIT, and releases the connections at the end. */
function applyWindow(
  head: unknown,
  { offset, count }: Window,
  next: () => Promise<readonly Row[]>,
  closeLinks: (isClosedEarly: boolean) => Promise<void>,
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
        if (windowRows.length > 0) return windowRows.map(({ row }) => row)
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
  const pendingBatches = [rows.map(({ row }) => row)]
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
