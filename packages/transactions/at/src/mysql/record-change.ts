/** Runs a statement, and turns its changes and those of its cascades into undo records. */
import { refuse } from '@settee/drivers/internal'
import { strictModeSql } from '@settee/drivers/internal/mysql'
import type { RecordedStatement } from '../branch.ts'
import { inQuotes } from '../in-quotes.ts'
import { isRefusal } from '../outside-writes.ts'
import { runInOneRoundTrip } from './compound-statement.ts'
import { constraintLocksOf } from './constraints.ts'
import { DependentRows, type AffectedRows } from './dependent-rows.ts'
import type { Change, Execution, TableChange } from './execution.ts'
import { withFixedClock } from './fixed-clock.ts'
import { rememberGeneratedValues } from './generated-values.ts'
import { isOutsideTable } from './outside-change.ts'
import { cascadesOf, needsTrialUndo, undoDependsOnClock } from './row-effects.ts'
import { readSettings } from './session-settings.ts'
import type { Trigger } from './table.ts'
import { seesTimeZone } from './time-zones.ts'
import { TriggerValues } from './trigger-values.ts'
import { moveTriggerRemedy } from './triggers.ts'
import { createRecordUndoer, type RecordExtension } from './undo-statement.ts'
import { affectsForeignKey, watchForeignKeys } from './violated-keys.ts'

/**
 * @param affected the rows that the statement is going to change, which must be locked.
 * @param run runs the statement, and returns its own changes.
 */
export async function recordChange(
  execution: Execution,
  affected: readonly AffectedRows[],
  run: () => Promise<readonly TableChange[]>,
): Promise<Change> {
  const findViolatedKeys =
    !execution.isOutside && affected.some(affectsForeignKey)
      ? await watchForeignKeys(execution, affected)
      : undefined
  const needsTrial = affected.some(({ table, effect }) => needsTrialUndo(table, effect))
  const hasCascades = affected.some(({ table, effect }) => cascadesOf(table, effect).length > 0)
  const dependents = needsTrial || hasCascades ? new DependentRows(execution) : undefined
  await dependents?.follow(affected)
  const record = async (): Promise<readonly RecordedStatement[]> => {
    const ownChanges = await run()
    // The statement's own rows may have taken unique values from the others, so they come last.
    const allChanges = dependents
      ? [...(await dependents.readChanges(ownChanges)), ...ownChanges]
      : ownChanges
    const changes = allChanges.filter(
      ({ table }) => execution.isOutside || !isOutsideTable(execution.environment, table),
    )
    const violatedKeys = findViolatedKeys ? await findViolatedKeys(ownChanges) : []
    const needsZone = !execution.isOutside && changes.some(({ table }) => seesTimeZone(table))
    const timeZone = needsZone ? (await readSettings(execution)).timeZone : undefined
    const shared =
      violatedKeys.length > 0
        ? { timeZone, violatedKeys }
        : timeZone === undefined
          ? undefined
          : { timeZone }
    return buildRecords(changes, dependents?.isEmpty === false, shared)
  }
  if (dependents === undefined || execution.isOutside || !(needsTrial || dependents.needsTrialUndo))
    return { undo: await record() }
  return { undo: await recordWithTrialUndo(execution, affected, dependents, record) }
}

/** @param shared is added to the extension of every record. */
export function buildRecords(
  allChanges: readonly TableChange[],
  hasDependents: boolean,
  shared?: RecordExtension,
): readonly RecordedStatement[] {
  const changes = allChanges.filter(({ before, after }) => before.length + after.length > 0)
  const isGroup = hasDependents || (changes.length > 1 && mayReferenceEachOther(changes))
  return changes.map(({ table, before, after, changesKey }, i) => {
    const tableName = table.name
    const beforeImage = { tableName, rows: before }
    const locks = constraintLocksOf(table, before, after)
    const record: RecordedStatement = {
      sqlType: before.length === 0 ? 'INSERT' : after.length === 0 ? 'DELETE' : 'UPDATE',
      tableName,
      beforeImage,
      afterImage: { tableName, rows: after },
      locks: changesKey ? [beforeImage, ...locks] : locks,
    }
    const isPlain = table.triggers.length === 0 && table.keyName === 'PRIMARY'
    if (isPlain && !isGroup && !changesKey && shared === undefined) return record
    const extension: RecordExtension = {
      ...shared,
      groupIndex: isGroup ? i : undefined,
      changesKey,
    }
    return { ...record, extension }
  })
}

