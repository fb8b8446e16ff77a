/**
 * Plans an UPDATE that sets a unique column or the shard key, as ORMs do when they save a whole
 * row. Each shard first locks the matching rows, and returns their new shard keys and their old
 * unique values. The UPDATE then runs on the shards with matches, unless a row would have to move.
 */
import { refuse } from '../errors.ts'
import { commas, compose, isWithin, type Piece } from './compose.ts'
import type { Execution } from './execution.ts'
import { findWrittenShard } from './narrow.ts'
import type { Assignment, Change, Expression, UpdateParts } from './outline.ts'
import { wordsIn } from './plan-schema.ts'
import { asStoredValue, chooseLocators, keyCheckOf, locate, locatorCells } from './plan-unique.ts'
import { readRowsWhere, returnAddresses } from './plan-unique.ts'
import { keyedTableOf, movesRowError } from './route-write.ts'
import type { CheckedUpdate, Routing } from './statement-routing.ts'
import { checkSupported, keyCellsSql } from './unique-keys.ts'
import { differsByShard } from './write-checks.ts'
import { asKeyText, createRepeatabilityTest } from './write-plan.ts'
import type { KeyCheck, LookupResult, WritePart, WritePlan } from './write-plan.ts'

/** What the unique keys add to the locking query, and to the part of each shard. */
interface KeySteps {
  readonly check: KeyCheck
  readonly cells: readonly Piece[]
  /** @param rows the cells of each locked row. */
  partOf(rows: LookupResult): Partial<WritePart>
}

export function planUpdate(
  change: Change,
  routing: Routing,
  execution: Execution,
  shards: readonly number[],
): WritePlan {
  const { sql, outline, context, read } = execution
  const update = routing.checkedUpdate!
  const { table, alias, start, assignments } = update
  const [writtenKey, secondWrittenKey] = routing.writtenKeys
  if (secondWrittenKey !== undefined)
    throw movesRowError(secondWrittenKey.start, secondWrittenKey.keyedTable.table)
  const parts = change.parts()
  const keyedTable = keyedTableOf(table, context)
  const keyShard = writtenKey && findWrittenShard(writtenKey.operand, keyedTable, read)
  const key =
    writtenKey && typeof keyShard !== 'number'
      ? assignments.findLast((one) => one.column.column === table.key!.toLowerCase())
      : undefined
  const newKey = key && repeatableValue(key, change, parts, execution)
  if (key !== undefined && newKey === undefined) throw movesRowError(key.start, table)
  const steps =
    update.uniqueKeys.length > 0 ? planKeys(change, update, parts, execution) : undefined
  const firstCell = newKey === undefined ? '1' : asKeyText(newKey, keyedTable, context)
  const { quote, name } = context.grammar
  const lookupSql = compose(sql, outline, [
    [parts.head, 'SELECT ', commas([firstCell, ...(steps?.cells ?? [])])],
    [' FROM ', commas(parts.tables), ' ', parts.where ?? ''],
    name === 'mysql' ? ' FOR UPDATE' : ` FOR NO KEY UPDATE OF ${quote(alias)}`,
  ])

  const next = (results: readonly LookupResult[]): WritePlan => {
    const shardResults = shards.map((shard, at) => ({ shard, rows: results[at]! }))
    const matchingResults = shardResults.filter(({ rows }) => rows.length > 0)
    const operand = { kind: 'string', text: '', start, cast: keyedTable.type } as const
    const newShardOf = (text: string | null | undefined): unknown =>
      newKey === undefined ? keyShard : findWrittenShard(operand, keyedTable, () => text)
    const wouldMoveRow = matchingResults.some(({ shard, rows }) =>
      rows.some(([text]) => newShardOf(text) !== shard),
    )
    if (writtenKey !== undefined && wouldMoveRow) throw movesRowError(writtenKey.start, table)
    const targets = matchingResults.length > 0 ? matchingResults : shardResults.slice(0, 1)
    const writes = targets.map(({ shard, rows }) => {
      const isSafe = writtenKey === undefined || keyShard === shard
      const keyPart = steps?.partOf(rows.map((row) => row.slice(1)))
      return { shard, sql, ...keyPart, ...(!isSafe && { maxCount: rows.length }) }
    })
    const { usesTime } = routing
    return { kind: 'write', parts: writes, isBroadcast: false, usesTime, check: steps?.check }
  }
  const queries = shards.map((shard) => ({ shard, sql: lookupSql }))
  return { kind: 'lookup', queries, locks: true, next }
}

