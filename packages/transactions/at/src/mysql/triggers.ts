/** Reads the triggers of a table, and the stored routines that they call. */
import {
  bindNames,
  errnoOf,
  queryCatalog,
  textOf,
  type CatalogRows,
  type MysqlSession,
} from '@settee/drivers/internal/mysql'
import { isSetteeError } from '@settee/kit/internal'
import type { StatementUndoLog } from '../undo/undo-log.ts'
import { quoteName } from './column-types.ts'
import { checksOf, columnsIn, columnsNamed, sourcesOf } from './constraints.ts'
import { analyzeProgram, type RoutineCall, type StoredProgram } from './stored-program.ts'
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
        const remedy =
          'declare it READS SQL DATA or NO SQL if it writes nothing, and grant the user the EXECUTE privilege on it'
        return { signals, obstacle: { reason, remedy } }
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

const routineSql = `SELECT SQL_DATA_ACCESS FROM information_schema.ROUTINES
WHERE ROUTINE_TYPE = ? AND ROUTINE_SCHEMA = ? AND ROUTINE_NAME = ?`

const builtIn: StoredProgram = {
  writesTables: false,
  names: [],
  assigns: [],
  variables: [],
  readsClock: false,
  signals: 'never',
  calls: [],
}

/** If the user cannot read the routine's body, its declaration is trusted, as in routines.ts. */
async function readRoutine(
  session: MysqlSession,
  schema: string,
  call: RoutineCall,
): Promise<StoredProgram | undefined> {
  const [row] = await queryCatalog(session, routineSql, [call.type, schema, call.name])
  if (row === undefined) return (await isBuiltIn(session, call)) ? builtIn : undefined
  const program = await readProgram(session, call.type, schema, call.name)
  const isDeclaredReadOnly = /^(?:READS|NO) SQL/.test(String(row[0]))
  return program ?? (isDeclaredReadOnly ? { ...builtIn, signals: 'sometimes' } : undefined)
}

/** Words that are not reserved, and are followed by a parenthesis without being a function. */
const syntaxWords = /^(?:against|any|bit|columns|datetime|do|enum|nchar|nvarchar|some|text|until)$/i

/** MariaDB recognises their constructors only by the right number of arguments. */
const geometryTypes = /^(?:(?:multi)?(?:point|linestring|polygon)|geometrycollection)$/i

/**
 * The catalog lists neither built-in functions nor those that the user has no privilege on. The
 * server tells them apart when it prepares a call, which does not run the function.
 */
async function isBuiltIn(
  session: MysqlSession,
  { type, schema, name }: RoutineCall,
): Promise<boolean> {
  if (type === 'PROCEDURE' || schema !== undefined || !/^\w+$/.test(name)) return false
  if (syntaxWords.test(name) || geometryTypes.test(name)) return true
  try {
    await session.run(`PREPARE settee_call FROM 'SELECT ${name}()'`)
    await session.run('DEALLOCATE PREPARE settee_call')
    return true
  } catch (error) {
    if (errnoOf(error) === undefined) throw error
    return wrongArgumentErrors.has(errnoOf(error)!)
  }
}

/** A syntax error, and a wrong number of arguments for a built-in function. */
const wrongArgumentErrors: ReadonlySet<number> = new Set([1064, 1582])

/**
 * Uses SHOW CREATE, because information_schema drops the escapes of a body's strings.
 * @returns undefined if the user may not read the body, or the lexer cannot.
 */
async function readProgram(
  session: MysqlSession,
  type: string,
  schema: string,
  name: string,
): Promise<StoredProgram | undefined> {
  try {
    const { rows } = await session.run(
      `SHOW CREATE ${type} ${quoteName(schema)}.${quoteName(name)}`,
    )
    const [, sqlMode = '', definition] = rows[0]!.map(textOf)
    return definition ? analyzeProgram(definition, sqlMode) : undefined
  } catch (error) {
    const isLexerError = isSetteeError(error) && error.code.startsWith('SETTEE_SQL_')
    if (isLexerError || privilegeErrors.has(errnoOf(error) ?? 0)) return undefined
    throw error
  }
}

/** Access denied, to a table or for want of a privilege, and a routine that is hidden. */
const privilegeErrors: ReadonlySet<number> = new Set([1142, 1227, 1305])
