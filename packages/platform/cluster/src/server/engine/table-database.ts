/** The control plane's tables in the journal's database, on connections of their own. */
import { ConnectionPool } from '@settee/drivers/internal/pool'
import { journalError } from '@settee/journal/internal'
import { explainProblem, timeLimitsMs } from '@settee/journal/internal/tables'
import type { Purpose, Query, TableDatabase, TableValue } from '@settee/journal/internal/tables'
import { messageOf, systemClock } from '@settee/kit/internal'
import type { Fence } from '../../core/engine.ts'
import { parseEngineAddress, type EngineAddress } from './address.ts'
import { EngineConnection, type Dialect } from './connection.ts'
import { bufferOf, loadDialect } from './sql-engine.ts'

const maxConnections: Readonly<Record<Purpose, number>> = {
  read: 4,
  write: 2,
  search: 2,
  archive: 3,
}
const idleMs = 60_000

interface Connection {
  readonly engine: EngineConnection
  readonly dialect: Dialect
}

/**
 * Connects at the first statement.
 * @param readFence returns this node's fence. Without it, only a primary is required.
 */
export function openTableDatabase(
  url: string,
  readFence?: () => Fence,
  limitsMs = timeLimitsMs,
): TableDatabase {
  return new SharedDatabase(parseEngineAddress(url), readFence, limitsMs)
}

class SharedDatabase implements TableDatabase {
  readonly dialect: EngineAddress['kind']
  readonly cluster: string
  readonly shown: string
  readonly #address: EngineAddress
  readonly #readFence: (() => Fence) | undefined
  readonly #limitsMs: typeof timeLimitsMs
  readonly #pools = new Map<Purpose, ConnectionPool<Connection>>()
  #isClosed = false

  constructor(
    address: EngineAddress,
    readFence: (() => Fence) | undefined,
    limitsMs: typeof timeLimitsMs,
  ) {
    this.dialect = address.kind
    this.cluster = address.cluster
    this.shown = address.shown
    this.#address = address
    this.#readFence = readFence
    this.#limitsMs = limitsMs
  }

  isUnused(): boolean {
    return false
  }

  async use<Result>(purpose: Purpose, work: (query: Query) => Promise<Result>): Promise<Result> {
    const pool = this.#pools.get(purpose) ?? this.#createPool(purpose)
    if (this.#isClosed) pool.close()
    const lease = await pool.acquire()
    try {
      const result = await work(createQuery(lease.connection, this.shown))
      lease.release()
      return result
    } catch (error) {
      // Closing the connection rolls back its transaction.
      lease.release(true)
      throw error
    }
  }

  async checkLeader(query: Query): Promise<void> {
    const { isPrimary } = await loadDialect(this.#address)
    const { rows } = await query(
      `SELECT ${isPrimary} AS is_primary, (SELECT CONCAT(epoch, ' ', leader) FROM settee_lease
        WHERE cluster = ?) AS fence`,
      [this.cluster],
    )
    const { is_primary: isOnPrimary, fence } = rows[0]!
    if (!isOnPrimary) throw explainProblem(this.shown, 'away', 'its server is not the primary')
    const own = this.#readFence?.()
    if (own === undefined || fence === `${own.epoch} ${own.leader}`) return
    throw journalError('SETTEE_JOURNAL_NOT_LEADER', 'this node does not lead; use the leader')
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const pool of this.#pools.values()) pool.close()
  }

  #createPool(purpose: Purpose): ConnectionPool<Connection> {
    const timeoutMs = this.#limitsMs[purpose]
    const open = async (): Promise<Connection> => {
      const dialect = await loadDialect(this.#address)
      const setup = [dialect.setUpTables(purpose, timeoutMs)]
      return { dialect, engine: new EngineConnection(this.#address, dialect, { timeoutMs, setup }) }
    }
    const createWaitError = () =>
      explainProblem(this.shown, 'away', `no connection was free for ${timeoutMs} ms`)
    const pool = new ConnectionPool<Connection>(
      { open, isClosed: () => false, close: ({ engine }) => engine.close() },
      {
        maxOpen: maxConnections[purpose],
        timeouts: { clock: systemClock, waitMs: timeoutMs, idleMs, createWaitError },
      },
    )
    this.#pools.set(purpose, pool)
    return pool
  }
}

/**
 * After a failure, all further statements fail too. The connection would otherwise reconnect, and
 * run them outside their transaction.
 */
export function createQuery({ engine, dialect }: Connection, shown: string): Query {
  let mayBeStale = engine.isOpen
  let failure: Error | undefined
  const query: Query = async (text, values = []) => {
    if (failure !== undefined) throw failure
    const mayRepeat = mayBeStale && /^(SELECT|BEGIN)\b/.test(text)
    mayBeStale = false
    try {
      return await engine.query(text, values.map(toDriverValue))
    } catch (error) {
      const { cause } = error as Error
      const problem = dialect.tableProblems[(cause as { code?: string }).code ?? ''] ?? 'away'
      const hasTimedOut = /no answer within|timeout|time exceeded/.test(messageOf(cause))
      if (mayRepeat && problem === 'away' && !hasTimedOut) return query(text, values)
      throw (failure = explainProblem(shown, problem, cause))
    }
  }
  return query
}

function toDriverValue(value: TableValue): TableValue {
  return value instanceof Uint8Array ? bufferOf(value) : value
}
