/** Statements outside of global transactions whose rows AT mode cannot find (outside-write.ts). */
import { outsideXid } from '@settee/drivers/internal'
import {
  scanStatements,
  splitStatements,
  type Connection,
  type PgClient,
} from '@settee/drivers/internal/postgres'
import { loadPostgresGrammar } from '@settee/sql/internal/postgres'
import { retryOnConflict } from '../global-lock.ts'
import type { Reach } from '../open-branches.ts'
import type { UnknownRows } from '../outside-locks.ts'
import { bareName, firstWordOf, isRefusal } from '../outside-writes.ts'
import type { AtEnvironment } from './environment.ts'
import { queryRows } from './internal-query.ts'
import type { OpaquePlan, Plan, SinglePlan } from './plan.ts'

const mayChangeRows =
  /^(?:insert|update|delete|merge|with|select|truncate|execute|explain|call|do|copy)$/i

/** The ways to end a transaction that have no plan. */
const endsIndirectly = /\band\s+chain\b|\bprepare\s+transaction\b/i

/** Plans a text. Unlike a global transaction, it accepts the statements that cannot be undone. */
export async function planOutside(
  environment: AtEnvironment,
  session: PgClient,
  text: string,
): Promise<Plan> {
  try {
    return await environment.planOf(session, text)
  } catch (error) {
    if (!isRefusal(error)) throw error
    const opaque: OpaquePlan = { kind: 'OPAQUE', calls: [], refusal: () => error as Error }
    const parts = await split(text)
    if (parts === undefined) return { ...opaque, isUnplanned: 'text' }
    if (parts.length > 1 && parts.some((part) => endsIndirectly.test(part)))
      return { ...opaque, isUnplanned: 'text' }
    if (parts.length <= 1) {
      const isChange = mayChangeRows.test(firstWordOf(text))
      return isChange ? { ...opaque, isUnplanned: 'statement' } : { kind: 'PASS', calls: [] }
    }
    const statements = []
    for (const part of parts) {
      const plan = (await planOutside(environment, session, part)) as SinglePlan
      statements.push({ text: part, plan })
    }
    return { kind: 'MANY', statements }
  }
}

async function split(text: string): Promise<readonly string[] | undefined> {
  const grammar = await loadPostgresGrammar()
  try {
    return splitStatements(grammar, scanStatements(grammar, text))
  } catch (error) {
    if (!isRefusal(error)) throw error
    return undefined
  }
}

/** The server locks each table that is changed, and each one in which it checks a foreign key. */
const lockedTablesSql = `
SELECT c.relname, l.mode = 'RowShareLock' FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_class c
  ON c.oid IN (l.relation, pg_catalog.pg_partition_root(l.relation)::pg_catalog.oid)
WHERE l.pid = pg_catalog.pg_backend_pid() AND l.mode <> 'AccessShareLock'`

/** The tables that the open local transaction has concerned so far, through whatever code. */
export async function readReach(session: Connection): Promise<Reach> {
  const rows = await queryRows(session, lockedTablesSql)
  const isAmong = (flag: string): Reach['changes'] => {
    const names = new Set(rows.filter((row) => row[1] === flag).map(([name]) => bareName(name!)))
    return (tableName) => names.has(bareName(tableName))
  }
  return { changes: isAmong('f'), isRelated: isAmong('t') }
}

/** Waits before a statement that cannot be rolled back after the check. */
export function waitForBranches(
  environment: AtEnvironment,
  session: Connection,
  unknownRows: UnknownRows,
): Promise<void> {
  return retryOnConflict(environment, outsideXid, async () => {
    const conflict = await environment.outsideLocks.findAffected(session, () => unknownRows)
    return conflict === undefined ? { result: undefined } : { conflict }
  })
}
