/**
 * MySQL's and MariaDB's part of the general path. A shard prints each row as a JSON array. On the
 * host, JSON_TABLE converts the values back to their column types, in a WITH query that has the
 * name of the table. The client's text is unchanged, and so are the names of its result columns.
 *
 *     WITH orders AS (SELECT … FROM JSON_TABLE(rows, … COLUMNS (… ENUM('new', 'paid') …)) …) SELECT …
 */
import { commas, compose, replace, type Piece, type Sql } from '../core/compose.ts'
import { keepNames } from '../core/keep-names.ts'
import { queriesIn } from '../core/outline-walk.ts'
import { ordinalOf, unknownColumn, type Output, type Query } from '../core/outline.ts'
import { isNeeded, sourceOf } from '../core/plan-general.ts'
import type { Range } from '../core/ranges.ts'
import type { GatheredTable, GeneralPlan } from '../core/select-plans.ts'
import type { SelectStructure } from '../core/select-structure.ts'
import type { QueryShard, Transfer } from '../engine/dialect.ts'
import { chooseDescribingShard, inexactValueError } from '../engine/read-general.ts'
import { refuse } from '../errors.ts'
import { carrierOf, changesJsonType, type Carrier } from './carriers.ts'

interface Column extends Carrier {
  readonly name: string
}

interface DescribedTable extends GatheredTable {
  /** The columns that the statement may read. */
  readonly columns: readonly Column[]
  /** The lower-case names of all its columns. */
  readonly names: ReadonlySet<string>
  readonly mode: string
  readonly isMariadb: boolean
  readonly packetBytes: number
}

/** Errors of ONLY_FULL_GROUP_BY. */
const ungroupedErrnos: ReadonlySet<unknown> = new Set([1055, 1140])
/**
 * A LIMIT that excludes no row. It makes the server materialize the rows once, and index them for
 * joins.
 */
const noLimit = ' LIMIT 18446744073709551615'
/**
 * Above this number of tables, the optimizer's search for a join order is restricted. Gathered rows
 * have no statistics, so all join orders have the same cost, and the server would try every order.
 */
const maxSearchedTables = 7
/** The bytes of a packet that are reserved for the column definitions. */
const reservedBytes = 2 ** 18

const hexOf = (text: string): string => Buffer.from(text).toString('hex')

export async function transferMysql(plan: GeneralPlan, runQuery: QueryShard): Promise<Transfer> {
  const tables: DescribedTable[] = []
  for (const gatheredTable of plan.tables)
    tables.push(await describe(plan, gatheredTable, runQuery))
  const { outerAggregator } = plan
  const isNested =
    outerAggregator?.calls.some(({ columns }) => columns.includes(unknownColumn)) === true
  // MariaDB attributes such an aggregate to the outer query for a real table, but not for a
  // gathered copy.
  if (isNested && tables[0]?.isMariadb === true) {
    throw refuse(
      outerAggregator.start,
      'an aggregate in a subquery contains another subquery',
      'move the aggregate out of the subquery',
    )
  }
  const packetBytes = Math.min(...tables.map((table) => table.packetBytes))
  return {
    queries: tables.map((table, index) => [
      `SELECT ${index} AS settee_t, ${cellsOf(table)}`,
      sourceOf(plan, table, (name) => table.names.has(name.toLowerCase())),
    ]),
    maxBytes: packetBytes - Buffer.byteLength(plan.sql.text) - reservedBytes,
    async finish(rows, open) {
      const run = (mode?: string): ReturnType<typeof open> =>
        open(statementOf(plan, tables, rows, mode)).catch((error: unknown) => {
          throw explainError(error, tables)
        })
      return run().catch(async (error: unknown) =>
        run(await findRelaxedMode(error, plan, tables, runQuery)),
      )
    },
  }
}

