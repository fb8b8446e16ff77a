/**
 * Runs the lookups of a write plan and generates its ids, until the statements for the shards are
 * known.
 */
import { isSetteeError } from '@settee/kit/internal'
import type { LookupResult, IdsStep, Lookup, WritePlan, Writes } from '../core/write-plan.ts'
import { openOn, runQuery, readAll, settleAll, tooLarge, type HeldLink } from './links.ts'
import type { Summary } from './ports.ts'
import type { SessionContext } from './session-context.ts'

/** The ids that the engine has generated for one column of an INSERT. */
export interface GeneratedIds {
  readonly table: string
  readonly column: string
  readonly ids: readonly string[]
  readonly step: IdsStep
}

export interface PreparedWrite {
  readonly writes: Writes
  readonly generated: GeneratedIds | undefined
  readonly usesLastId: boolean
}

/** Begins a transaction if a lookup locks rows. The caller must end that transaction. */
export async function prepareWrite(
  session: SessionContext,
  initialPlan: WritePlan,
): Promise<PreparedWrite> {
  const { ids } = session.engine
  let generated: GeneratedIds | undefined
  let usesLastId = false
  let plan = initialPlan
  while (plan.kind !== 'write') {
    if (plan.kind === 'lookup') {
      plan = plan.next(await lookUp(session, plan))
      continue
    }
    const step = plan
    const allocations = step.demands.map(
      async ({ kind, table, column, rows, explicitIds, isUpperBound }) => {
        if (explicitIds.length > 0)
          await ids.exclude(table, column, explicitIds, isUpperBound === true)
        return rows.length === 0 ? [] : ids.take(kind, table, column, rows.length)
      },
    )
    const allocatedIds = await Promise.all(allocations)
    const at = step.demands.findIndex(({ kind, rows }) => kind !== 'uuidv7' && rows.length > 0)
    if (at >= 0) generated = { ...step.demands[at]!, ids: allocatedIds[at]!, step }
    usesLastId = step.usesLastId
    plan = step.fill(allocatedIds)
  }
  return { writes: plan, generated, usesLastId }
}

async function lookUp(
  session: SessionContext,
  { queries, locks }: Lookup,
): Promise<LookupResult[]> {
  if (locks && session.transaction === undefined) session.begin({})
  // Outside of a transaction, a lookup is not marked as a plain read, because it could then go to a
  // replica.
  const isPlainRead = !locks && session.transaction !== undefined
  const traits = { isWrite: false, isPlainRead, reads: locks ? 'locked rows' : undefined } as const
  const results: LookupResult[] = []
  const queryShard = async (heldLink: HeldLink): Promise<void> => {
    for (const [at, { shard, sql }] of queries.entries()) {
      if (shard !== heldLink.shard) continue
      const reader = await openOn(heldLink, sql, undefined)
      const rows = await readAll(reader, session.engine.limits.maxMergeBytes).catch(
        (error: unknown) => {
          if (!isSetteeError(error, 'SETTEE_DBPROXY_TOO_LARGE')) throw error
          throw tooLarge('the rows whose new keys must be checked', 'change fewer rows at a time')
        },
      )
      results[at] = rows.map(({ hidden }) => hidden)
    }
  }
  const unlockedLinks: HeldLink[] = []
  for (const shard of new Set(queries.map((query) => query.shard))) {
    const heldLink = await session.acquire(shard, traits)
    // Locks are taken in the order of the shards, so that two such statements cannot deadlock.
    if (locks) await queryShard(heldLink)
    else unlockedLinks.push(heldLink)
  }
  await settleAll(unlockedLinks.map(queryShard))
  return results
}

/**
 * MySQL: returns the first generated id that was actually stored, as AUTO_INCREMENT would report
 * it.
 */
export async function firstStoredId(
  session: SessionContext,
  { table, column, ids, step }: GeneratedIds,
  writtenLinks: readonly HeldLink[],
  summary: Summary,
): Promise<string | undefined> {
  if (!step.mayConflict) return ids[0]
  if (ids.length === 1 && summary.insertId === ids[0]) return ids[0]
  // A server sends `info` only for a statement with several rows.
  if (writtenLinks.length === 1 && !summary.info) return undefined
  const { quote } = session.engine.dialect
  const sql = `SELECT MIN(${quote(column)}) FROM ${quote(table)} WHERE ${quote(column)} BETWEEN ${ids[0]} AND ${ids.at(-1)}`
  const storedIds = (await settleAll(writtenLinks.map((heldLink) => runQuery(heldLink, sql)))).flat(
    2,
  )
  session.lastLink = undefined
  return ids.find((id) => storedIds.includes(id))
}
