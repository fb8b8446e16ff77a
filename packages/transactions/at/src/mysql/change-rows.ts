/** Runs UPDATE and DELETE and records their before and after images. */
import { memoize, refuse } from '@settee/drivers/internal'
import type { RawValue } from '@settee/drivers/internal/mysql'
import { quoteName } from './column-types.ts'
import { partsOf } from './constraints.ts'
import type { AffectedRows } from './dependent-rows.ts'
import {
  needsCheck,
  runFollowedBy,
  runInternal,
  verifyChecks,
  type Change,
  type Execution,
  type TableChange,
} from './execution.ts'
import {
  buildReadQuery,
  imageColumns,
  imageOf,
  keyCondition,
  keyOf,
  readImage,
  recordedColumns,
  storedColumns,
  type Image,
  type ImageColumn,
} from './images.ts'
import type { InternalStatement } from './compound-statement.ts'
import { runKeyUpdate } from './key-update.ts'
import { parameterKeyCondition } from './named-keys.ts'
import type { DeletePlan, NamedTableUse, UpdatePlan } from './plan.ts'
import { recordChange } from './record-change.ts'
import { cascadesOf, deletion, mayRemoveKey, updateOf, type Effect } from './row-effects.ts'
import {
  isChangeableKey,
  keyAssignmentOf,
  keyColumnOf,
  refuseNewKey,
  type KeyAssignment,
} from './same-key.ts'
import { join, type Fragment } from './sql-fragment.ts'
import type { Table } from './table.ts'
import { findByAlias } from './table-references.ts'

/** A table that a statement writes, under one of its aliases. */
export interface WriteTarget {
  readonly use: NamedTableUse
  readonly table: Table
  /** The columns of the table's images. */
  readonly columns: readonly ImageColumn[]
  /** Without the columns of the primary key, which most statements assign but do not change. */
  readonly effect: Effect
  readonly keyAssignments: readonly KeyAssignment[]
}

/** The rows of a target that a statement finds. */
interface FoundRows {
  readonly target: WriteTarget
  readonly image: Image
  /** True if an outer join found no row of this table for some rows of the other tables. */
  readonly hasMissing: boolean
  readonly changesKey?: boolean
}

export async function runUpdate(
  execution: Execution,
  plan: UpdatePlan,
  targets: readonly WriteTarget[],
): Promise<Change> {
  const foundRows = await findRows(execution, plan, targets)
  const isOneRow = foundRows[0]!.image.rows.length === 1
  const key =
    isOneRow && parameterKeyCondition(plan.equalities, targets[0]!.table, execution.values)
  const statement = key ? join(plan.head, 'WHERE', key) : restrictToFoundRows(plan, foundRows)
  const rowsByTable = mergeByTable(foundRows).filter(({ image }) => image.rows.length > 0)
  const affected = rowsByTable.map(affectedRowsOf)
  if (
    foundRows[0]!.changesKey ||
    affected.some(({ table, effect }) => cascadesOf(table, effect).length > 0)
  )
    return runKeyUpdate(execution, plan, affected, statement)
  return recordChange(execution, affected, async () => {
    const queries = rowsByTable.map(({ target: { table, columns }, image }) => ({
      sql: buildReadQuery(table, columns, keyCondition(table, image.rows)),
    }))
    const { answers } = await runFollowedBy(execution, statement, queries)
    return rowsByTable.map(({ target: { table, columns }, image }, i) => {
      const after = alignRows(table, image, imageOf(table, columns, answers[i]!), targets)
      return { table, before: image.rows, after: after.rows }
    })
  })
}

function affectedRowsOf({ target: { table, effect }, image }: FoundRows): AffectedRows {
  return { table, effect, rows: image.rows }
}