async function describe(
  plan: GeneralPlan,
  gatheredTable: GatheredTable,
  runQuery: QueryShard,
): Promise<DescribedTable> {
  const { table, source, start } = gatheredTable.references[0]!
  const shard = chooseDescribingShard(plan, gatheredTable)
  // The LIMIT overrides sql_select_limit.
  const text = `SELECT COLUMN_NAME, DATA_TYPE, COLUMN_TYPE, CHARACTER_SET_NAME, COLLATION_NAME,
      CONCAT(CHARACTER_OCTET_LENGTH), EXTRA, VERSION(), @@sql_mode, CONCAT(@@max_allowed_packet)
    FROM information_schema.COLUMNS
    WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = _utf8mb4 x'${hexOf(table.spelled ?? table.name)}'
    ORDER BY ORDINAL_POSITION LIMIT 5000`
  const rows = await runQuery(shard, { text, values: [] })
  if (rows.length === 0) {
    // Lets the server report why the table is not available.
    await runQuery(shard, { text: `SELECT 1 FROM ${source} LIMIT 0`, values: [] })
    throw refuse(start, `the columns of "${table.name}" are not known`, 'grant SELECT on the table')
  }
  const [version, mode, packetBytes] = rows[0]!.slice(7)
  const isMariadb = version!.includes('MariaDB')
  const hasStar = gatheredTable.references.some((one) => one.usesAllColumns)
  const callsJsonType = plan.outline.calls.some(({ name }) => name === 'json_type')
  const columns = rows.flatMap(([name, kind, type, charset, collation, sizeBytes, extra]) => {
    const isInvisible = /INVISIBLE/i.test(extra ?? '')
    const isNamed = plan.structure.columnNames.has(name!.toLowerCase())
    if (isInvisible ? !isNamed : !isNeeded(plan, gatheredTable, name!)) return []
    const facts = { kind: kind!, type: type!, charset, collation, sizeBytes: Number(sizeBytes) }
    const carrier = carrierOf(plan.context.grammar.quote(name!), facts, isMariadb)
    const lacksModelTable = carrier?.needsModel === true && shard !== plan.host
    // In the gathered copy, `*` would also return an invisible column.
    if (carrier === undefined || lacksModelTable || (isInvisible && hasStar)) {
      throw inexactValueError(start, `${table.name}.${name}`)
    }
    if (isMariadb && kind === 'bit') checkNotGrouped(plan, name!, start)
    if (kind !== 'json' || !callsJsonType) return { ...carrier, name: name! }
    const isInexact = `${carrier.isInexact} OR ${changesJsonType(plan.context.grammar.quote(name!))}`
    return { ...carrier, isInexact, name: name! }
  })
  const names = new Set(rows.map(([name]) => name!.toLowerCase()))
  return {
    ...gatheredTable,
    columns,
    names,
    mode: mode!,
    isMariadb,
    packetBytes: Number(packetBytes),
  }
}

/**
 * Refuses a BIT column in the key of a group or of DISTINCT, because MariaDB would return the
 * gathered value as an integer.
 */
function checkNotGrouped({ outline: { body } }: GeneralPlan, name: string, start: number): void {
  const queries = body.kind === 'select' ? queriesIn(body.query) : []
  const names = new Set([name.toLowerCase()])
  const exposesColumn = ({ star, column }: Partial<Output>): boolean =>
    star !== undefined || names.has(column?.column ?? '')
  for (const output of queries.flatMap(({ outputs }) => outputs)) {
    if (output.name !== undefined && exposesColumn(output)) names.add(output.name.toLowerCase())
  }
  const isGrouped = ({ outputs, distinct, groupBy = [] }: Query): boolean =>
    outputs.some(exposesColumn) &&
    (distinct !== undefined ||
      groupBy.some((key) => exposesColumn(outputs[ordinalOf(key) ?? -1] ?? key)))
  if (!queries.some(isGrouped)) return
  const reason = `MariaDB would return the BIT column "${name}" of grouped or distinct rows as an integer`
  throw refuse(start, reason, `select ${name} + 0, or restrict the shard key to one value`)
}

/**
 * Hex digits are unaffected by the connection's character set, and need no escaping in a literal.
 */
