/**
 * Runs a statement and records what it changes, by the cheapest method that is safe:
 *
 * ```
 * it changes only the rows that it returns      images.ts
 * it may change more, and is captured           ../capture/captured-rows.ts
 * it may change more, and is not captured       images.ts and cascades.ts, checked by the server's counts
 * ```
 */
import { memoize, refuse } from '@settee/drivers/internal'
import type { PgResult } from '@settee/drivers/internal/postgres'
import { inQuotes } from '../../in-quotes.ts'
import type { LockableRecords } from '../../lock-keys.ts'
import { checkForeignKeys, foreignKeyLocksOf } from '../../outside-tables.ts'
import { isRefusal } from '../../outside-writes.ts'
import { runCaptured } from '../capture/captured-rows.ts'
import { refuseUnlessCaptured } from '../capture/refusal.ts'
import { Effect } from '../catalog/routine-source.ts'
import type { Table } from '../catalog/table.ts'
import { savepointSql } from '../internal-query.ts'
import {
  referenceOf,
  relationsOf,
  targetsOf,
  type ChangePlan,
  type Relation,
  type WithPlan,
  type WritePlan,
} from '../plan.ts'
import { countWrites } from '../write-counts.ts'
import { runWithCascades } from './cascades.ts'
import { cascadingRowsOf } from './dependent-rows.ts'
import { runWithDryRun } from './dry-run.ts'
import { recordsOf } from './image-rows.ts'
import { runForImages, runUnchanged } from './images.ts'
import { findOutsideUse, isOutsideTable, reportMissingTables } from './outside-change.ts'
import type { Recording } from './recording.ts'
import {
  isUnrecorded,
  markRolledBack,
  refuseAltered,
  refuseTable,
  refuseUncounted,
  refuseUnlockable,
} from './refusals.ts'
import { Precaution, requirementsOf, type Requirements } from './requirements.ts'
import { statesOf, type Run } from './touched.ts'
import { checkUndo, needsUndoCheck, type CheckedUndo } from './undo-check.ts'
import { undoRecordsOf } from './undo-records.ts'
import { constraintLocksOf, hasConstraintLocks } from './value-locks.ts'

export interface Change extends CheckedUndo {
  readonly result: PgResult
  /** The global locks that the statement must find free, but does not acquire. */
  readonly locked: readonly LockableRecords[]
  /** What the server may have left for the end of the transaction. */
  readonly deferred?: 'constraints' | 'triggers' | undefined
}

/** Runs a change that has passed the checks. So far only the catalog has been queried. */
export type PreparedChange = () => Promise<Change>

interface Method extends Pick<Requirements, 'precaution' | 'refusal'> {
  readonly tables: readonly Table[]
  readonly isCaptured: boolean
}

/**
 * Checks whether the statement's changes can be undone.
 * @throws SETTEE_TX_UNSUPPORTED_SQL when they cannot; nothing has run then.
 */
export async function prepareChange(
  recording: Recording,
  plan: ChangePlan,
  isReloaded = false,
): Promise<PreparedChange> {
  if (!recording.environment.outsideTables.isEmpty && recording.isOutside !== true) {
    const outsideChange = await prepareOutsideChange(recording, plan)
    if (outsideChange !== undefined) return outsideChange
  }
  const method = await chooseMethod(recording, plan)
  if ('missing' in method) return () => runOnMissingTable(recording, method.missing)
  if ('fallback' in method) return prepareChange(recording, method.fallback, isReloaded)
  if (method.refusal !== undefined && !method.isCaptured) {
    if (recording.isOutside !== true) {
      if (isReloaded) throw method.refusal()
      recording.environment.tables.forget(method.tables)
      return prepareChange(recording, plan, true)
    }
    if (plan.kind === 'OPAQUE' || method.tables.some(hidesRows)) throw method.refusal()
  }
  const change = async (): Promise<Change> =>
    finish(recording, withoutOutsideTables(recording, await record(recording, plan, method)))
  const isPlain = method.precaution === Precaution.none && !method.isCaptured
  return isPlain ? change : () => runInSavepoint(recording, change)
}

