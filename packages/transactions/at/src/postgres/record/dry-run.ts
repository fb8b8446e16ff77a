/**
 * Before PostgreSQL 18, the rows that some statements update cannot be determined in advance:
 * INSERT … ON CONFLICT DO UPDATE, and UPDATE in a WITH clause. Such a statement runs twice. A dry
 * run finds the rows and is rolled back, then those rows are read and locked, and the second run
 * changes them. If it touches an existing row that the dry run did not find, both runs are
 * repeated.
 *
 * ```
 * SAVEPOINT s; run → keys; ROLLBACK TO s; SELECT those FOR NO KEY UPDATE → rows before; run → after
 *      ▲                                                                                     │
 *      └────────────────────────── ROLLBACK TO s ◄── a row that is not among them ───────────┘
 * ```
 */
import type { PgSession } from '@settee/drivers/internal/postgres'
import { txError } from '@settee/tx/internal/resource'
import { savepointSql, type RawRow } from '../internal-query.ts'
import { findMatchingRows } from '../matching-rows.ts'
import { rawKey } from './image-rows.ts'
import { refuseNewKey } from './refusals.ts'
import type { Run, TouchedTable } from './touched.ts'

/** Maximum number of dry runs while other transactions concurrently insert the same rows. */
const maxDryRuns = 10

const savepoint = savepointSql('rehearsal')

export async function runWithDryRun(client: PgSession, run: () => Promise<Run>): Promise<Run> {
  await client.query({ text: savepoint.begin })
  let keyChangeError: Error | undefined
  for (let remainingRuns = maxDryRuns; remainingRuns > 0; remainingRuns--) {
    const { touched } = await run()
    await client.query({ text: savepoint.rewind })
    const before: Map<string, RawRow>[] = []
    for (const one of touched) before.push(await readRows(client, one))
    const realRun = await run()
    const withImages = realRun.touched.map((one, i) => addBeforeImages(one, before[i]!))
    if (withImages.every((one) => one !== undefined)) {
      await client.query({ text: savepoint.release })
      return { ...realRun, touched: withImages }
    }
    await client.query({ text: savepoint.rewind })
    keyChangeError = refusalOfKey(realRun.touched[withImages.indexOf(undefined)]!)
  }
  if (keyChangeError !== undefined) throw keyChangeError
  throw txError(
    'SETTEE_TX_LOCK_CONFLICT',
    `concurrent transactions inserted the rows of this statement during each of ${maxDryRuns} ` +
      'attempts; try again',
  )
}

/**
 * Returns a refusal if the statement sets a key column. In that case, a row that no dry run finds
 * is a row whose key the statement has changed.
 */
function refusalOfKey({ table, target }: TouchedTable): Error | undefined {
  const key = table.primaryKey.find(({ name }) => target!.columns.includes(name))
  return key && refuseNewKey(table, key.name)
}

/** Reads the current state of the rows that a run touched, with the lock that an UPDATE takes. */
async function readRows(client: PgSession, touched: TouchedTable): Promise<Map<string, RawRow>> {
  if (!needsBeforeImages(touched)) return new Map()
  const { table, rows } = touched
  const values = rows.map(({ after }) => rawKey(table, after!))
  const search = { table, columns: table.primaryKey, values, tail: 'FOR NO KEY UPDATE OF t' }
  const matches = await findMatchingRows(client, search)
  return new Map(matches.flat().map((row) => [JSON.stringify(rawKey(table, row)), row]))
}

/** A table without a key is written this way only outside of global transactions. */
function needsBeforeImages({ table, target }: TouchedTable): boolean {
  return target?.image === 'touched' && table.primaryKey.length > 0
}

/**
 * Adds the before images to the touched rows. Returns undefined if an existing row has no before
 * image.
 */
function addBeforeImages(
  touchedTable: TouchedTable,
  before: ReadonlyMap<string, RawRow>,
): TouchedTable | undefined {
  if (!needsBeforeImages(touchedTable)) return touchedTable
  // A row whose key an UPDATE has changed must not be mistaken for an inserted row.
  const isUpdate = touchedTable.target!.verb === 'UPDATE'
  const rows = touchedTable.rows.map(({ after, existed }) => ({
    before: before.get(JSON.stringify(rawKey(touchedTable.table, after!))),
    after,
    existed: existed === true || isUpdate,
  }))
  return rows.some((row) => row.existed && row.before === undefined)
    ? undefined
    : { ...touchedTable, rows }
}
