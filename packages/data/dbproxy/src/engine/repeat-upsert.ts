/** Undoes an upsert that conflicts with a row on another shard, and runs it again on that shard. */
import { tableOf } from '../core/context.ts'
import type { Conflict, Execution } from '../core/execution.ts'
import type { Control } from '../core/outline.ts'
import { findFollowedKeys } from '../core/plan-upsert.ts'
import { planStatement, type Plan } from '../core/plan.ts'
import type { SessionContext } from './session-context.ts'

const maxAttempts = 5
const savepoint = 'settee_upsert'
const commands = { savepoint: 'SAVEPOINT', back: 'ROLLBACK TO', release: 'RELEASE' } as const

/** The conflicts behind each error that a claim has thrown. */
export const conflictsByError = new WeakMap<object, readonly Conflict[]>()

export async function followConflicts<Outcome>(
  session: SessionContext,
  execution: Execution,
  firstPlan: Plan,
  run: (plan: Plan) => Promise<Outcome>,
): Promise<Outcome> {
  const { transaction, engine } = session
  const keyNames = new Set(findFollowedKeys(execution).map(({ name }) => name))
  // MySQL undoes a failed statement by itself.
  const outer = engine.dialect.name === 'postgres' ? transaction : undefined
  if (keyNames.size === 0 || outer?.isBranch === true || outer?.hasChangedSchema === true)
    return run(firstPlan)
  const control = (action: keyof typeof commands): Promise<void> | undefined =>
    outer?.savepoint({ action, savepoint } as Control, `${commands[action]} ${savepoint}`)
  const conflicts = new Map<string, Conflict>()
  await control('savepoint')
  for (let attempt = 1, plan = firstPlan; ; attempt++) {
    try {
      const outcome = await run(plan)
      await control('release')
      return outcome
    } catch (error) {
      const found = conflictsByError
        .get(error as object)
        ?.filter((one) => keyNames.has(one.keyName))
      const mayRepeat = attempt < maxAttempts && session.transaction?.isFailed !== true
      if (!found?.length || !mayRepeat || (await hasInsertLogic(session, execution))) throw error
      for (const one of found) conflicts.set(`${one.shard} ${one.keyName}`, one)
      await control('back')
      plan = planStatement({ ...execution, conflicts: [...conflicts.values()] })
    }
  }
}

/** Such code would run for the new row on a shard that its shard key does not name. */
async function hasInsertLogic(
  { engine }: SessionContext,
  { outline: { body }, context }: Execution,
): Promise<boolean> {
  const table = body.kind === 'insert' ? tableOf(context, body.table) : undefined
  if (table === undefined) return true
  const logic = (await engine.catalog.loadLogic(table.shards)).get(table.name.toLowerCase()) ?? []
  return logic.some(({ kind, events }) => kind !== 'call' && events.includes('insert'))
}
