/**
 * Undoes the records of a branch. Nearly always the first attempt succeeds. If a trigger or a
 * constraint rejects it, it is rolled back to a savepoint, and the next one is made:
 *
 * ```
 * 1. the steps from the last to the first, while triggers fire
 * 2. the same with the triggers off, in each way that the role's rights allow
 * 3. the net change of all steps at once
 * 4. if the operator does not insist on the before images: without the steps that fail
 * ```
 */
import { sqlState } from '@settee/drivers/internal/postgres'
import { messageOf } from '@settee/kit/internal'
import { txMessageCatalog } from '@settee/tx/internal/resource'
import { dirtyStatement } from '../../dirty-report.ts'
import type { DirtyStatement } from '../../undo-branch.ts'
import type { StatementUndoLog } from '../../undo/undo-log.ts'
import type { Table } from '../catalog/table.ts'
import { savepointSql } from '../internal-query.ts'
import { compareRows, PartialImageError, settle } from './compare-rows.ts'
import { checkSkippedConstraints } from './constraints.ts'
import {
  isPermanentFailure,
  RestoreError,
  type Attempt,
  type RowWrite,
  type TriggerMode,
  type Undo,
} from './context.ts'
import { restoreRows } from './restore-rows.ts'
import { withSession } from './session.ts'
import { mergeSteps, readSteps, type Step } from './steps.ts'
import { suppressingModes, withTriggerMode } from './trigger-modes.ts'

interface Method extends Pick<Attempt, 'mode' | 'acceptsTriggerValues'> {
  readonly steps: readonly Step[]
  readonly skipsFailures?: boolean
}

const attemptSavepoint = savepointSql('attempt')
const stepSavepoint = savepointSql('step')

/** @returns what prevents the undo; empty if it is done. */
export async function undoRecords(
  undo: Undo,
  records: readonly StatementUndoLog[],
): Promise<readonly DirtyStatement[]> {
  const { environment, client } = undo
  const isExtended = records.some(({ extension }) => extension !== undefined)
  if (isExtended) await environment.roles.setUndoRole(client)
  const steps = await readSteps(undo, records)
  const stale = steps.findLast((step) => step.staleRecord)?.staleRecord
  if (stale !== undefined && undo.choice !== 'now') {
    return [dirtyStatement(stale, txMessageCatalog.format('at.tableChanged'))]
  }
  const tables = [...new Set(steps.flatMap(({ rows }) => rows.map(({ table }) => table)))]
  await client.query({ text: attemptSavepoint.begin })
  let reported: readonly DirtyStatement[] = []
  for await (const method of methodsOf(undo, steps, tables, isExtended)) {
    const attempt = { ...undo, ...method, triggerValues: new Set(undo.triggerValues) }
    const failures = await runAttempt(attempt, tables)
    if (failures.length === 0) {
      for (const value of attempt.triggerValues) undo.triggerValues.add(value)
      return []
    }
    await client.query({ text: attemptSavepoint.rewind })
    if (failures.every(({ rows }) => rows.length > 0)) return failures
    // Without triggers, the failure shows what really prevents the undo.
    const isClearer = method.steps === steps && tables.some(({ triggers }) => triggers.length > 0)
    if (reported.length === 0 || isClearer) reported = failures
  }
  return reported
}

async function* methodsOf(
  undo: Undo,
  steps: readonly Step[],
  tables: readonly Table[],
  isExtended: boolean,
): AsyncGenerator<Method> {
  yield { steps, mode: 'on', acceptsTriggerValues: false }
  const hasTriggers = tables.some(({ triggers }) => triggers.length > 0)
  const mayHelp = isExtended || hasTriggers || tables.some(({ hasDeferrable }) => hasDeferrable)
  const offModes = mayHelp ? await suppressingModes(undo, tables) : []
  const acceptsTriggerValues = offModes.length === 0
  const modes: readonly TriggerMode[] = ['on', ...offModes]
  for (const mode of hasTriggers && acceptsTriggerValues ? modes : offModes) {
    yield { steps, mode, acceptsTriggerValues }
  }
  if (steps.length > 1) {
    for (const mode of modes) yield { steps: [mergeSteps(steps)], mode, acceptsTriggerValues }
  }
  if (undo.choice === 'after' || undo.choice === 'now') {
    yield { steps, mode: offModes[0] ?? 'on', acceptsTriggerValues, skipsFailures: true }
  }
}

/** Continues after a step with dirty rows, so that the operator sees all of them. */
async function runAttempt(
  attempt: Attempt & Method,
  tables: readonly Table[],
): Promise<readonly DirtyStatement[]> {
  const { client, mode, steps, skipsFailures } = attempt
  const failures: DirtyStatement[] = []
  const settled = new Set<string>()
  const written = new Map<Step, readonly RowWrite[]>()
  let currentStep = steps[0]
  const undoStep = async (step: Step): Promise<void> => {
    const { writes, dirty } = await compareRows(attempt, step, settled)
    if (dirty.length > 0) {
      const reason = txMessageCatalog.format('at.rowsChanged')
      failures.push(dirtyStatement(dirty[0]!.statement, reason, dirty))
      return
    }
    await restoreRows(attempt, writes)
    if (mode !== 'replica') return
    if (skipsFailures === true) await checkSkippedConstraints(attempt, writes)
    else written.set(step, writes)
  }
  const undoOrSkip = async (step: Step): Promise<void> => {
    await client.query({ text: stepSavepoint.begin })
    try {
      await undoStep(step)
      await client.query({ text: stepSavepoint.release })
    } catch (error) {
      if (!isRejection(error, tables) || error instanceof PartialImageError) throw error
      await client.query({ text: stepSavepoint.cancel })
      for (const row of step.rows) settle(row, settled)
    }
  }
  try {
    await withTriggerMode(attempt, tables, async () => {
      for (const step of steps.toReversed()) {
        currentStep = step
        await withSession(attempt, step.session, () =>
          (skipsFailures ? undoOrSkip : undoStep)(step),
        )
      }
      for (const [step, writes] of failures.length === 0 ? written : []) {
        currentStep = step
        await withSession(attempt, step.session, () => checkSkippedConstraints(attempt, writes))
      }
    })
  } catch (error) {
    if (!isRejection(error, tables)) throw error
    const isTaken = sqlState(error) === '23505'
    const reason = isTaken ? txMessageCatalog.format('at.uniqueValueTaken') : messageOf(error)
    const name = (error as { readonly table?: string }).table
    const rejected = currentStep!.rows.find(({ table }) => table.label.endsWith(`.${name}`))
    failures.push(dirtyStatement((rejected ?? currentStep!).record, reason))
  }
  return failures
}

/** The classes of errors of the connection, of concurrent transactions and of the server itself. */
const transientStates = /^(?:08|25|40|53|55P03|57|58|XX)/

/** Whether the same attempt would fail again. A trigger or a policy can raise any error. */
function isRejection(error: unknown, tables: readonly Table[]): boolean {
  if (error instanceof RestoreError || isPermanentFailure(error)) return true
  const state = sqlState(error)
  if (state === undefined || transientStates.test(state) || !('severity' in (error as Error))) {
    return false
  }
  return tables.some(({ triggers, hasRowSecurity }) => triggers.length > 0 || hasRowSecurity)
}
