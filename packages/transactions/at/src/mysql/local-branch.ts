/** How MySQL ends the local transaction of a branch (../branch.ts). */
import { refuse } from '@settee/drivers/internal'
import { commitSql, errnoOf, rollbackSql, type MysqlSession } from '@settee/drivers/internal/mysql'
import { messageOf } from '@settee/kit/internal'
import type { LocalCompletion } from '../branch.ts'
import { packUndoLog } from '../undo/compression.ts'
import type { Row, StatementUndoLog, UndoValue } from '../undo/undo-log.ts'
import { inQuotes } from '../in-quotes.ts'
import { jsonLiteral } from './column-types.ts'
import type { AtEnvironment } from './environment.ts'
import { runInOneRoundTrip } from './compound-statement.ts'

export interface CompletionOptions {
  readonly statements: readonly StatementUndoLog[]
  /** Runs the application's COMMIT; undefined if AT mode began the transaction. */
  readonly commit: (() => Promise<unknown>) | undefined
}

export function createCompletion(
  environment: AtEnvironment,
  session: MysqlSession,
  { statements, commit }: CompletionOptions,
): LocalCompletion<void> {
  const internalCommit = { sql: commitSql }
  return {
    async commit() {
      await (commit === undefined ? session.run(internalCommit.sql) : commit())
    },
    async commitWithLog(branch, log) {
      const { undoTable } = environment
      await checkRestorable(environment, session, statements)
      const parts = await undoTable.insertOf(session, branch, await packUndoLog(log))
      // An undo table with AUTO_INCREMENT would overwrite the application's LAST_INSERT_ID().
      const { hasAutoIncrement } = undoTable
      if (hasAutoIncrement) await session.run('SET @settee_insert_id = LAST_INSERT_ID()')
      // The parts are sent one by one, because each nearly fills a packet.
      for (const { sql, values } of parts.slice(0, -1)) await session.run(sql, values)
      await runInOneRoundTrip(session, [
        parts.at(-1)!,
        ...(hasAutoIncrement ? [{ sql: 'DO LAST_INSERT_ID(@settee_insert_id)' }] : []),
        ...(commit === undefined ? [internalCommit] : []),
      ])
      await commit?.()
    },
    rollBack: (error) => rollBack(session, error),
    // An error from the server proves that nothing was committed. A broken connection does not,
    // and a compound statement can be interrupted after its COMMIT.
    isDefiniteFailure: (error) =>
      errnoOf(error) !== undefined && !isFatal(error) && !isInterruption(error),
    isDuplicateUndoRow: (error) => errnoOf(error) === duplicateEntryErrno,
  }
}

/** ER_DUP_ENTRY: a unique key already has the value. */
export const duplicateEntryErrno = 1062

/** Bytes that a restoring statement needs in addition to its values. */
const statementOverheadBytes = 64 * 1024

/**
 * Refuses rows that are too long for the statement that would restore them. That statement needs
 * two hex digits for each byte.
 */
async function checkRestorable(
  { undoTable }: AtEnvironment,
  session: MysqlSession,
  statements: readonly StatementUndoLog[],
): Promise<void> {
  const limit = (await undoTable.maxStatementBytes(session)) - statementOverheadBytes
  const isTooLong = (row: Row): boolean =>
    row.fields.reduce((sum, { value }) => sum + literalBytes(value), 0) > limit
  const oversized = statements.find(({ beforeImage }) => beforeImage.rows.some(isTooLong))
  if (oversized === undefined) return
  throw refuse(
    `a change to table ${inQuotes(oversized.tableName)}`,
    'one of its rows is too long to be restored by a single statement',
    'raise max_allowed_packet to more than twice the length of the row',
  )
}

function literalBytes(value: UndoValue): number {
  if (value === null) return 0
  return value.jsonTypes === undefined
    ? 2 * Buffer.byteLength(value.text)
    : jsonLiteral(value).length
}

/**
 * Rolls back after `error`; the caller still receives `error`. If the rollback fails, the
 * connection is closed, so that no later statement runs in the open transaction.
 */
export async function rollBack(session: MysqlSession, error: unknown): Promise<void> {
  if (session.isClosed) return
  try {
    await session.run(rollbackSql)
  } catch (rollbackError) {
    if (error instanceof Error) error.cause ??= messageOf(rollbackError)
    session.destroy()
  }
}

/** Whether the connection was lost. */
export function isFatal(error: unknown): boolean {
  const hasEnded = error instanceof Error && 'fatal' in error && error.fatal === true
  return hasEnded && !isInterruption(error)
}

/** After its option `timeout`, `mysql2` reports an error, but the server finishes the statement. */
export function isDriverTimeout(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'PROTOCOL_SEQUENCE_TIMEOUT'
}

export function isInterruption(error: unknown): boolean {
  return interruptionErrors.has(errnoOf(error) ?? 0)
}

/**
 * The error numbers of cancellations and timeouts. `mariadb` marks these errors as fatal, but the
 * connection stays usable.
 */
const interruptionErrors: ReadonlySet<number> = new Set([1317, 1969, 3024])

/** Clears the table cache after an error that shows that a table or column has changed. */
export function invalidateTables({ tables }: AtEnvironment, error: unknown): void {
  const errno = errnoOf(error)
  if (errno !== undefined && schemaErrors.has(errno)) tables.clear()
}

/**
 * The error numbers for an unknown database, column, table or index, and for a changed definition.
 */
const schemaErrors: ReadonlySet<number> = new Set([1049, 1054, 1146, 1176, 1412])
