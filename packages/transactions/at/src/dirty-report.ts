/**
 * The report that an operator needs when a branch cannot be rolled back automatically. A row is
 * dirty if another writer has changed it since the branch did. The report has three states of each
 * dirty row (before the branch, after the branch, now), and the SQL that each choice would run.
 *
 * The report is sent to the coordinator in the `applicationData` of a branch report, as
 * `{"dirty": DirtyRows}`. The operator's choice arrives with the next branch rollback request.
 * Seata only logs the row (SQLUndoDirtyException).
 */
import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { describeError, isSetteeError, type SetteeError } from '@settee/kit/internal'
import { BranchStatus, BranchType, txError, txMessageCatalog } from '@settee/tx/internal/resource'
import type {
  BranchPort,
  ChangedRow,
  ChangedRows,
  DirtyRow,
  DirtyRows,
} from '@settee/tx/internal/resource'
import type { BranchKey, Field, Row, StatementUndoLog } from './undo/undo-log.ts'

/** Why a branch cannot be rolled back automatically, and which rows another writer has changed. */
export interface DirtyReport extends BranchKey {
  /** SETTEE_TX_DIRTY_DATA, or SETTEE_TX_BAD_UNDO_LOG when the undo log cannot be read. */
  readonly error: SetteeError
  /** Empty if the failure does not concern individual rows. */
  readonly rows: readonly DirtyRow[]
}

/** How a dialect writes names and values. */
export interface SqlWriter {
  /** A quoted identifier. */
  name(name: string): string
  literal(field: Field): string
}

export interface DirtyImages {
  readonly statement: Pick<StatementUndoLog, 'sqlType' | 'tableName'>
  /** The table's name as SQL. */
  readonly tableSql: string
  readonly before: Row | undefined
  readonly after: Row | undefined
  readonly now: Row | undefined
  /** True if the undo log lacks some columns, so that a deleted row cannot be recreated from it. */
  readonly isPartial?: boolean
}

/** The reason that is reported when the operator chooses a row state that cannot be recreated. */
export const partialReason =
  'a row has been deleted, and the undo log contains only the columns that the branch changed: ' +
  'insert the complete row manually, or keep the current state'

/**
 * Describes the dirty rows of a branch; `images` are ordered from its last statement to its first.
 * A row that several statements changed is listed once, with its state before the first of those
 * statements and after the last.
 */
export function describeDirtyRows(
  images: readonly DirtyImages[],
  writer: SqlWriter,
): readonly DirtyRow[] {
  return mergeRows(images).map((one) => describeDirtyRow(one, writer))
}

function mergeRows(images: readonly DirtyImages[]): readonly DirtyImages[] {
  const imagesByRow = new Map<string, DirtyImages>()
  for (const earlier of images) {
    const key = rowKey(earlier)
    const later = imagesByRow.get(key)
    imagesByRow.set(key, later === undefined ? earlier : mergeImages(earlier, later))
  }
  return [...imagesByRow.values()]
}

function rowKey({ statement, before, after }: DirtyImages): string {
  return `${statement.tableName} ${keyText((before ?? after)!)}`
}

/** In a table without a key, all values identify a row. */
function keyFields({ fields }: Row): readonly Field[] {
  return fields.some(isKey) ? fields.filter(isKey) : fields
}

function keyText(row: Row): string {
  return JSON.stringify(keyFields(row).map(({ value }) => value?.text))
}

/**
 * An UPDATE records only the columns that it changes, so missing columns are taken from the other
 * image.
 */
function mergeImages(earlier: DirtyImages, later: DirtyImages): DirtyImages {
  return {
    ...later,
    isPartial: earlier.isPartial === true || later.isPartial === true,
    before: earlier.before && completeRow(earlier.before, later.before),
    after: later.after && completeRow(later.after, earlier.after),
    now: later.now && completeRow(later.now, earlier.now),
  }
}

function completeRow({ fields }: Row, otherRow: Row | undefined): Row {
  const missingFields = otherRow?.fields.filter(
    ({ name }) => !fields.some((field) => field.name === name),
  )
  return { fields: [...fields, ...(missingFields ?? [])] }
}

function describeDirtyRow(images: DirtyImages, writer: SqlWriter): DirtyRow {
  const { before, after, now: currentRow } = images
  return {
    ...describeRow(images),
    now: cellsOf(currentRow),
    sql: {
      before: buildChangeSql(images, before, writer),
      after: buildChangeSql(images, after, writer),
      now: '',
    },
  }
}

