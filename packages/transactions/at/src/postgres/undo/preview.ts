/** Finds what prevents the undo of a branch, without changing its rows. */
import type { DirtyStatement } from '../../undo-branch.ts'
import type { StatementUndoLog } from '../../undo/undo-log.ts'
import { savepointSql } from '../internal-query.ts'
import { undoRecords } from './attempts.ts'
import { lockCurrentRows } from './compare-rows.ts'
import { rowIdOf, type Undo } from './context.ts'
import { withSession } from './session.ts'
import { readSteps } from './steps.ts'

const savepoint = savepointSql('preview')

/** The rows are locked first, because a rollback to a savepoint releases the locks taken after it. */
export async function previewRecords(
  undo: Undo,
  records: readonly StatementUndoLog[],
): Promise<{ failures: readonly DirtyStatement[]; lockedIds: ReadonlySet<string> }> {
  const { environment, client } = undo
  if (records.some(({ extension }) => extension !== undefined))
    await environment.roles.setUndoRole(client)
  const lockedIds = new Set<string>()
  for (const { session, rows } of (await readSteps(undo, records)).toReversed()) {
    await withSession(undo, session, async () => {
      for (const [row, now] of await lockCurrentRows(undo, rows)) lockedIds.add(rowIdOf(row, now))
    })
  }
  await client.query({ text: savepoint.begin })
  const failures = await undoRecords(
    { ...undo, triggerValues: new Set(undo.triggerValues) },
    records,
  )
  await client.query({ text: savepoint.cancel })
  return { failures, lockedIds }
}