/** The rows of `after`, one for each row of `before` and in the same order. */
function alignRows(
  table: Table,
  before: Image,
  after: Image,
  targets: readonly WriteTarget[],
): Image {
  const byKey = new Map(after.rows.map((row) => [keyOf(table, row), row]))
  const rows = before.rows.map((row) => {
    const match = byKey.get(keyOf(table, row))
    if (match !== undefined) return match
    const keyAssigned = targets
      .flatMap((one) => one.keyAssignments)
      .find((one) => one.table === table)
    // Without an assignment, a trigger has changed the key.
    throw refuseNewKey(table, keyAssigned?.column ?? table.primaryKey[0]!)
  })
  return { tableName: table.name, rows }
}

export async function runDelete(
  execution: Execution,
  plan: DeletePlan,
  targets: readonly WriteTarget[],
): Promise<Change> {
  const foundRows = await findRows(execution, plan, targets)
  const rowsByTable = mergeByTable(foundRows)
  return recordChange(execution, rowsByTable.map(affectedRowsOf), async () => {
    const { affectedRows } = await execution.run(restrictToFoundRows(plan, foundRows))
    const count = rowsByTable.reduce((sum, { image }) => sum + image.rows.length, 0)
    const changes: TableChange[] = []
    for (const { target, image } of rowsByTable) {
      const deleted =
        affectedRows === count ? image : await withoutRemaining(execution, target, image)
      changes.push({ table: target.table, before: deleted.rows, after: [] })
    }
    return changes
  })
}

/** The rows that were really deleted. DELETE IGNORE skips rows that a foreign key protects. */
async function withoutRemaining(
  { session }: Execution,
  { table }: WriteTarget,
  image: Image,
): Promise<Image> {
  if (image.rows.length === 0) return image
  const remainingImage = await readImage(
    session,
    table,
    table.primaryKey,
    keyCondition(table, image.rows),
  )
  const keys = new Set(remainingImage.rows.map((row) => keyOf(table, row)))
  return { ...image, rows: image.rows.filter((row) => !keys.has(keyOf(table, row))) }
}

/**
 * Preserves sql_safe_updates, under which the server rejects a change whose condition uses no key.
 * The rewritten statement always selects by key, so the original statement is checked here.
 */
async function checkSafeUpdates(
  execution: Execution,
  { isMultiTable, kind, rows: source, text }: UpdatePlan | DeletePlan,
): Promise<void> {
  if (source.hasLimit) return
  const { fields, rows } = await runInternal(execution, join('EXPLAIN', text))
  const column = fields.findIndex(({ name }) => name === 'type')
  const usesKey = isMultiTable ? /^(?!ALL$)/ : /^(?:range|index_merge|ref|eq_ref|const|system)$/
  if (rows.every((row) => usesKey.test(String(row[column])))) return
  await execution.run(text)
  throw refuse(
    `${kind} with sql_safe_updates = 1`,
    'AT mode cannot confirm that its condition uses a key',
    'select the rows by their key, or set sql_safe_updates to 0',
  )
}

async function findRows(
  execution: Execution,
  plan: UpdatePlan | DeletePlan,
  targets: readonly WriteTarget[],
): Promise<readonly FoundRows[]> {
  const { environment } = execution
  if (execution.state.hasSafeUpdates) await checkSafeUpdates(execution, plan)
  const search = searchOf(targets, plan, execution)
  const checks = search.checks.filter((check) => needsCheck(execution, check))
  const statements: InternalStatement[] = []
  for (const check of checks) statements.push(...check.statements)
  const { answers } = await runInternal(execution, search.text, statements)
  const rows = answers[0]!
  verifyChecks(execution, checks, answers.slice(1))
  if (rows.length > environment.limits.maxRows) {
    throw refuse(
      `${plan.kind} of more than ${environment.limits.maxRows} rows`,
      'every changed row is recorded and locked until the global transaction ends',
      'change fewer rows at a time or raise maxRows',
    )
  }
  let changesKey = false
  for (const [i, { table, column }] of search.keyAssignments.entries()) {
    const columnIndex = i - search.keyAssignments.length
    if (rows.every((row) => String(row.at(columnIndex)) === '1')) continue
    const isKnown = plan.kind === 'UPDATE' && plan.finalValueOf(column.name) !== undefined
    changesKey = isKnown && (execution.isOutside || isChangeableKey(table, column))
    if (!changesKey) throw refuseNewKey(table, column)
  }
  if (search.readsKeysFirst)
    return [{ ...(await readByKeys(execution, targets[0]!, rows)), changesKey }]
  let start = 0
  return targets.map((target) => {
    const from = start
    start += target.columns.length
    const targetRows = rows.map((row) => row.slice(from, start))
    const image = imageOf(target.table, target.columns, targetRows)
    return {
      target,
      image,
      changesKey,
      hasMissing: targetRows.some((row) => isMissing(row, target)),
    }
  })
}

