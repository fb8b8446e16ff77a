/**
 * Makes any number of writes in one statement. The server checks foreign keys only at its end, so
 * rows may reference each other in cycles. It deletes first and inserts last, to free unique values.
 */
import { Effect } from '../catalog/routine-source.ts'
import type { RowEvent, Table, Trigger } from '../catalog/table.ts'
import { queryRows } from '../internal-query.ts'
import { castsSql, namesSql, pick, unnestSql, type Cells } from '../matching-rows.ts'
import { differences, RestoreError, type Attempt, type RowWrite } from './context.ts'
import { findCurrentRows } from './current-rows.ts'

export function eventOf({ from, to }: RowWrite): RowEvent {
  return from === undefined ? 'INSERT' : to === undefined ? 'DELETE' : 'UPDATE'
}

/** The indexes of the columns that an INSERT or UPDATE sets. */
export function writtenColumns({ from = [], to = [] }: RowWrite): number[] {
  return differences(from, to)
}

export function firingTriggers({ mode }: Attempt, { triggers }: Table): readonly Trigger[] {
  if (mode === 'disabled') return []
  return triggers.filter((trigger) => trigger.mode !== (mode === 'replica' ? 'O' : 'R'))
}

const eventOrder: readonly RowEvent[] = ['DELETE', 'UPDATE', 'INSERT']

/** @returns the number of rows that were written. */
export async function writeRows(attempt: Attempt, writes: readonly RowWrite[]): Promise<number> {
  const { client } = attempt
  const located = await findCurrentRows(client, writes, ({ key, from }) =>
    key.length === 0 ? from : undefined,
  )
  const addressOf = (write: RowWrite): Cells =>
    write.key.length > 0
      ? pick(write.from!, write.key)
      : (located.get(write)?.slice(-2) ?? [null, null])
  const groups = eventOrder.flatMap((event) => {
    const ofEvent = writes.filter((write) => eventOf(write) === event)
    return [...Map.groupBy(ofEvent, ({ table }) => table.oid).values()]
  })
  for (const group of groups) checkTriggers(attempt, group[0]!.table, eventOf(group[0]!))
  const values: unknown[] = []
  const statements = groups.map((group) => statementOf(group, addressOf, values))
  // Triggers and checks must not see the undo's time zone. The values carry their offsets.
  const usesLocalTime = groups.some(([write]) => mayUseTimeZone(attempt, write!.table))
  if (usesLocalTime) await client.query({ text: 'SET LOCAL TimeZone TO DEFAULT' })
  const count = await runTogether(attempt, statements, values)
  if (usesLocalTime) await client.query({ text: "SET LOCAL TimeZone = 'UTC'" })
  return count
}

function mayUseTimeZone(attempt: Attempt, table: Table): boolean {
  return (
    (table.hasChecks || firingTriggers(attempt, table).length > 0) &&
    table.columns.some(({ typeName }) => /^(?:time|date)/.test(typeName))
  )
}

/**
 * Fails if a trigger that writes would fire.
 * @param event undefined if cascades may fire any trigger.
 */
export function checkTriggers(attempt: Attempt, table: Table, event?: RowEvent): void {
  // A row that moves to another partition fires the triggers of DELETE and INSERT.
  const firesAll = event === undefined || (event === 'UPDATE' && table.isPartitioned)
  const writer = firingTriggers(attempt, table).find(
    ({ effect, events, isOfChild }) =>
      effect >= Effect.unknown && (firesAll || (!isOfChild && events.includes(event))),
  )
  if (writer === undefined) return
  throw new RestoreError(`the ${writer.kind} "${writer.name}" would write other rows`)
}

async function runTogether(
  { client }: Attempt,
  statements: readonly string[],
  values: unknown[],
): Promise<number> {
  if (statements.length === 0) return 0
  if (statements.length === 1) {
    return (await client.query({ text: statements[0]!, values })).rowCount ?? 0
  }
  // The server runs each clause when the sum first needs it.
  const clauses = statements.map((text, i) => `w${i} AS (${text} RETURNING 1)`)
  const counts = statements.map((_, i) => `(SELECT count(*) FROM w${i})`)
  const text = `WITH ${clauses.join(', ')} SELECT ${counts.join(' + ')}`
  return Number((await queryRows(client, text, values))[0]![0])
}

const locationColumns = [
  { name: 'tableoid', typeSql: 'oid' },
  { name: 'ctid', typeSql: 'tid' },
]

/** @param writes of one table and event. */
function statementOf(
  writes: readonly RowWrite[],
  addressOf: (write: RowWrite) => Cells,
  parameters: unknown[],
): string {
  const { table, key } = writes[0]!
  const event = eventOf(writes[0]!)
  const indexes = [...new Set(writes.flatMap(writtenColumns))]
  const columns = pick(table.columns, indexes)
  const names = namesSql(columns)
  const rows = writes.map((write) => [
    ...pick(write.to!, indexes),
    ...(event === 'INSERT' ? [] : addressOf(write)),
  ])
  const source = unnestSql(rows, parameters)
  if (event === 'INSERT') {
    return (
      `INSERT INTO ${table.sql} (${names.join(', ')}) OVERRIDING SYSTEM VALUE ` +
      `SELECT ${castsSql(columns).join(', ')} FROM ${source}`
    )
  }
  const address = key.length > 0 ? pick(table.columns, key) : locationColumns
  const casts = castsSql([...columns, ...address])
  const condition = `(${namesSql(address, 't.').join(', ')}) = (${casts.slice(columns.length).join(', ')})`
  if (event === 'DELETE')
    return `DELETE FROM ${table.fromSql} AS t USING ${source} WHERE ${condition}`
  const assignments = names.map((name, i) => `${name} = ${casts[i]}`).join(', ')
  return `UPDATE ${table.fromSql} AS t SET ${assignments} FROM ${source} WHERE ${condition}`
}
