/**
 * Rewrites WITH clauses that write. Each is preceded by a new clause that makes the change and also
 * returns its image; the user's clause becomes a SELECT of the original columns. The main statement
 * becomes the last clause. The images arrive in the first row of the result, which exists even if
 * the main statement returns no rows:
 *
 * ```
 * WITH w (a) AS (DELETE … RETURNING x) <main>
 *
 * WITH "settee:0" (c0, image) AS (DELETE … RETURNING x, <image>),
 *      w (a) AS (SELECT c0 AS x FROM "settee:0"),
 *      "settee:main" AS (<main>)                       a SELECT, or RETURNING …, <image>
 * SELECT m.*, <images of the first row>
 *   FROM (SELECT) LEFT JOIN (SELECT *, true FROM "settee:main") m
 *
 * image, as JSON   [version, oid of the table, old row, new row]
 *   for `touched`  [version, oid of the table, whether the row existed, new row]
 * ```
 */
import { refuse } from '@settee/drivers/internal'
import { quoteIdentifier } from '@settee/drivers/internal/postgres'
import {
  nodeOf,
  withItemsOf,
  type RangeVar,
  type SelectStmt,
  type SqlText,
  type StatementNode,
  type WithItem,
} from '@settee/sql/internal/postgres'
import { refuseUnlessCaptured } from './capture/refusal.ts'
import { aliasOf, type Target, type WithPlan } from './plan.ts'
import {
  nullIfLossySql,
  joinReturning,
  markerName,
  oidOf,
  splitReturning,
  versionOf,
  type RowNames,
} from './returning.ts'
import { expectAllowed, refuseNested } from './statement-kinds.ts'
import { callsOf } from './function-calls.ts'
import { returningOf, targetOf, type Analysis, type WriteNode } from './write-target.ts'

/** Name of the column that marks a row as part of the main statement's result. */
export const rowName = 'settee:row'

type MainStatement = WriteNode | { readonly kind: 'SelectStmt'; readonly node: SelectStmt }

/** Builds the SQL of one part of the statement, given the column names of its table. */
type BuildPart = (columns: readonly string[]) => string

interface Part {
  /** Undefined for a part that only reads. */
  readonly target: Target | undefined
  readonly build: BuildPart
}

export function planWith(analysis: Analysis, sql: SqlText, main: MainStatement): WithPlan {
  const clauses = withItemsOf(main.node.withClause)
  const ranges = clauseRanges(sql, clauses.length)
  const mainPart = planMain(analysis, sql.text.slice(ranges.at(-1)!.end, sql.end), main)
  const parts: Part[] = []
  for (const [i, clause] of clauses.entries()) {
    const writeCount = parts.filter(({ target }) => target !== undefined).length
    parts.push(planClause(analysis, sql, { clause, range: ranges[i]!, rawIndex: writeCount }))
  }
  parts.push(mainPart)
  const targets = parts.flatMap(({ target }) => target ?? [])
  const images = targets.map((target, i) =>
    imageOf(target === mainPart.target ? mainName : imageClauseNameOf(i)),
  )
  const plan: WithPlan = {
    kind: 'WITH',
    calls: callsOf(main.node),
    targets,
    command: main.kind === 'SelectStmt' ? 'SELECT' : commands[main.kind],
    returnsColumns: main.kind === 'SelectStmt' || main.node.returningClause !== undefined,
    buildText(columns) {
      let next = 0
      const text = parts.map(({ target, build }) =>
        build(target === undefined ? [] : columns[next++]!),
      )
      return (
        `WITH ${main.node.withClause?.recursive === true ? 'RECURSIVE ' : ''}${text.join(', ')} ` +
        `SELECT m.*, ${images.join(', ')} FROM (SELECT) AS o LEFT JOIN ` +
        `(SELECT *, true AS "${rowName}" FROM "${mainName}") AS m ON true`
      )
    },
  }
  expectAllowed(analysis.grammar, plan.buildText(targets.map(() => ['x'])))
  return plan
}

const mainName = 'settee:main'
const imageClauseNameOf = (i: number): string => `settee:${i}`

const commands = {
  InsertStmt: 'INSERT',
  UpdateStmt: 'UPDATE',
  DeleteStmt: 'DELETE',
  MergeStmt: 'MERGE',
} as const

/** SQL that puts all images of a part into the first row of the result. */
function imageOf(part: string): string {
  return (
    'CASE WHEN pg_catalog.row_number() OVER () = 1 THEN ' +
    `(SELECT pg_catalog.json_agg(i."${markerName}")::text FROM "${part}" AS i) END AS "${markerName}"`
  )
}

interface Range {
  /** Start of the clause, at its name. */
  readonly start: number
  /** The end of the name and column list, at the keyword AS. */
  readonly nameEnd: number
  /** The start and end of the query, inside the parentheses. */
  readonly queryStart: number
  readonly queryEnd: number
  /** After the closing parenthesis and the comma. */
  readonly end: number
}

interface Clause {
  readonly clause: WithItem
  readonly range: Range
  /** The number of writing clauses before this one. */
  readonly rawIndex: number
}

/** Where the WITH clauses are: each is `name [(columns)] AS [[NOT] MATERIALIZED] (query)`. */
function clauseRanges(sql: SqlText, count: number): readonly Range[] {
  const topLevelTokens = sql.tokens.filter(({ depth }) => depth === 0)
  const isWord = (i: number, word: string): boolean =>
    topLevelTokens[i]?.text.toUpperCase() === word
  const ranges: Range[] = []
  let at = isWord(1, 'RECURSIVE') ? 2 : 1
  while (ranges.length < count) {
    const first = at
    while (at < topLevelTokens.length && !isWord(at, 'AS')) at++
    const nameEnd = topLevelTokens[at]?.start
    while (at < topLevelTokens.length && topLevelTokens[at]!.text !== '(') at++
    const [open, close, comma] = topLevelTokens.slice(at, at + 3)
    if (nameEnd === undefined || open === undefined || close?.text !== ')')
      throw cannotLocatePartsError()
    const hasComma = comma?.text === ','
    if (hasComma !== ranges.length < count - 1) throw cannotLocatePartsError()
    at += hasComma ? 3 : 2
    ranges.push({
      start: topLevelTokens[first]!.start,
      nameEnd,
      queryStart: open.end,
      queryEnd: close.start,
      end: hasComma ? comma.end : close.end,
    })
  }
  return ranges
}

