/** Runs a statement while the capture triggers record, and collects the rows that it has changed. */
import { isRefusal } from '../../outside-writes.ts'
import type { Table } from '../catalog/table.ts'
import { queryRows, type RawRow } from '../internal-query.ts'
import { parseRecord, readMarker } from '../record/image-rows.ts'
import type { Recording } from '../record/recording.ts'
import { checkRowCount, refuseTable, refuseUnrecorded } from '../record/refusals.ts'
import { toRootRow, type Run, type TouchedTable } from '../record/touched.ts'
import { nullIfLossySql } from '../returning.ts'
import type { WriteCount } from '../write-counts.ts'
import { captureRemedy, captureSchema, captureSetting } from './names.ts'
import { netChanges } from './net-changes.ts'

type CapturedChange = readonly [tableOid: number, oldRow: string | null, newRow: string | null]

/** @param run runs the statement, and counts its writes. */
export async function runCaptured(recording: Recording, run: () => Promise<Run>): Promise<Run> {
  const { environment, client } = recording
  await client.query({ text: `SET LOCAL ${captureSetting} = 'on'` })
  const ownRun = await run()
  if (ownRun.writes!.length === 0) {
    await client.query({ text: `SET LOCAL ${captureSetting} = ''` })
    return ownRun
  }
  const tables = new Map<number, Table>()
  for (const count of ownRun.writes!) {
    try {
      tables.set(count.oid, await capturedTable(recording, count))
    } catch (error) {
      // Other statements outside of global transactions run again, and are checked by table. A COPY cannot.
      if (!recording.isOutside || !recording.send || !isRefusal(error)) throw error
      recording.onUnknownRows?.(error)
    }
  }
  const { changes, role } = await takeChanges(recording, ownRun.writes![0]!)
  checkRowCount(environment, changes.length, 'a change')
  const rootOf = (oid: number): Table => tables.get(oid)!.root ?? tables.get(oid)!
  const rowOf = (oid: number, text: string | null): RawRow | undefined =>
    text === null ? undefined : toRootRow(tables.get(oid)!, parseRecord(text))
  const byTable = Map.groupBy(
    changes.filter(([oid]) => tables.has(oid)),
    ([oid]) => rootOf(oid).oid,
  )
  const touched = Array.from(byTable.values(), (group): TouchedTable => {
    const rows = group.map(([oid, oldRow, newRow]) => ({
      before: rowOf(oid, oldRow),
      after: rowOf(oid, newRow),
    }))
    return { table: rootOf(group[0]![0]), rows: netChanges(rows) }
  })
  return { ...ownRun, touched, role, isIndirect: true }
}

/** The server's own tables have oids below this one. */
const firstUserOid = 16_384

async function capturedTable(
  { environment, client }: Recording,
  { oid, name, fingerprint }: WriteCount,
): Promise<Table> {
  const table = await environment.tables.byOid(client, oid, fingerprint)
  if (table.obstacle !== undefined) throw refuseTable(table, table.obstacle)
  if (table.isCaptured) return table
  throw refuseUnrecorded(
    name,
    oid < firstUserOid
      ? {
          reason: 'schema changes, TRUNCATE and large objects cannot be undone',
          remedy: 'run it outside of the global transaction',
        }
      : { reason: 'that table has no capture trigger', remedy: `${captureRemedy} again` },
  )
}

/** Stops the recording, and reads the changes under the undo role. The list is evaluated in order. */
async function takeChanges(
  { environment, client }: Recording,
  { name }: WriteCount,
): Promise<{ readonly changes: readonly CapturedChange[]; readonly role: string | undefined }> {
  const text = `
WITH s AS MATERIALIZED (SELECT pg_catalog.current_setting('role') AS name)
SELECT ${nullIfLossySql("':' || s.name")}, pg_catalog.current_setting('${captureSetting}'),
  ${await environment.roles.setUndoRoleSql(client)},
  ${captureSchema}.take_changes_v1(${environment.limits.maxRows + 1}),
  pg_catalog.set_config('role', s.name, true), pg_catalog.set_config('${captureSetting}', '', true)
FROM s`
  const [marker, setting, , json] = (await queryRows(client, text))[0]!
  if (setting !== 'on') {
    const reason = `it has reset the setting ${captureSetting}, which turns the capture triggers on`
    throw refuseUnrecorded(name, { reason, remedy: 'do not use RESET ALL in it' })
  }
  return { changes: JSON.parse(json!) as CapturedChange[], role: readMarker(marker)!.role }
}