function cellsOf({ columns }: DescribedTable): string {
  const row = `HEX(CONVERT(JSON_ARRAY(${columns.map(({ sent }) => sent).join(', ')}) USING utf8mb4))`
  const checks = columns.flatMap(({ name, isInexact }) =>
    isInexact === undefined ? [] : `WHEN ${isInexact} THEN _utf8mb4 x'${hexOf(name)}'`,
  )
  return `${row} AS settee_r, ${checks.length === 0 ? 'NULL' : `CASE ${checks.join(' ')} END`} AS settee_x`
}

/** @param mode the `sql_mode` for this statement only. */
function statementOf(
  plan: GeneralPlan,
  tables: readonly DescribedTable[],
  rows: readonly (readonly string[])[],
  mode: string | undefined,
): Sql {
  const { structure, sql, outline, context } = plan
  const { quote } = context.grammar
  const edits: [Range, Piece][] = []
  const queries = tables.map((table, index) => {
    const { name, spelled = name } = table.references[0]!.table
    const isNamedOnce = structure.references.every(
      (one) => one.table.name !== name || table.references.includes(one),
    )
    const keepsName =
      isNamedOnce &&
      !structure.withNames.has(name) &&
      !table.columns.some(({ needsModel }) => needsModel) &&
      table.references.every(({ source }) => source === spelled || source === quote(spelled))
    const queryName = keepsName ? quote(spelled) : `settee_g${index}`
    for (const reference of table.references) {
      const { hasAlias, alias, indexHints } = reference
      if (!keepsName)
        edits.push([reference, hasAlias ? ` ${queryName} ` : ` ${queryName} ${quote(alias)} `])
      if (indexHints !== undefined) edits.push([indexHints, ' '])
    }
    return `${queryName} AS (${queryOf(plan, table, index, rows[index]!)})`
  })
  const editedReferences = tables
    .flatMap(({ references }) => references)
    .filter((one) => one.indexHints !== undefined || edits.some(([range]) => range === one))
  edits.push(...keepNames(structure, editedReferences), ...keepSpellings(plan, tables))
  const start = structure.withStart ?? 0
  const list =
    structure.withStart === undefined
      ? ['WITH ', commas(queries), ' ']
      : [' ', commas(queries), ', ']
  if (queries.length > 0) edits.unshift([{ start, end: start }, list])
  const settings = mode === undefined ? [] : [`sql_mode = '${mode}'`]
  if (structure.references.length > maxSearchedTables) settings.push('optimizer_search_depth = 1')
  if (settings.length > 0 && structure.selectStart !== undefined) {
    edits.push(hintOf(sql.text, structure.selectStart, settings))
  }
  return compose(sql, outline, replace({ start: 0, end: outline.end }, edits))
}

/**
 * The server names a table's column as the statement spells it, but a column of a WITH query as
 * that query spells it. So an output that is spelled differently gets an alias.
 */
function keepSpellings(
  { context }: GeneralPlan,
  tables: readonly DescribedTable[],
): [Range, Piece][] {
  const outputs = tables.flatMap(({ references, columns }) =>
    references
      .flatMap(({ plainOutputs = [] }) => plainOutputs)
      .filter(({ name }) =>
        columns.some((one) => one.name !== name && one.name.toLowerCase() === name.toLowerCase()),
      ),
  )
  return Array.from(new Map(outputs.map(({ end, name }) => [end, name])), ([end, name]) => [
    { start: end, end },
    ` AS ${context.grammar.quote(name)} `,
  ])
}

