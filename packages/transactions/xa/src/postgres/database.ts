/** Prepared transactions and proof rows in PostgreSQL. */
import { runOutside, type AnswerLimit, type DatabaseIdentity } from '@settee/drivers/internal'
import {
  createPostgresIdentity,
  inOwnTransaction,
  limitPool,
  openLike,
  rawText,
  sqlState,
  withConnection,
  type Connection,
  type PgPool,
} from '@settee/drivers/internal/postgres'
import { closeTables } from '@settee/kit/internal'
import { txError } from '@settee/tx/internal/resource'
import type { Ending, PreparedBranch, ProofRow, XaBranch, XaDatabase } from '../database.ts'
import { claimWaitMs, keepSuccess, phaseTwoConnectionCount } from '../environment.ts'
import { decodeGid, encodeGid } from '../identifier.ts'
import { parseEnding, insertRow, isProofRowSql, selectRow, tableMissing } from '../proof-row.ts'
import { alreadyRolledBackError } from '../resource.ts'

const SqlState = {
  uniqueViolation: '23505',
  denied: '42501',
  undefinedObject: '42704',
  busy: '55000',
  lockNotAvailable: '55P03',
} as const

const now = 'pg_catalog.now()'
const preparedXacts = 'pg_catalog.pg_prepared_xacts WHERE database = pg_catalog.current_database()'

export function isLocked(error: unknown): boolean {
  return sqlState(error) === SqlState.lockNotAvailable
}

export class PostgresDatabase implements XaDatabase {
  readonly #pool: PgPool
  readonly identity: DatabaseIdentity<Connection>
  readonly close: () => Promise<void>
  /** The setting `role` of the connections for phase two, as a literal. */
  #role = "'none'"

  readonly #openTable: (() => Promise<string>) | undefined

  /**
   * @param applicationPool the application's pool. Only its options are used, not its connections.
   * @param openTable returns the qualified name of `settee_barrier`, for a caller that manages it.
   */
  constructor(applicationPool: PgPool, limit: AnswerLimit, openTable?: () => Promise<string>) {
    this.#openTable = openTable
    const phaseTwoPool = openLike(applicationPool, limit.firstAnswerMs, phaseTwoConnectionCount)
    this.#pool = limitPool(phaseTwoPool, limit)
    this.identity = createPostgresIdentity(this.#pool, limit.clock, () => this.ready())
    this.close = () => phaseTwoPool.end()
  }

  /**
   * Resolves with the schema-qualified table name, so that both phases use the same table
   * regardless of the session's search_path.
   *
   * @throws SETTEE_TX_XA_UNAVAILABLE, SETTEE_TX_BARRIER_MISSING.
   */
  readonly ready: () => Promise<string> = async (): Promise<string> => {
    const schema = await this.#checkServer()
    return this.#openTable?.() ?? `${schema}.settee_barrier`
  }

  /** Resolves with the schema of the table that the search_path finds. */
  readonly #checkServer = keepSuccess(async () => {
    const text = `SELECT current_setting('max_prepared_transactions'),
      (SELECT relnamespace::regnamespace FROM pg_class WHERE oid = to_regclass('settee_barrier')),
      quote_literal(current_setting('role'))`
    const [[maxPrepared, schema, role] = []] = await runOutside(() => queryRows(this.#pool, text))
    if (maxPrepared === '0') {
      throw txError(
        'SETTEE_TX_XA_UNAVAILABLE',
        'max_prepared_transactions is 0; set it at least to max_connections, and restart PostgreSQL',
      )
    }
    if (typeof schema !== 'string' && this.#openTable === undefined) throw tableMissing('postgres')
    this.#role = role!
    return schema
  })

  /** Only new branches wait for this, so that a refusal keeps no prepared one from ending. */
  readonly #closeTable = keepSuccess(async () => {
    const run = (text: string) => runOutside(() => queryRows(this.#pool, text))
    const problem = await closeTables([await this.ready()], run)
    if (problem !== undefined) throw txError('SETTEE_TX_XA_UNAVAILABLE', problem)
  })

  /**
   * Like `XaWork.prepare`, in one round trip. Only the role that prepares a branch may end it, so
   * this switches to the role of phase two. Deferred triggers run before, as the application's role.
   */
  async prepare(run: (text: string) => Promise<unknown>, branch: XaBranch): Promise<boolean> {
    await this.#closeTable()
    const proof = insertRow(await this.ready(), branch, 'committed', now)
    try {
      await run(
        `SET CONSTRAINTS ALL IMMEDIATE; SELECT pg_catalog.set_config('role', ${this.#role}, true); ` +
          `${proof}; PREPARE TRANSACTION '${encodeGid(branch)}'`,
      )
      return true
    } catch (error) {
      // Check the table, because a deferred constraint of the application can also fail here.
      const isProofRowError = (error as { readonly table?: string }).table === 'settee_barrier'
      throw isProofRowError && sqlState(error) === SqlState.uniqueViolation
        ? alreadyRolledBackError(branch, error)
        : error
    }
  }

  async end(branch: XaBranch, ending: Ending): Promise<boolean> {
    const gid = encodeGid(branch)
    const text = `${ending === 'committed' ? 'COMMIT' : 'ROLLBACK'} PREPARED '${gid}'`
    try {
      await this.#pool.query({ text }).catch((error: unknown) => {
        if (sqlState(error) !== SqlState.denied) throw error
        return this.#runAsOwner(gid, text)
      })
      return true
    } catch (error) {
      const state = sqlState(error)
      if (state === SqlState.undefinedObject || state === SqlState.busy) return false
      throw error
    }
  }

