/**
 * A write outside of global transactions that waits for global locks (../outside-writes.ts).
 *
 * ```
 * BEGIN or SAVEPOINT ─► the statement ─► are its rows free? ─ yes ─► COMMIT or RELEASE
 *        ▲                                       │ no
 *        └──────── wait ◄── ROLLBACK [TO] ◄──────┘
 * ```
 *
 * Both kinds of rollback release the statement's row locks, so the holder can roll back meanwhile.
 */
import { randomUUID } from 'node:crypto'
import { memoize, outsideXid, type Outcome } from '@settee/drivers/internal'
import {
  sqlState,
  type Handled,
  type PgClient,
  type PgQuery,
  type PgResult,
} from '@settee/drivers/internal/postgres'
import { retryOnConflict } from '../global-lock.ts'
import type { LockableRecords } from '../lock-keys.ts'
import { CheckedRows, findHeldRows, isSetteeTable, isRefusal } from '../outside-writes.ts'
import { failByConflict, noteCommit } from '../retry-on-lock-conflict.ts'
import { Effect } from './catalog/routine-source.ts'
import type { Table } from './catalog/table.ts'
import type { AtEnvironment } from './environment.ts'
import { loadEngine } from './load-engine.ts'
import { deferredTriggersPlan, invalidateTables } from './local-branch.ts'
import {
  isChangePlan,
  isTransactionPlan,
  referenceOf,
  relationsOf,
  type Plan,
  type SinglePlan,
} from './plan.ts'
import type { Change } from './record/change.ts'
import type { Recording } from './record/recording.ts'
import { isAltered } from './record/refusals.ts'

interface Statement extends Pick<Recording, 'query' | 'send'> {
  readonly plan: SinglePlan
}

/** Plans a statement. A statement that cannot be analysed runs unchanged, with a warning. */
export async function planOutside(
  environment: AtEnvironment,
  session: PgClient,
  text: string,
): Promise<Plan> {
  try {
    return await environment.planOf(session, text)
  } catch (error) {
    if (!isRefusal(error)) throw error
    environment.outsideWrites.warnUnchecked(error)
    return { kind: 'PASS', calls: [] }
  }
}

/**
 * @param isPooled true if the caller waits for global locks itself, after releasing the connection.
 */
export async function runOutsideWrite(
  environment: AtEnvironment,
  session: PgClient,
  { plan, query, isPooled }: { plan: Plan; query: PgQuery; isPooled: boolean },
): Promise<Handled> {
  const parts = plan.kind === 'MANY' ? plan.statements : [{ plan, text: query.text }]
  const statements: Statement[] = []
  for (const part of parts) {
    const resolved = await resolvePlan(environment, session, part.plan)
    statements.push({ plan: resolved, query: { ...query, text: part.text } })
  }
  if (!statements.some((statement) => isChangePlan(statement.plan))) return undefined
  if (query.binary === true) {
    environment.outsideWrites.warnUnchecked('its result is requested in binary format')
    return undefined
  }
  // For several statements the driver returns an array, although its type does not declare that.
  const toHandled = (results: PgResult[]): Handled => ({
    result: plan.kind === 'MANY' ? (results as unknown as PgResult) : results[0]!,
  })
  if (statements.some((statement) => isTransactionPlan(statement.plan))) {
    const results: PgResult[] = []
    for (const statement of statements) {
      if (isChangePlan(statement.plan))
        results.push(...(await runWithLockWait(environment, session, [statement])))
      else results.push(await session.query(statement.query))
    }
    return toHandled(results)
  }
  if (!isPooled || session.getTransactionStatus?.() === 'T') {
    return toHandled(await runWithLockWait(environment, session, statements))
  }
  const outcome = await attempt(environment, session, statements, topLevelScope)
  return 'conflict' in outcome ? outcome : toHandled(outcome.result)
}

/** The data of a COPY cannot be sent again, so it fails if a global transaction holds a row. */
export async function runOutsideCopy(
  environment: AtEnvironment,
  session: PgClient,
  { plan, query, send }: { plan: Plan; query: PgQuery; send: () => Promise<void> },
): Promise<void> {
  if (plan.kind !== 'OPAQUE' || (await resolvePlan(environment, session, plan)) !== plan)
    return send()
  await runWithLockWait(environment, session, [{ plan, query, send }])
}

