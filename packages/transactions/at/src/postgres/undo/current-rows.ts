/** Finds and locks the rows that an undo works on. */
import type { Connection } from '@settee/drivers/internal/postgres'
import type { Table } from '../catalog/table.ts'
import { keyTypes } from '../catalog/value-keys.ts'
import { queryRows, type RawRow } from '../internal-query.ts'
import {
  castsSql,
  findMatchingRows,
  namesSql,
  pick,
  unnestSql,
  type Cells,
} from '../matching-rows.ts'
import { RestoreError, storedCells, type RowWrite } from './context.ts'

/**
 * Returns the complete current row of each item that has one. A row of a table without a key has
 * two more values: its tableoid and its ctid.
 * @param stateOf the state by which the item's row is looked up, if any.
 */
export async function findCurrentRows<Item extends Pick<RowWrite, 'table' | 'key'>>(
  client: Connection,
  items: readonly Item[],
  stateOf: (item: Item) => Cells | undefined,
): Promise<Map<Item, RawRow>> {
  const found = new Map<Item, RawRow>()
  const wanted = items.filter((item) => stateOf(item) !== undefined)
  for (const group of Map.groupBy(
    wanted,
    ({ table, key }) => `${table.oid} ${key.join()}`,
  ).values()) {
    const { table, key } = group[0]!
    const states = group.map((item) => stateOf(item)!)
    const rows = await (key.length > 0
      ? findByKey(client, table, key, states)
      : findByValues(client, table, states))
    for (const [i, row] of rows.entries()) if (row !== undefined) found.set(group[i]!, row)
  }
  return found
}

/** The lock does not block new children. A write that needs a stronger lock takes it itself. */
const lockSql = 'FOR NO KEY UPDATE OF t'

async function findByKey(
  client: Connection,
  table: Table,
  key: readonly number[],
  states: readonly Cells[],
): Promise<(RawRow | undefined)[]> {
  const values = states.map((state) => pick(state, key))
  const search = { table, columns: pick(table.columns, key), values, tail: lockSql }
  const matches = await findMatchingRows(client, search)
  if (matches.some((rows) => rows.length > 1)) throw new RestoreError('two rows have the same key')
  return matches.map((rows) => rows[0])
}

/** Equal states get different rows. Rows are compared as text, because not every type has `=`. */
async function findByValues(
  client: Connection,
  table: Table,
  allStates: readonly Cells[],
): Promise<(RawRow | undefined)[]> {
  const states = allStates.map((state) => storedCells(table, state))
  const known = [...table.columns.keys()].filter((i) => states.every((one) => one[i] !== undefined))
  const values = states.map((state) => pick(state, known))
  const columns = pick(table.columns, known)
  const [names, casts] = [namesSql(columns, 't.'), castsSql(columns)]
  const parameters: unknown[] = []
  const source = unnestSql(values, parameters)
  const rowText = `ROW(${names.join(', ')})::text COLLATE "C"`
  // These conditions let the server use an index.
  const filters = columns.flatMap(({ typeName, typeSql }, i) =>
    keyTypes.has(typeName) && values.every((value) => value[i] !== null)
      ? [`${names[i]} = ANY ($${i + 1}::text[]::${typeSql}[])`]
      : [],
  )
  const text = `
WITH wanted AS (SELECT ROW(${casts.join(', ')})::text COLLATE "C" AS text, count(*) FROM ${source} GROUP BY 1),
chosen AS (SELECT * FROM (
  SELECT t.tableoid AS table_id, t.ctid AS row_id, w.count, row_number() OVER (PARTITION BY w.text) AS place
  FROM ${table.fromSql} AS t JOIN wanted w ON ${[`${rowText} = w.text`, ...filters].join(' AND ')}) AS m
  WHERE place <= count)
SELECT ${namesSql(table.columns, 't.').join(', ')}, t.tableoid, t.ctid FROM ${table.fromSql} AS t
WHERE t.ctid = ANY (ARRAY(SELECT row_id FROM chosen))
  AND (t.tableoid, t.ctid) IN (SELECT table_id, row_id FROM chosen) ${lockSql}`
  // Two rollbacks of equal rows would otherwise choose the same row, and one of them would miss it.
  await client.query({
    text: `SELECT pg_advisory_xact_lock(hashtext('settee'), ${table.oid}::oid::int)`,
  })
  const rows = await queryRows(client, text, parameters)
  const byValue = Map.groupBy(rows, (row) => JSON.stringify(pick(row, known)))
  return values.map((value) => byValue.get(JSON.stringify(value))?.pop())
}
