/** Reads the triggers of a table, and the stored routines that they call. */
import {
  bindNames,
  textOf,
  type CatalogRows,
  type MysqlSession,
} from '@settee/drivers/internal/mysql'
import type { StatementUndoLog } from '../undo/undo-log.ts'
import { quoteName } from './column-types.ts'
import { checksOf, columnsIn, columnsNamed, sourcesOf } from './constraints.ts'
import { readProgram, readRoutine, readRoutineRemedy } from './read-program.ts'
import type { StoredProgram } from './stored-program.ts'
import type { Column, Table, Trigger } from './table.ts'

export type RowEvent = StatementUndoLog['sqlType']

/** @param hasTriggers false for a cheaper query, which is enough to notice the first trigger. */
export function buildTriggerQuery(schema: string, table: string, hasTriggers: boolean): string {
  const details = hasTriggers ? ', EVENT_MANIPULATION, ACTION_TIMING, CRC32(ACTION_STATEMENT)' : ''
  return bindNames(
    `SELECT TRIGGER_NAME${details} FROM information_schema.TRIGGERS
WHERE EVENT_OBJECT_SCHEMA = ? AND EVENT_OBJECT_TABLE = ?`,
    [schema, table],
  )
}

/** A text that changes whenever the result of {@link buildTriggerQuery} changes. */
export function triggerVersionOf(rows: CatalogRows): string {
  return rows.map(String).toSorted().join()
}

export function triggersOn({ triggers }: Table, event: RowEvent): readonly Trigger[] {
  return triggers.filter(({ events }) => events.includes(event))
}

/** The columns that the table's triggers may assign at this event. */
export function triggerColumns(table: Table, event: RowEvent): readonly Column[] {
  return triggersOn(table, event).flatMap(({ columns }) => columns)
}

/**
 * The functions that INSERT triggers may apply to a column, the outermost first. Undefined if they
 * assign it a value that cannot be predicted.
 */
export function normalizersOf(table: Table, column: Column): readonly string[] | undefined {
  const assigns = assignmentsTo(table, 'INSERT', column)
  if (assigns.length === 0) return []
  return assigns.length === 1 && column.type.charset !== undefined
    ? assigns[0]!.normalizers
    : undefined
}

/** Whether UPDATE triggers only note in the column that the row was written. */
export function isBookkeeping(table: Table, column: Column): boolean {
  const assigned = triggerColumns(table, 'UPDATE')
  const dataColumns = table.columns.filter(
    (one) => !one.isPrimaryKey && !one.isGenerated && !one.isOnUpdate && !assigned.includes(one),
  )
  const coversRow = (names: readonly string[]): boolean =>
    dataColumns.every(({ name }) => names.includes(name.toUpperCase()))
  const assigns = assignmentsTo(table, 'UPDATE', column).filter(
    ({ bookkeeping }) => bookkeeping?.kind !== 'unchanged',
  )
  return (
    assigns.length > 0 &&
    assigns.every(({ bookkeeping }) => bookkeeping?.watched.every(coversRow) === true)
  )
}

/** Whether a rollback may leave the column with the value that a trigger assigns. */
export function mayKeepTriggerValue(table: Table, column: Column): boolean {
  if (!isBookkeeping(table, column)) return false
  // The undo of other statements relies on the earlier value, and no trial of this one shows that.
  const isInForeignKey = table.constraints.some(
    ({ method, sources }) => method !== 'changeUniqueValue' && sources.includes(column),
  )
  // A counter grows with each statement that is undone, so only a lower bound is certain to hold.
  const isCounter = assignmentsTo(table, 'UPDATE', column).some(
    ({ bookkeeping }) => bookkeeping?.kind === 'counter',
  )
  const lowerBound = `${quoteName(column.name)} >`
  const otherChecks = checksOf(table).map((check) => check.replaceAll(lowerBound, ''))
  return !isInForeignKey && !(isCounter && isReadBy(table, column, otherChecks))
}

/** Whether one of the expressions reads the column, even through a generated column. */
export function isReadBy(
  { columns }: Table,
  column: Column,
  expressions: readonly string[],
): boolean {
  return sourcesOf(columnsIn(expressions.join(), columns), columns).includes(column)
}

function assignmentsTo(table: Table, event: RowEvent, column: Column): Trigger['assigns'] {
  return triggersOn(table, event)
    .flatMap(({ assigns }) => assigns)
    .filter(({ name }) => name.toLowerCase() === column.name.toLowerCase())
}

/** @param rows the result of {@link buildTriggerQuery}. */
export async function readTriggers(
  session: MysqlSession,
  schema: string,
  rows: CatalogRows,
  columns: readonly Column[],
): Promise<readonly Trigger[]> {
  const triggers: Trigger[] = []
  for (const row of rows) {
    const [name = '', events = '', timing] = row.map(textOf)
    const program = await readProgram(session, 'TRIGGER', schema, name)
    const remedy = `grant the user the TRIGGER privilege on ${quoteName(schema)}.*, and write the trigger in plain MySQL syntax`
    const effects =
      program === undefined
        ? ({ signals: 'sometimes', obstacle: { reason: 'cannot be read', remedy } } as const)
        : await followCalls(session, schema, program)
    const assigns = timing === 'BEFORE' ? (program?.assigns ?? []) : []
    triggers.push({
      name,
      events: events.split(','),
      columns: columnsNamed(
        assigns.map((one) => one.name),
        columns,
      ),
      assigns,
      variables: [],
      readsClock: false,
      names: program?.calls.some(({ type }) => type === 'PROCEDURE') ? undefined : program?.names,
      ...effects,
    })
  }
  return triggers
}

export const moveTriggerRemedy = 'move the logic of the trigger into the application'

async function followCalls(
  session: MysqlSession,
  triggerSchema: string,
  trigger: StoredProgram,
): Promise<
  Pick<Trigger, 'signals' | 'obstacle'> & Partial<Pick<Trigger, 'variables' | 'readsClock'>>
> {
  let { signals } = trigger
  const programs = [{ program: trigger, defaultSchema: triggerSchema }]
  const seenCalls = new Set<string>()
  for (const { program, defaultSchema } of programs) {
    if (program.writesTables)
      return { signals, obstacle: { reason: 'writes another table', remedy: moveTriggerRemedy } }
    if (signals === 'never' && program.signals !== 'never') signals = 'sometimes'
    for (const call of program.calls) {
      const { type, name, schema = defaultSchema } = call
      const subject = `${type.toLowerCase()} "${schema}.${name}"`
      if (seenCalls.has(subject)) continue
      seenCalls.add(subject)
      const routine = await readRoutine(session, schema, call)
      if (routine === undefined) {
        const reason = `calls the ${subject}, which this user cannot read`
        return { signals, obstacle: { reason, remedy: readRoutineRemedy } }
      }
      programs.push({ program: routine, defaultSchema: schema })
    }
  }
  return {
    signals,
    obstacle: undefined,
    variables: programs.flatMap(({ program }) => program.variables),
    readsClock: programs.some(({ program }) => program.readsClock),
  }
}
