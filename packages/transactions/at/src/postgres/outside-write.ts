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
 * If the statement's rows cannot be found, the check is made for the tables that it has locked.
 */
import { randomUUID } from 'node:crypto'
import { memoize, outsideXid, type Conflict, type Outcome } from '@settee/drivers/internal'
import {
  sqlState,
  type Handled,
  type PgClient,
  type PgQuery,
  type PgResult,
} from '@settee/drivers/internal/postgres'
import { retryOnConflict } from '../global-lock.ts'
import type { LockableRecords } from '../lock-keys.ts'
import { allTables } from '../open-branches.ts'
import { CheckedRows, isSetteeTable, isRefusal, tablesNamedIn } from '../outside-writes.ts'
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
  type OpaquePlan,
  type PassPlan,
  type Plan,
  type SinglePlan,
} from './plan.ts'
import type { Change } from './record/change.ts'
import { findOutsideUse } from './record/outside-change.ts'
import type { Recording } from './record/recording.ts'
import { isAltered } from './record/refusals.ts'
import { planOutside, readReach, waitForBranches } from './unknown-rows.ts'

export { planOutside }

interface Statement extends Pick<Recording, 'query' | 'send'> {
  readonly plan: SinglePlan
  /** Why its rows cannot be found. It then runs unchanged. */
  readonly unknownRows?: unknown
}

function isChecked({ plan, unknownRows }: Omit<Statement, 'query'>): boolean {
  return isChangePlan(plan) || unknownRows !== undefined
}

/**
 * @param isPooled true if the caller waits for global locks itself, after releasing the connection.
 */
