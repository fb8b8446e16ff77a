/** Reads restored rows again, and corrects what cascades and triggers have changed in them. */
import type { Cells } from '../matching-rows.ts'
import {
  differences,
  RestoreError,
  rowIdOf,
  triggerValueOf,
  type Attempt,
  type RowWrite,
} from './context.ts'
import { findCurrentRows } from './current-rows.ts'
import { firingTriggers, writeRows } from './write-rows.ts'

export const skippedReason =
  'a trigger, policy or cascade keeps a row from getting its earlier state'

/** Maximum number of corrections. Each can start another cascade. */
const maxCorrections = 3

/**
 * A row that differs is corrected at least once. That UPDATE changes no other column, so it shows
 * which columns a trigger sets in any case.
 */
export async function verifyRows(attempt: Attempt, writes: readonly RowWrite[]): Promise<void> {
  const { client, triggerValues } = attempt
  const restored = writes.filter(({ to }) => to !== undefined)
  const restoredIds = new Set(restored.map((write) => rowIdOf(write, write.to!)))
  const remaining = await findCurrentRows(client, writes, (write) => {
    const { key, from } = write
    return from && key.length > 0 && !restoredIds.has(rowIdOf(write, from)) ? from : undefined
  })
  // A collation can make the old key find the restored row.
  if ([...remaining].some(([write, row]) => !restoredIds.has(rowIdOf(write, row)))) {
    throw new RestoreError(skippedReason)
  }
  const corrected = new Set<RowWrite>()
  for (let corrections = 0; corrections <= maxCorrections; corrections++) {
    const current = await findCurrentRows(client, restored, ({ to }) => to)
    if (current.size < restored.length) break
    const wrong = [...current].filter(([write, now]) =>
      differences(now, write.to!).some(
        (i) => !corrected.has(write) || !mayKeep(attempt, write, i, now[i]),
      ),
    )
    if (wrong.length === 0) {
      for (const [{ table, to }, now] of current) {
        for (const i of differences(now, to!)) triggerValues.add(triggerValueOf(table, i, now[i]))
      }
      return
    }
    for (const [write] of wrong) corrected.add(write)
    await writeRows(
      attempt,
      wrong.map(([write, now]) => ({ ...write, from: now })),
    )
  }
  throw new RestoreError(skippedReason)
}

/** Whether a column may keep the value that a trigger has given it. */
function mayKeep(
  attempt: Attempt,
  { table, from }: RowWrite,
  i: number,
  value: Cells[number],
): boolean {
  const triggers = firingTriggers(attempt, table)
  const { name, typeName } = table.columns[i]!
  const isIn = (list: `${'assigned' | 'stamped' | 'carried'}Columns`): boolean =>
    triggers.some((trigger) => trigger[list].includes(name))
  // A trigger that is not simple may instead have returned the old row.
  const isSet =
    isIn('assignedColumns') || value !== from?.[i] || triggers.every(({ isSimple }) => isSimple)
  if (triggers.length === 0 || !isSet) return false
  const isTime = typeName.startsWith('timestamp')
  if (isTime && from === undefined && isIn('carriedColumns')) return attempt.acceptsTriggerValues
  // The correction was an UPDATE, so what other triggers do to the column has no part in its value.
  const updateTriggers = triggers.filter(({ events }) => events.includes('UPDATE'))
  if (updateTriggers.some(({ transformedColumns }) => transformedColumns.includes(name)))
    return false
  // A compiled trigger such as moddatetime has no source that names its column.
  const isStamp = isIn('stampedColumns') || (isTime && !isIn('assignedColumns'))
  return isStamp || attempt.acceptsTriggerValues
}
