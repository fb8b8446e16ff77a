/**
 * Classifies statements: AT mode can undo some, some need no undo, and the rest are refused. This
 * is an allowlist. An unknown statement is refused, because a statement that ran without an undo
 * log cannot be undone, and one that commits implicitly (such as DDL) would leave a partial branch.
 *
 * The queries that read the images are spliced from the user's text:
 *
 * ```
 * UPDATE t SET … WHERE c ORDER BY o LIMIT n
 *   SELECT <key, set columns> FROM t WHERE c ORDER BY o LIMIT n FOR UPDATE     before image
 *   UPDATE t SET … WHERE <key of the rows found> ORDER BY o                    runs
 *   SELECT <key, set columns> FROM t WHERE <key …> FOR UPDATE                  after image
 * DELETE                          the same, with all columns and without an after image
 * UPDATE a JOIN b …, DELETE a …   the same for each table that is written; runs with
 *                                 WHERE (c) AND <key of the rows found in each>
 * INSERT                          see insert-rows.ts
 * SELECT … FOR UPDATE             runs; then runs again with the keys as extra columns
 * ```
 */
import { refuse } from '@settee/drivers/internal'
import { parseStatements, planControl, questionIn } from '@settee/drivers/internal/mysql-statements'
import type { MysqlMode, MysqlStatement, Query, SelectStatement } from '@settee/sql/internal/mysql'
import { planDelete, planUpdate } from './analyze-change.ts'
import { planInsert } from './analyze-insert.ts'
import { callsIn, refuseAssignments, refuseNested, tablesIn } from './expressions.ts'
import type { Plan } from './plan.ts'
import { findSources } from './read-sources.ts'
import { slice, type Fragment } from './sql-fragment.ts'
import { isAlias, tablesOf } from './table-references.ts'

/**
 * Plans each statement of a SQL text.
 * @throws SETTEE_TX_UNSUPPORTED_SQL if a statement cannot be undone, with the reason.
 */
export function analyzeMysql(text: string, mode: MysqlMode): readonly Plan[] {
  const statements = parseStatements(text, mode)
  if (statements.length > 1 && statements.some(({ kind }) => kind === 'use')) {
    throw refuse(
      'USE with other statements in one string',
      'AT mode cannot determine in advance which tables the other statements name',
      'send it alone',
    )
  }
  return statements.map((statement) => {
    const [plan, sources] = [planOf(text, statement), findSources(statement)]
    const mayRead = plan.kind !== 'PASS' || statement.kind === 'select' || statement.kind === 'set'
    const names = mayRead ? [...plan.calls, ...tablesIn(statement)] : []
    return { ...plan, ...(sources.length > 0 && { sources }), ...(names.length > 0 && { names }) }
  })
}

function planOf(text: string, statement: MysqlStatement): Plan {
  const fullText = slice(text, statement, statement)
  switch (statement.kind) {
    case 'insert':
    case 'replace':
      refuseNested(statement)
      return planInsert(text, statement)
    case 'update':
      refuseNested(statement)
      return planUpdate(text, statement)
    case 'delete':
      refuseNested(statement)
      return planDelete(text, statement)
    case 'select':
      refuseNested(statement, statement.query)
      return planSelect(text, statement, fullText)
    default: {
      const calls = statement.kind === 'set' ? callsIn(statement) : []
      return { ...planControl(text, statement), text: fullText, calls }
    }
  }
}

function planSelect(text: string, statement: SelectStatement, fullText: Fragment): Plan {
  const { query } = statement
  const calls = callsIn(statement)
  const locking = query.locking.filter(({ strength }) => strength === 'update')
  if (locking.length === 0)
    return { kind: 'PASS', text: fullText, calls, question: questionIn(statement) }
  refuseAssignments(query)
  const { body } = query
  if (body.kind !== 'select') {
    throw refuse(
      'FOR UPDATE of a UNION or a query in parentheses',
      'AT mode cannot determine which rows it locks',
      'lock the rows with a separate SELECT',
    )
  }
  const fromTables = (body.from?.items ?? []).flatMap(tablesOf)
  const names = locking.flatMap(({ tables }) => tables ?? [])
  const locksAllTables = locking.some(({ tables }) => tables === undefined)
  const tables = locksAllTables
    ? fromTables
    : fromTables.filter((use) => names.some(({ name }) => isAlias(use, name.name)))
  // A grouped query locks every row of its groups.
  const isGrouped =
    body.isDistinct || body.groupBy !== undefined || body.having !== undefined || hasAggregate(body)
  return {
    kind: 'LOCK',
    text: fullText,
    calls,
    tables,
    rewrite: (columns) => buildLockingQuery(text, statement, columns, isGrouped),
  }
}

function buildLockingQuery(
  text: string,
  statement: SelectStatement,
  columns: string,
  isGrouped: boolean,
): Fragment {
  const { query } = statement
  const body = query.body as Extract<Query['body'], { kind: 'select' }>
  const items = { start: body.items[0]!.start, end: body.items.at(-1)!.end }
  const locking = query.locking.map((one) => slice(text, statement, one))
  const head = slice(text, statement, query.with)
  const from = slice(text, statement, body.from)
  const where = slice(text, statement, body.where)
  const select = isGrouped ? [`SELECT ${columns}`] : ['SELECT ', ...slice(text, statement, items)]
  return [
    ...head,
    ' ',
    ...select,
    isGrouped ? '' : `, ${columns}`,
    ' FROM ',
    ...from,
    ' ',
    ...where,
    ' ',
    ...(isGrouped
      ? []
      : [
          ...slice(text, statement, body.windows),
          ' ',
          ...slice(text, statement, query.orderBy),
          ' ',
          ...slice(text, statement, query.limit, { isCount: true }),
        ]),
    ' ',
    ...locking.flatMap((one) => [...one, ' ']),
  ]
}

const aggregates: ReadonlySet<string> = new Set([
  'avg',
  'bit_and',
  'bit_or',
  'bit_xor',
  'count',
  'group_concat',
  'json_arrayagg',
  'json_objectagg',
  'max',
  'min',
  'std',
  'stddev',
  'stddev_pop',
  'stddev_samp',
  'sum',
  'var_pop',
  'var_samp',
  'variance',
])

function hasAggregate(body: Extract<Query['body'], { kind: 'select' }>): boolean {
  return body.items.some((item) => callsIn(item).some(({ name }) => aggregates.has(name)))
}
