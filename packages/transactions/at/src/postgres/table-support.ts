/** Lists from the catalog what AT mode can undo in each table. */
import type { Connection } from '@settee/drivers/internal/postgres'
import { systemClock } from '@settee/kit/internal'
import type { TableSupport, Verdict } from '../table-support.ts'
import { listApplicationTables } from './capture/migration.ts'
import { captureRemedy } from './capture/names.ts'
import { Effect } from './catalog/routine-source.ts'
import type { Obstacle as Refusal, RowEvent, Table } from './catalog/table.ts'
import { TableCache } from './catalog/table-cache.ts'
import { queryRows } from './internal-query.ts'
import {
  allowsNewKey,
  hasResistingTrigger,
  imageObstacleOf,
  mayResistUndo,
} from './record/requirements.ts'
import { suppressionRemedy } from './record/undo-check.ts'
import { Roles, type UndoRights } from './roles.ts'
import { checkUndoLogTable, createUndoTable } from './undo-table.ts'

type Tables = ReadonlyMap<number, { readonly table: Table; readonly rights: UndoRights }>
type Obstacle = Refusal & { readonly isAccepted?: true }

const primaryKeysSql = 'SELECT indrelid FROM pg_catalog.pg_index WHERE indisprimary'

/** The verdicts depend on the schema, and on the rights of the connected login if it may write. */
export async function listPostgresTables(
  client: Connection,
  undoLogTable: string,
): Promise<TableSupport[]> {
  checkUndoLogTable(undoLogTable)
  const undoTable = createUndoTable(undoLogTable)
  // The verdicts assume an undo table, so that a schema can be checked before it is prepared.
  const cache = new TableCache({
    ttlMs: Infinity,
    maxTables: Infinity,
    undoLogTable,
    undoTable: { find: async () => undoLogTable },
    clock: systemClock,
  })
  const roles = new Roles(undoTable, systemClock, 0)
  const tables = new Map<number, { table: Table; rights: UndoRights }>()
  for (const { oid } of await listApplicationTables(client, undoLogTable)) {
    const table = await cache.byOid(client, oid)
    tables.set(oid, { table, rights: await roles.readRights(client, [table]) })
  }
  const hasCapture = await cache.routines.hasCapture(client)
  const keyedOids = new Set((await queryRows(client, primaryKeysSql)).map(([oid]) => Number(oid)))
  const list: TableSupport[] = []
  for (const { table, rights } of tables.values()) {
    const cascadeObstacle = findCascadeObstacle(tables, table, 'UPDATE')
    list.push({
      table: table.label,
      insert: verdictOf(ownObstacle(table, 'INSERT') ?? rightsObstacle(table, 'INSERT', rights)),
      update: verdictOf(ownObstacle(table, 'UPDATE') ?? rightsObstacle(table, 'UPDATE', rights)),
      delete: verdictOf(
        ownObstacle(table, 'DELETE') ??
          rightsObstacle(table, 'DELETE', rights) ??
          findCascadeObstacle(tables, table, 'DELETE'),
      ),
      notes: [
        !keyedOids.has(table.oid) && uniqueKeyNoteOf(table),
        cascadeObstacle &&
          `a change of a referenced column can be refused: ${cascadeObstacle.reason}`,
        hasCapture && !table.isCaptured && `it has no capture trigger; ${captureRemedy} again`,
        ...codeNotesOf(table),
        ...triggerTargetNotesOf(table, tables),
        ...rightsNotesOf(table, rights),
      ].filter((note) => typeof note === 'string'),
    })
  }
  return list
}

function verdictOf(obstacle: Obstacle | undefined): Verdict {
  return obstacle === undefined ? { isUndone: true } : { isUndone: false, ...obstacle }
}

function ownObstacle(table: Table, event: RowEvent): Obstacle | undefined {
  if (table.obstacle !== undefined || table.isCaptured) return table.obstacle
  if (event === 'INSERT' && table.expressionEffect === Effect.writes) {
    return {
      reason: 'a default, check or policy calls a function that writes',
      remedy: captureRemedy,
    }
  }
  const names = table.columns.map(({ name }) => name)
  return imageObstacleOf(table, [event], names)
}

const undoEvents = { INSERT: 'DELETE', UPDATE: 'UPDATE', DELETE: 'INSERT' } as const

function rightsObstacle(table: Table, event: RowEvent, rights: UndoRights): Obstacle | undefined {
  if (!rights.mayWrite) return undefined
  // The rollback needs UPDATE to lock rows.
  const missing = rights.missingPrivileges.filter((one) =>
    ['SELECT', 'UPDATE', undoEvents[event]].includes(one),
  )
  if (missing.length > 0 && !rights.missingPrivileges.includes(event)) {
    const reason = 'this login may make the change, but not its reverse, so a rollback would fail'
    const remedy = `grant it ${missing.join(' and ')} on the table`
    // If the table may resist an undo, phase one tries the undo and refuses the statement.
    return { reason, remedy, ...(!mayResistUndo(table) && { isAccepted: true }) }
  }
  return undoTriggerObstacle(table, event, rights)
}

