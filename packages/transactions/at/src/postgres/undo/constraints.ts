/** Keeps an undo from harming rows that another writer has added since the branch. */
import { quoteIdentifier } from '@settee/drivers/internal/postgres'
import { txMessageCatalog } from '@settee/tx/internal/resource'
import { columnIndexes, type ForeignKey, type Table } from '../catalog/table.ts'
import { queryRows } from '../internal-query.ts'
import {
  castsSql,
  findMatchingRows,
  namesSql,
  pick,
  unnestSql,
  type Cells,
} from '../matching-rows.ts'
import { countWrites } from '../write-counts.ts'
import { RestoreError, rowIdOf, type Attempt, type RowWrite } from './context.ts'
import { findCurrentRows } from './current-rows.ts'
import { checkTriggers, firingTriggers } from './write-rows.ts'

/** Whether the write may change one of the columns. The new value of a generated one is not known. */
function changes({ table, from, to }: RowWrite, columns: readonly string[]): boolean {
  return !from || !to || columnIndexes(table, columns).some((i) => from[i] !== to[i])
}

/** The foreign keys whose action the write may start. */
export function cascadingKeysOf(write: RowWrite): readonly ForeignKey[] {
  if (write.from === undefined) return []
  return write.table.referencedBy.filter(({ onDelete, onUpdate, parent }) =>
    write.to ? onUpdate !== 'none' && changes(write, parent.columns) : onDelete !== 'none',
  )
}

function referencedError({ child }: ForeignKey): RestoreError {
  const table = child.fromSql.replace(/^ONLY /, '')
  return new RestoreError(txMessageCatalog.format('at.rowsReferenced', { table }))
}

/**
 * Runs `restore`, and fails if a cascade or trigger reaches other rows than those of `writes`. The
 * server's counts show that for other tables, even if the role cannot read them.
 */
export async function withoutForeignCascades(
  attempt: Attempt,
  writes: readonly RowWrite[],
  restore: () => Promise<void>,
): Promise<void> {
  const keys = new Set(attempt.mode === 'replica' ? [] : writes.flatMap(cascadingKeysOf))
  const tables = new Map(writes.map(({ table }) => [table.oid, table]))
  const triggers = [...tables.values()].flatMap((table) => firingTriggers(attempt, table))
  if (keys.size === 0 && triggers.every(({ isSimple }) => isSimple)) return restore()
  // The counts cannot tell a trigger's rows from those of the undo, within the undo's own tables.
  if (keys.size > 0 && tables.size > 1) {
    for (const table of tables.values()) checkTriggers(attempt, table)
  }
  const readWrites = await countWrites(attempt.client)
  for (const key of keys) {
    if (readWrites === undefined || tables.has(key.child.oid)) {
      await checkChildren(attempt, key, writes)
    }
  }
  await restore()
  const other = (await readWrites?.())?.find(
    (one) => !tables.has(one.rootOid) && !tables.has(one.oid),
  )
  if (other === undefined) return
  const key = [...keys].find(({ child }) => child.oid === other.rootOid)
  throw key ? referencedError(key) : new RestoreError(`the undo would also write ${other.name}`)
}

async function checkChildren(
  { environment, client }: Attempt,
  key: ForeignKey,
  writes: readonly RowWrite[],
): Promise<void> {
  const parents = writes.filter((write) => cascadingKeysOf(write).includes(key))
  const children = writes.filter(({ table, from }) => from && table.oid === key.child.oid)
  const parentTable = parents[0]!.table
  const indexes = columnIndexes(parentTable, key.parent.columns)
  const columns = pick(parentTable.columns, indexes)
  const values = parents.map(({ from }) => pick(from!, indexes))
  // This lock keeps new children away.
  await findMatchingRows(client, { table: parentTable, columns, values, tail: 'FOR UPDATE OF t' })
  const matches = await findMatchingRows(client, {
    table: children[0]?.table ?? (await environment.tables.byOid(client, key.child.oid)),
    fromSql: key.child.fromSql,
    columns: columns.map(({ typeSql }, i) => ({ name: key.child.columns[i]!, typeSql })),
    values,
    tail: `LIMIT ${children.length + 1}`,
  })
  const recorded = Map.groupBy(children, (write) => rowIdOf(write, write.from!))
  const isRecorded = (row: Cells): boolean =>
    children.length > 0 && recorded.get(rowIdOf(children[0]!, row))?.pop() !== undefined
  if (!matches.flat().every(isRecorded)) throw referencedError(key)
}