function cannotLocatePartsError(): Error {
  return refuse(
    'a WITH clause that writes',
    'AT mode cannot locate its parts',
    'send the statements one by one',
  )
}

function planClause(analysis: Analysis, sql: SqlText, { clause, range, rawIndex }: Clause): Part {
  const { start, nameEnd, queryStart, queryEnd } = range
  const query = nodeOf(clause.ctequery as never)
  const text = sql.text.slice(queryStart, queryEnd)
  const name = sql.text.slice(start, nameEnd)
  refuseNested(query.node)
  if (!isWrite(query)) {
    const clauseText = sql.text.slice(start, queryEnd)
    return { target: undefined, build: () => `${clauseText}\n)` }
  }
  const target = targetOf(query, analysis.features)
  const returning = returningOf(query, target.image)
  const parts = splitReturning(analysis.grammar.scan(text), returning)
  return {
    target,
    build(columns) {
      const names = returnedColumnNames(query, columns)
      const cells = names.map((_, i) => `"c${i}"`)
      const imageClauseName = imageClauseNameOf(rawIndex)
      const image = imageJson(returning.target, target, columns, parts)
      const source =
        `"${imageClauseName}" (${[...cells, `"${markerName}"`].join(', ')}) ` +
        `AS (${joinReturning(parts, image)}\n)`
      const list = names.map((one, i) => `${cells[i]} AS ${quoteIdentifier(one)}`)
      return names.length === 0
        ? source
        : `${source}, ${name} AS (SELECT ${list.join(', ')} FROM "${imageClauseName}")`
    },
  }
}

function planMain(analysis: Analysis, text: string, main: MainStatement): Part {
  const { withClause: _, ...node } = main.node
  refuseNested(node)
  if (main.kind === 'SelectStmt') {
    if (main.node.lockingClause !== undefined) {
      throw refuse(
        'FOR UPDATE after a WITH clause that writes',
        'AT mode cannot determine which rows it locks',
        'send the statements one by one',
      )
    }
    return { target: undefined, build: () => `"${mainName}" AS (${text}\n)` }
  }
  const target = targetOf(main, analysis.features)
  const returning = returningOf(main, target.image)
  const parts = splitReturning(analysis.grammar.scan(text), returning)
  return {
    target,
    build(columns) {
      const image = imageJson(returning.target, target, columns, parts)
      return `"${mainName}" AS (${joinReturning(parts, `${image} AS "${markerName}"`)}\n)`
    },
  }
}

function isWrite(statement: StatementNode): statement is WriteNode {
  return /^(Insert|Update|Delete|Merge)Stmt$/.test(statement.kind)
}

/** The image of a row as JSON, in the format described at the top of this file. */
function imageJson(
  table: RangeVar,
  { image }: Target,
  columns: readonly string[],
  { old, new: after }: RowNames,
): string {
  const alias = aliasOf(table)
  const row = (prefix: string): string =>
    `ROW(${columns.map((column) => `${prefix}.${quoteIdentifier(column)}`).join(', ')})::text`
  const rowIfPresent = (prefix: string): string =>
    `CASE WHEN ${prefix}.tableoid IS NOT NULL THEN ${row(prefix)} END`
  const parts = {
    after: ['NULL', row(alias)],
    before: [row(alias), 'NULL'],
    both: [rowIfPresent(old), rowIfPresent(after)],
    touched: [`(${alias}.xmax <> 0)`, row(alias)],
  } as const
  const version = nullIfLossySql(versionOf(table))
  return `pg_catalog.json_build_array(${version}, ${oidOf(table)}::oid::int8, ${parts[image].join(', ')})`
}

/** The names of the columns that a clause returns. */
function returnedColumnNames(
  { kind, node }: WriteNode,
  columns: readonly string[],
): readonly string[] {
  const hasOtherTables =
    kind === 'MergeStmt' ||
    (kind === 'UpdateStmt' && node.fromClause !== undefined) ||
    (kind === 'DeleteStmt' && node.usingClause !== undefined)
  const table = node.relation!
  const targetNames = new Set(['old', 'new', table.alias?.aliasname ?? table.relname])
  return (node.returningClause?.exprs ?? []).flatMap((item) => {
    const { name, val } = 'ResTarget' in item ? item.ResTarget : {}
    if (name !== undefined) return [name]
    if (val !== undefined && 'ColumnRef' in val) {
      const path = val.ColumnRef.fields ?? []
      const last = path.at(-1)!
      if ('String' in last) return [last.String.sval!]
      const prefix = path.at(-2)
      const isTargetTable =
        prefix === undefined
          ? !hasOtherTables
          : 'String' in prefix && targetNames.has(prefix.String.sval)
      if (isTargetTable) return columns
    }
    if (val !== undefined && 'FuncCall' in val) {
      const last = val.FuncCall.funcname?.at(-1)
      if (last !== undefined && 'String' in last) return [last.String.sval!]
    }
    throw refuseUnlessCaptured(
      'RETURNING in a WITH clause',
      'AT mode cannot determine the names of its columns',
      'list the columns, and name each expression with AS',
    )
  })
}