function undoTriggerObstacle(
  table: Table,
  event: RowEvent,
  rights: UndoRights,
): Obstacle | undefined {
  if (!rights.mayWrite || rights.mayActAsReplica || rights.mayDisableTriggers) return undefined
  const writer = table.triggers.find(
    ({ isActive, effect, events }) =>
      isActive && effect >= Effect.unknown && events.includes(undoEvents[event]),
  )
  return (
    writer && {
      reason: `its ${writer.kind} "${writer.name}" would write again in a rollback`,
      remedy: suppressionRemedy,
    }
  )
}

function findCascadeObstacle(tables: Tables, start: Table, first: RowEvent): Obstacle | undefined {
  const reached = [{ table: start, event: first, columns: start.columns.map(({ name }) => name) }]
  const seen = new Set<string>()
  let imageObstacle: Obstacle | undefined
  let triggerObstacle: Obstacle | undefined
  for (const { table, event, columns } of reached) {
    for (const key of table.referencedBy) {
      const action = event === 'DELETE' ? key.onDelete : key.onUpdate
      const { table: child, rights } = tables.get(key.child.oid) ?? {}
      const id = `${key.child.oid} ${key.name} ${event}`
      const isAffected =
        event === 'DELETE' || key.parent.columns.some((one) => columns.includes(one))
      if (action === 'none' || child === undefined || !isAffected || seen.has(id)) continue
      seen.add(id)
      const childEvent = event === 'DELETE' && action === 'cascade' ? 'DELETE' : 'UPDATE'
      reached.push({ table: child, event: childEvent, columns: [...key.child.columns] })
      const reach = (found: Obstacle | undefined): Obstacle | undefined =>
        found && { ...found, reason: `a cascade reaches "${child.label}", and ${found.reason}` }
      imageObstacle ??= reach(imageObstacleOf(child, [childEvent], key.child.columns))
      triggerObstacle ??= reach(undoTriggerObstacle(child, childEvent, rights!))
    }
  }
  const isCaptured = reached.every(({ table }) => table.isCaptured)
  return (isCaptured ? undefined : imageObstacle) ?? triggerObstacle
}

/** An application may update the columns of a unique key, unlike those of most primary keys. */
function uniqueKeyNoteOf(table: Table): string | false {
  if (table.primaryKey.length === 0) return false
  const names = table.primaryKey.map(({ name }) => `"${name}"`).join(', ')
  const note = `its unique key on ${names} identifies its rows`
  const refusal = `${note}, so an UPDATE of that key is refused; add a primary key`
  if (table.isKeyDeferrable) return refusal
  return table.isCaptured || allowsNewKey(table) ? note : `${refusal}, or ${captureRemedy}`
}

function codeNotesOf(table: Table): readonly (string | false)[] {
  const triggers = table.triggers.filter(({ isActive }) => isActive)
  const effects = [table.expressionEffect, ...triggers.map(({ effect }) => effect)]
  const setsOwnRow = triggers.some(({ assignedColumns }) => assignedColumns.length > 0)
  return [
    !table.isCaptured &&
      effects.includes(Effect.unknown) &&
      `it runs code that AT mode cannot read, and a statement fails if that code writes; in that case ${captureRemedy}`,
    setsOwnRow && 'a trigger sets columns of its row, and may set them again in a rollback',
  ]
}

/** A trigger's source shows only which tables it names, and not whether it writes them. */
function triggerTargetNotesOf({ isCaptured, triggers }: Table, tables: Tables): readonly string[] {
  const writers = triggers.filter(({ isActive, effect }) => isActive && effect === Effect.writes)
  if (!isCaptured || writers.length === 0) return []
  return [...tables.values()].flatMap(({ table, rights }) => {
    if (!writers.some(({ names }) => names.has(table.label.split('.').at(-1)!))) return []
    const subject = `a change is refused if its trigger writes "${table.label}"`
    if (!table.isCaptured) return [`${subject}, which has no capture trigger`]
    const missing = rights.mayWrite ? rights.missingPrivileges.join(', ') : ''
    return missing === '' ? [] : [`${subject}, on which this login lacks ${missing}`]
  })
}

function rightsNotesOf(table: Table, rights: UndoRights): readonly (string | false)[] {
  const resists = hasResistingTrigger(table)
  return [
    !rights.hasAccess &&
      (table.hasRowSecurity
        ? 'with this login, a change is refused unless the policies also allow the reverse change'
        : 'this login lacks one of SELECT, INSERT, UPDATE and DELETE, which a rollback needs'),
    resists &&
      !rights.mayActAsReplica &&
      !rights.mayDisableTriggers &&
      `with this login, a change is refused if a trigger would write or fail in its rollback, also after a cascade from another table; ${suppressionRemedy}`,
    resists &&
      rights.mayDisableTriggers &&
      !rights.mayActAsReplica &&
      `with this login, a rollback may block the table's writers to disable its triggers; ${suppressionRemedy}`,
  ]
}
