/** Reads the records of an undo log as steps: sets of rows that are restored together. */
import type { Row, StatementUndoLog } from '../../undo/undo-log.ts'
import { columnIndexes, keyIndexes } from '../catalog/table.ts'
import { fingerprintSql } from '../catalog/table-version.ts'
import { toSqlText } from '../column-values.ts'
import { queryRows } from '../internal-query.ts'
import { castsSql, pick, unnestSql, type Cells } from '../matching-rows.ts'
import { completeCells, rowIdOf, storedCells, type RowWrite, type Undo } from './context.ts'
import { withSession, type Session } from './session.ts'

/**
 * PostgreSQL's extension of an undo record. In an UPDATE that has one, the images are paired by
 * position, because keys may have changed. If no field is marked as a key, the table has none.
 * @format
 */
export interface Extension {
  /** True if the record belongs to the same statement as the record before it. */
  readonly continues?: boolean
  readonly session?: Session
}

/** A recorded change, with its values as the undo's session prints them. */
export interface RowChange extends Pick<RowWrite, 'table' | 'key'> {
  readonly record: StatementUndoLog
  readonly before: Cells | undefined
  readonly after: Cells | undefined
}

export interface Step {
  /** The first record, for messages. */
  readonly record: StatementUndoLog
  readonly session: Session | undefined
  /** In execution order. */
  rows: readonly RowChange[]
  /** A record whose table or columns no longer exist. */
  staleRecord?: StatementUndoLog
}

/** Returns the steps in execution order. */
export async function readSteps(undo: Undo, records: readonly StatementUndoLog[]): Promise<Step[]> {
  const steps: Step[] = []
  for (const record of records) {
    const { continues, session } = (record.extension ?? {}) as Extension
    if (continues !== true || steps.length === 0) steps.push({ record, session, rows: [] })
    const step = steps.at(-1)!
    const rows = await withSession(undo, step.session, async () => {
      const cachedRows = await readRecord(undo, record)
      if (cachedRows !== undefined) return cachedRows
      undo.environment.tables.clear()
      return readRecord(undo, record, true)
    })
    if (rows === undefined) step.staleRecord = record
    else step.rows = step.rows.concat(rows)
  }
  return steps
}

/**
 * Other clients and settings print the same value differently, so the server prints all of them.
 * @returns undefined if the table does not match the record or the cache.
 */
async function readRecord(
  undo: Undo,
  record: StatementUndoLog,
  isReloaded = false,
): Promise<readonly RowChange[] | undefined> {
  const images = [...record.beforeImage.rows, ...record.afterImage.rows]
  if (images.length === 0) return []
  const table = await undo.environment.tables.byLoggedName(undo.client, record.tableName)
  if (table === undefined) return undefined
  const { fields } = images[0]!
  const names = fields.map(({ name }) => name)
  const indexes = columnIndexes(table, names)
  if (indexes.includes(-1)) return undefined
  const textsOf = (row: Row): Cells =>
    names.map((name) => toSqlText(row.fields.find((one) => one.name === name)?.value ?? null))
  const types = pick(table.columns, indexes).map(({ printTypeSql }) => ({ typeSql: printTypeSql }))
  const parameters: unknown[] = []
  const text =
    `SELECT ${castsSql(types).join(', ')}, CASE v.n WHEN 1 THEN ` +
    `${fingerprintSql(String(table.oid))} END FROM ${unnestSql(images.map(textsOf), parameters)} ORDER BY v.n`
  const printed = await queryRows(undo.client, text, parameters)
  if (!isReloaded && printed[0]!.at(-1) !== table.fingerprint) return undefined
  const places = table.columns.map(({ name }) => names.indexOf(name))
  const rows = printed.map((row) => storedCells(table, pick(row, places)))
  const markedKey = indexes.filter((_, i) => fields[i]!.isPrimaryKey)
  const key = markedKey.length > 0 || record.extension ? markedKey : keyIndexes(table)
  return pairImages({ record, table, key }, rows.splice(0, record.beforeImage.rows.length), rows)
}

function pairImages(
  base: Pick<RowChange, 'record' | 'table' | 'key'>,
  beforeRows: readonly Cells[],
  afterRows: readonly Cells[],
): readonly RowChange[] {
  const { sqlType, extension } = base.record
  if (sqlType === 'INSERT') return afterRows.map((after) => ({ ...base, before: undefined, after }))
  const byId = new Map(afterRows.map((row) => [rowIdOf(base, row), row]))
  return beforeRows.map((before, i) => {
    const match = extension === undefined ? byId.get(rowIdOf(base, before)) : undefined
    return { ...base, before, after: match ?? afterRows[i] }
  })
}

/** One step with the net change of all steps. It skips the states that deferred constraints allowed. */
export function mergeSteps(steps: readonly Step[]): Step {
  const merged = new Set<RowChange>()
  const byCurrentId = new Map<string, RowChange[]>()
  for (const step of steps) {
    const rows = step.rows.map((row) => {
      const earlier = row.before && byCurrentId.get(rowIdOf(row, row.before))?.pop()
      if (earlier === undefined) return row
      merged.delete(earlier)
      const before = earlier.before && completeCells(earlier.before, row.before)
      return { ...row, before, after: row.after && completeCells(row.after, earlier.after) }
    })
    for (const row of rows) {
      if (row.before ?? row.after) merged.add(row)
      if (row.after === undefined) continue
      const id = rowIdOf(row, row.after)
      byCurrentId.set(id, [...(byCurrentId.get(id) ?? []), row])
    }
  }
  const session = steps.findLast((step) => step.session)?.session
  return { record: steps[0]!.record, session, rows: [...merged] }
}
