/** The PostgreSQL operations for rolling back a branch (../undo-branch.ts). */
import {
  inOwnTransaction,
  sqlState,
  type PgClient,
  type PgPool,
} from '@settee/drivers/internal/postgres'
import type { UndoDialect, UndoWork } from '../undo-branch.ts'
import type { AtEnvironment } from './environment.ts'
import { repairStatement } from './repair-statement.ts'
import { isPermanentFailure, sqlWriter, undoStatement } from './undo-statement.ts'

/**
 * @param pool connections for phase two.
 * @param lockTimeoutMs maximum wait for a row lock of the database, in ms.
 */
export function createUndoDialect(
  environment: AtEnvironment,
  pool: PgPool,
  lockTimeoutMs: number,
): UndoDialect {
  return {
    inTransaction: (work) =>
      inOwnTransaction(pool, lockTimeoutMs, (client) => work(createUndoWork(environment, client))),
    isPermanentFailure,
    isDuplicateUndoRow: (error) => sqlState(error) === '23505',
    writer: sqlWriter,
  }
}

function createUndoWork({ tables, undoTable }: AtEnvironment, client: PgClient): UndoWork {
  return {
    select: (branch) => undoTable.select(client, branch),
    insertRollbackMarker: (branch) => undoTable.insertRollbackMarker(client, branch),
    delete: (branch) => undoTable.delete(client, [branch]),
    undo: (statement, repair) =>
      repair === undefined
        ? undoStatement(client, tables, statement)
        : repairStatement(client, tables, statement, repair),
    async finish() {
      await client.query({ text: 'SET CONSTRAINTS ALL IMMEDIATE' })
    },
  }
}
