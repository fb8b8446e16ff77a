/** The MySQL operations for rolling back a branch (../undo-branch.ts). */
import {
  commitSql,
  errnoOf,
  textLiteral,
  withSession,
  type MysqlSession,
  type OwnConnections,
} from '@settee/drivers/internal/mysql'
import { undoInReverse, type UndoDialect, type UndoWork } from '../undo-branch.ts'
import type { SqlWriter } from '../dirty-report.ts'
import { packUndoLog, unpackUndoLog } from '../undo/compression.ts'
import { encodeUndoLog } from '../undo/jackson-codec.ts'
import { readUndoLog } from '../undo/read-undo-log.ts'
import type { Field } from '../undo/undo-log.ts'
import { jsonLiteral, quoteName } from './column-types.ts'
import type { AtEnvironment } from './environment.ts'
import { duplicateEntryErrno, invalidateTables, rollBack } from './local-branch.ts'
import { TriggerValues } from './trigger-values.ts'
import { isPermanentFailure } from './undo-rows.ts'
import { createRecordUndoer } from './undo-statement.ts'

export function createUndoDialect(environment: AtEnvironment, source: OwnConnections): UndoDialect {
  return {
    inTransaction: (work, hasPreview) =>
      withSession(source, async (session) => {
        // Without gap locks, a row that the preview finds absent could be inserted before the undo.
        if (hasPreview) await session.run('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ')
        await inTransaction(session, () => work(createUndoWork(environment, session)))
      }).catch((error: unknown) => {
        // If a table was altered, the next attempt reloads its metadata.
        invalidateTables(environment, error)
        throw error
      }),
    isPermanentFailure,
    isDuplicateUndoRow: (error) => errnoOf(error) === duplicateEntryErrno,
    writer: sqlWriter,
  }
}

function createUndoWork(environment: AtEnvironment, session: MysqlSession): UndoWork {
  const { tables, undoTable } = environment
  const triggerValues = new TriggerValues()
  return {
    select: (branch) => undoTable.select(session, branch),
    insertRollbackMarker: (branch) => undoTable.insertRollbackMarker(session, branch),
    async delete(branch) {
      await undoTable.delete(session, [branch])
      if (!triggerValues.isEmpty)
        await updateEarlierLogs(environment, session, branch.xid, triggerValues)
    },
    undo: (statements, choice) =>
      undoInReverse(
        statements,
        choice,
        createRecordUndoer({ session, tables, triggerValues, isTrial: false }),
      ),
    async preview(statements) {
      const context = { session, tables, triggerValues: new TriggerValues(), isTrial: false }
      await session.run('SAVEPOINT settee_preview')
      const dirty = await undoInReverse(statements, undefined, createRecordUndoer(context))
      // InnoDB keeps the row locks that were taken after a savepoint.
      await session.run('ROLLBACK TO SAVEPOINT settee_preview')
      return dirty
    },
    // MySQL has no deferred constraints.
    finish: () => Promise.resolve(),
  }
}

/** Writes the values of triggers into the logs of the branches that are still to be undone. */
async function updateEarlierLogs(
  { limits, undoNamespace, undoTable }: AtEnvironment,
  session: MysqlSession,
  xid: string,
  triggerValues: TriggerValues,
): Promise<void> {
  // With this choice, an unreadable log has no statements. Its own rollback reports it.
  const options = { maxUndoLength: limits.maxUndoLength, choice: 'now' } as const
  for (const branch of await undoTable.findBranches(session, xid)) {
    if (triggerValues.isEmpty) return
    const row = await undoTable.select(session, branch)
    if (row?.isRollbackMarker !== false) continue
    const log = await readUndoLog(branch, options, async (maxBytes) =>
      unpackUndoLog(await row.readLog(), maxBytes),
    )
    const statements = log.statements
      .toReversed()
      .map((record) => triggerValues.applyTo(record))
      .toReversed()
    if (statements.every((record, i) => record === log.statements[i])) continue
    const packed = await packUndoLog(encodeUndoLog({ ...log, statements }, undoNamespace))
    await undoTable.delete(session, [branch])
    for (const { sql, values } of await undoTable.insertOf(session, branch, packed))
      await session.run(sql, values)
  }
}

async function inTransaction(session: MysqlSession, work: () => Promise<void>): Promise<void> {
  await session.run('START TRANSACTION')
  try {
    await work()
    await session.run(commitSql)
  } catch (error) {
    await rollBack(session, error)
    throw error
  }
}

/** Formats names and values for the SQL that the operator sees. */
export const sqlWriter: SqlWriter = { name: quoteName, literal: literalOf }

function literalOf({ value }: Field): string {
  if (value === null) return 'NULL'
  if (value.jsonTypes) return jsonLiteral(value)
  const { javaType, text } = value
  switch (javaType) {
    case 'java.lang.Boolean':
      return text === 'true' ? '1' : '0'
    case 'javax.sql.rowset.serial.SerialBlob':
      return `X'${text}'`
    case 'java.lang.Integer':
    case 'java.lang.Long':
    case 'java.math.BigInteger':
    case 'java.math.BigDecimal':
    case 'java.lang.Float':
    case 'java.lang.Double':
      return text
    case 'java.lang.String':
      return `'${text.replaceAll("'", "''").replaceAll('\\', '\\\\')}'`
    default:
      return textLiteral(text)
  }
}
