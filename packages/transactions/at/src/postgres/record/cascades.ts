/**
 * Records a statement that may write more rows than it returns. If the server's counts show no
 * further row, one run is enough. Otherwise the first run has only found the parents:
 *
 * ```
 * run ─► are all counted rows recorded? ─ yes ─► done
 *  ▲              │ no
 *  └── lock and read the parents' dependent rows ◄── roll back to the savepoint
 * ```
 */
import { txError } from '@settee/tx/internal/resource'
import { captureRemedy } from '../capture/names.ts'
import type { WriteCount } from '../write-counts.ts'
import { cascadingRowsOf, DependentRows } from './dependent-rows.ts'
import type { Recording } from './recording.ts'
import { checkRowCount, refuseUnrecorded } from './refusals.ts'
import { isUpdated, type Run, type TouchedTable } from './touched.ts'

/** Maximum number of runs while each run selects other parents than the run before it. */
const maxRuns = 30

/**
 * @param run runs the statement, and counts its writes.
 * @param rewind rolls back to a savepoint before the first run.
 */
export async function runWithCascades(
  recording: Recording,
  run: () => Promise<Run>,
  rewind: () => Promise<unknown>,
): Promise<Run> {
  const { environment, client } = recording
  let dependents: DependentRows | undefined
  for (let runs = 1; runs <= maxRuns; runs++) {
    const ownRun = await run()
    const writes = ownRun.writes!
    const parents = ownRun.touched.map((one) => ({ ...one, rows: cascadingRowsOf(one) }))
    let missed = findUnrecorded(writes, ownRun.touched, new Map())
    if (missed === undefined) return ownRun
    let fullRun = ownRun
    const isCovered = dependents?.covers(parents, writes) === true
    if (isCovered) {
      const touched = await dependents!.readChanges(ownRun.touched)
      const rowCount = touched.reduce((sum, { rows }) => sum + rows.length, 0)
      checkRowCount(environment, rowCount, 'a cascade')
      fullRun = { ...ownRun, touched, isIndirect: true }
      missed = findUnrecorded(writes, touched, dependents!.updateCounts)
      if (missed === undefined) return fullRun
    }
    const hasParents = parents.some(({ rows }) => rows.length > 0)
    const isLastRun = isCovered || (runs === maxRuns && recording.isOutside === true)
    if (isLastRun || !(hasParents || (runs < 3 && mayHaveRaced(ownRun, missed)))) {
      reportUnrecorded(recording, missed)
      return fullRun
    }
    // This reloads the tables that were altered since they were cached.
    for (const { oid, fingerprint } of writes) {
      await environment.tables.byOid(client, oid, fingerprint)
    }
    await rewind()
    dependents = hasParents ? await DependentRows.lock(recording, parents, writes) : undefined
  }
  throw txError(
    'SETTEE_TX_LOCK_CONFLICT',
    `a statement with a cascade selected other rows in each of ${maxRuns} attempts; try again, or ` +
      'select the rows with FOR UPDATE first and name their keys',
  )
}

/** A dry run on a partitioned table misses a row that another transaction inserts meanwhile. */
function mayHaveRaced({ touched }: Run, { rootOid }: WriteCount): boolean {
  return touched.some(({ table, target }) => table.oid === rootOid && target?.image === 'touched')
}

function reportUnrecorded({ isOutside, onUnknownRows }: Recording, { name }: WriteCount): void {
  const error = refuseUnrecorded(name, {
    reason: 'a trigger, function or cascade has changed rows that AT mode cannot see',
    remedy: captureRemedy,
  })
  if (isOutside !== true) throw error
  onUnknownRows?.(error)
}

/** @param cascadedUpdates by table, how often cascades may have updated the recorded rows. */
function findUnrecorded(
  writes: readonly WriteCount[],
  touched: readonly TouchedTable[],
  cascadedUpdates: ReadonlyMap<number, number>,
): WriteCount | undefined {
  for (const [oid, counts] of Map.groupBy(writes, ({ rootOid }) => rootOid)) {
    const recorded = touched.find(({ table }) => table.oid === oid)
    if (recorded === undefined) return counts[0]
    const sum = (kind: 'inserted' | 'updated' | 'deleted'): number =>
      counts.reduce((total, count) => total + count[kind], 0)
    const { table, target, rows } = recorded
    const extraInserts = sum('inserted') - rows.filter(({ before }) => !before).length
    const extraDeletes = sum('deleted') - rows.filter(({ after }) => !after).length
    const maxUpdates = cascadedUpdates.get(oid) ?? rows.filter(isUpdated).length
    // The server counts an insert and a delete for a row that moves to another partition, and for
    // an ON CONFLICT that loses a race.
    const mayConflict = target?.verb === 'INSERT' || target?.verb === 'UPSERT'
    const moves = mayConflict ? 0 : extraDeletes
    const isExplained =
      extraInserts === extraDeletes &&
      extraDeletes >= 0 &&
      (moves === 0 || table.isPartitioned) &&
      sum('updated') + moves <= maxUpdates
    if (!isExplained) return counts[0]
  }
  return undefined
}
