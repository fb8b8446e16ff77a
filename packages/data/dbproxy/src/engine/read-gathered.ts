/** Runs a gather plan: the engine or one database combines the partial rows, at once or in batches. */
import type { Sql } from '../core/compose.ts'
import { fastPathSupport } from '../core/fast-path-support.ts'
import { ambiguousTimeMarker } from '../core/local-time.ts'
import { isClippedSum } from '../core/merged-sums.ts'
import type { GatherPlan } from '../core/plan-gather.ts'
import { refuse } from '../errors.ts'
import { Combiner, type Group } from './combiner.ts'
import type { Dialect } from './dialect.ts'
import { openOn, readAll, settleAll, tooLarge, type HeldLink } from './links.ts'
import { Merger } from './merge.ts'
import type { Column, Reader } from './ports.ts'
import {
  applyWindow,
  areSupported,
  closeAll,
  openAll,
  readUnlimited,
  rowOf,
  type AnyReader,
  type ReadContext,
} from './read-shards.ts'
import { createBatchingMeter, createRowMeter, type RowMeter } from './row-meter.ts'
import { Sorter, type Row } from './sorter.ts'
import { valueRules } from './value-rules.ts'

/** The open results of the partial query. */
interface Partials {
  readonly plan: GatherPlan
  readonly readers: readonly AnyReader[]
  readonly types: readonly Column[]
  readonly names: readonly string[] | undefined
  readonly sorter: Sorter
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
  const width = engine.dialect.expose.length
  const names = plan.naming && (await readColumnNames(heldLinks[0]!, plan.naming))
  const shape = { form, hiddenCount: plan.uses.length * width, isPartial: true }
  const readers = await openAll(
    readContext,
    plan.partial(names),
    plan.combination.by === 'engine' ? shape : undefined,
  )
  const columns = readers[0]!.hiddenColumns
  const types = columns.filter((_, index) => index % width === 0)
  try {
    const convertedPlan = plan.convert?.(types)
    if (convertedPlan !== undefined) {
      await discardAll(readers)
      return await readGathered(convertedPlan, readContext)
    }
    if (!areSupported(engine, columns, plan.uses))
      return await closeAll(readers, transaction).then(() => undefined)
    const sorter = new Sorter(engine.dialect, columns, heldLinks)
    return await combinePartials({ plan, readers, types, names, sorter }, readContext)
  } catch (error) {
    await closeAll(readers)
    throw error
  }
}

async function combinePartials(
  partials: Partials,
  readContext: ReadContext,
): Promise<Reader<unknown> | undefined> {
  const { plan, readers, sorter } = partials
  const { engine, heldLinks, form, transaction } = readContext
  const { dialect, limits } = engine
  const combination = plan.combination.by === 'engine' ? plan.combination : undefined
  const createMeter = (): RowMeter =>
    createRowMeter(dialect, limits.maxMergeBytes, combination?.outputs)
  const merger = new Merger(readers, createMeter)
  const combiner = combination && new Combiner(dialect, combination, readers, sorter)
  const isBatched = canBatch(partials, readContext)
  const rows = await merger.takeAll(
    limits.maxMergeBytes,
    isBatched ? createBatchingMeter(dialect, combination?.outputs) : createMeter(),
  )
  if (rows !== undefined) {
    await closeAll(readers)
    if (hasAmbiguousLocalTime(dialect, rows) || hasClippedSum(dialect, partials, rows))
      return undefined
    const groups = await combiner?.combine(rows)
    if (groups !== undefined)
      return readGroups(partials, combiner!, async () => groups.splice(0), readContext)
    const finalSql = buildFinalSql(dialect, partials, rows, false)
    return readUnlimited(
      await openOn(heldLinks[0]!, finalSql, { form, hiddenCount: 0 }),
      transaction,
    )
  }
  if (!isBatched)
    throw tooLarge(
      'the groups or distinct values',
      'narrow the query, sort by the GROUP BY columns, add a LIMIT',
    )
  const nextBatch = async (): Promise<readonly Row[]> => {
    const batch = await merger.next(sorter, plan.groups, limits.maxMergeBytes)
    if (!hasClippedSum(dialect, partials, batch)) return batch
    throw refuse(0, 'a sum has more than 65 digits', 'cast its operand to DOUBLE')
  }
  // The first rows decide for all batches, because a database would return other column types.
  if (combiner === undefined || !(await combiner.combine(merger.bufferedRows)))
    return finishInBatches(partials, readContext, nextBatch)
  combiner.mayRank = true
  const nextGroups = async (): Promise<readonly Group[]> => {
    let groups: Group[] = []
    for (let batch = await nextBatch(); batch.length > 0; batch = await nextBatch()) {
      groups = (await combiner.combine(batch, groups))!.slice(0, plan.offset + plan.count)
      if (plan.keys.length === 0 && groups.length > 0) break
      checkLeadingSize(combiner.measure(groups, createMeter()), readContext)
    }
    return groups
  }
  return readGroups(partials, combiner, nextGroups, readContext)
}

