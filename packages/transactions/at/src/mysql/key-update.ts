/**
 * Runs an UPDATE that changes a primary key, or assigns a column whose changes cascade. It computes
 * the new values first, to find the rows again and to leave the children of unchanged values alone.
 */
import { refuse } from '@settee/drivers/internal'
import { inQuotes } from '../in-quotes.ts'
import type { Row } from '../undo/undo-log.ts'
import { readExpression, toUndoValue } from './column-types.ts'
import type { ImageRow } from './constraints.ts'
import type { AffectedRows } from './dependent-rows.ts'
import { runInternal, type Change, type Execution, type TableChange } from './execution.ts'
import {
  changedColumns,
  imageColumns,
  imageOf,
  keyCondition,
  keyOf,
  readRowsByKey,
  recordedColumns,
} from './images.ts'
import type { UpdatePlan } from './plan.ts'
import { recordChange } from './record-change.ts'
import { cascadesOf, refusalOfEffect } from './row-effects.ts'
import { join, type Fragment } from './sql-fragment.ts'
import { storedKey } from './stored-key.ts'
import type { Column, Table } from './table.ts'
import { triggerColumns } from './triggers.ts'

interface Prediction {
  readonly before: ImageRow
  /** The row with the new values that could be computed. */
  readonly expected: Row
  /** The columns that may change. */
  readonly columns: readonly Column[]
}

/**
 * @param targets the locked rows of each table, and the columns outside of its key that may change.
 * @param statement the UPDATE, restricted to those rows.
 */
export async function runKeyUpdate(
  execution: Execution,
  plan: UpdatePlan,
  targets: readonly AffectedRows[],
  statement: Fragment,
): Promise<Change> {
  const predictions = new Map<Table, readonly Prediction[]>()
  const affected: AffectedRows[] = []
  for (const target of targets) {
    const { table } = target
    const rows = await predictRows(execution, plan, target)
    predictions.set(table, rows)
    for (const alike of Map.groupBy(rows, ({ columns }) =>
      columns.map(({ name }) => name).join(),
    ).values()) {
      const effect = { event: 'UPDATE', columns: alike[0]!.columns } as const
      const refusal = execution.isOutside ? undefined : refusalOfEffect(table, effect)
      if (refusal !== undefined) throw refusal
      affected.push({ table, effect, rows: alike.map(({ before }) => before) })
    }
  }
  return recordChange(execution, affected, async () => {
    await execution.run(statement)
    const changes: TableChange[] = []
    for (const [table, rows] of predictions) changes.push(await readChange(execution, table, rows))
    return changes
  })
}

async function predictRows(
  execution: Execution,
  plan: UpdatePlan,
  { table, effect, rows: keys }: AffectedRows,
): Promise<readonly Prediction[]> {
  const computed = table.columns.flatMap((column) => {
    const isKey =
      column.isPrimaryKey ||
      (cascades(table, [column]) && !triggerColumns(table, 'UPDATE').includes(column))
    const value = isKey ? plan.finalValueOf(column.name) : undefined
    return value === undefined ? [] : [{ column, value }]
  })
  const columns = recordedColumns(table)
  const [alias, from] = plan.isMultiTable
    ? ['t', `${table.sql} AS t`]
    : [plan.tables[0]!.alias, plan.rows.from]
  const { rows } = await runInternal(
    execution,
    join(
      plan.rows.with,
      `SELECT ${imageColumns(columns, alias)}`,
      ...computed.map(({ column, value }) => join(',', readNewValue(column, value))),
      'FROM',
      from,
      `WHERE ${keyCondition(table, keys, alias)} FOR UPDATE`,
    ),
  )
  const otherColumns = effect.columns.filter(
    (one) => !computed.some(({ column }) => column === one),
  )
  const positions = new Map(keys.map((row, i) => [keyOf(table, row), i]))
  const predictions: Prediction[] = []
  for (const raw of rows) {
    const before = imageOf(table, columns, [raw]).rows[0]!
    const fields = before.fields.map((field) => {
      const i = computed.findIndex(({ column }) => column.name === field.name)
      if (i === -1) return field
      return {
        ...field,
        value: toUndoValue(computed[i]!.column.type, raw[columns.length + i]!) ?? null,
      }
    })
    const changed = [...otherColumns, ...changedColumns(table, before, { fields })]
    predictions[positions.get(keyOf(table, before))!] = {
      before,
      expected: { fields },
      columns: changed,
    }
  }
  return predictions
}

function cascades(table: Table, columns: readonly Column[]): boolean {
  return cascadesOf(table, { event: 'UPDATE', columns }).length > 0
}

/** The expression that reads `value` as if the column had stored it. */
function readNewValue({ type }: Column, value: Fragment): Fragment {
  const operand = ['(', ...value, ')']
  const stored =
    type.kind === 'integer'
      ? ['CAST(', ...operand, ' AS DECIMAL(20))']
      : (storedKey(type, operand) ?? operand)
  return readExpression(type, '?')
    .split('?')
    .flatMap((text, i) => (i === 0 ? [text] : [...stored, text]))
}

/** Reads the rows again, and checks that the statement has done what was predicted. */
async function readChange(
  { session }: Execution,
  table: Table,
  predictions: readonly Prediction[],
): Promise<TableChange> {
  const keys = predictions.flatMap(({ before, expected }) => [before, expected])
  const remainingRows = await readRowsByKey(session, table, recordedColumns(table), keys)
  const after = predictions.map(({ before, expected, columns }) => {
    const row = remainingRows.get(keyOf(table, expected))
    remainingRows.delete(keyOf(table, expected))
    if (row === undefined) throw refuseUnexpectedValue(table)
    const unexpected = changedColumns(table, before, row).filter((one) => !columns.includes(one))
    if (cascades(table, unexpected)) throw refuseUnexpectedValue(table)
    return row
  })
  if (remainingRows.size > 0) throw refuseUnexpectedValue(table)
  const changesKey = predictions.some(({ columns }) => columns.some((one) => one.isPrimaryKey))
  return { table, before: predictions.map(({ before }) => before), after, changesKey }
}

function refuseUnexpectedValue({ name }: Table): Error {
  return refuse(
    `an UPDATE of a key of table ${inQuotes(name)}`,
    'the server stored another value than AT mode had computed',
    'update one table at a time, and pass the key in the exact type and format of its column',
  )
}