/** Undefined unless the statement concerns only tables of the option `outsideTables`. */
async function prepareOutsideChange(
  recording: Recording,
  plan: ChangePlan,
): Promise<PreparedChange | undefined> {
  const { environment, client, earlierRecords = [] } = recording
  await reportMissingTables(environment, client)
  const use = await findOutsideUse(environment, client, plan)
  if (use === undefined) return undefined
  if (use.referring === undefined)
    return async () => ({ result: (await runUnchanged(recording)).result, undo: [], locked: [] })
  const tableName = use.referring.label
  const change = await prepareChange({ ...recording, isOutside: true }, plan)
  return () =>
    runInSavepoint(recording, async () => {
      const { result, locked } = await change()
      const references = foreignKeyLocksOf(locked)
      // Its own locks include those of the rows that it has changed by a cascade.
      const localLocks = [...earlierRecords.flatMap(({ locks }) => locks ?? []), ...locked]
      const check = { session: client, tableName, references, localLocks }
      const conflict = await checkForeignKeys(environment, check)
      return { result, undo: [], locked: conflict === undefined ? [] : references }
    })
}

/** Whether RETURNING does not give the rows that a statement on the table changes. */
function hidesRows({ isView, triggers }: Table): boolean {
  return isView || triggers.some(({ kind }) => kind === 'rule')
}

const cachedReferenceOf = memoize(referenceOf)

async function chooseMethod(
  { environment, client }: Recording,
  plan: ChangePlan,
): Promise<Method | { readonly missing: Relation } | { readonly fallback: ChangePlan }> {
  const tables: Table[] = []
  for (const relation of relationsOf(plan)) {
    const table = await environment.tables.byName(client, cachedReferenceOf(relation))
    if (table === undefined) return { missing: relation }
    tables.push(table)
  }
  const { routines } = environment.tables
  const calls = await routines.check(client, plan.calls)
  let refusal = calls.refusal ?? planRefusalOf(plan, tables)
  const writesMore = plan.kind === 'OPAQUE' || calls.effect > Effect.none
  let precaution: Precaution = writesMore ? Precaution.counts : Precaution.none
  let prefersCapture = writesMore || refusal !== undefined
  for (const [i, target] of targetsOf(plan).entries()) {
    const required = requirementsOf(tables[i]!, target)
    if (required.needsFallback) return { fallback: (plan as WritePlan | WithPlan).withoutOld!() }
    if (required.refusal && !required.prefersCapture) {
      return { ...required, tables, isCaptured: false }
    }
    refusal ??= required.refusal
    prefersCapture ||= required.prefersCapture
    if (required.precaution > precaution) precaution = required.precaution
  }
  const isCaptured =
    prefersCapture &&
    calls.isFinal !== true &&
    (tables.length > 0 ? tables.every((one) => one.isCaptured) : await routines.hasCapture(client))
  return { tables, precaution, refusal, isCaptured }
}

function planRefusalOf(plan: ChangePlan, tables: readonly Table[]): Method['refusal'] {
  if (plan.kind === 'OPAQUE') return plan.refusal
  if (plan.kind === 'WRITE') return undefined
  const roots = tables.map((table) => table.root ?? table)
  if (plan.kind === 'LOCK') {
    const table = roots.find(({ obstacle, imageObstacle }) => obstacle ?? imageObstacle)
    return table && (() => refuseUnlockable(table))
  }
  const repeated = roots.find((table, i) => roots.findIndex(({ oid }) => oid === table.oid) !== i)
  if (repeated === undefined) return undefined
  return () =>
    refuseUnlessCaptured(
      `a WITH clause that writes table ${inQuotes(repeated.name)} twice`,
      'the order of its changes is undefined',
      'send the statements one by one',
    )
}

/** Runs a statement on a missing table, so that the server reports its own error. */
async function runOnMissingTable(recording: Recording, { name }: Relation): Promise<never> {
  await runUnchanged(recording)
  throw refuse(`a change to table "${name}"`, 'the table does not exist', 'name an existing table')
}

const savepoint = savepointSql('change')

