/** Reads all rows of a schema, and computes with the differences between such dumps. */
import type { Session } from './database.ts'
import type { Dump, Row, Schema } from './schema.ts'

/** How many copies of each row were added or, if negative, removed. Keys are `TABLE JSON`. */
export type Difference = ReadonlyMap<string, number>

export async function readDump(session: Session, { tables, hasCapture }: Schema): Promise<Dump> {
  const names = [...tables.map(({ name }) => name), ...(hasCapture ? ['audit', 'counter'] : [])]
  // The id of `audit` comes from a sequence.
  const queries = names.map(
    (one) => `SELECT ${one === 'audit' ? 'source, event' : '*'} FROM ${one}`,
  )
  const results = await session.readAll(queries)
  return Object.fromEntries(names.map((name, index) => [name, sortRows(results[index]!)]))
}

export function sortRows(rows: readonly Row[]): Row[] {
  const texts = rows.map((row) => JSON.stringify(row))
  return texts.toSorted().map((text) => JSON.parse(text) as Row)
}

export function compareDumps(before: Dump, after: Dump): Difference {
  const list = (dump: Dump, count: number): (readonly [string, number])[] =>
    Object.entries(dump).flatMap(([table, rows]) =>
      rows.map((row) => [`${table} ${JSON.stringify(row)}`, count] as const),
    )
  return sum([...list(before, -1), ...list(after, 1)])
}

/** What remains after all `differences`, apart from the column that a trigger sets again. */
export function findRemainder(differences: readonly Difference[]): Difference {
  const entries = differences.flatMap((difference) => [...difference])
  return sum(entries.map(([row, count]) => [row.replace(/,"revision":"\d+"/, ''), count]))
}

function sum(entries: readonly (readonly [string, number])[]): Difference {
  const counts = new Map<string, number>()
  for (const [row, count] of entries) counts.set(row, (counts.get(row) ?? 0) + count)
  return new Map([...counts].filter(([, count]) => count !== 0))
}

export function formatDifference(difference: Difference): string {
  return Array.from(difference, ([row, count]) => `${count > 0 ? '+' : ''}${count} ${row}`).join(
    '\n',
  )
}

/** Counts the rows without a parent. An undo that turns off foreign keys could leave some. */
export async function countOrphans(session: Session, { tables }: Schema): Promise<number> {
  const queries = tables.flatMap(({ name, foreignKeys }) =>
    foreignKeys.map(({ columns, parent, parentColumns }) => {
      const isSet = columns.map((column) => `c.${column} IS NOT NULL`).join(' AND ')
      const matches = columns.map((column, place) => `p.${parentColumns[place]} = c.${column}`)
      const parents = `SELECT 1 FROM ${parent.name} p WHERE ${matches.join(' AND ')}`
      return `SELECT 1 FROM ${name} c WHERE ${isSet} AND NOT EXISTS (${parents})`
    }),
  )
  return queries.length === 0 ? 0 : (await session.readAll(queries)).flat().length
}
