/** Statements that write or lock only tables of the option `outsideTables` (../../outside-tables.ts). */
import type { Connection } from '@settee/drivers/internal/postgres'
import { Effect } from '../catalog/routine-source.ts'
import type { ForeignKeySide, Table } from '../catalog/table.ts'
import type { AtEnvironment } from '../environment.ts'
import { referenceOf, relationsOf, targetsOf, type ChangePlan, type Target } from '../plan.ts'

/** `referring` if it may concern a foreign key to or from a table that takes part in global transactions. */
export type OutsideUse = { readonly referring: Table | undefined } | undefined

export function isOutsideTable({ outsideTables }: AtEnvironment, table: Table): boolean {
  return outsideTables.hasQualified((table.root ?? table).label)
}

/** Undefined if the statement may also write another table. */
export async function findOutsideUse(
  environment: AtEnvironment,
  client: Connection,
  plan: ChangePlan,
): Promise<OutsideUse> {
  const { outsideTables, tables: cache } = environment
  const tables: Table[] = []
  for (const relation of relationsOf(plan)) {
    const table = await cache.byName(client, referenceOf(relation))
    if (table === undefined || !isOutsideTable(environment, table)) return undefined
    tables.push(table.root ?? table)
  }
  if (tables.length === 0 || outsideTables.isEmpty) return undefined
  if ((await cache.routines.check(client, plan.calls)).effect > Effect.reads) return undefined
  for (const [i, target] of targetsOf(plan).entries()) {
    const table = tables[i]!
    if (table.obstacle !== undefined) continue
    const adds = target.verb !== 'UPDATE' && target.verb !== 'DELETE'
    const parents = table.references.filter(({ child }) => adds || maySet(table, target, child))
    const children = table.referencedBy.filter(
      ({ parent }) => target.deletes || maySet(table, target, parent),
    )
    for (const { oid } of [
      ...parents.map((key) => key.parent),
      ...children.map((key) => key.child),
    ])
      if (!isOutsideTable(environment, await cache.byOid(client, oid))) return { referring: table }
  }
  return { referring: undefined }
}

function maySet({ triggers }: Table, target: Target, { columns }: ForeignKeySide): boolean {
  const assigned = [...target.columns, ...triggers.flatMap((one) => one.assignedColumns)]
  return columns.some((name) => assigned.includes(name))
}

export function reportMissingTables(
  { outsideTables }: AtEnvironment,
  client: Connection,
): Promise<void> {
  return outsideTables.reportMissing(async (name, schema) => {
    const text =
      'SELECT FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace ' +
      'WHERE c.relname = $1 AND n.nspname = COALESCE($2, n.nspname)'
    return (await client.query({ text, values: [name, schema] })).rows.length > 0
  })
}
