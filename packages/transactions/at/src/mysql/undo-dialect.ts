/** The MySQL operations for rolling back a branch (../undo-branch.ts). */
import {
  commitSql,
  errnoOf,
  withSession,
  type MysqlSession,
  type OwnConnections,
} from '@settee/drivers/internal/mysql'
import { undoInReverse, type UndoDialect, type UndoWork } from '../undo-branch.ts'
import type { AtEnvironment } from './environment.ts'
import { duplicateEntryErrno, invalidateTables, rollBack } from './local-branch.ts'
import { isPermanentFailure, sqlWriter, undoStatement } from './undo-statement.ts'

export function createUndoDialect(environment: AtEnvironment, source: OwnConnections): UndoDialect {
  return {
    inTransaction: (work) =>
      withSession(source, (session) =>
        inTransaction(session, () => work(createUndoWork(environment, session))),
      ).catch((error: unknown) => {
        // If a table was altered, the next attempt reloads its metadata.
        invalidateTables(environment, error)
        throw error
      }),
    isPermanentFailure,
    isDuplicateUndoRow: (error) => errnoOf(error) === duplicateEntryErrno,
    writer: sqlWriter,
  }
}

function createUndoWork({ tables, undoTable }: AtEnvironment, session: MysqlSession): UndoWork {
  return {
    select: (branch) => undoTable.select(session, branch),
    insertRollbackMarker: (branch) => undoTable.insertRollbackMarker(session, branch),
    delete: (branch) => undoTable.delete(session, [branch]),
    undo: (statements, choice) =>
      undoInReverse(statements, choice, (one, repair) =>
        undoStatement(session, tables, one, repair),
      ),
    // MySQL has no deferred constraints.
    finish: () => Promise.resolve(),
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
