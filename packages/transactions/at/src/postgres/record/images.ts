/**
 * Runs a statement and reads its before and after images, as the server printed them. The images
 * are extra columns of the statement's own result (../returning.ts). They are removed before the
 * caller gets the result.
 */
import type { PgField, PgResult } from '@settee/drivers/internal/postgres'
import type { LockableRecords } from '../../lock-keys.ts'
import { keyIndexes, type Table } from '../catalog/table.ts'
import { withVersionForm } from '../catalog/table-version.ts'
import type { RawRow } from '../internal-query.ts'
import { pick } from '../matching-rows.ts'
import type { BeforeImagePlan, ChangePlan, LockPlan, Target, WritePlan } from '../plan.ts'
import { mayPrepare, noteSearchPath } from '../preparable.ts'
import { withoutXmax } from '../returning.ts'
import { recordsOf, runRaw, runWithImages, type Image } from './image-rows.ts'
import type { Recording } from './recording.ts'
import { checkRowCount, refuseAltered, refuseNewKey, refuseUnlockable } from './refusals.ts'
import { toRootRow, type Run, type TouchedRow } from './touched.ts'
import { runWith } from './with-images.ts'

/** @param tables the cached tables of the plan's relations. */
export function runForImages(
  recording: Recording,
  plan: ChangePlan,
  tables: readonly Table[],
): Promise<Run> {
  switch (plan.kind) {
    case 'WRITE':
      return runWrite(recording, plan, tables[0]!)
    case 'WITH':
      return runWith(recording, plan, tables)
    case 'LOCK':
      return runLock(recording, plan, tables[0]!)
    case 'OPAQUE':
      return runUnchanged(recording)
  }
}

export async function runUnchanged({ client, query, send }: Recording): Promise<Run> {
  if (send === undefined) return { result: await runRaw(client, query, query.text), touched: [] }
  await send()
  return { result: { command: 'COPY', rowCount: null, rows: [], fields: [] }, touched: [] }
}

async function runLock(recording: Recording, plan: LockPlan, cachedTable: Table): Promise<Run> {
  const query = { ...recording.query, prepare: mayPrepare(plan, cachedTable) }
  const { result, images } = await runWithImages(recording.client, query, plan.text)
  if (lacksTable(result)) return { result, touched: [] }
  noteSearchPath(plan, images[0]?.marker)
  checkRowCount(recording.environment, result.rowCount ?? 0, 'SELECT … FOR UPDATE')
  const locked: LockableRecords[] = []
  for (const image of images) {
    const table = await tableOf(recording, image.fields, image.marker?.version)
    const root = table.root ?? table
    if (root.obstacle ?? root.imageObstacle) throw refuseUnlockable(root)
    const rows = image.rows.map((row) => toRootRow(table, row))
    if (rows.length > 0) locked.push(recordsOf(root, rows))
  }
  return { result, touched: [], locked }
}

/** Without a row, cached fields may name a table that has since been replaced. */
function lacksTable({ hasCachedFields, rowCount }: PgResult): boolean {
  return hasCachedFields === true && rowCount === 0
}

const texts = new WeakMap<WritePlan, { readonly table: Table; readonly text: string }>()

function textOf(plan: WritePlan, table: Table): string {
  const cached = texts.get(plan)
  if (cached?.table === table) return cached.text
  const planned = table.isPartitioned ? withoutXmax(plan.text) : plan.text
  const text = withVersionForm(planned, table.versionForm)
  texts.set(plan, { table, text })
  return text
}

async function runWrite(recording: Recording, plan: WritePlan, cachedTable: Table): Promise<Run> {
  const { environment, client, query } = recording
  const prepare = mayPrepare(plan, cachedTable)
  const beforeImage =
    plan.pin === undefined ? undefined : await readBefore(recording, plan.pin, prepare)
  const ctids = beforeImage?.rows.map((row) => row.at(-1))
  const values = ctids === undefined ? query.values : [...(query.values ?? []), ctids]
  const text = textOf(plan, cachedTable)
  const { result, images } = await runWithImages(client, { ...query, values, prepare }, text)
  const image = images[0]!
  noteSearchPath(plan, image.marker)
  checkRowCount(environment, image.rows.length, plan.verb)
  const half = image.fields.length / 2
  const fields = plan.image === 'both' ? image.fields.slice(0, half) : image.fields
  const tableFields = plan.image === 'touched' ? image.fields.slice(1) : fields
  const namedTable = lacksTable(result)
    ? cachedTable
    : await tableOf(recording, tableFields, image.marker?.version)
  const table = namedTable.root ?? namedTable
  let rows = image.rows.map((row) => touchedRow(plan, namedTable, row))
  if (beforeImage !== undefined) {
    const earlierRows = beforeImage.rows.map((row) => toRootRow(namedTable, row.slice(0, -1)))
    rows = pairWithBefore(table, plan, earlierRows, rows)
  }
  return { result, touched: [{ table, target: plan, rows }], role: image.marker?.role }
}

