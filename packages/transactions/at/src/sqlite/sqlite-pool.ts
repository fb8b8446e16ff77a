/**
 * A SQLite database with the interface of a `pg` Pool: the same application code runs on both.
 *
 * SQLite has one writer, so writes and transactions wait for it in a fair queue. Reads outside of
 * transactions use a second, read-only connection if the database is a file in WAL mode, and see
 * committed data. On an in-memory database they wait in the queue as well.
 *
 * Inside a global transaction every local transaction becomes a branch. When another global
 * transaction holds one of its rows, the local transaction is rolled back first, because the holder
 * may need the writer for its own rollback. Then the pool waits until the rows are free and runs
 * the statement, or the whole function of {@link SqlitePool.transaction}, again. It does the
 * same outside of global transactions.
 */
import { runAsPart, trackStatement, watchStatement, type Outcome } from '@settee/drivers/internal'
import { branchXid } from '@settee/tx/internal/resource'
import { txError } from '@settee/tx/internal/resource'
import { retryOnConflict } from '../global-lock.ts'
import { checkOpen } from './connection.ts'
import type { LocalTransaction } from './local-transaction.ts'
import {
  acquireWriter,
  checkSameXid,
  compileFor,
  openTransaction,
  type PoolPorts,
} from './open-transaction.ts'
import { createPoolClient, type SqliteClient, type SqliteQueries } from './sqlite-client.ts'
import type { CompiledStatement, QueryResult } from './statement-cache.ts'
import { runTracked } from './tracked-reads.ts'
import type { Watched } from '../watch.ts'

/** A SQLite database in AT mode, with the interface of a `pg` pool. */
export interface SqlitePool extends SqliteQueries {
  /** Returns a client for an explicit transaction: BEGIN, statements, COMMIT, then release. */
  connect(): Promise<SqliteClient>
  /**
   * Runs `run` in a transaction: commits when it resolves, rolls back when it rejects. If a global
   * transaction holds one of its rows, `run` is called again after the wait, so it must have
   * no effects outside this database. It must send all its queries through `client`.
   */
  transaction<Result>(run: (client: SqliteQueries) => Promise<Result>): Promise<Result>
  /** Waits for running work, then closes the database. A second call is harmless. */
  end(): Promise<void>
}

export function createSqlitePool(ports: PoolPorts, end: () => Promise<void>): SqlitePool {
  const { connection, reader } = ports

  async function query(text: string, values: readonly unknown[] = []): Promise<QueryResult> {
    checkOpen(connection)
    const xid = branchXid()
    const statement = connection.statements.compile(text, xid !== undefined)
    switch (statement.effect) {
      case 'read': {
        const run = () => reader?.run(statement, values) ?? runUntracked(ports, statement, values)
        return xid === undefined
          ? run()
          : runTracked(ports, { xid, statement, values, local: undefined }, run)
      }
      case 'write':
        if (xid === undefined && !ports.outsideWrites.isChecked)
          return runUntracked(ports, statement, values)
        // Compiles again now that the schema is locked. If it is unchanged, this is a cache hit.
        return runWithRetry(ports, xid, async (local) =>
          local.run(compileFor(ports, text, xid), values),
        )
      case 'other':
        return runUntracked(ports, statement, values)
      default:
        throw txError(
          'SETTEE_TX_BAD_QUERY',
          `${text.trim().slice(0, 50)} cannot run on the pool itself; use pool.transaction, or a ` +
            'client from pool.connect',
        )
    }
  }

  async function transaction<Result>(
    run: (client: SqliteQueries) => Promise<Result>,
  ): Promise<Result> {
    return runWithRetry(
      ports,
      branchXid(),
      async (local) => run(createTransactionClient(ports, local)),
      ports,
    )
  }

  return {
    query: ((text, values) =>
      trackStatement(
        text,
        watchStatement(ports, text, () => query(text, values)),
      )) as SqlitePool['query'],
    connect: async () => createPoolClient(ports, query),
    transaction: (run) => trackStatement('transaction', transaction(run)),
    end,
  }
}

/** The client for the callback of `transaction`. It rejects BEGIN, COMMIT and ROLLBACK. */
function createTransactionClient(ports: PoolPorts, local: LocalTransaction): SqliteQueries {
  async function query(text: string, values: readonly unknown[] = []): Promise<QueryResult> {
    checkSameXid(local)
    const statement = compileFor(ports, text, local.xid)
    if (['begin', 'commit', 'rollback'].includes(statement.effect)) {
      throw txError(
        'SETTEE_TX_BAD_QUERY',
        'pool.transaction sends BEGIN and COMMIT itself; throw an error to roll back',
      )
    }
    return local.run(statement, values)
  }
  return {
    query: ((text, values) =>
      watchStatement(ports, text, () => query(text, values))) as SqliteQueries['query'],
  }
}

/** Runs a statement in a transaction of its own, outside of global transactions. */
async function runUntracked(
  ports: PoolPorts,
  statement: CompiledStatement,
  values: readonly unknown[],
): Promise<QueryResult> {
  const { connection } = ports
  const lease = await acquireWriter(ports)
  try {
    return await connection.retryWhileBusy(() => statement.run(values))
  } finally {
    if (statement.effect === 'other') connection.statements.clear()
    lease.release()
  }
}

/** @param boundaryWatch traces BEGIN and COMMIT as statements. Empty when they wrap a single statement. */
async function runWithRetry<Result>(
  ports: PoolPorts,
  xid: string | undefined,
  attempt: (transaction: LocalTransaction) => Promise<Result>,
  boundaryWatch: Watched = {},
): Promise<Result> {
  async function runOnce(): Promise<Outcome<Result>> {
    const opened = await watchStatement(boundaryWatch, 'BEGIN', () => openTransaction(ports, xid))
    try {
      const result = await attempt(opened.transaction)
      await watchStatement(boundaryWatch, 'COMMIT', () => opened.transaction.commit())
      return { result }
    } catch (error) {
      // A conflict in another database, which `attempt` may throw, is not retried here.
      const { conflict } = opened.transaction
      if (conflict === undefined) throw error
      return { conflict }
    } finally {
      opened.close()
    }
  }
  return retryOnConflict(ports, xid, () => runAsPart(runOnce))
}