function canBatch({ plan, types }: Partials, { engine, transaction }: ReadContext): boolean {
  const support = fastPathSupport[engine.dialect.name]
  return (
    plan.groups.length > 0 &&
    plan.groups.every(({ index }) => support.hasType(types[index]!, 'compared')) &&
    transaction?.canUseSeparateConnection !== false &&
    (plan.keys.length === 0 || plan.count < Infinity)
  )
}

function readGroups(
  { plan, readers }: Partials,
  combiner: Combiner,
  next: () => Promise<readonly Group[]>,
  { transaction }: ReadContext,
): Reader<unknown> {
  const close = (isClosedEarly: boolean): Promise<void> =>
    closeAll(readers, isClosedEarly ? transaction : undefined)
  return applyWindow(readers[0]!.head, plan, next, close, combiner.assemble)
}

function checkLeadingSize(sizeBytes: number, { engine }: ReadContext): void {
  if (sizeBytes > engine.limits.maxMergeBytes)
    throw tooLarge('the groups up to the LIMIT', 'lower the LIMIT')
}

function hasAmbiguousLocalTime({ name, expose }: Dialect, rows: readonly Row[]): boolean {
  return (
    name === 'mysql' &&
    rows.some(({ hidden }) =>
      hidden.some((cell, at) => at % expose.length === 2 && cell === ambiguousTimeMarker),
    )
  )
}

/** Whether a shard could not send all digits of a sum. */
function hasClippedSum(
  { name }: Dialect,
  { plan, sorter }: Partials,
  rows: readonly Row[],
): boolean {
  const isClipped = (row: Row, index: number): boolean => {
    const value = sorter.valueAt(row, index)
    return value !== null && isClippedSum(valueRules.mysql.numberOf(value))
  }
  return (
    name === 'mysql' &&
    plan.uses.some(
      (use, index) =>
        (use === 'summed' || use === 'averaged') && rows.some((row) => isClipped(row, index)),
    )
  )
}

function buildFinalSql(
  dialect: Dialect,
  { plan, types, names, sorter }: Partials,
  rows: readonly Row[],
  isBatch: boolean,
): Sql {
  const literals = rows.map((row) =>
    types.map((_, index) => {
      const value = sorter.valueAt(row, index)
      return value === null ? 'NULL' : dialect.literalOf(value)
    }),
  )
  return plan.finish(types, literals, isBatch, names)
}

/**
 * Runs the final aggregation in batches of fully received groups. This needs an extra connection,
 * because the other connections are still sending rows.
 */
async function finishInBatches(
  partials: Partials,
  readContext: ReadContext,
  nextBatch: () => Promise<readonly Row[]>,
): Promise<Reader<unknown>> {
  const { plan, readers } = partials
  const { engine, links, heldLinks, form, transaction } = readContext
  const { dialect, limits } = engine
  const extraLink = await links.open(heldLinks[0]!.shard, heldLinks[0]!.server)
  const close = (isClosedEarly?: boolean): Promise<void> =>
    closeAll(readers, isClosedEarly ? transaction : undefined).finally(() => links.drop(extraLink))
  const createMeter = (): RowMeter => createRowMeter(dialect, limits.maxMergeBytes)
  let finalReader: AnyReader | undefined
  const next = async (): Promise<readonly Row[]> => {
    for (let batch = await nextBatch(); batch.length > 0; batch = await nextBatch()) {
      finalReader = await extraLink.link.open(buildFinalSql(dialect, partials, batch, true), {
        form,
        hiddenCount: plan.keys.length * dialect.expose.length,
      })
      const rows = await readAll(finalReader, limits.maxMergeBytes, createMeter())
      if (rows.length > 0) return rows
    }
    return []
  }
  try {
    await links.catchUp(extraLink)
    let leadingRows = await next()
    if (plan.keys.length > 0) {
      const sorter = new Sorter(dialect, finalReader!.hiddenColumns, [extraLink])
      for (let moreRows = await next(); moreRows.length > 0; moreRows = await next()) {
        const combinedRows = [...leadingRows, ...moreRows]
        const order = combinedRows
          .map((_, at) => at)
          .toSorted(await sorter.comparerOf(combinedRows, plan.keys))
        leadingRows = order.slice(0, plan.offset + plan.count).map((at) => combinedRows[at]!)
        checkLeadingSize(createMeter()(leadingRows), readContext)
      }
    }
    const pendingBatches = leadingRows.length === 0 ? [] : [leadingRows]
    return applyWindow(
      finalReader!.head,
      plan,
      async () => pendingBatches.pop() ?? next(),
      close,
      rowOf,
    )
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

/** Reads the results to their end, so that the connections can run another statement. */
async function discardAll(readers: readonly AnyReader[]): Promise<void> {
  const reading = readers.map(async (reader) => {
    for (let isDone = false; !isDone;) isDone = (await reader.read()).length === 0
  })
  await settleAll(reading)
  await closeAll(readers)
}
