/**
 * Runs a statement and records its before and after images, as the server printed them. The images
 * are extra columns of the statement's own result (returning.ts). They are removed before the
 * caller gets the result.
 */
import { memoize, refuse } from '@settee/drivers/internal'
import type { PgQuery, PgResult, PgSession } from '@settee/drivers/internal/postgres'
import type { StatementUndoLog } from '../undo/undo-log.ts'
import type { AtEnvironment } from './environment.ts'
import {
  haveSameKey,
  rawKey,
  recordsOf,
  runWithImages,
  type Image,
  type RawRow,
} from './image-rows.ts'
import type { LockableRecords } from '../lock-keys.ts'
import {
  referenceOf,
  type ChangePlan,
  type LockPlan,
  type BeforeImagePlan,
  type Relation,
  type Target,
  type WritePlan,
} from './plan.ts'
import { runWithDryRun } from './dry-run.ts'
import { matchesFields, type Table } from './table-meta.ts'
import { withShortVersion } from './table-version.ts'
import type { Run, TouchedRow, TouchedTable } from './touched.ts'
import {
  assignsKey,
  checkRowCount,
  checkUndoable,
  refuseAltered,
  refuseNewKey,
  runKeepingKeys,
} from './undoable.ts'
import { prepareWith } from './with-images.ts'

export interface Change {
  readonly result: PgResult
  /** The undo records, in execution order. */
  readonly undo: readonly StatementUndoLog[]
  /** The rows that SELECT … FOR UPDATE returned. */
  readonly locked: readonly LockableRecords[]
}

/** Runs a change that has passed the checks. So far only the catalog has been queried. */
export type PreparedChange = () => Promise<Change>

/**
 * Checks whether the statement's changes can be undone.
 * @param finish builds the change from the rows that the statement has touched.
 * @throws SETTEE_TX_UNSUPPORTED_SQL when they cannot; nothing has run then.
 */
export async function prepareChange(
  environment: AtEnvironment,
  client: PgSession,
  plan: ChangePlan,
  query: PgQuery,
  finish: (run: Run) => Change = changeOf,
): Promise<PreparedChange> {
  const tables: Table[] = []
  for (const relation of relationsOf(plan)) {
    const table = await environment.tables.byName(client, cachedReferenceOf(relation))
    if (table === undefined) return () => runOnMissingTable(client, relation, query)
    tables.push(table)
  }
  await environment.functions.check(client, plan.calls)
  if (plan.kind === 'LOCK') {
    for (const { refusal } of tables) if (refusal !== undefined) throw refusal
    return () => runLock(environment, client, plan, query)
  }
  const run =
    plan.kind === 'WITH'
      ? prepareWith(environment, client, { plan, query, tables })
      : prepareWrite(environment, client, { plan, query, table: tables[0]! })
  const targets = plan.kind === 'WITH' ? plan.targets : [plan]
  targets.forEach((target, i) => checkUndoable(tables[i]!, target))
  const needsDryRun = targets.some(({ image }) => image === 'touched')
  const change = async (): Promise<Change> =>
    finish(needsDryRun ? await runWithDryRun(client, run) : await run())
  const isKeyAssigned = targets.some((target, i) => assignsKey(tables[i]!, target))
  return isKeyAssigned ? () => runKeepingKeys(client, change) : change
}

/** The tables that a statement changes or locks. */
export function relationsOf(plan: ChangePlan): readonly Relation[] {
  if (plan.kind === 'LOCK') return plan.relations
  return plan.kind === 'WITH' ? plan.targets.map(({ relation }) => relation) : [plan.relation]
}

const cachedReferenceOf = memoize(referenceOf)
const cachedShortTextOf = memoize((plan: WritePlan) => withShortVersion(plan.text))

/** Runs a statement on a missing table, so that the server reports its own error. */
async function runOnMissingTable(
  client: PgSession,
  relation: Relation,
  query: PgQuery,
): Promise<never> {
  await client.query(query)
  throw refuse(
    `a change to table "${relation.name}"`,
    'the table does not exist',
    'name an existing table',
  )
}