  /**
   * Ends a branch that another role owns, as one of release 0.4.0 or of a pool with another role.
   * The statement cannot run in a transaction, so the role must be set for the session.
   */
  #runAsOwner(gid: string, text: string): Promise<void> {
    return withConnection(this.#pool, async (client) => {
      const [[previousRole, pid, owner] = []] = await queryRows(
        client,
        `SELECT current_setting('role'), pg_backend_pid(), quote_ident(owner) FROM ${preparedXacts} AND gid = '${gid}'`,
      )
      // The branch has ended in the meantime, which the statement reports.
      if (owner === undefined) {
        await client.query({ text })
        return
      }
      // A pooler announces a process id of its own.
      if (Number(pid) !== Reflect.get(client, 'processID')) {
        throw txError(
          'SETTEE_TX_XA_UNAVAILABLE',
          `the role ${owner} owns this branch, and behind a pooler other clients would get that role; ` +
            `on a direct connection, run: SET ROLE ${owner}; and then: ${text};`,
        )
      }
      await queryRows(
        client,
        `SELECT set_config('role', owner, false) FROM ${preparedXacts} AND gid = '${gid}'`,
      )
      try {
        await client.query({ text })
      } finally {
        await client.query({ text: "SELECT set_config('role', $1, false)", values: [previousRole] })
      }
    })
  }

  async claim(branch: XaBranch, ending: Ending): Promise<Ending | undefined> {
    const table = await this.ready()
    try {
      return await inOwnTransaction(this.#pool, claimWaitMs, async (client) => {
        await queryRows(
          client,
          `${insertRow(table, branch, ending, now)} ON CONFLICT (id) DO NOTHING`,
        )
        return parseEnding(await queryRows(client, selectRow(table, branch)))
      })
    } catch (error) {
      if (isLocked(error)) return undefined
      throw error
    }
  }

  async read(branch: XaBranch): Promise<Ending | undefined> {
    return parseEnding(await queryRows(this.#pool, selectRow(await this.ready(), branch)))
  }

  async isPrepared(branch: XaBranch): Promise<boolean> {
    const text = `SELECT 1 FROM ${preparedXacts} AND gid = '${encodeGid(branch)}'`
    return (await queryRows(this.#pool, text)).length > 0
  }

  async listPrepared(): Promise<readonly PreparedBranch[]> {
    const text = `SELECT gid, extract(epoch FROM ${now} - prepared) FROM ${preparedXacts}`
    return (await queryRows(this.#pool, text)).flatMap(([gid, seconds]) => {
      const branch = decodeGid(gid!)
      return branch === undefined ? [] : [{ ...branch, ageMs: Math.round(Number(seconds) * 1000) }]
    })
  }

  async listExpired(days: number, limit: number, offset: number): Promise<readonly ProofRow[]> {
    const text =
      `SELECT id, name FROM ${await this.ready()} WHERE created_at < ${now} - interval '${days} days' ` +
      `AND ${isProofRowSql} ORDER BY created_at LIMIT ${limit} OFFSET ${offset}`
    return (await queryRows(this.#pool, text)).map(([id, name]) => ({ id: id!, name: name! }))
  }

  async forget(ids: readonly string[]): Promise<void> {
    const text = `DELETE FROM ${await this.ready()} WHERE id = ANY ($1)`
    await this.#pool.query({ text, values: [ids] })
  }
}

async function queryRows(connection: Connection, text: string): Promise<(string | null)[][]> {
  const { rows } = await connection.query({ text, rowMode: 'array', types: rawText })
  return rows as (string | null)[][]
}