function planKeys(
  change: Change,
  { table, alias, start, assignments, uniqueKeys: keys }: CheckedUpdate,
  parts: UpdateParts,
  execution: Execution,
): KeySteps {
  const { sql, outline, context } = execution
  const { quote, name } = context.grammar
  checkSupported(table, keys, start)
  const target = parts.names.find((range) => isWithin({ start }, range))!
  const isAlone = change.query.from.length === 1 && change.query.from[0]!.kind === 'table'
  const check = {
    ...keyCheckOf(table, target, keys, execution),
    upsertKeys: parts.isIgnore ? keys : [],
    hasReturning: parts.hasReturning,
    isCountExact: isAlone && !parts.isIgnore,
  }
  // The catalog's expressions do not name their table, so they could be ambiguous in a join.
  const oldCells = isAlone ? [keyCellsSql(name, keys)] : []
  if (name === 'postgres') {
    const whole = { start: 0, end: outline.end }
    const statement = compose(sql, outline, returnAddresses(whole, check, `${quote(alias)}.`))
    const partOf = (rows: LookupResult): Partial<WritePart> => ({
      sql: statement,
      oldRows: isAlone ? rows : [],
    })
    return { check, cells: oldCells, partOf }
  }
  checkRepeatableCondition(parts, execution)
  const assignmentOf = (column: string): Assignment | undefined =>
    assignments.findLast((one) => one.column.column === column)
  const valueOf = (one: Assignment | undefined): Expression | undefined =>
    one && repeatableValue(one, change, parts, execution)
  const isKnown = (column: string): boolean =>
    assignmentOf(column) === undefined || valueOf(assignmentOf(column)) !== undefined
  const locators = chooseLocators(check, isKnown, context)
  const newCells = locatorCells(locators, (locator) => {
    const value = valueOf(assignmentOf(locator.column))
    return value
      ? asStoredValue(value, table, locator.column, context)
      : `${quote(alias)}.${locator.sql}`
  })
  const partOf = (rows: LookupResult): Partial<WritePart> => {
    const conditions = new Map(
      rows.map((row) => [row.slice(0, locators.length).join(), locate(locators, row)]),
    )
    return {
      readBack: [readRowsWhere(check, [...conditions.values()], execution)],
      oldRows: isAlone ? rows.map((row) => row.slice(locators.length)) : [],
      maxCount: rows.length * change.targets.length,
    }
  }
  return { check, cells: [newCells, ...oldCells], partOf }
}

/** MySQL: the locking query must find the rows that the UPDATE changes. */
function checkRepeatableCondition({ where }: UpdateParts, { outline, context }: Execution): void {
  const call = outline.calls.find(
    (one) =>
      where &&
      isWithin(one, where) &&
      one.name !== 'last_insert_id' &&
      differsByShard(context, one.name) &&
      !context.definitions.stable.has(one.name),
  )
  if (call === undefined) return
  const reason = `${call.name}() chooses the rows, so their unique keys cannot be checked`
  throw refuse(call.start, reason, 'select the primary keys first')
}

/** The value of an assignment, if a SELECT can evaluate it in advance. */
function repeatableValue(
  assignment: Assignment,
  { assignments }: Change,
  parts: UpdateParts,
  { sql, outline, context }: Execution,
): Expression | undefined {
  const at = assignments.indexOf(assignment)
  const range = parts.values[at]
  if (
    range === undefined ||
    assignment.isDefault ||
    !createRepeatabilityTest({ outline, context })(range)
  )
    return undefined
  // MySQL assigns from left to right, so an expression sees the new values of earlier assignments.
  const earlierAssignments =
    context.grammar.name === 'mysql' && !assignment.value.operand ? assignments.slice(0, at) : []
  const words = new Set(
    [...wordsIn(sql.text.slice(range.start, range.end))].map(({ name }) => name),
  )
  return earlierAssignments.some(({ column }) => words.has(column.column))
    ? undefined
    : { ...range, ...assignment.value }
}

/**
 * Builds a literal that has the same meaning under all settings, and adopts a column's type and
 * collation.
 */
export function textLiteral(text: string, dialect: 'postgres' | 'mysql'): string {
  if (dialect === 'mysql') return `_utf8mb4 X'${Buffer.from(text).toString('hex')}'`
  return `${text.includes('\\') ? 'E' : ''}'${text.replaceAll(/['\\]/g, '$&$&')}'`
}
