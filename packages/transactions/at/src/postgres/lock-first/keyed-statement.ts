/** Decides whether a statement can take its global lock first on a table, and reads its key. */
import type { ChangedColumns } from '@settee/tx/internal/resource'
import { plannedColumnsOf } from '../../reads/changed-columns.ts'
import { describeStatements } from '../../statement-text.ts'
import type { LogShape } from '../../undo/log-template.ts'
import type { BranchKey } from '../../undo/undo-log.ts'
import type { Column, Table } from '../catalog/table.ts'
import type { AtEnvironment } from '../environment.ts'
import type { Constant, WritePlan } from '../plan.ts'
import { Precaution, requirementsOf } from '../record/requirements.ts'
import { keyReaderOf, readKeyPart, type KeyReader } from './key-text.ts'
import { buildLogTemplate, buildStatement } from './statement.ts'
import { hasValueSql } from './value-sql.ts'

export interface KeyedStatement {
  readonly text: string
  readonly templateOf: (branch: BranchKey) => string
  /** Such as `UPDATE account`. */
  readonly description: string
  readonly changes: ChangedColumns
  /** In the order of the table's columns, as in lock keys. */
  readonly key: readonly { readonly constant: Constant; readonly read: KeyReader }[]
}

/** Statements with literals are all different, so the cache of each table has a limit. */
const maxCachedStatements = 100
const cache = new WeakMap<Table, Map<WritePlan, KeyedStatement | undefined>>()

export function keyedStatementOf(
  environment: AtEnvironment,
  plan: WritePlan,
  table: Table,
  undoTable: string,
): KeyedStatement | undefined {
  let statements = cache.get(table)
  if (statements?.has(plan)) return statements.get(plan)
  if (statements === undefined || statements.size >= maxCachedStatements)
    cache.set(table, (statements = new Map()))
  const form = plan.keyed!
  const recorded = table.columns.filter(
    ({ name, isGenerated, isPrimaryKey }) =>
      !isGenerated && (isPrimaryKey || plan.verb !== 'UPDATE' || plan.columns.includes(name)),
  )
  const key = table.columns.flatMap((column, i) => {
    const constant = form.constants.get(column.name) ?? form.constants.get(i)
    const read = keyReaderOf(column)
    return constant && read ? [{ constant, read }] : []
  })
  const sqlType = plan.verb as LogShape['sqlType']
  const parts = { plan, form, table, recorded, undoTable }
  const statement =
    key.length === table.primaryKey.length && recorded.every(hasValueSql) && isPlain(plan, table)
      ? {
          text: buildStatement(environment, parts),
          templateOf: buildLogTemplate(environment, parts),
          description: describeStatements([{ sqlType, tableName: table.name }]),
          changes: plannedColumnsOf({ sqlType, tableName: table.name }, plan.columns),
          key,
        }
      : undefined
  statements.set(plan, statement)
  return statement
}

/** Whether the statement writes only its row, and needs only that row's global lock. */
function isPlain(plan: WritePlan, table: Table): boolean {
  const { precaution, refusal } = requirementsOf(table, plan)
  const mayChange = ({ name, isGenerated }: Column): boolean =>
    isGenerated || plan.columns.includes(name)
  return (
    table.isPortable &&
    table.root === undefined &&
    !table.isKeyDeferrable &&
    precaution === Precaution.none &&
    refusal === undefined &&
    table.valueKeys.every(
      ({ columns }) => plan.verb === 'UPDATE' && !columns.some((i) => mayChange(table.columns[i]!)),
    )
  )
}

/** The statement compares the row with these texts, so it never changes a row that has another key. */
export function readKey({ key }: KeyedStatement, values: readonly unknown[]): string[] | undefined {
  const texts: string[] = []
  for (const { constant, read } of key) {
    const text = readKeyPart(
      read,
      'literal' in constant ? constant.literal : values[constant.parameter - 1],
    )
    if (text === undefined) return undefined
    texts.push(text)
  }
  return texts
}
