/** Lists what AT mode can undo in each table of a database. Reads only the catalog. */
import { queryCatalog, type MysqlSession } from '@settee/drivers/internal/mysql'
import { systemClock, systemRandom } from '@settee/kit/internal'
import { inQuotes } from '../in-quotes.ts'
import { isSetteeTable } from '../outside-writes.ts'
import type { TableSupport, Verdict } from '../table-support.ts'
import { hasUnknownPart } from './constraints.ts'
import {
  cascadesOf,
  deletion,
  effectOnChild,
  insertion,
  refusalOfEffect,
  refuseCascade,
  triggerMayPreventUndo,
  type Effect,
} from './row-effects.ts'
import { createTableCache } from './table-meta.ts'
import type { Refusal, Table } from './table.ts'
import { createUndoTable } from './undo-table.ts'

type FindTable = (name: string, schema: string) => Promise<Table | undefined>

const namesSql = `SELECT TABLE_NAME FROM information_schema.TABLES
WHERE TABLE_SCHEMA = ? AND TABLE_TYPE NOT IN ('VIEW', 'SEQUENCE') ORDER BY TABLE_NAME`

/** Describes the tables of the session's database, as its user would find them. */
export async function listMysqlTables(
  session: MysqlSession,
  undoLogTable: string,
): Promise<TableSupport[]> {
  const { database = '' } = await session.state()
  const undoTable = createUndoTable({ name: undoLogTable, database, random: systemRandom })
  const cache = createTableCache({
    ttlMs: Infinity,
    maxTables: 10_000,
    database,
    // A missing undo table is no property of the listed tables.
    undoTable: { ...undoTable, exists: () => Promise.resolve(true) },
    refusal: undefined,
    clock: systemClock,
  })
  const findTable: FindTable = (name, schema) => cache.byName(session, name, schema)
  const tables: TableSupport[] = []
  for (const name of (await queryCatalog(session, namesSql, [database])).map(String)) {
    if (isSetteeTable(name) || [name, `${database}.${name}`].includes(undoLogTable)) continue
    const table = await findTable(name, database)
    if (table === undefined) continue
    tables.push({
      table: name,
      insert: verdictOf(refusalOfEffect(table, insertion)),
      update: verdictOf(refusalOfEffect(table, plainUpdate)),
      delete: verdictOf(await findRefusal(findTable, table, deletion)),
      notes: table.refusal === undefined ? await notesOf(findTable, table) : [],
    })
  }
  return tables
}

const plainUpdate: Effect = { event: 'UPDATE', columns: [] }

function verdictOf(refusal: Refusal | undefined): Verdict {
  if (refusal === undefined) return { isUndone: true }
  return { isUndone: false, reason: refusal.reason, remedy: refusal.remedy }
}

/** The refusal of the effect if every table that its cascade reaches has dependent rows. */
async function findRefusal(
  findTable: FindTable,
  root: Table,
  rootEffect: Effect,
): Promise<Refusal | undefined> {
  const rootRefusal = refusalOfEffect(root, rootEffect)
  if (rootRefusal !== undefined) return rootRefusal
  const reached = new Map([['', { table: root, effect: rootEffect }]])
  for (const parent of reached.values()) {
    for (const reference of cascadesOf(parent.table, parent.effect)) {
      const table = await findTable(reference.child.table, reference.child.schema)
      if (table === undefined) continue
      const effect = effectOnChild(parent.effect, reference, table)
      const refusal = refusalOfEffect(table, effect)
      if (refusal !== undefined) return refuseCascade(reference, refusal)
      reached.set(JSON.stringify([reference.child, effect.event]), { table, effect })
    }
  }
  return undefined
}

async function notesOf(findTable: FindTable, table: Table): Promise<readonly string[]> {
  const notes: string[] = []
  if (table.keyName !== 'PRIMARY')
    notes.push(`the unique key "${table.keyName}" identifies its rows`)
  const children = new Set(cascadesOf(table, deletion).map(({ child }) => inQuotes(child.sql)))
  if (children.size > 0)
    notes.push(`DELETE also records and locks rows of ${[...children].join(', ')}`)
  for (const { name, columns } of table.triggers) {
    const names = [...new Set(columns)].map((column) => `"${column.name}"`).join(', ')
    if (names !== '') notes.push(`the trigger "${name}" may set ${names} again in a rollback`)
  }
  for (const effect of [insertion, plainUpdate, deletion]) {
    if (refusalOfEffect(table, effect) === undefined && triggerMayPreventUndo(table, effect))
      notes.push(`${effect.event} is refused for rows whose undo a trigger would make fail`)
  }
  const keyRefusal = await findRefusal(findTable, table, {
    event: 'UPDATE',
    columns: table.columns,
  })
  if (keyRefusal !== undefined && refusalOfEffect(table, plainUpdate) === undefined)
    notes.push(`an UPDATE of a key is refused: ${keyRefusal.reason}; ${keyRefusal.remedy}`)
  for (const { name } of table.primaryKey.filter(
    (one) => one.defaultKind === 'expression' && one.clockDefault === undefined,
  ))
    notes.push(`an INSERT must specify the key column "${name}"`)
  for (const { key } of table.constraints.filter(hasUnknownPart))
    notes.push(`all values of the expression in the unique key ${key} share one global lock`)
  return notes
}