async function runInSavepoint({ client }: Recording, run: PreparedChange): Promise<Change> {
  await client.query({ text: savepoint.begin })
  try {
    const change = await run()
    await client.query({ text: savepoint.release })
    return change
  } catch (error) {
    if (!isRefusal(error)) throw error
    await client.query({ text: savepoint.cancel })
    if (!isUnrecorded(error)) markRolledBack(error)
    throw error
  }
}

async function record(recording: Recording, plan: ChangePlan, method: Method): Promise<Run> {
  const { client } = recording
  const rewind = (): Promise<unknown> => client.query({ text: savepoint.rewind })
  const withImages = (): Promise<Run> => runForImages(recording, plan, method.tables)
  if (method.isCaptured) {
    const run = plan.kind === 'LOCK' ? withImages : () => runUnchanged(recording)
    try {
      return await runCaptured(recording, () => runCounted(recording, run))
    } catch (error) {
      // A cascade can be followed into a table that was created after the capture triggers.
      if (!isUnrecorded(error) || method.refusal !== undefined) throw error
      await rewind()
    }
  }
  const isCounted = method.precaution === Precaution.counts
  const once = isCounted
    ? async () => withoutOutsideTables(recording, await runCounted(recording, withImages))
    : withImages
  const needsDryRun = targetsOf(plan).some(({ image }) => image === 'touched')
  const run = async (): Promise<Run> =>
    checkCurrent(recording, method, await (needsDryRun ? runWithDryRun(client, once) : once()))
  return isCounted ? runWithCascades(recording, run, rewind) : run()
}

/** Drops what a trigger, a cascade or a WITH clause has written in the tables of `outsideTables`. */
function withoutOutsideTables({ environment, isOutside }: Recording, run: Run): Run {
  const { outsideTables } = environment
  if (outsideTables.isEmpty) return run
  const writes = run.writes?.filter(({ name }) => !outsideTables.hasQualified(name))
  // A write outside must still check the references that it stores there.
  const touched = run.touched.filter((one) => isOutside || !isOutsideTable(environment, one.table))
  return { ...run, touched, ...(writes && { writes }) }
}

async function runCounted({ client }: Recording, run: () => Promise<Run>): Promise<Run> {
  const readWrites = await countWrites(client)
  if (readWrites === undefined) throw refuseUncounted()
  return { ...(await run()), writes: await readWrites() }
}

/** Checks the method against the tables that the statement has really changed. */
function checkCurrent({ isOutside }: Recording, method: Method, run: Run): Run {
  for (const touched of run.touched) {
    const { table, target } = touched
    const { refusal, precaution, needsFallback } = requirementsOf(table, target!)
    if (needsFallback) throw refuseAltered(table)
    if (refusal !== undefined && isOutside !== true) {
      throw table.isCaptured ? refuseAltered(table) : refusal()
    }
    if (method.precaution === Precaution.counts) continue
    if (precaution === Precaution.counts) throw refuseAltered(table)
    if (table.triggers.length > 0 && cascadingRowsOf(touched).length > 0) {
      const reason = 'a trigger has changed a column that a cascading foreign key references'
      throw refuseTable(table, { reason, remedy: 'also name that column in SET' })
    }
  }
  return run
}

const noLocks: readonly LockableRecords[] = []

async function finish(recording: Recording, run: Run): Promise<Change> {
  const { result, touched, locked = noLocks } = run
  const locks = touched.some(hasConstraintLocks)
    ? await constraintLocksOf(recording.client, touched)
    : noLocks
  const deferred = deferredWorkOf(run, locks)
  if (recording.isOutside === true) {
    const changed = touched.map(({ table, rows }) => recordsOf(table, statesOf(rows), []))
    return { result, undo: [], locked: [...locked, ...changed, ...locks], deferred }
  }
  const undo = undoRecordsOf(run, locks)
  const change = { result, undo, locked, deferred }
  return needsUndoCheck(run) ? { ...change, ...(await checkUndo(recording, run, undo)) } : change
}

function deferredWorkOf({ touched }: Run, locks: readonly LockableRecords[]): Change['deferred'] {
  if (!touched.some(({ table }) => table.hasDeferrable)) return undefined
  if (touched.some(({ table }) => table.triggers.some((one) => one.isDeferrable))) return 'triggers'
  return locks.length > 0 ? 'constraints' : undefined
}
