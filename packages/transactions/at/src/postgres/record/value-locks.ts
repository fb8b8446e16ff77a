/** Computes the constraint locks of changed rows (../../constraint-locks.ts). */
import type { Connection } from '@settee/drivers/internal/postgres'
import { ConstraintLocks, type KeyValue } from '../../constraint-locks.ts'
import type { LockableRecords } from '../../lock-keys.ts'
import type { Table, ValueKey } from '../catalog/table.ts'
import { lockMethods, needsServer, toKeyValue } from '../catalog/value-keys.ts'
import { toUndoValue } from '../column-values.ts'
import { queryRows, type RawRow } from '../internal-query.ts'
import { castsSql, namesSql, pick, unnestSql } from '../matching-rows.ts'
import { differsAt, statesOf, type TouchedTable } from './touched.ts'

export function hasConstraintLocks({ table }: TouchedTable): boolean {
  return table.valueKeys.length > 0 || table.primaryKey.length === 0
}

/** It takes a round trip only for a changed value with an expression, predicate or collation. */
export async function constraintLocksOf(
  client: Connection,
  touched: readonly TouchedTable[],
): Promise<readonly LockableRecords[]> {
  const locks = new ConstraintLocks()
  for (const { table, rows } of touched) {
    for (const key of table.valueKeys) {
      const changedRows = rows.filter((row) => differsAt(row, key.columns))
      if (changedRows.length === 0) continue
      const evaluated = needsServer(key)
        ? await evaluate(client, table, key, statesOf(changedRows))
        : undefined
      const valueOf = (row: RawRow | undefined): KeyValue =>
        row &&
        toKeyValue(key, toUndoTexts(key, evaluated ? evaluated.get(row) : readParts(key, row)))
      for (const { before, after } of changedRows) {
        locks[lockMethods[key.kind]](key.name, valueOf(before), valueOf(after))
      }
    }
    if (table.primaryKey.length > 0) continue
    for (const { before, after } of rows) {
      locks.changeKeylessRow(table.name, before?.map(String), after?.map(String))
    }
  }
  return locks.records
}

function toUndoTexts({ parts }: ValueKey, texts: RawRow | undefined): RawRow | undefined {
  return texts?.map((text, i) => {
    const { typeName } = parts[i]!
    return typeName === undefined ? text : (toUndoValue(typeName, text)?.text ?? null)
  })
}

function readParts({ parts }: ValueKey, row: RawRow): RawRow {
  return parts.map(({ source }) => row[source as number]!)
}

/** Returns the parts of each row that satisfies the key's predicate. */
async function evaluate(
  client: Connection,
  table: Table,
  key: ValueKey,
  rows: readonly RawRow[],
): Promise<ReadonlyMap<RawRow, RawRow>> {
  // An index on a constant depends on no column.
  const indexes = key.columns.length > 0 ? key.columns : [0]
  const columns = pick(table.columns, indexes)
  const names = namesSql(table.columns)
  const cells = castsSql(columns).map(
    (cast, i) => `${cast}${columns[i]!.collateSql} AS ${names[indexes[i]!]}`,
  )
  const parts = key.parts.map(({ source }) => (typeof source === 'string' ? source : names[source]))
  const parameters: unknown[] = []
  const source = unnestSql(
    rows.map((row) => pick(row, indexes)),
    parameters,
  )
  const text =
    `SELECT ${['"settee:n"', ...parts].join(', ')} FROM (SELECT v.n AS "settee:n", ` +
    `${cells.join(', ')} FROM ${source}) AS t WHERE (${key.predicate ?? 'true'}) IS TRUE`
  const results = await queryRows(client, text, parameters)
  return new Map(results.map(([n, ...values]) => [rows[Number(n) - 1]!, values]))
}
