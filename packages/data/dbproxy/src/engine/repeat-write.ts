/** Repeats a statement that has collided with a schema change, or with other writers of a unique key. */
import { setTimeout as pause } from 'node:timers/promises'
import { tableOf } from '../core/context.ts'
import type { Execution } from '../core/execution.ts'
import type { UniqueKey } from '../core/key-definitions.ts'
import type { Table } from '../core/layout.ts'
import { findCrossShardKeys, hasGlobalKeys } from '../core/unique-keys.ts'
import { rolledBack } from '../errors.ts'
import { codeOf } from './global-index.ts'
import { runQuery, type HeldLink } from './links.ts'
import type { SessionContext } from './session-context.ts'

const maxAttempts = 10
const firstPauseMs = 5
/** MySQL: a table was rebuilt between the statement's snapshot and its read. */
const tableIsNewer = 1412
const attempts = new WeakMap<object, number>()
/** The errors after which a statement should run again, each with what it must wait for. */
const waits = new WeakMap<object, () => Promise<unknown>>()

/** The statement gives way to a schema change. Outside a transaction, the client sees no error. */
export function giveWay(reason: string, wait: () => Promise<unknown>): Error {
  const error = rolledBack(reason)
  waits.set(error, wait)
  return error
}

/** @param repeat plans and runs the statement again. */
export async function repeatAfterGivingWay<Outcome>(
  session: SessionContext,
  execution: Execution,
  run: () => Promise<Outcome>,
  repeat: () => Promise<Outcome>,
): Promise<Outcome> {
  const isAlone = session.transaction === undefined && session.isAutocommit
  try {
    return await run()
  } catch (error) {
    const attempt = attempts.get(execution.sql) ?? 1
    const backOff = (): Promise<void> => pause(Math.random() * firstPauseMs * 2 ** attempt)
    const wait =
      isAlone && (isInsertDeadlock(error, execution) || codeOf(error) === tableIsNewer)
        ? backOff
        : waits.get(error as object)
    if (wait === undefined) throw error
    // MySQL has rolled the statement back to a savepoint.
    const isUndone = isAlone || session.engine.dialect.name === 'mysql'
    if (!isUndone || attempt === maxAttempts) {
      if (session.transaction !== undefined) session.transaction.isFailed = true
      throw error
    }
    attempts.set(execution.sql, attempt + 1)
    await wait()
    return repeat()
  }
}

/**
 * If an INSERT is rolled back because another shard has its value, InnoDB lets the INSERTs that waited
 * for its row deadlock. On one database, each of them would fail as a duplicate.
 */
function isInsertDeadlock(error: unknown, { outline: { body }, context }: Execution): boolean {
  const table = body.kind === 'insert' ? tableOf(context, body.table) : undefined
  return (
    table !== undefined && codeOf(error) === 1213 && findCrossShardKeys(table, context).length > 0
  )
}

/**
 * While a key is being added, a write may wait for that change and would then bypass the key.
 * @returns a check to run after the write and before its commit, or undefined if none is needed.
 */
export function watchForNewKeys(
  session: SessionContext,
  { outline, context }: Execution,
): ((parts: readonly { readonly heldLink: HeldLink }[]) => Promise<void>) | undefined {
  const { engine, transaction } = session
  const { body } = outline
  if (!engine.state.isAddingKeys || transaction?.hasChangedSchema === true) return undefined
  if (body.kind !== 'insert' && (body.kind !== 'change' || body.assignments.length === 0))
    return undefined
  const tables = outline.tables
    .flatMap((name) => tableOf(context, name) ?? [])
    .filter(hasGlobalKeys)
  if (tables.length === 0) return undefined
  return async (parts) => {
    for (const table of new Set(tables)) {
      const knownNames = findCrossShardKeys(table, context).map(({ name }) => name)
      for (const { heldLink } of parts) {
        const keys = await readLatestKeys(session, table, heldLink)
        const key = keys.find(({ isLocal, name }) => !isLocal && !knownNames.includes(name))
        if (key === undefined) continue
        engine.catalog.forget()
        throw giveWay(`"${key.name}" was added while it ran`, () => engine.catalog.load())
      }
    }
  }
}

/**
 * A separate connection has no old snapshot. In PostgreSQL, it may have to wait behind a schema change
 * that waits for this transaction.
 */
function readLatestKeys(
  { engine }: SessionContext,
  table: Table,
  heldLink: HeldLink,
): Promise<UniqueKey[]> {
  const { server } = heldLink
  return engine.catalog.readKeys(table, (sql) =>
    engine.dialect.name === 'mysql'
      ? server.runQuery(sql)
      : server
          .runQuery(`SET LOCAL lock_timeout = 100; ${sql}`)
          .catch(() => runQuery(heldLink, sql)),
  )
}