/** Whether foreign keys may prevent undoing the changes one after the other. */
function mayReferenceEachOther(changes: readonly TableChange[]): boolean {
  const tables = changes
    .filter(({ table, before, after }) => constraintLocksOf(table, before, after).length > 0)
    .map(({ table }) => table)
  return (
    tables.length > 1 &&
    !tables.some(({ mayHaveHiddenCascades }) => mayHaveHiddenCascades) &&
    tables.some(({ references }) =>
      references.some(({ child }) => tables.some(({ sql }) => sql === child.sql)),
    )
  )
}

/**
 * Runs the statement and its undo, and rolls the undo back. If the undo has failed, this rolls the
 * statement back too and refuses it.
 */
async function recordWithTrialUndo(
  execution: Execution,
  affected: readonly AffectedRows[],
  { tables, rows }: DependentRows,
  record: () => Promise<readonly RecordedStatement[]>,
): Promise<readonly RecordedStatement[]> {
  const { session, pendingStatements } = execution
  execution.buffer()
  await runInOneRoundTrip(session, [
    ...pendingStatements.splice(0),
    { sql: 'SAVEPOINT settee_statement' },
  ])
  try {
    const checkGeneratedValues = await rememberGeneratedValues(session, [...affected, ...rows])
    const records = await record()
    if (records.length === 0) return records
    const trial = (): Promise<void> =>
      tryUndo(
        execution,
        records,
        tables.flatMap(({ triggers }) => triggers),
      )
    await (tables.some(undoDependsOnClock)
      ? withFixedClock(session, trialDelaySeconds, trial)
      : trial())
    await checkGeneratedValues()
    await session.run('ROLLBACK TO SAVEPOINT settee_trial')
    return records
  } catch (error) {
    if (!isRefusal(error)) throw error
    await session.run('ROLLBACK TO SAVEPOINT settee_statement')
    execution.noteRolledBack()
    throw error
  }
}

/**
 * A rollback runs later than its trial. Without a delay, a time that a trigger sets could equal the
 * earlier value by chance. This is just over the default timeout of a global transaction.
 */
const trialDelaySeconds = 61

/** The session variables that an undo depends on or changes. */
const settings = ['@@sql_mode', '@@time_zone', '@@foreign_key_checks']

/** Sets the savepoint `settee_trial`, and undoes the records. */
async function tryUndo(
  { environment, session }: Execution,
  records: readonly RecordedStatement[],
  triggers: readonly Trigger[],
): Promise<void> {
  // The application's user variables are not set in a rollback.
  const variables = [...new Set(triggers.flatMap((one) => one.variables))]
  const saved = [...settings, ...variables]
  await session.run('SAVEPOINT settee_trial')
  await session.run(`SET ${saved.map((name, i) => `@settee_saved_${i} = ${name}`).join(', ')}`)
  try {
    await session.run(
      [strictModeSql, "time_zone = '+00:00'", ...variables.map((name) => `${name} = NULL`)].join(
        ', ',
      ),
    )
    const triggerValues = new TriggerValues()
    const undo = createRecordUndoer({
      session,
      tables: environment.tables,
      triggerValues,
      isTrial: true,
    })
    for (const record of records.toReversed()) {
      const failure = await undo(record, undefined)
      if (failure === undefined) continue
      const [cause, remedy] =
        triggers.length > 0
          ? ['a trigger', moveTriggerRemedy]
          : ['a constraint', 'make the change outside of the global transaction']
      throw refuse(
        `${record.sqlType} on table ${inQuotes(record.tableName)}`,
        `${cause} would make its undo fail (${String(failure.error.details['reason'])})`,
        remedy,
      )
    }
  } finally {
    // The application must not continue with other settings than its own.
    await session
      .run(`SET ${saved.map((name, i) => `${name} = @settee_saved_${i}`).join(', ')}`)
      .catch(() => session.destroy())
  }
}
