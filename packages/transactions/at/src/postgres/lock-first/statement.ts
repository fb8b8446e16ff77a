/**
 * Builds the one statement that changes a row and writes its undo log.
 *
 * ```
 * WITH changed AS (
 *   UPDATE t SET … FROM (SELECT ctid, … FROM t WHERE <key> AND <may write> FOR … SKIP LOCKED) old
 *   WHERE (<the user's condition>) AND t.ctid = old.ctid RETURNING <the user's columns>, <images>)
 * INSERT INTO undo_log SELECT … FROM changed WHERE <the table is unchanged, or else fail>
 * ```
 *
 * If the row has changed since the statement's snapshot, `old` is a version that the UPDATE cannot
 * see, and nothing is written. So the search for later branches is valid for the row that changes.
 * The parameters are the user's, the xid, the branch id, the key and the template of the log. The
 * server copies a statement's text several times for each execution, so the template is not in it.
 */
import { hash } from 'node:crypto'
import { quoteIdentifier } from '@settee/drivers/internal/postgres'
import { createLogTemplate, type LogShape } from '../../undo/log-template.ts'
import { undoContext } from '../../undo/undo-context.ts'
import type { BranchKey } from '../../undo/undo-log.ts'
import type { Column, Table } from '../catalog/table.ts'
import { versionSql, withVersionForm } from '../catalog/table-version.ts'
import type { AtEnvironment } from '../environment.ts'
import { quoteLiteral } from '../internal-query.ts'
import { referenceOf, type KeyedForm, type WritePlan } from '../plan.ts'
import { nullIfLossySql } from '../returning.ts'
import { failSql, valueSql } from './value-sql.ts'

export interface StatementParts {
  readonly plan: WritePlan
  readonly form: KeyedForm
  readonly table: Table
  /** The columns of each image. */
  readonly recorded: readonly Column[]
  /** The qualified name of the undo table. */
  readonly undoTable: string
}

/** The name of the first result column after the user's. */
export const firstImageName = 'settee:0'

/** A longer log takes the ordinary path, which compresses it. In characters. */
const maxLogLength = 2 ** 20

const [old, changed] = ['"settee:row"', '"settee:changed"']
const cell = (i: number): string => `"settee:${i}"`
const nameOf = ({ name }: Column): string => quoteIdentifier(name)

export function buildStatement(environment: AtEnvironment, parts: StatementParts): string {
  const { form, table, undoTable } = parts
  const insert =
    `INSERT INTO ${undoTable} (branch_id, xid, context, rollback_info, log_status, log_created, ` +
    `log_modified) SELECT ${branchIdSql(form)}, ${xidSql(form)}, '${undoContext}', ` +
    `${logSql(environment, parts)}, 0, LOCALTIMESTAMP(0), LOCALTIMESTAMP(0) FROM ${changed} ` +
    `WHERE ${checksSql(parts)}`
  const main =
    form.returning.length === 0 ? insert : `, "settee:log" AS (${insert}) SELECT * FROM ${changed}`
  // A prepared statement keeps the types of its parameters, so a changed table needs another text.
  const version = hash('sha256', table.fingerprint).slice(0, 16)
  // This query never runs, but it is valid only while these columns are the primary key.
  const keyCheck = `SELECT ctid FROM ${table.sql} GROUP BY ${table.primaryKey.map(nameOf).join()}`
  return `WITH "settee:key" AS (${keyCheck}), ${changed} AS (${changeSql(parts)}) ${main} /* ${version} */`
}

const xidSql = (form: KeyedForm): string => `$${form.parameterCount + 1}::pg_catalog.text`
const branchIdSql = (form: KeyedForm): string => `$${form.parameterCount + 2}::pg_catalog.int8`

/** @param cellOf returns a column of the images as SQL. */
function hasKeySql(
  { form, recorded }: StatementParts,
  cellOf: (column: Column) => string = nameOf,
): string {
  return recorded
    .filter(({ isPrimaryKey }) => isPrimaryKey)
    .map((one, i) => `${cellOf(one)} = $${form.parameterCount + 3 + i}::pg_catalog.${one.typeName}`)
    .join(' AND ')
}

/** The old values follow the recorded columns in the result. An UPDATE does not change the key. */
function listOldColumns({ plan, recorded }: StatementParts): readonly Column[] {
  return plan.verb === 'UPDATE' ? recorded.filter(({ isPrimaryKey }) => !isPrimaryKey) : []
}

/** False if a cancelled BEGIN has separated an INSERT from its settings, and from the check after it. */
const hasSettingsSql = "pg_catalog.current_setting('lock_timeout') = '20ms'"

