/** Runs a statement that names its primary key after it has taken the global lock (../../lock-first.ts). */
import { memoize } from '@settee/drivers/internal'
import {
  rawText,
  sqlState,
  type PgClient,
  type PgQuery,
  type PgResult,
} from '@settee/drivers/internal/postgres'
import { lockKeyOf } from '../../lock-keys.ts'
import { Effect } from '../catalog/routine-source.ts'
import type { AtEnvironment } from '../environment.ts'
import { isDefiniteFailure } from '../definite-failure.ts'
import { referenceOf, type WritePlan } from '../plan.ts'
import { takeColumns } from '../record/image-rows.ts'
import { buildInsertCheck } from './insert-check.ts'
import { isOutsideTable } from '../record/outside-change.ts'
import { keyedStatementOf, readKey } from './keyed-statement.ts'
import { firstImageName } from './statement.ts'

/**
 * The server locks tables and plans before it runs a statement, so these settings need a statement
 * of their own.
 *
 * - The wait for a table, or for another INSERT of the key, is short, because that one may be waiting for
 *   the global lock of this statement.
 * - A plan that was made while the undo table was empty would scan it for ever.
 * - The plan does not depend on the parameters, so the first five executions need not plan again.
 * - A policy on the undo table causes an error, instead of hiding later branches.
 */
const settings = {
  text:
    "SELECT WHERE pg_catalog.concat(pg_catalog.set_config('lock_timeout', '20', true), " +
    "pg_catalog.set_config('enable_seqscan', 'off', true), " +
    "pg_catalog.set_config('plan_cache_mode', 'force_generic_plan', true), " +
    "pg_catalog.set_config('row_security', 'off', true)) IS NULL",
  prepare: true,
}

const cachedReferenceOf = memoize(referenceOf)

const cancelledState = '57014'
/** The classes of errors that a changed table causes. */
const staleStates = /^(?:42|0A|3F)/

/** @returns undefined if nothing was written, and the ordinary path must run the statement. */
export async function runLockFirst(
  environment: AtEnvironment,
  client: PgClient,
  xid: string,
  plan: WritePlan,
  query: PgQuery,
): Promise<PgResult | undefined> {
  const { tables, undoTable } = environment
  const values = query.values ?? []
  // Planning the statement each time costs the server more than the ordinary path. The query that
  // reads the stamp also detects a pooler.
  if (client.preparedStatements?.isEnabled === false) await environment.readStamp?.()
  if (client.preparedStatements?.isEnabled !== true || !plan.lookupColumns) return undefined
  if (values.length !== plan.keyed!.parameterCount) return undefined
  const table = await tables.byName(client, cachedReferenceOf(plan.relation))
  if (table !== undefined && isOutsideTable(environment, table)) return undefined
  const undoTableSql = await undoTable.find(client)
  const statement = table && keyedStatementOf(environment, plan, table, undoTableSql!)
  const key = statement && readKey(statement, values)
  if (!table || !statement || !key) return undefined
  if (!client.preparedStatements.willPrepare(statement.text)) return undefined
  if (plan.calls.length > 0) {
    const { effect, refusal } = await tables.routines.check(client, plan.calls)
    if (effect !== Effect.none || refusal !== undefined) return undefined
  }
  return environment.lockFirst!.run(environment, {
    xid,
    plan,
    lockKeys: lockKeyOf(table.name, key),
    statement: statement.description,
    changes: statement.changes,
    async run(branch) {
      try {
        const change: PgQuery = {
          text: statement.text,
          values: [...values, xid, String(branch.branchId), ...key, statement.templateOf(branch)],
          rowMode: 'array',
          types: rawText,
          prepare: true,
        }
        const check = plan.verb === 'INSERT' ? buildInsertCheck(undoTableSql!, branch) : undefined
        const result = await client.queryAtomically!(settings, change, check)
        return result.rowCount === 0 ? undefined : restoreResult(plan, result)
      } catch (error) {
        const state = sqlState(error) ?? ''
        if (state === cancelledState || !isDefiniteFailure(client, error)) throw error
        if (staleStates.test(state)) tables.forget([table])
        // The ordinary path gives the error of the user's own text.
        return undefined
      }
    },
    isDefiniteFailure: (error) => isDefiniteFailure(client, error),
    fence: environment.fence,
  })
}

function restoreResult({ verb }: WritePlan, result: PgResult): PgResult {
  const count = result.fields.findLastIndex(({ name }) => name === firstImageName)
  return takeColumns(Object.assign(result, { command: verb }), Math.max(count, 0))
}
