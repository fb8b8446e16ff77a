/**
 * Runs a statement with WITH clauses that write, as rewritten by writable-with.ts, and reads its
 * images.
 */
import type { PgResult } from '@settee/drivers/internal/postgres'
import type { Table } from '../catalog/table.ts'
import type { RawRow } from '../internal-query.ts'
import type { Target, WithPlan } from '../plan.ts'
import { withoutXmax } from '../returning.ts'
import { rowName } from '../writable-with.ts'
import { parseRecord, readMarker, runRaw, takeColumns } from './image-rows.ts'
import type { Recording } from './recording.ts'
import { checkRowCount, refuseAltered } from './refusals.ts'
import { toRootRow, type Run, type TouchedRow, type TouchedTable } from './touched.ts'

/** [version, oid of the table, the old row or whether it existed, the new row] */
type JsonImage = readonly [string | null, number, string | boolean | null, string | null]

export async function runWith(
  recording: Recording,
  plan: WithPlan,
  tables: readonly Table[],
): Promise<Run> {
  const planned = plan.buildText(tables.map(({ columns }) => columns.map(({ name }) => name)))
  const text = tables.some(({ isPartitioned }) => isPartitioned) ? withoutXmax(planned) : planned
  const result = await runRaw(recording.client, recording.query, text)
  const firstImage = result.fields.findLastIndex(({ name }) => name === rowName) + 1
  const touched: TouchedTable[] = []
  let role: string | undefined
  for (const [i, target] of plan.targets.entries()) {
    const json = (result.rows as RawRow[])[0]![firstImage + i]
    const images = JSON.parse(json ?? '[]') as readonly JsonImage[]
    checkRowCount(recording.environment, images.length, target.verb)
    const table = await currentTable(recording, tables[i]!, images[0])
    const rows = images.map((image) => touchedRow(table, target, image))
    touched.push({ table: table.root ?? table, target, rows })
    role ??= readMarker(images[0]?.[0])?.role
  }
  return { result: restoreResult(plan, result), touched, role }
}

/** The result that the original statement would have returned. */
function restoreResult(plan: WithPlan, result: PgResult): PgResult {
  const markerIndex = result.fields.findLastIndex(({ name }) => name === rowName)
  const rows = (result.rows as RawRow[]).filter((row) => row[markerIndex] !== null)
  const userColumnCount = plan.command === 'SELECT' ? markerIndex : markerIndex - 1
  const { command } = plan
  const mainResult = Object.assign(result, { command, rows, rowCount: rows.length })
  return takeColumns(mainResult, plan.returnsColumns ? userColumnCount : 0)
}

/**
 * The table that the images came from. It must still have the columns that the text was built for.
 */
async function currentTable(
  { environment, client }: Recording,
  cachedTable: Table,
  image: JsonImage | undefined,
): Promise<Table> {
  if (image === undefined) return cachedTable
  const [marker, oid] = image
  if (readMarker(marker)!.version === cachedTable.version && oid === cachedTable.oid)
    return cachedTable
  environment.tables.clear()
  const reloadedTable = await environment.tables.byOid(client, oid)
  const isSame =
    reloadedTable.columns.length === cachedTable.columns.length &&
    reloadedTable.columns.every(
      ({ name, typeSql }, i) =>
        name === cachedTable.columns[i]!.name && typeSql === cachedTable.columns[i]!.typeSql,
    )
  if (!isSame) throw refuseAltered(reloadedTable)
  return reloadedTable
}

function touchedRow(table: Table, { image }: Target, [, , first, second]: JsonImage): TouchedRow {
  const after = second === null ? undefined : toRootRow(table, parseRecord(second))
  if (image === 'touched') return { before: undefined, after, existed: first === true }
  return {
    before: typeof first === 'string' ? toRootRow(table, parseRecord(first)) : undefined,
    after,
  }
}