export async function runOutsideWrite(
  environment: AtEnvironment,
  session: PgClient,
  { plan, query, isPooled }: { plan: Plan; query: PgQuery; isPooled: boolean },
): Promise<Handled> {
  if (plan.kind === 'OPAQUE' && plan.isUnplanned === 'text')
    return waitByName(environment, session, query.text, plan.refusal!())
  const parts = plan.kind === 'MANY' ? plan.statements : [{ plan, text: query.text }]
  const statements: Statement[] = []
  for (const part of parts) {
    const resolved = await resolvePlan(environment, session, part.plan)
    statements.push({ ...resolved, query: { ...query, text: part.text } })
  }
  if (!statements.some(isChecked)) return undefined
  if (query.binary === true)
    return waitByName(environment, session, query.text, 'its result is requested in binary format')
  // For several statements the driver returns an array, although its type does not declare that.
  const toHandled = (results: PgResult[]): Handled => ({
    result: plan.kind === 'MANY' ? (results as unknown as PgResult) : results[0]!,
  })
  if (statements.some((statement) => isTransactionPlan(statement.plan))) {
    const results: PgResult[] = []
    for (const statement of statements) {
      if (isChecked(statement))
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

/** Whether a single statement cannot meet a global lock, such as a write to a table without a key. */
export async function needsNoCheck(
  environment: AtEnvironment,
  session: PgClient,
  text: string,
): Promise<boolean> {
  const plan = await planOutside(environment, session, text)
  if (plan.kind === 'MANY' || plan.kind === 'OPAQUE') return false
  return !isChecked(await resolvePlan(environment, session, plan))
}

/** The data of a COPY cannot be sent again, so it fails if a global transaction holds a row. */
export async function runOutsideCopy(
  environment: AtEnvironment,
  session: PgClient,
  { plan, query, send }: { plan: Plan; query: PgQuery; send: () => Promise<void> },
): Promise<void> {
  const resolved = plan.kind === 'OPAQUE' && (await resolvePlan(environment, session, plan))
  if (!resolved || !isChecked(resolved)) return send()
  await runWithLockWait(environment, session, [{ ...resolved, query, send }])
}

/** A cursor or stream talks to the server itself, so it can only wait before it runs. */
export async function checkOutsideStream(
  environment: AtEnvironment,
  session: PgClient,
  text: unknown,
): Promise<void> {
  if (typeof text !== 'string' || (await planOutside(environment, session, text)).kind === 'PASS')
    return
  await waitByName(environment, session, text, 'it is sent by a cursor or stream')
}

async function waitByName(
  environment: AtEnvironment,
  session: PgClient,
  text: string,
  reason: unknown,
): Promise<undefined> {
  await waitForBranches(environment, session, { reach: tablesNamedIn(text), reason })
  return undefined
}

const unchanged: SinglePlan = { kind: 'PASS', calls: [] }

/** Keeps the plan of a change only if the statement's rows can be found, and may have locks. */
async function resolvePlan(
  environment: AtEnvironment,
  session: PgClient,
  plan: SinglePlan,
): Promise<Omit<Statement, 'query'>> {
  const { outsideTables, tables, undoTable } = environment
  if (isTransactionPlan(plan)) return { plan }
  if ((await undoTable.find(session)) === undefined) return { plan: unchanged }
  if (plan.kind === 'PASS' || plan.kind === 'OPAQUE') return resolveCalls(tables, session, plan)
  const use = outsideTables.isEmpty ? undefined : await findOutsideUse(environment, session, plan)
  if (use !== undefined && use.referring === undefined) return { plan: unchanged }
  let unknownRows: string | undefined
  for (const relation of relationsOf(plan)) {
    if (isSetteeTable(relation.name)) continue
    const named = await tables.byName(session, referenceOf(relation))
    const table = named?.root ?? named
    if (table === undefined) continue
    if (mayMeetLocks(table, plan)) return { plan }
    if (plan.kind !== 'LOCK' && concernsOthers(table))
      unknownRows = `a change of "${table.label}" may concern other tables`
  }
  unknownRows ??= (await tables.routines.check(session, plan.calls)).refusal?.().message
  return { plan: unchanged, unknownRows }
}

async function resolveCalls(
  { routines }: AtEnvironment['tables'],
  session: PgClient,
  plan: PassPlan | OpaquePlan,
): Promise<Omit<Statement, 'query'>> {
  const calls = await routines.check(session, plan.calls)
  if (plan.kind === 'PASS' && (plan.isStreamed || calls.effect < Effect.unknown)) return { plan }
  const opaque: OpaquePlan = plan.kind === 'OPAQUE' ? plan : { kind: 'OPAQUE', calls: plan.calls }
  if (opaque.isUnplanned === undefined && (await routines.hasCapture(session)))
    return { plan: opaque }
  const unknownRows =
    (opaque.refusal ?? calls.refusal)?.() ?? 'it reaches a function that may write'
  return { plan: unchanged, unknownRows }
}

function mayMeetLocks(table: Table, plan: SinglePlan): boolean {
  if (table.obstacle !== undefined) return false
  if (table.imageObstacle === undefined) return true
  // Even if no global transaction can hold the rows of the table, they may reference locked rows.
  return plan.kind !== 'LOCK' && (table.isCaptured || table.isView || table.references.length > 0)
}

function concernsOthers({ isView, references, referencedBy, triggers }: Table): boolean {
  const hasForeignKeys = references.length + referencedBy.length > 0
  return isView || hasForeignKeys || triggers.some(({ effect }) => effect >= Effect.unknown)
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
  let reason = statements.find(({ unknownRows }) => unknownRows !== undefined)?.unknownRows
  const onUnknownRows = (cause: unknown): void => void (reason ??= cause)
  await session.query({ text: scope.begin })
  try {
    for (const statement of statements) {
      const { query } = statement
      const change = await runChange(environment, session, statement, onUnknownRows)
      results.push(change.result)
      deferred.add(change.deferred)
      const commitsNext = cache === undefined && statement === statements.at(-1)
      const late = commitsNext ? await runDeferred(environment, session, deferred, locked) : []
      const rows = cache?.rows.without(change.locked) ?? [...change.locked, ...late]
      const conflict = await findConflict(environment, session, rows, reason)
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
    if (statements[0]!.send) throw error
    if (sqlState(error) === invalidTermination && scope === topLevelScope)
      return runProcedure(environment, session, statements)
    if (!mayComeFromCheck(error) || !statements.some(({ plan }) => isChangePlan(plan))) throw error
    const isStale = !isRepeated && isAltered(error)
    const again = statements.map((one) =>
      isStale ? one : { ...one, plan: unchanged, unknownRows: error },
    )
    return attempt(environment, session, again, scope, true)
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

async function findConflict(
  { outsideLocks }: AtEnvironment,
  session: PgClient,
  rows: readonly LockableRecords[],
  reason: unknown,
): Promise<Conflict | undefined> {
  const conflict = await outsideLocks.findHeld(session, rows)
  if (conflict !== undefined || reason === undefined) return conflict
  return outsideLocks.findAffected(session, async () => ({
    reach: await readReach(session),
    reason,
  }))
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

const invalidTermination = '2D000'

/** A procedure that commits cannot run in the check's transaction, so it is checked beforehand. */
async function runProcedure(
  { outsideLocks }: AtEnvironment,
  session: PgClient,
  statements: readonly Statement[],
): Promise<Outcome<PgResult[]>> {
  const unknownRows = { reach: allTables, reason: 'it runs code that commits' }
  const conflict = await outsideLocks.findAffected(session, () => unknownRows)
  if (conflict !== undefined) return { conflict }
  noteCommit()
  const text = statements.map(({ query }) => query.text).join('\n;')
  return { result: [await session.query({ ...statements[0]!.query, text })].flat() }
}

/** Whether the statement may succeed unchanged: a role or policy may allow it but not its RETURNING. */
function mayComeFromCheck(error: unknown): boolean {
  return isRefusal(error) || sqlState(error) === '42501'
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
  onUnknownRows?: Recording['onUnknownRows'],
): Promise<Pick<Change, 'result' | 'locked' | 'deferred'>> {
  if (!isChangePlan(plan)) return { result: await runAsSent(client, query, send), locked: [] }
  const recording = {
    environment: withoutRowLimit(environment),
    client,
    query,
    send,
    isOutside: true,
    onUnknownRows,
  }
  const { prepareChange } = await loadEngine()
  return (await prepareChange(recording, plan))()
}

async function runAsSent(
  client: PgClient,
  query: PgQuery,
  send: Statement['send'],
): Promise<PgResult> {
  if (send === undefined) return client.query(query)
  await send()
  return { command: 'COPY', rowCount: null, rows: [], fields: [] }
}

/** Nothing is undone here, so any number of rows is accepted. */
const withoutRowLimit = memoize((environment: AtEnvironment): AtEnvironment => ({
  ...environment,
  limits: { ...environment.limits, maxRows: 2 ** 40 },
}))
