/** One connection for the journal and the tables, so that a backup or a restore is one transaction. */
import { Tables, type Query } from '@settee/journal/internal/tables'
import { parseEngineAddress } from './address.ts'
import { EngineConnection } from './connection.ts'
import { loadDialect, SqlEngine } from './sql-engine.ts'
import { createQuery, openTableDatabase } from './table-database.ts'

interface CopySession extends AsyncDisposable {
  readonly engine: SqlEngine
  /** Uses the connection of `engine`. A failure of either ends their transaction. */
  readonly query: Query
  /** Has other connections. */
  readonly tables: Tables
  /** From now on, `engine` and `query` see the database as it was at one instant. */
  readonly beginSnapshot: () => Promise<void>
}

/** A statement may delete or commit gigabytes, or wait for the rollback of a killed restore. */
const timeoutMs = 10 * 60_000

/** @throws SETTEE_CLUSTER_BAD_OPTION, SETTEE_DRIVER_UNSUPPORTED. */
export async function openCopySession(url: string): Promise<CopySession> {
  const address = parseEngineAddress(url)
  const dialect = await loadDialect(address)
  const setup = [dialect.setUpTables('write', timeoutMs)]
  const connection = new EngineConnection(address, dialect, { timeoutMs, setup })
  const query = createQuery({ engine: connection, dialect }, address.shown)
  const tables = new Tables(openTableDatabase(url))
  return {
    engine: new SqlEngine(connection, dialect, address.cluster),
    query,
    tables,
    async beginSnapshot() {
      for (const text of dialect.beginSnapshot) await connection.query(text)
    },
    async [Symbol.asyncDispose]() {
      connection.close()
      await tables.close()
    },
  }
}