function describeRow({ statement, before, after }: DirtyImages): ChangedRow {
  const { tableName, sqlType } = statement
  return { tableName, sqlType, before: cellsOf(before), after: cellsOf(after) }
}

/** Lists the rows that a branch has changed, according to its undo log. */
export function describeChanges(statements: readonly StatementUndoLog[]): ChangedRows {
  const rows = mergeRows(statements.toReversed().flatMap(imagesOf)).map(describeRow)
  return truncateRows(rows, changesLimits)
}

function imagesOf(statement: StatementUndoLog): readonly DirtyImages[] {
  const { sqlType, beforeImage, afterImage } = statement
  const allRows = [...beforeImage.rows, ...afterImage.rows]
  const byKey = [...Map.groupBy(allRows, keyText).values()]
  const rowCount = Math.max(beforeImage.rows.length, afterImage.rows.length)
  // If keys have changed or are missing, the two images have the same order.
  const pairs =
    byKey.length === rowCount ? byKey : [...Map.groupBy(allRows, (_, i) => i % rowCount).values()]
  return pairs.map((rows) => ({
    statement,
    tableSql: '',
    before: sqlType === 'INSERT' ? undefined : rows[0],
    after: sqlType === 'DELETE' ? undefined : rows.at(-1),
    now: undefined,
  }))
}

/** The statement that turns the current row into `target`. */
function buildChangeSql(
  { tableSql, now: currentRow, isPartial }: DirtyImages,
  target: Row | undefined,
  writer: SqlWriter,
): string {
  const assign = (field: Field): string => `${writer.name(field.name)} = ${writer.literal(field)}`
  const where = (row: Row): string => keyFields(row).map(assign).join(' AND ')
  if (target === undefined) {
    return currentRow === undefined ? '' : `DELETE FROM ${tableSql} WHERE ${where(currentRow)};`
  }
  if (currentRow === undefined) {
    if (isPartial === true) return ''
    const names = target.fields.map(({ name }) => writer.name(name)).join(', ')
    const values = target.fields.map((field) => writer.literal(field)).join(', ')
    return `INSERT INTO ${tableSql} (${names}) VALUES (${values});`
  }
  const changedFields = target.fields.filter((field) => differsFromRow(field, currentRow))
  if (changedFields.length === 0) return ''
  return `UPDATE ${tableSql} SET ${changedFields.map(assign).join(', ')} WHERE ${where(currentRow)};`
}

function isKey({ isPrimaryKey }: Field): boolean {
  return isPrimaryKey
}

function differsFromRow(field: Field, currentRow: Row): boolean {
  const current = currentRow.fields.find(({ name }) => name === field.name)
  return current?.value?.text !== field.value?.text
}

function cellsOf(row: Row | undefined): ChangedRow['before'] {
  if (row === undefined) return undefined
  const keysFirst = row.fields.toSorted((a, b) => Number(isKey(b)) - Number(isKey(a)))
  return Object.fromEntries(keysFirst.map(({ name, value }) => [name, value?.text ?? null]))
}

// ------------------------------------------------------------------------- sending the report

/** Maximum number of rows in a report. Further rows are only counted. */
const maxRows = 50
/**
 * Size limits in characters; longer values are truncated. They are needed because the coordinator
 * stores a report until the branch ends.
 */
const reportLimits = { rowsLength: 256 * 1024, cellLength: 2000 }
/** Smaller limits for {@link describeChanges}, because there may be very many orphaned branches. */
const changesLimits = { rowsLength: 4 * 1024, cellLength: 200 }

/**
 * Sends the report to the coordinator, for the console. The response to the rollback request is
 * sent afterwards and determines the branch's status. If the report is lost, the console shows only
 * the error message.
 */
export async function sendDirtyReport(
  port: BranchPort,
  resourceId: string,
  report: DirtyReport,
): Promise<void> {
  const { xid, branchId } = report
  await port
    .reportBranch(xid, {
      branchId,
      branchType: BranchType.AT,
      resourceId,
      status: BranchStatus.PhaseTwo_RollbackFailed_Unretryable,
      applicationData: encodeDirtyReport(report),
    })
    .catch(() => {})
}