const unchanged: SinglePlan = { kind: 'PASS', calls: [] }

/** Returns a plan for a change only if the statement's rows can be found, and may have locks. */
async function resolvePlan(
  { tables, outsideWrites }: AtEnvironment,
  session: PgClient,
  plan: SinglePlan,
): Promise<SinglePlan> {
  if (isTransactionPlan(plan)) return plan
  if (plan.kind === 'PASS' || plan.kind === 'OPAQUE') {
    const calls = await tables.routines.check(session, plan.calls)
    if (plan.kind === 'PASS' && (plan.isStreamed || calls.effect < Effect.unknown)) return plan
    if (await tables.routines.hasCapture(session)) {
      return plan.kind === 'OPAQUE' ? plan : { kind: 'OPAQUE', calls: plan.calls }
    }
    const refusal = plan.kind === 'OPAQUE' ? plan.refusal : calls.refusal
    if (refusal !== undefined) outsideWrites.warnUnchecked(refusal())
    return unchanged
  }
  for (const relation of relationsOf(plan)) {
    if (isSetteeTable(relation.name)) continue
    const named = await tables.byName(session, referenceOf(relation))
    if (named !== undefined && mayMeetLocks(named.root ?? named, plan)) return plan
  }
  return unchanged
}

function mayMeetLocks(table: Table, plan: SinglePlan): boolean {
  if (table.obstacle !== undefined) return false
  if (table.imageObstacle === undefined) return true
  // Even if no global transaction can hold the rows of the table, they may reference locked rows.
  return plan.kind !== 'LOCK' && (table.isCaptured || table.isView || table.references.length > 0)
}

interface TransactionScope {
  readonly begin: string
  readonly commit: string
  readonly undo: string
}

const topLevelScope: TransactionScope = { begin: 'BEGIN', commit: 'COMMIT', undo: 'ROLLBACK' }
const savepointScope: TransactionScope = {
  begin: 'SAVEPOINT settee_write',
  commit: 'RELEASE settee_write',
  undo: 'ROLLBACK TO settee_write; RELEASE settee_write',
}
const abortTransaction =
  "DO $$BEGIN RAISE 'a statement of this transaction could not get a global lock'; END$$"

async function runWithLockWait(
  environment: AtEnvironment,
  session: PgClient,
  statements: readonly Statement[],
): Promise<PgResult[]> {
  const scope = (await isInTransaction(session)) ? savepointScope : topLevelScope
  try {
    return await retryOnConflict(environment, outsideXid, async () => {
      const outcome = await attempt(environment, session, statements, scope)
      if ('conflict' in outcome && statements[0]!.send)
        throw failByConflict(environment, outcome.conflict)
      return outcome
    })
  } catch (error) {
    // Abort the application's transaction, because a failed statement normally does that in
    // PostgreSQL, and applications rely on it.
    if (scope === savepointScope) await session.query({ text: abortTransaction }).catch(() => {})
    throw error
  }
}

async function isInTransaction(session: PgClient): Promise<boolean> {
  const status = session.getTransactionStatus?.() ?? undefined
  if (status !== undefined) return status !== 'I'
  // The two timestamps are equal only in the first statement of a transaction.
  const { rows } = await session.query({
    text: 'SELECT WHERE pg_catalog.transaction_timestamp() <> pg_catalog.statement_timestamp()',
  })
  return rows.length > 0
}