/**
 * Checks foreign keys and deferrable constraints after `writes`. The server implements them as
 * triggers, and so skips them under session_replication_role = replica.
 */
export async function checkSkippedConstraints(
  attempt: Attempt,
  writes: readonly RowWrite[],
): Promise<void> {
  for (const [table, group] of Map.groupBy(writes, (write) => write.table)) {
    for (const key of table.referencedBy) {
      const removed = group.filter((write) => write.from && changes(write, key.parent.columns))
      const rows = removed.map(({ from }) => from!)
      if (await hasOrphan(attempt, key, table, 'parent', rows)) throw referencedError(key)
    }
    if (table.references.length + table.deferrableIndexes.length === 0) continue
    const currentRows = await findCurrentRows(attempt.client, group, ({ to }) => to)
    for (const key of table.references) {
      const rows = group
        .filter((write) => write.to && changes(write, key.child.columns))
        .map((write) => currentRows.get(write) ?? write.to!)
      if (await hasOrphan(attempt, key, table, 'child', rows)) {
        throw new RestoreError(`the parent of the foreign key "${key.name}" no longer exists`)
      }
    }
    await checkDeferrableIndexes(attempt, table, [...currentRows.values()])
  }
}

/** Looks among the children that have the key's values of `rows`, and locks their parents. */
async function hasOrphan(
  { client }: Attempt,
  key: ForeignKey,
  table: Table,
  side: 'parent' | 'child',
  rows: readonly Cells[],
): Promise<boolean> {
  if (rows.length === 0) return false
  const listOf = (names: readonly string[], alias: string): string =>
    names.map((name) => `${alias}.${quoteIdentifier(name)}`).join(', ')
  const indexes = columnIndexes(table, key[side].columns)
  const value = castsSql(pick(table.columns, indexes)).join(', ')
  const parameters: unknown[] = []
  const values = rows.map((row) => pick(row, indexes).map((cell) => cell ?? null))
  const text = `
SELECT FROM ${unnestSql(values, parameters)}
WHERE NOT EXISTS (SELECT FROM ${key.parent.fromSql} AS p
    WHERE (${listOf(key.parent.columns, 'p')}) = (${value}) FOR KEY SHARE)
  AND EXISTS (SELECT FROM ${key.child.fromSql} AS c
    WHERE (${listOf(key.child.columns, 'c')}) = (${value})) LIMIT 1`
  return (await queryRows(client, text, parameters)).length > 0
}

/** Counts the rows that conflict with each of `rows`. A row conflicts at most with itself. */
async function checkDeferrableIndexes(
  { client }: Attempt,
  { columns, deferrableIndexes }: Table,
  rows: readonly Cells[],
): Promise<void> {
  if (rows.length === 0) return
  const names = namesSql(columns)
  const cells = castsSql(columns).map(
    (cast, i) => `${cast}${columns[i]!.collateSql} AS ${names[i]}`,
  )
  for (const { fromSql, parts, predicate = 'true' } of deferrableIndexes) {
    const parameters: unknown[] = []
    const partsOf = (source: string): string =>
      `(SELECT ${parts.map(({ sql }, i) => `${sql} AS p${i}`).join(', ')} FROM ${source} WHERE ${predicate})`
    const conflicts = (other: string): string =>
      parts.map(({ operator }, i) => `a.p${i} ${operator} ${other}.p${i}`).join(' AND ')
    const text = `
SELECT FROM ${partsOf(`(SELECT ${cells.join(', ')} FROM ${unnestSql(rows, parameters)}) AS t`)} AS a
WHERE (SELECT count(*) FROM ${partsOf(fromSql)} AS b WHERE ${conflicts('b')})
  > ((${conflicts('a')}) IS TRUE)::int LIMIT 1`
    if ((await queryRows(client, text, parameters)).length === 0) continue
    throw new RestoreError(txMessageCatalog.format('at.uniqueValueTaken'))
  }
}