function changeSql(parts: StatementParts): string {
  const { plan, form, table, recorded } = parts
  const { alias, condition } = form
  // Another search_path must not give the parameters the types of another table.
  const schema = plan.relation.schema ? '' : table.sql.slice(0, -referenceOf(plan.relation).length)
  const start = `${form.head} ${schema}${form.body}`
  const isUpdate = plan.verb === 'UPDATE'
  const before = listOldColumns(parts)
  const images = [
    ...recorded.map((column) => `${alias}.${nameOf(column)}`),
    ...before.map((_, i) => `${old}.${cell(i)}`),
  ]
  const list = [...form.returning, ...images.map((image, i) => `${image} AS ${cell(i)}`)].join(', ')
  const row = `FROM ${table.fromSql} WHERE ${hasKeySql(parts)}`
  if (plan.verb === 'INSERT')
    return `${start} WHERE NOT EXISTS (SELECT ${row}) AND ${hasSettingsSql} AND ${mayWriteSql(parts)} RETURNING ${list}`
  const cells = before.map((column, i) => `, ${nameOf(column)} AS ${cell(i)}`).join('')
  return (
    `${start} ${isUpdate ? 'FROM' : 'USING'} (SELECT ctid AS "settee:ctid"${cells} ${row} AND ` +
    `${mayWriteSql(parts)} FOR ${isUpdate ? 'NO KEY ' : ''}UPDATE SKIP LOCKED) AS ${old} ` +
    `WHERE (${condition}) AND ${alias}.ctid = ${old}."settee:ctid" RETURNING ${list}`
  )
}

/**
 * At a stricter isolation level, the snapshot would precede the lock on the table, and reading the
 * undo table would make unrelated transactions fail to serialize.
 */
function mayWriteSql({ plan, form, table, undoTable }: StatementParts): string {
  return nullIfLossySql(
    `pg_catalog.to_regclass(${quoteLiteral(referenceOf(plan.relation))}) = ${oidSql(table.sql)} AND ` +
      "pg_catalog.current_setting('role') = 'none' AND " +
      "pg_catalog.current_setting('transaction_isolation') = 'read committed' AND " +
      `NOT EXISTS (SELECT FROM ${undoTable} u WHERE u.xid = ${xidSql(form)} ` +
      `AND u.branch_id > ${branchIdSql(form)})`,
  )
}

const oidSql = (name: string): string => `${quoteLiteral(name)}::pg_catalog.regclass`

/**
 * A changed table must fail the statement, even if no row matches, because a new statement trigger
 * would still write. The version does not cover the types of columns. Comparing rows of different
 * types is an error, and costs nothing, because the planner evaluates it.
 */
function checksSql(parts: StatementParts): string {
  const { plan, form, table, recorded } = parts
  const text = [form.body, form.condition, ...form.returning].join(' ').toLowerCase()
  const used = table.columns.filter(
    (one) => recorded.includes(one) || text.includes(nameOf(one).slice(1, -1).toLowerCase()),
  )
  const actual = used.map((one) => `(NULL::${table.sql}).${nameOf(one)}`)
  // A domain may reject a cast of NULL.
  const expected = used.map(({ typeOid, typeSql }) =>
    typeOid === 0 ? `(NULL::${typeSql}[])[1]` : `NULL::${typeSql}`,
  )
  const isUnchanged = [
    `${oidSql(table.sql)} = '${table.oid}'::pg_catalog.oid`,
    `${withVersionForm(versionSql(oidSql(table.sql)), table.versionForm)} = ${quoteLiteral(table.shortVersion)}`,
    `pg_catalog.record_image_eq(ROW(${actual.join()}), ROW(${expected.join()}))`,
  ]
  const check = assertSql(isUnchanged.join(' AND '), 'the table has changed')
  if (plan.verb !== 'INSERT') return check
  const hasKey = hasKeySql(parts, (column) => cell(recorded.indexOf(column)))
  return `${check} AND ${assertSql(hasKey, 'the row has another key')}`
}

function assertSql(condition: string, reason: string): string {
  return `CASE WHEN ${condition} THEN true ELSE ${failSql(reason)} IS NULL END`
}

/** Returns a function that gives the last parameter: a branch's log as a template for `format`. */
export function buildLogTemplate(
  { undoNamespace }: AtEnvironment,
  parts: StatementParts,
): (branch: BranchKey) => string {
  const { plan, table, recorded } = parts
  const sqlType = plan.verb as LogShape['sqlType']
  const shape = { sqlType, tableName: table.name, fields: recorded }
  const [start, middle, ...texts] = createLogTemplate(shape, undoNamespace).map(escapeTemplate)
  const cells = [...recorded, ...listOldColumns(parts)]
  const before = sqlType === 'UPDATE' ? recorded.map((column) => cells.lastIndexOf(column)) : []
  const gaps = [...before, ...recorded.keys()].map((i) => `%${i + 1}$s`)
  const end = texts.map((text, i) => text + (gaps[i] ?? '')).join('')
  return ({ xid, branchId }) =>
    `${start}${escapeTemplate(JSON.stringify(xid))}${middle}${branchId}${end}`
}

const escapeTemplate = (text: string): string => text.replaceAll('%', '%%')

function logSql({ limits }: AtEnvironment, parts: StatementParts): string {
  const { form, table, recorded } = parts
  const values = [...recorded, ...listOldColumns(parts)].map((one, i) => valueSql(one, cell(i)))
  const template = `$${form.parameterCount + 3 + table.primaryKey.length}::pg_catalog.text`
  const log = `pg_catalog.format(${template}, VARIADIC ARRAY[${values.join(', ')}])`
  // A character has up to two UTF-16 units. The function fails for a longer text; 4 is its header.
  const maxLength = Math.min(Math.floor(limits.maxUndoLength / 2), maxLogLength)
  return `pg_catalog.convert_to(pg_catalog.varchar(${log}, ${maxLength + 4}, false), 'UTF8')`
}