async function attempt(
  environment: AtEnvironment,
  session: PgClient,
  statements: readonly Statement[],
  scope: TransactionScope,
  isRepeated = false,
): Promise<Outcome<PgResult[]>> {
  const results: PgResult[] = []
  const cache = scope === savepointScope ? await checkedRowsOf(session) : undefined
  const locked: LockableRecords[] = []
  const deferred = new Set<Change['deferred']>()
  await session.query({ text: scope.begin })
  try {
    for (const statement of statements) {
      const { query } = statement
      const change = await runChange(environment, session, statement)
      results.push(change.result)
      deferred.add(change.deferred)
      const commitsNext = cache === undefined && statement === statements.at(-1)
      const late = commitsNext ? await runDeferred(environment, session, deferred, locked) : []
      const conflict = await findHeldRows(
        environment,
        cache?.rows.without(change.locked) ?? [...change.locked, ...late],
      )
      // Do not remember rows of FOR KEY SHARE as checked, because that lock does not keep a branch
      // from changing the row.
      if (!/\bkey\s+share\b/i.test(query.text)) locked.push(...change.locked)
      if (conflict === undefined) continue
      await session.query({ text: scope.undo })
      return { conflict }
    }
  } catch (error) {
    await session.query({ text: scope.undo }).catch(() => {})
    invalidateTables(environment, error)
    if (statements[0]!.send || !mayComeFromCheck(error)) throw error
    if (!isRepeated && isAltered(error)) {
      return attempt(environment, session, statements, scope, true)
    }
    const result = await runUnchecked(session, statements, scope)
    environment.outsideWrites.warnUnchecked(error)
    return { result }
  }
  if (cache === undefined) {
    noteCommit()
    await session.query({ text: scope.commit })
  } else {
    cache.token = randomUUID()
    await session.query({ text: `${scope.commit}; SET LOCAL settee.checked = '${cache.token}'` })
    cache.rows.add(locked)
  }
  return { result: results }
}

/**
 * Runs what the server has left for the commit, because a constraint lock only protects a value that
 * the server has already checked.
 * @returns the locks that must be checked after that.
 */
async function runDeferred(
  environment: AtEnvironment,
  session: PgClient,
  deferred: ReadonlySet<Change['deferred']>,
  earlierLocks: readonly LockableRecords[],
): Promise<readonly LockableRecords[]> {
  if (!deferred.has('triggers') && !deferred.has('constraints')) return []
  const plan = deferred.has('triggers') ? deferredTriggersPlan : unchanged
  const query = { text: 'SET CONSTRAINTS ALL IMMEDIATE' }
  return [...earlierLocks, ...(await runChange(environment, session, { plan, query })).locked]
}

/** Sends the statements as one string, which the server treats as the application's own. */
async function runUnchecked(
  session: PgClient,
  statements: readonly Statement[],
  scope: TransactionScope,
): Promise<PgResult[]> {
  if (scope === topLevelScope) noteCommit()
  const text = statements.map(({ query }) => query.text).join('\n;')
  return [await session.query({ ...statements[0]!.query, text })].flat()
}

/**
 * Whether the statement may succeed without the check: a role or policy may allow it but not its
 * RETURNING, and a procedure cannot commit inside the check's transaction.
 */
function mayComeFromCheck(error: unknown): boolean {
  return isRefusal(error) || sqlState(error) === '42501' || sqlState(error) === '2D000'
}

const checkedRowsCache = memoize((_session: PgClient) => ({ token: '', rows: new CheckedRows() }))

/**
 * Returns the rows that this transaction has already checked. A token set with SET LOCAL shows
 * whether they are still locked: the server discards a SET LOCAL exactly when it releases the row
 * locks that were taken before it.
 */
async function checkedRowsOf(session: PgClient): Promise<ReturnType<typeof checkedRowsCache>> {
  const cache = checkedRowsCache(session)
  if (cache.rows.isEmpty) return cache
  const { rows } = await session.query({
    text: `SELECT WHERE pg_catalog.current_setting('settee.checked', true) = '${cache.token}'`,
  })
  if (rows.length === 0) cache.rows.clear()
  return cache
}

async function runChange(
  environment: AtEnvironment,
  client: PgClient,
  { plan, query, send }: Statement,
): Promise<Pick<Change, 'result' | 'locked' | 'deferred'>> {
  if (!isChangePlan(plan)) return { result: await client.query(query), locked: [] }
  const recording = {
    environment: withoutRowLimit(environment),
    client,
    query,
    send,
    isOutside: true,
  }
  const { prepareChange } = await loadEngine()
  return (await prepareChange(recording, plan))()
}

/** Nothing is undone here, so any number of rows is accepted. */
const withoutRowLimit = memoize((environment: AtEnvironment): AtEnvironment => ({
  ...environment,
  limits: { ...environment.limits, maxRows: 2 ** 40 },
}))