async function runLock(
  environment: AtEnvironment,
  client: PgSession,
  plan: LockPlan,
  query: PgQuery,
): Promise<Change> {
  const { result, images } = await runWithImages(client, query, plan.text)
  checkRowCount(environment, result.rowCount ?? 0, 'SELECT … FOR UPDATE')
  const locked: LockableRecords[] = []
  for (const image of images) {
    const table = await tableOf(environment, client, image, (one) => {
      if (one.refusal !== undefined) throw one.refusal
    })
    if (image.rows.length > 0) locked.push(recordsOf(table, image.rows))
  }
  return { result, undo: [], locked }
}

interface WriteContext {
  readonly plan: WritePlan
  readonly query: PgQuery
  readonly table: Table
}

function prepareWrite(
  environment: AtEnvironment,
  client: PgSession,
  { plan, query, table: expectedTable }: WriteContext,
): () => Promise<Run> {
  const check = (table: Table): void => checkUndoable(table, plan)
  const text = expectedTable.shortVersion === undefined ? plan.text : cachedShortTextOf(plan)
  return async () => {
    const beforeImage =
      plan.pin === undefined
        ? undefined
        : await readBefore(environment, client, { plan, pin: plan.pin, query, check })
    const ctids = beforeImage?.rows.map((row) => row.at(-1))
    const values = ctids === undefined ? query.values : [...(query.values ?? []), ctids]
    const { result, images } = await runWithImages(client, { ...query, values }, text)
    const image = images[0]!
    checkRowCount(environment, image.rows.length, plan.verb)
    const half = image.fields.length / 2
    const fields = plan.image === 'both' ? image.fields.slice(0, half) : image.fields
    const tableFields = plan.image === 'touched' ? image.fields.slice(1) : fields
    const table = await tableOf(environment, client, { ...image, fields: tableFields }, check)
    const rows = image.rows.map((row) => touchedRow(plan, table, row))
    const touched = {
      table,
      target: plan,
      rows: beforeImage === undefined ? rows : pairWithBefore(table, beforeImage, rows),
    }
    return { result, touched: [touched] }
  }
}

/** Splits a result row into its before and after states, according to the form of the image. */
function touchedRow({ image }: Target, table: Table, row: RawRow): TouchedRow {
  switch (image) {
    case 'after':
      return { before: undefined, after: row }
    case 'before':
      return { before: row, after: undefined }
    case 'touched':
      return { before: undefined, after: row.slice(1), existed: row[0] === 't' }
    default: {
      const [before, after] = [row.slice(0, row.length / 2), row.slice(row.length / 2)]
      const rowExists = (one: RawRow): boolean => rawKey(table, one).every((text) => text !== null)
      return {
        before: rowExists(before) ? before : undefined,
        after: rowExists(after) ? after : undefined,
      }
    }
  }
}

interface BeforeImageQuery {
  readonly plan: WritePlan
  readonly pin: BeforeImagePlan
  readonly query: PgQuery
  readonly check: (table: Table) => void
}

/** Reads and locks the rows that an UPDATE will find. The last column of each is its ctid. */
async function readBefore(
  environment: AtEnvironment,
  client: PgSession,
  { pin, query, check }: BeforeImageQuery,
): Promise<Image> {
  const values = query.values ?? []
  const { images } = await runWithImages(
    client,
    { text: '', values: pin.imageParameters.map((number) => values[number - 1]) },
    `${pin.imageText}\nLIMIT ${environment.limits.maxRows + 1} ${pin.lock}`,
  )
  const image = images[0]!
  // Skip the check of the table version here. It is checked with the result of the UPDATE, because
  // the version at that time is the relevant one.
  const imageWithoutCtid = { ...image, version: undefined, fields: image.fields.slice(0, -1) }
  await tableOf(environment, client, imageWithoutCtid, check)
  checkRowCount(environment, image.rows.length, 'UPDATE')
  return image
}

/** Pairs the updated rows with their previous states. */
function pairWithBefore(
  table: Table,
  beforeImage: Image,
  rows: readonly TouchedRow[],
): TouchedRow[] {
  const before = new Map(beforeImage.rows.map((row) => [JSON.stringify(rawKey(table, row)), row]))
  return rows.map(({ after }) => {
    const match = before.get(JSON.stringify(rawKey(table, after!)))
    if (match === undefined) throw refuseNewKey(table, table.primaryKey[0]!.name)
    return { before: match, after }
  })
}

