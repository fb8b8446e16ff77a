/** Runs the statements of a global transaction, and tracks what they read and what they wait for. */
import { errnoOf, type MysqlSession } from '@settee/drivers/internal/mysql'
import type { LocalTransaction } from '../local-transaction.ts'
import { foundRowsOf } from '../reads/found-rows.ts'
import type { AtEnvironment } from './environment.ts'
import type { prepareChange } from './prepare-change.ts'
import type { CallContext, Step } from './steps.ts'

type Change = Awaited<ReturnType<typeof prepareChange>>

export interface TrackedStep {
  readonly environment: AtEnvironment
  readonly session: MysqlSession
  readonly context: CallContext
  readonly step: Step
}

/** Returns a function that runs a statement that changes nothing. */
export async function trackRead(
  { environment: { reads, readStamp }, session, context: { xid, call }, step }: TrackedStep,
  local: LocalTransaction | undefined,
  run: () => Promise<unknown>,
): Promise<() => Promise<void>> {
  const { plan, values } = step
  const end = await reads.begin(session, { xid, plan, values, local: local?.reads, readStamp })
  return async () => {
    await run()
    end?.(step.isWhole && end.needsRows ? call.readResult : undefined)
  }
}

/** A duplicate key, and the two violations of a foreign key. */
const constraintErrnos: ReadonlySet<number | undefined> = new Set([1062, 1451, 1452])

export function trackChange(
  { environment, session, context: { xid, state }, step: { plan, values } }: TrackedStep,
  local: LocalTransaction,
  change: Change,
): Change {
  const { reads, readStamp, blockedStatements } = environment
  const statement = { xid, plan, values, local: local.reads, readStamp }
  return async () => {
    const stopWatching = blockedStatements.watch(xid, () => {
      // Only what is cached can be looked up while the statement is running.
      const busy = { state: async () => state, run: () => Promise.reject(new Error('it is busy')) }
      return reads.findTargets(busy as unknown as MysqlSession, statement)
    })
    try {
      const done = await change().finally(stopWatching)
      await reads.noteChange(session, statement, foundRowsOf(done))
      return done
    } catch (error) {
      // The application may conclude from a violated constraint that a row exists.
      if (constraintErrnos.has(errnoOf(error)))
        await reads.noteChange(session, statement, undefined)
      throw error
    }
  }
}