/** Encodes the report as `applicationData`, truncated to the size that the coordinator stores. */
function encodeDirtyReport({ error, rows }: DirtyReport): string {
  const message = error.message.slice(0, reportLimits.cellLength)
  const truncatedRows = truncateRows(rows, reportLimits)
  const report: DirtyRows = { code: error.code, message, ...truncatedRows, digest: digestOf(rows) }
  return JSON.stringify({ dirty: report })
}

/** Covers the rows that another writer has changed, also those that a report omits or truncates. */
function digestOf(rows: readonly DirtyRow[]): string {
  // A row that only a constraint or a trigger blocks has its after image, which a trigger may vary.
  const texts = rows
    .filter(({ after, now }) => !isDeepStrictEqual(now, after))
    .map(({ tableName, before, now }) => JSON.stringify([tableName, before, now]))
  return hash('sha256', texts.toSorted().join('\n'), 'base64url')
}

/**
 * Keeps a repair from overwriting values that the operator has not seen.
 * @param rows the dirty rows now, which the caller has locked.
 * @param digest from the report on which the operator has decided.
 */
export function checkRowsUnchanged(rows: readonly DirtyRow[], digest: string): void {
  if (digestOf(rows) === digest) return
  const error = txError('SETTEE_TX_DIRTY_DATA', txMessageCatalog.format('at.rowsChangedAgain'))
  throw new DirtyRowsError(error, rows)
}

/** After a repair has failed, the operator needs the dirty rows for the next decision. */
export function withDirtyRows(error: unknown, rows: readonly DirtyRow[]): unknown {
  const reason = error instanceof DirtyRowsError ? error.reason : error
  return rows.length > 0 && needsOperator(reason) ? new DirtyRowsError(reason, rows) : error
}

/** Returns as many rows as fit into the limits, with long values truncated. */
function truncateRows<Item>(
  rows: readonly Item[],
  { rowsLength, cellLength }: typeof reportLimits,
): { readonly rows: readonly Item[]; readonly omittedRows: number } {
  for (let count = Math.min(rows.length, maxRows); ; count = Math.floor(count / 2)) {
    const text = JSON.stringify(rows.slice(0, count), (_key, value: unknown) =>
      typeof value === 'string' ? truncateText(value, cellLength) : value,
    )
    if (text.length > rowsLength && count > 0) continue
    return { rows: JSON.parse(text) as Item[], omittedRows: rows.length - count }
  }
}

function truncateText(text: string, maxLength: number): string {
  return text.length <= maxLength
    ? text
    : `${text.slice(0, maxLength)}… (${text.length} characters)`
}

/** Carries the dirty rows out of the local transaction, which has to be rolled back first. */
export class DirtyRowsError extends Error {
  readonly reason: SetteeError
  readonly rows: readonly DirtyRow[]

  constructor(reason: SetteeError, rows: readonly DirtyRow[]) {
    super(reason.message)
    this.reason = reason
    this.rows = rows
  }
}

/** The error for a statement that cannot be undone, with the rows that another writer changed. */
export function dirtyStatement(
  { sqlType, tableName }: DirtyImages['statement'],
  reason: string,
  rows: readonly DirtyImages[] = [],
): { readonly error: SetteeError; readonly rows: readonly DirtyImages[] } {
  const error = txError(
    'SETTEE_TX_DIRTY_DATA',
    txMessageCatalog.format('at.statementNotUndone', { sqlType, table: tableName, error: reason }),
    { details: { tableName, sqlType, reason } },
  )
  return { error, rows }
}

/** The report for an `error` that needs an operator; undefined if a retry may succeed. */
export function dirtyReportOf(branch: BranchKey, error: unknown): DirtyReport | undefined {
  if (error instanceof DirtyRowsError) return { ...branch, error: error.reason, rows: error.rows }
  return needsOperator(error) ? { ...branch, error, rows: [] } : undefined
}

/** The error for an undo that fails permanently, for example because of a constraint. */
export function undoFailure(cause: unknown): SetteeError {
  return txError(
    'SETTEE_TX_DIRTY_DATA',
    txMessageCatalog.format('at.branchNotUndone', { error: describeError(cause) }),
    { cause },
  )
}

/** Whether an operator must decide, because a retry cannot succeed. */
export function needsOperator(error: unknown): error is SetteeError {
  return (
    isSetteeError(error, 'SETTEE_TX_DIRTY_DATA') || isSetteeError(error, 'SETTEE_TX_BAD_UNDO_LOG')
  )
}
