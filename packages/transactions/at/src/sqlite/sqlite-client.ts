/**
 * A client of the pool, for explicit transactions as with `pg`: BEGIN, statements, COMMIT.
 *
 * It acquires the write connection at BEGIN, and releases it at COMMIT, ROLLBACK or `release`. Its
 * queries run sequentially, in the order of the calls.
 */
import { trackStatement, watchStatement } from '@settee/drivers/internal'
import { branchXid } from '@settee/tx/internal/resource'
import { txError } from '@settee/tx/internal/resource'
import { ExpectedEnd } from '../expected-end.ts'
import {
  checkSameXid,
  compileFor,
  openTransaction,
  type OpenTransaction,
  type PoolPorts,
} from './open-transaction.ts'
import type { QueryResult } from './statement-cache.ts'

/** The method with which a SQLite pool and its clients run statements. */
export interface SqliteQueries {
  /**
   * Runs one statement with parameters `$1` … `$n` or `?`.
   * @throws SETTEE_TX_UNSUPPORTED_SQL, in a global transaction, for what could not be undone;
   *   SETTEE_TX_LOCK_CONFLICT when another global transaction holds a row for too long;
   *   SETTEE_TX_BAD_QUERY; SETTEE_TX_POOL_OVERLOADED and SETTEE_TX_POOL_TIMEOUT of the queue; and
   *   the errors of node:sqlite.
   */
  query<Row = Record<string, unknown>>(
    text: string,
    values?: readonly unknown[],
  ): Promise<QueryResult<Row>>
}

/** A client of a {@link SqlitePool}, for a transaction with explicit BEGIN and COMMIT. */
export interface SqliteClient extends SqliteQueries {
  /** Releases the client; an open transaction is rolled back. */
  release(): void
}

type Query = (text: string, values?: readonly unknown[]) => Promise<QueryResult>

/** @param queryPool runs a statement outside of the client's transactions. */
export function createPoolClient(ports: PoolPorts, queryPool: Query): SqliteClient {
  let current: OpenTransaction | undefined
  const expectedEnd = new ExpectedEnd()
  let isReleased = false
  let lastQuery: Promise<unknown> = Promise.resolve()

  function query(text: string, values: readonly unknown[] = []): Promise<QueryResult> {
    if (isReleased) return Promise.reject(stateError('the client was released', 'get a new one'))
    const result = lastQuery.then(() => watchStatement(ports, text, () => execute(text, values)))
    lastQuery = result.catch(() => expectedEnd.cancel())
    return trackStatement(text, result)
  }

  async function execute(text: string, values: readonly unknown[]): Promise<QueryResult> {
    const xid = current === undefined ? branchXid() : current.transaction.xid
    const statement = compileFor(ports, text, xid)
    switch (statement.effect) {
      case 'begin':
        if (current !== undefined) throw stateError('a transaction is open', 'end it before BEGIN')
        current = await openTransaction(ports, xid)
        return emptyResult
      case 'commit':
        await commit()
        return emptyResult
      case 'rollback':
        close()
        return emptyResult
      default:
        if (current === undefined) return queryPool(text, values)
        checkSameXid(current.transaction)
        if (xid !== undefined && [...statement.writtenTables].some(isUndone)) expectedEnd.expect()
        return current.transaction.run(statement, values)
    }
  }

  function isUndone(tableName: string): boolean {
    return !ports.outsideTables.has(tableName, 'main')
  }

  async function commit(): Promise<void> {
    if (current === undefined) throw stateError('no transaction is open', 'BEGIN before COMMIT')
    try {
      checkSameXid(current.transaction)
      await current.transaction.commit()
    } finally {
      close()
    }
  }

  function close(): void {
    expectedEnd.cancel()
    current?.close()
    current = undefined
  }

  return {
    query: query as SqliteClient['query'],
    release() {
      isReleased = true
      void lastQuery.then(() => expectedEnd.miss()).then(close)
    },
  }
}

const emptyResult: QueryResult = { rows: [], rowCount: null, fields: [] }

function stateError(problem: string, advice: string): Error {
  return txError('SETTEE_TX_BAD_QUERY', `${problem}: ${advice}`)
}