function queryOf(
  { context, structure }: GeneralPlan,
  { columns, references, isMariadb }: DescribedTable,
  index: number,
  rows: readonly string[],
): string {
  const names = columns.map(({ name }) => context.grammar.quote(name))
  const cells = columns.map((_, at) => `settee_c${index}_${at}`)
  const definitions = columns.map(
    ({ type }, at) => `, ${cells[at]} ${type} PATH '$[${at}]' ERROR ON ERROR`,
  )
  const document = `_utf8mb4 x'${hexOf('[')}${rows.join(hexOf(','))}${hexOf(']')}'`
  const from = `JSON_TABLE(${document}, '$[*]' COLUMNS (settee_n FOR ORDINALITY${definitions.join('')})) settee_j`
  const values = columns.map(({ read }, at) => read?.(cells[at]!) ?? cells[at]!)
  if (!columns.some(({ needsModel }) => needsModel)) {
    const items = values.map((value, at) => `${value} AS ${names[at]}`)
    return `SELECT ${items.join(', ') || 'settee_n'} FROM ${from}${isMariadb || mayIndex(structure, references.length) ? noLimit : ''}`
  }
  // The first row of a recursive query determines the column types of all later rows, so that row
  // is taken from the real table.
  const model = `SELECT ${names.join(', ')}, 0 AS settee_s FROM (SELECT 1) settee_o LEFT JOIN ${references[0]!.source} ON FALSE`
  const copies = `SELECT ${values.join(', ')}, 1 FROM settee_m, ${from} WHERE settee_s = 0`
  return `WITH RECURSIVE settee_m AS (${model} UNION ALL ${copies}) SELECT ${names.join(', ')} FROM settee_m WHERE settee_s = 1`
}

/**
 * Whether MySQL may safely index the gathered rows. With such an index, MySQL 8.4 can lose the
 * conditions of `a IN (SELECT b … WHERE b < 9)`, and can lose an ORDER BY … LIMIT if two references
 * share the index. Without the index, the server scans the rows or uses a hash join.
 */
function mayIndex({ constructs, withNames }: SelectStructure, referenceCount: number): boolean {
  const hasIn = constructs.some(({ name }) => name === 'inQuery' || name === 'quantified')
  return referenceCount === 1 && withNames.size === 0 && !hasIn
}

/** A query block allows only one hint comment, so an existing comment is extended. */
function hintOf(text: string, selectStart: number, settings: readonly string[]): [Range, Piece] {
  const [head, opening] = /^select(\s*\/\*\+)?/i.exec(text.slice(selectStart))!
  const hint = settings.map((setting) => ` SET_VAR(${setting}) `).join('')
  const start = selectStart + head.length
  return [{ start, end: start }, opening === undefined ? ` /*+${hint}*/ ` : hint]
}

/**
 * Handles an ONLY_FULL_GROUP_BY error. MySQL lets a query select columns that depend on a grouped
 * key, but gathered rows have no keys. If the server accepts the statement on the real tables,
 * returns an `sql_mode` without that check.
 * @throws `error` if it has another cause.
 */
async function findRelaxedMode(
  error: unknown,
  plan: GeneralPlan,
  tables: readonly DescribedTable[],
  runQuery: QueryShard,
): Promise<string> {
  const [firstTable] = tables
  const { errno } = error as { errno?: number }
  if (!ungroupedErrnos.has(errno) || firstTable === undefined || firstTable.isMariadb) throw error
  const isMissingOnHost = tables.some(({ table }) => !table.shards.includes(plan.host))
  if (isMissingOnHost || plan.structure.selectStart === undefined) {
    const reason =
      'the statement selects a column that is not in GROUP BY, which is not valid for rows gathered from several shards'
    throw refuse(firstTable.references[0]!.start, reason, 'add the column to GROUP BY')
  }
  await runQuery(plan.host, { text: `EXPLAIN ${plan.sql.text}`, values: plan.sql.values })
  // ANSI is removed too, because it would enable the check again. The other modes that ANSI implies
  // are listed separately, so they are kept.
  const modes = firstTable.mode
    .split(',')
    .filter((one) => !/^(?:ONLY_FULL_GROUP_BY|ANSI)$/.test(one))
  return modes.join()
}

/** JSON_TABLE rejects some values that a table can hold, such as the date 0000-00-00. */
function explainError(error: unknown, tables: readonly DescribedTable[]): unknown {
  const { message = '' } = error as Partial<Error>
  const [, index, at] = /settee_c(\d+)_(\d+)/.exec(message) ?? []
  const describedTable = tables[Number(index)]
  const column = describedTable?.columns[Number(at)]
  if (column === undefined) return error
  return inexactValueError(
    describedTable!.references[0]!.start,
    `${describedTable!.table.name}.${column.name}`,
  )
}