/**
 * The table that the image came from. It may differ from the cached table: the session may have
 * another search_path, or the table's columns or triggers may have changed.
 */
async function tableOf(
  environment: AtEnvironment,
  client: PgSession,
  { fields, version }: Pick<Image, 'fields' | 'version'>,
  check: (table: Table) => void,
): Promise<Table> {
  const oid = fields[0]?.tableID ?? 0
  const cachedTable = await environment.tables.byOid(client, oid)
  const isCurrent =
    version === undefined || version === cachedTable.version || version === cachedTable.shortVersion
  if (isCurrent && matchesFields(cachedTable, fields)) {
    check(cachedTable)
    return cachedTable
  }
  environment.tables.clear()
  const reloadedTable = await environment.tables.byOid(client, oid)
  check(reloadedTable)
  if (!matchesFields(reloadedTable, fields)) throw refuseAltered(reloadedTable)
  return reloadedTable
}

// ---------------------------------------------------------------------------- undo records

function changeOf({ result, touched }: Run): Change {
  const statements: TableUndo[] = []
  for (const table of touched) statements.push(...statementsOf(table))
  return {
    result,
    undo: orderForUndo(statements).map(({ undo }) => undo),
    locked: [],
  }
}

interface TableUndo {
  readonly table: Table
  readonly undo: StatementUndoLog
}

/**
 * Splits a statement's changes into a DELETE, an UPDATE and an INSERT. They are undone in reverse
 * order, so the unique values that each step restores are free by then.
 */
function statementsOf({ table, target, rows }: TouchedTable): readonly TableUndo[] {
  const deletedRows = rows.filter(({ after }) => after === undefined)
  const updatedRows = rows.filter(
    ({ before, after }) => before !== undefined && after !== undefined,
  )
  const insertedRows = rows.filter(({ before }) => before === undefined)
  const statements: TableUndo[] = []
  if (deletedRows.length > 0) statements.push(undoOf('DELETE', table, deletedRows))
  if (updatedRows.length > 0) {
    const update = undoOf('UPDATE', table, updatedRows, target.columns)
    const { beforeImage, afterImage } = update.undo
    if (beforeImage.rows.some((row, i) => !haveSameKey(row, afterImage.rows[i]!))) {
      const keys = table.primaryKey.map(({ name }) => name)
      throw refuseNewKey(table, keys.find((name) => target.columns.includes(name)) ?? keys[0]!)
    }
    statements.push(update)
  }
  if (insertedRows.length > 0) statements.push(undoOf('INSERT', table, insertedRows))
  return statements
}

/** @param updatedColumns columns that an UPDATE sets. */
function undoOf(
  sqlType: StatementUndoLog['sqlType'],
  table: Table,
  rows: readonly TouchedRow[],
  updatedColumns?: readonly string[],
): TableUndo {
  const emptyImage = { tableName: table.name, rows: [] }
  const imageOf = (state: 'before' | 'after'): LockableRecords =>
    recordsOf(
      table,
      rows.map((row) => row[state]!),
      updatedColumns,
    )
  const beforeImage = sqlType === 'INSERT' ? emptyImage : imageOf('before')
  const afterImage = sqlType === 'DELETE' ? emptyImage : imageOf('after')
  return { table, undo: { sqlType, tableName: table.name, beforeImage, afterImage } }
}

/** Orders the records so that the undo deletes child rows first and restores parent rows first. */
function orderForUndo(statements: readonly TableUndo[]): readonly TableUndo[] {
  const ordered = [...statements]
  // Each round places at least one record. With cyclic foreign keys no order is correct.
  for (let round = 1; round < ordered.length; round++) {
    for (let i = 1; i < ordered.length; i++) {
      const [first, second] = [ordered[i - 1]!, ordered[i]!]
      const isOutOfOrder =
        (second.undo.sqlType === 'INSERT' && referencesTable(first.table, second.table)) ||
        (first.undo.sqlType === 'DELETE' && referencesTable(second.table, first.table))
      if (isOutOfOrder) ordered.splice(i - 1, 2, second, first)
    }
  }
  return ordered
}

function referencesTable(child: Table, parent: Table): boolean {
  return child.oid !== parent.oid && child.references.includes(parent.oid)
}