/** @param keys rows that begin with the primary key. */
async function readByKeys(
  { session }: Execution,
  target: WriteTarget,
  keys: readonly (readonly RawValue[])[],
): Promise<FoundRows> {
  const { table, columns } = target
  const foundRows = imageOf(table, table.primaryKey, keys)
  if (foundRows.rows.length === 0) return { target, image: foundRows, hasMissing: false }
  const fullImage = await readImage(session, table, columns, keyCondition(table, foundRows.rows))
  return { target, image: alignRows(table, foundRows, fullImage, []), hasMissing: false }
}

/** The query that finds the target rows of a plan, and the checks that share its round trip. */
const searchOf = memoize(
  (
    targets: readonly WriteTarget[],
    plan: UpdatePlan | DeletePlan,
    { environment: { limits, tables }, state }: Execution,
  ) => {
    // Read only the keys first: MySQL sorts the whole rows of a SELECT, and a single large value
    // can overflow its sort buffer.
    const readsKeysFirst = plan.rows.hasOrder && !plan.isMultiTable && !state.isMariadb
    const keyAssignments = targets.flatMap((target) => target.keyAssignments)
    const columns = targets.map(({ columns: targetColumns, table, use }) =>
      imageColumns(readsKeysFirst ? table.primaryKey : targetColumns, use.alias),
    )
    const list = [columns.join(', '), ...keyAssignments.flatMap(({ test }) => [', ', ...test])]
    return {
      text: buildImageQuery(plan, list, limits.maxRows),
      checks: targets.map(({ table, effect }) =>
        tables.checkOf(table, keyAssignments.length > 0 || mayRemoveKey(table, effect)),
      ),
      readsKeysFirst,
      keyAssignments,
    }
  },
)

function isMissing(row: readonly RawValue[], { columns }: WriteTarget): boolean {
  return columns.some((one, i) => 'name' in one && one.isPrimaryKey && row[i] === null)
}

function buildImageQuery(
  { rows }: UpdatePlan | DeletePlan,
  list: Fragment,
  maxRows: number,
): Fragment {
  return join(
    rows.with,
    'SELECT',
    list,
    'FROM',
    rows.from,
    rows.tail,
    rows.hasLimit ? '' : `LIMIT ${maxRows + 1}`,
    rows.lock,
  )
}

/**
 * Restricts the statement to the rows that were found. The condition on a single table has already
 * been evaluated and is dropped. The condition of a join is kept, because it pairs the rows.
 */
function restrictToFoundRows(
  plan: UpdatePlan | DeletePlan,
  foundRows: readonly FoundRows[],
): Fragment {
  const { condition, head, isMultiTable, order } = plan
  if (!isMultiTable && foundRows[0]!.image.rows.length > 0) {
    const { target, image } = foundRows[0]!
    return join(head, `WHERE ${keyCondition(target.table, image.rows)}`, order)
  }
  const keyConditions = foundRows.map(({ target, image, hasMissing }) => {
    const { table, use } = target
    const key = `${quoteName(use.alias)}.${quoteName(table.primaryKey[0]!.name)}`
    if (image.rows.length === 0 && !hasMissing) return alwaysFalseSql
    const matchesKey = keyCondition(table, image.rows, use.alias)
    return hasMissing ? `(${matchesKey} OR ${key} IS NULL)` : matchesKey
  })
  const where = condition.length === 0 ? 'WHERE' : join('WHERE (', condition, ') AND')
  return join(head, where, keyConditions.join(' AND '), order)
}

