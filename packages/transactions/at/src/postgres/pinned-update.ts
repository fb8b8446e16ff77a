/**
 * UPDATE where RETURNING cannot return the old rows: before PostgreSQL 18, and on a table that
 * `mayReturnStaleOld`. They are read and locked first. The UPDATE is then pinned (restricted) to
 * them, which excludes rows that start to match in between.
 *
 * ```
 * UPDATE t SET … [FROM f] WHERE c RETURNING r
 *
 * SELECT mark, t.*, t.ctid FROM t WHERE c                                 FOR NO KEY UPDATE OF t
 *                                 WHERE EXISTS (SELECT FROM f WHERE c)    with FROM
 * UPDATE t SET … [FROM f] WHERE (c) AND t.ctid = ANY ($n) RETURNING r, mark, t.*
 * ```
 */
import { refuse } from '@settee/drivers/internal'
import {
  nodeOf,
  type PostgresGrammar,
  type SqlText,
  type UpdateStmt,
} from '@settee/sql/internal/postgres'
import { aliasOf, type BeforeImagePlan } from './plan.ts'
import { nullIfLossySql, imageColumns, joinReturning, markerColumnSql } from './returning.ts'
import { expectAllowed } from './statement-kinds.ts'

/** Builds the texts of the SELECT and of the pinned UPDATE. */
export function planPinnedUpdate(
  grammar: PostgresGrammar,
  sql: SqlText,
  node: UpdateStmt,
): { pin: BeforeImagePlan; text: string } {
  const alias = aliasOf(node.relation!)
  const update = sql.find('UPDATE')!
  const set = sql.find('SET', update.end)!
  const from =
    node.fromClause === undefined ? undefined : sql.findLast('FROM', firstLocation(node.fromClause))
  const where = sql.find('WHERE', from?.end ?? set.end)
  const returning = sql.find('RETURNING', set.end)
  const tailStart = returning?.start ?? sql.end
  const condition = where === undefined ? undefined : sql.slice(where.end, tailStart)
  const ctid = `${alias}.ctid`
  const filter = condition === undefined ? '' : ` WHERE ${condition}`
  const rows =
    from === undefined
      ? filter
      : ` WHERE EXISTS (SELECT FROM ${sql.slice(from.end, where?.start ?? tailStart)}${filter}\n)`

  const image = sql.renumber(
    `${sql.text.slice(0, update.start)}SELECT ${markerColumnSql(nullIfLossySql("''"))}, ${alias}.*, ` +
      `${ctid} FROM ${sql.slice(update.end, set.start)}${rows}`,
  )
  const parameter = sql.parameterCount + 1
  const head =
    `${sql.text.slice(0, where?.start ?? tailStart)} WHERE ` +
    (condition === undefined ? '' : `(${condition}\n) AND `) +
    `${ctid} = ANY ($${parameter}::pg_catalog.tid[])\n`
  const list = returning === undefined ? '' : sql.text.slice(returning.end, sql.end)
  const columns = imageColumns(node.relation!, 'after')
  const text = joinReturning({ head, list, options: '' }, columns)
  checkImage(grammar, image.text, node)
  expectAllowed(grammar, text)
  const lock = `FOR NO KEY UPDATE OF ${alias}`
  return {
    pin: { imageText: image.text, imageParameters: image.parameters, parameter, lock },
    text,
  }
}

/** The byte offset of the first item in a FROM clause. The clause starts at the FROM before it. */
export function firstLocation(node: unknown): number {
  if (typeof node !== 'object' || node === null) return Infinity
  return Object.entries(node).reduce(
    (first, [key, value]: [string, unknown]) =>
      Math.min(first, key === 'location' ? Number(value) : firstLocation(value)),
    Infinity,
  )
}

/** Properties of a tree that a splice changes: offsets into the text and `$n`. */
const positionKeys = /^(\w*location|\w*_start|\w*_end|number)$/

/**
 * Verifies the splice: the generated SELECT must have the same table and condition as the UPDATE.
 */
function checkImage(grammar: PostgresGrammar, imageText: string, update: UpdateStmt): void {
  const shape = (value: unknown): string =>
    JSON.stringify(value, (key, part: unknown) => (positionKeys.test(key) ? undefined : part)) ?? ''
  const { kind, node } = expectAllowed(grammar, imageText)
  if (kind === 'SelectStmt' && shape(node.fromClause) === shape([{ RangeVar: update.relation }])) {
    const innerQuery = update.fromClause === undefined ? node : existsSubqueryOf(node.whereClause)
    const isSame =
      shape(innerQuery?.whereClause) === shape(update.whereClause) &&
      (update.fromClause === undefined ||
        shape(innerQuery?.fromClause) === shape(update.fromClause))
    if (isSame) return
  }
  throw refuse(
    'an UPDATE',
    'AT mode cannot locate its WHERE clause',
    'quote names that are SQL keywords',
  )
}

type Condition = UpdateStmt['whereClause']

function existsSubqueryOf(
  condition: Condition,
): Pick<UpdateStmt, 'fromClause' | 'whereClause'> | undefined {
  if (condition === undefined || !('SubLink' in condition)) return undefined
  const select = condition.SubLink.subselect
  if (select === undefined) return undefined
  const { kind, node } = nodeOf(select as never)
  return kind === 'SelectStmt' ? node : undefined
}