/** Splits a result row into its before and after states, according to the form of the image. */
function touchedRow({ image }: Target, table: Table, row: RawRow): TouchedRow {
  switch (image) {
    case 'after':
      return { before: undefined, after: toRootRow(table, row) }
    case 'before':
      return { before: toRootRow(table, row), after: undefined }
    case 'touched':
      return { before: undefined, after: toRootRow(table, row.slice(1)), existed: row[0] === 't' }
    default: {
      const ifExists = (one: RawRow): RawRow | undefined =>
        one.some((text) => text !== null) ? toRootRow(table, one) : undefined
      const half = row.length / 2
      return { before: ifExists(row.slice(0, half)), after: ifExists(row.slice(half)) }
    }
  }
}

/** Reads and locks the rows that an UPDATE will find. The last column of each is its ctid. */
async function readBefore(
  { environment, client, query }: Recording,
  pin: BeforeImagePlan,
  prepare: boolean,
): Promise<Image> {
  const values = query.values ?? []
  const { images } = await runWithImages(
    client,
    { text: '', values: pin.imageParameters.map((number) => values[number - 1]), prepare },
    `${pin.imageText}\nLIMIT ${environment.limits.maxRows + 1} ${pin.lock}`,
  )
  checkRowCount(environment, images[0]!.rows.length, 'UPDATE')
  return images[0]!
}

/**
 * Pairs the updated rows with their previous states. If the statement sets a key column, rows are
 * matched by the columns that it does not set, and equal rows by their order.
 */
function pairWithBefore(
  table: Table,
  { columns }: Target,
  earlierRows: readonly RawRow[],
  rows: readonly TouchedRow[],
): TouchedRow[] {
  const pairBy = (indexes: readonly number[]): TouchedRow[] | undefined => {
    const idOf = (row: RawRow): string => JSON.stringify(pick(row, indexes))
    const byId = Map.groupBy(earlierRows.toReversed(), idOf)
    const pairs = rows.map(({ after }) => ({ before: byId.get(idOf(after!))?.pop(), after }))
    return pairs.every(({ before }) => before !== undefined) ? pairs : undefined
  }
  const byKey = pairBy(keyIndexes(table))
  if (byKey !== undefined) return byKey
  const assigned = [...columns, ...table.triggers.flatMap((one) => one.assignedColumns)]
  const kept = table.columns.flatMap(({ name, isGenerated }, i) =>
    isGenerated || assigned.includes(name) ? [] : [i],
  )
  const pairs = earlierRows.length === rows.length && pairBy(rows.length === 1 ? [] : kept)
  if (!pairs) throw refuseNewKey(table, (table.primaryKey[0] ?? table.columns[0]!).name)
  return pairs
}

/**
 * The table that the image came from. It may differ from the cached table: the session may have
 * another search_path, or the table's columns or triggers may have changed.
 */
async function tableOf(
  { environment, client }: Recording,
  fields: readonly PgField[],
  version: string | undefined,
): Promise<Table> {
  const oid = fields[0]?.tableID ?? 0
  const cachedTable = await environment.tables.byOid(client, oid)
  const isCurrent =
    version === undefined || version === cachedTable.shortVersion || version === cachedTable.version
  if (isCurrent && matchesFields(cachedTable, fields)) return cachedTable
  environment.tables.clear()
  const reloadedTable = await environment.tables.byOid(client, oid)
  if (!matchesFields(reloadedTable, fields)) throw refuseAltered(reloadedTable)
  return reloadedTable
}

/** Whether the fields of an image match the cached columns of the table. */
function matchesFields(table: Table, fields: readonly PgField[]): boolean {
  return (
    fields.length === table.columns.length &&
    fields.every(
      (field, i) =>
        field.tableID === table.oid &&
        field.name === table.columns[i]!.name &&
        (table.columns[i]!.typeOid === 0 || field.dataTypeID === table.columns[i]!.typeOid),
    )
  )
}