/**
 * A condition that is never true, although the optimizer cannot know that. With a plain FALSE, the
 * server would omit the info message from its result.
 */
const alwaysFalseSql = 'RAND() < 0'

/** A table may be written under two aliases; the rows of both are merged. */
function mergeByTable(foundRows: readonly FoundRows[]): readonly FoundRows[] {
  if (foundRows.length === 1) return foundRows
  const rowsByTable = new Map<string, FoundRows>()
  for (const entry of foundRows) {
    const { table } = entry.target
    const previousEntry = rowsByTable.get(table.sql)
    const rows = new Map(
      [...(previousEntry?.image.rows ?? []), ...entry.image.rows].map((row) => [
        keyOf(table, row),
        row,
      ]),
    )
    rowsByTable.set(table.sql, { ...entry, image: { ...entry.image, rows: [...rows.values()] } })
  }
  return [...rowsByTable.values()]
}

/** The tables that an UPDATE writes, with the columns that its images need. */
export function updateTargets(
  plan: UpdatePlan,
  tables: readonly (readonly [NamedTableUse, Table])[],
): readonly WriteTarget[] {
  const writtenColumns = new Map<string, Set<string>>()
  const aliases = new Map<NamedTableUse, Table>()
  const keyAssigned: (readonly [NamedTableUse, KeyAssignment])[] = []
  for (const [i, { table: qualifier, name }] of plan.columns.entries()) {
    const [use, table] = ownerOf(tables, qualifier, name)
    const key = keyColumnOf(table, name)
    if (key) keyAssigned.push([use, keyAssignmentOf([use, table], key, plan.assignedAt(i))])
    aliases.set(use, table)
    const names = writtenColumns.get(table.sql) ?? new Set()
    writtenColumns.set(table.sql, names.add(name.toLowerCase()))
  }
  return Array.from(aliases, ([use, table]) => {
    const names = writtenColumns.get(table.sql)!
    const effect = updateOf(table, [...names])
    const columns = [
      ...storedColumns(table).filter((one) => one.isPrimaryKey || effect.columns.includes(one)),
      ...partsOf(table, effect.columns),
    ]
    const keyAssignments = keyAssigned.flatMap(([owner, one]) => (owner === use ? [one] : []))
    return { use, table, columns, effect, keyAssignments }
  })
}

function ownerOf(
  tables: readonly (readonly [NamedTableUse, Table])[],
  qualifier: string | undefined,
  name: string,
): readonly [NamedTableUse, Table] {
  const owners = tables.filter(([, table]) =>
    table.columns.some((column) => column.name.toLowerCase() === name.toLowerCase()),
  )
  const owner = qualifier === undefined ? owners[0] : findByAlias(owners, ([use]) => use, qualifier)
  if (owner !== undefined) return owner
  // The column may belong to a temporary table, whose columns are not known. In that case, throw
  // the refusal of that table.
  const refusal = tables.find(([, table]) => table.columns.length === 0)?.[1].refusal
  if (refusal !== undefined) throw refusal
  const qualifiedName = qualifier === undefined ? name : `${qualifier}.${name}`
  throw refuse(
    `UPDATE … SET ${qualifiedName}`,
    'no table of the statement has this column',
    'correct the name',
  )
}

/** The tables that a DELETE writes; their images have all columns. */
export function deleteTargets(
  plan: DeletePlan,
  tables: readonly (readonly [NamedTableUse, Table])[],
): readonly WriteTarget[] {
  return plan.targets.map((use) => {
    const [, table] = tables.find(([one]) => one === use || one.alias === use.alias)!
    return { use, table, columns: recordedColumns(table), effect: deletion, keyAssignments: [] }
  })
}
