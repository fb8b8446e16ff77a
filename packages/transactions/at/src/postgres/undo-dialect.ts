/** The PostgreSQL operations for rolling back a branch (../undo-branch.ts). */
import {
  inOwnTransaction,
  quoteIdentifier,
  sqlState,
  type PgClient,
  type PgPool,
} from '@settee/drivers/internal/postgres'
import type { SqlWriter } from '../dirty-report.ts'
import type { UndoDialect, UndoWork } from '../undo-branch.ts'
import { toSqlText } from './column-values.ts'
import type { AtEnvironment } from './environment.ts'
import { quoteLiteral } from './internal-query.ts'
import { loadEngine } from './load-engine.ts'
import { isPermanentFailure } from './undo/context.ts'

/** Writes values as untyped literals, which take the type of their column. */
const sqlWriter: SqlWriter = {
  name: quoteIdentifier,
  literal: ({ value }) => (value === null ? 'NULL' : quoteLiteral(toSqlText(value)!)),
}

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

function createUndoWork(environment: AtEnvironment, client: PgClient): UndoWork {
  const { undoTable } = environment
  let triggerValues = new Set<string>()
  let lockedIds: ReadonlySet<string> | undefined
  return {
    async select(branch) {
      const row = await undoTable.select(client, branch)
      triggerValues = new Set(row?.triggerValues)
      return row
    },
    insertRollbackMarker: (branch) => undoTable.insertRollbackMarker(client, branch),
    async delete(branch) {
      await undoTable.delete(client, [branch])
      if (triggerValues.size > 0)
        await undoTable.keepTriggerValues(client, branch, [...triggerValues])
    },
    async undo(statements, choice) {
      const { undoRecords } = await loadEngine()
      return undoRecords({ environment, client, triggerValues, choice, lockedIds }, statements)
    },
    async preview(statements) {
      const { previewRecords } = await loadEngine()
      const preview = await previewRecords({ environment, client, triggerValues }, statements)
      lockedIds = preview.lockedIds
      return preview.failures
    },
    async finish() {
      await client.query({ text: 'SET CONSTRAINTS ALL IMMEDIATE' })
    },
  }
}
