/**
 * Images hold a TIMESTAMP in UTC, and phase two runs in UTC. But triggers, generated columns, checks
 * and index expressions see local times. So the rows of such a table are written in the time zone
 * of the statement that is undone.
 */
import { memoize } from '@settee/drivers/internal'
import { textLiteral, type MysqlSession } from '@settee/drivers/internal/mysql'
import type { Row } from '../undo/undo-log.ts'
import { writeLiteral } from './column-types.ts'
import { checksOf, columnsIn } from './constraints.ts'
import { fieldOf, inChunks } from './images.ts'
import type { Column, Table } from './table.ts'

export function seesTimeZone(table: Table): boolean {
  return table.triggers.length + zonedColumns(table).length + zonedConstraints(table).length > 0
}

const zonedConstraints = memoize((table: Table) => {
  const expressionIndexes = table.definition.match(/^ *(?:UNIQUE )?KEY .*[(,]\(.*$/gm) ?? []
  return [...checksOf(table), ...expressionIndexes].filter((one) => dependsOnZone(table, one))
})

/** The generated columns whose values may depend on the time zone. */
export const zonedColumns: (table: Table) => readonly Column[] = memoize((table: Table) =>
  table.columns.filter(
    ({ isGenerated, type, expression }) =>
      isGenerated && (type.kind === 'timestamp' || dependsOnZone(table, expression)),
  ),
)

function dependsOnZone({ columns }: Table, expression: string): boolean {
  const used = columnsIn(expression.replaceAll(/`\w+` is (?:not )?null/g, ''), columns)
  return (
    used.some(({ type }) => type.kind === 'timestamp') ||
    /\b(?:from_unixtime|unix_timestamp)\(/i.test(expression)
  )
}

/** @param timeZone undefined for that of the server. */
export async function setTimeZone(
  session: MysqlSession,
  timeZone: string | undefined,
): Promise<void> {
  const sql = timeZone === undefined ? '@@GLOBAL.time_zone' : textLiteral(timeZone)
  await session.run(`SET time_zone = ${sql}`)
}

/** A TIMESTAMP of the row in UTC, as SQL. Undefined for other types, NULL and the zero date. */
export function instantIn(row: Row, { name, type }: Column): string | undefined {
  const value = type.kind === 'timestamp' ? fieldOf(row, name)?.value : undefined
  return value?.javaType === 'java.sql.Timestamp' ? writeLiteral(type, value) : undefined
}

export function localTimeSql(instant: string): string {
  return `CONVERT_TZ(${instant}, '+00:00', @@time_zone)`
}

/**
 * When summer time ends, an hour repeats, and a local time can name only one of its two instants.
 * @returns for each row with such a time in the session's zone, the offset to write it with.
 */
export async function findFixedOffsets(
  session: MysqlSession,
  { columns }: Table,
  rows: readonly Row[],
): Promise<ReadonlyMap<Row, string>> {
  const offsets = new Map<Row, string>()
  for (const column of columns) {
    for (const chunk of inChunks(rows.filter((row) => instantIn(row, column) !== undefined))) {
      const list = chunk.map((row) => offsetSql(instantIn(row, column)!))
      const [results] = (await session.run(`SELECT ${list.join(', ')}`)).rows
      for (const [i, offset] of results!.entries())
        if (offset !== null) offsets.set(chunk[i]!, String(offset).replace(/^(?!-)/, '+'))
    }
  }
  return offsets
}

/** NULL if the local time names the instant. */
function offsetSql(instant: string): string {
  const [local, utc] = [localTimeSql(instant), `CAST(${instant} AS DATETIME(6))`]
  const offset = `TIME_FORMAT(TIMEDIFF(${local}, ${utc}), '%H:%i')`
  return `IF(CONVERT_TZ(${local}, @@time_zone, '+00:00') = ${utc}, NULL, ${offset})`
}
