/** Runs the parts of a write in shard order, so that two concurrent writes cannot deadlock. */
import type { KeyCheck, WritePart } from '../core/write-plan.ts'
import { dbproxyError, refuse } from '../errors.ts'
import type { WrittenPart } from './claim-keys.ts'
import type { EngineContext } from './engine-context.ts'
import { openOn, runQuery, readAll, sizeOf, type HeldLink } from './links.ts'
import type { Row } from './sorter.ts'
import type { Reader, Summary } from './ports.ts'
import { completedReader } from './read-shards.ts'

export interface WriteContext {
  readonly engine: EngineContext
  readonly form: unknown
  /** Each shard runs the same statement, and the client gets the result of the first shard. */
  readonly isBroadcast: boolean
  /**
   * Set for MySQL if the transaction continues after a failed statement. If a part fails, all parts
   * are then rolled back to a savepoint, and this callback is called if that rollback fails.
   */
  readonly onUndoFailed: (() => void) | undefined
  /** MySQL: each part gets the time of the first shard, for its calls, defaults and triggers. */
  readonly sharesTime?: boolean
  /** Returns undefined to keep the servers' insert id. */
  readonly insertIdOf?: (summary: Summary) => Promise<string | undefined>
  readonly check?: KeyCheck | undefined
  /** Runs after all parts. If it fails, the statement fails. */
  readonly verify?: ((parts: readonly WrittenPart[]) => Promise<void>) | undefined
  acquire(shard: number): Promise<HeldLink>
}

interface ShardResult {
  readonly head: unknown
  readonly rows: readonly Row[]
  readonly summary: Summary
}

export async function writeShards(
  parts: readonly WritePart[],
  writeContext: WriteContext,
): Promise<Reader<unknown>> {
  const { engine, isBroadcast, onUndoFailed, verify } = writeContext
  const writtenParts: WrittenPart[] = []
  const results: ShardResult[] = []
  const linksWithSavepoint: HeldLink[] = []
  // Skip the size limit for a single part, because the write may already be committed when its rows
  // arrive.
  let remainingBytes = parts.length === 1 ? Infinity : engine.limits.maxMergeBytes
  const maySavepoint = parts.length > 1 || parts[0]!.maxCount !== undefined || verify !== undefined
  let time: string | undefined
  try {
    for (const part of parts) {
      const heldLink = await writeContext.acquire(part.shard)
      if (onUndoFailed !== undefined && maySavepoint) {
        await runQuery(heldLink, 'SAVEPOINT settee_statement')
        linksWithSavepoint.push(heldLink)
      }
      if (writeContext.sharesTime === true) time ??= await readTimestamp(heldLink)
      const { addresses, ...result } = await withTimestamp(heldLink, time, () =>
        runPart(heldLink, part, writeContext, remainingBytes),
      )
      const { count } = result.summary
      if (!isBroadcast) remainingBytes -= sizeOf(result.rows)
      results.push(result)
      writtenParts.push({ part, heldLink, count: count ?? 0, addresses })
      if (!isBroadcast || count === results[0]!.summary.count) continue
      const message = `the statement changes ${count} rows on ${heldLink.server.name}, but ${results[0]!.summary.count} on the first shard; make the copies of the table identical`
      throw dbproxyError('SETTEE_DBPROXY_SCHEMA_DIFFERS', message)
    }
    await verify?.(writtenParts)
  } catch (error) {
    for (const heldLink of linksWithSavepoint)
      await runQuery(heldLink, 'ROLLBACK TO SAVEPOINT settee_statement').catch(onUndoFailed)
    throw error
  }
  return mergeResults(isBroadcast ? results.slice(0, 1) : results, parts, writeContext)
}

async function runPart(
  heldLink: HeldLink,
  { sql, maxCount = Infinity }: WritePart,
  { engine, form, check }: WriteContext,
  maxBytes: number,
): Promise<ShardResult & Pick<WrittenPart, 'addresses'>> {
  const hasAddresses = check !== undefined && engine.dialect.name === 'postgres'
  const isHidden = hasAddresses && check.hasReturning !== true
  const shape = isHidden ? undefined : { form, hiddenCount: hasAddresses ? 2 : 0 }
  const reader = await openOn(heldLink, sql, shape)
  const rows = await readAll(reader, maxBytes)
  const { head, summary } = reader
  if ((summary.count ?? 0) > maxCount) {
    const reason = 'the statement matches rows that appeared after its new keys were checked'
    throw refuse(0, reason, 'run the statement again')
  }
  const addresses = hasAddresses ? rows.map(({ hidden }) => hidden) : []
  return isHidden
    ? { head: undefined, rows: [], summary, addresses }
    : { head, rows, summary, addresses }
}

async function mergeResults(
  countedResults: readonly ShardResult[],
  parts: readonly WritePart[],
  writeContext: WriteContext,
): Promise<Reader<unknown>> {
  const rowIndexes = parts.slice(0, countedResults.length).flatMap(({ rows = [] }) => rows)
  const rows = countedResults.flatMap((result) => result.rows)
  // ORMs match the rows of RETURNING to their inserted rows by position.
  const orderedRows = [...rows]
  if (rowIndexes.length === rows.length)
    for (const [at, rowIndex] of rowIndexes.entries()) orderedRows[rowIndex] = rows[at]!
  const summary = countedResults.map((result) => result.summary).reduce(addSummaries)
  const lastPartIndex = parts.findIndex((part) => part.rows?.includes(rowIndexes.length - 1))
  const insertId =
    (await writeContext.insertIdOf?.(summary)) ?? countedResults[lastPartIndex]?.summary.insertId
  return completedReader(
    { ...summary, ...(insertId !== undefined && { insertId }) },
    countedResults[0]!.head,
    orderedRows,
  )
}

async function readTimestamp(heldLink: HeldLink): Promise<string> {
  return (
    await runQuery(heldLink, 'SELECT CAST(CAST(@@timestamp AS DECIMAL(16, 6)) AS CHAR)')
  )[0]![0]!
}

async function withTimestamp<Result>(
  heldLink: HeldLink,
  time: string | undefined,
  run: () => Promise<Result>,
): Promise<Result> {
  if (time === undefined) return run()
  await runQuery(heldLink, `SET timestamp = ${time}`)
  try {
    return await run()
  } finally {
    // A connection with a frozen timestamp must not be used again.
    await runQuery(heldLink, 'SET timestamp = DEFAULT').catch(() => heldLink.link.close(false))
  }
}

function addSummaries(total: Summary, addend: Summary): Summary {
  const addendNumbers = addend.info?.match(/\d+/g) ?? []
  const info = total.info?.replaceAll(/\d+/g, (digits) =>
    String(Number(digits) + Number(addendNumbers.shift() ?? 0)),
  )
  // An INSERT of one row has no `info`. If either summary lacks it, the summed counts would be too
  // small, so `info` is left empty.
  const haveBothInfo = Boolean(total.info) && Boolean(addend.info)
  return {
    ...total,
    ...((total.insertId ?? '0') === '0' && addend.insertId && { insertId: addend.insertId }),
    count: total.count === undefined ? undefined : total.count + (addend.count ?? 0),
    warningCount: (total.warningCount ?? 0) + (addend.warningCount ?? 0),
    info: haveBothInfo ? info! : '',
  }
}
