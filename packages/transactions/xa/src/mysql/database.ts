/**
 * XA transactions and proof rows in MySQL and MariaDB.
 *
 * Traditionally a prepared branch stays attached to its connection. That connection can then do
 * nothing else, and other connections get XAER_NOTA for the branch. That would exhaust pools, so
 * the branch is detached when it is prepared: in MySQL by `xa_detach_on_prepare`, and in MariaDB by
 * `pseudo_slave_mode`, which is also used to replay a binary log.
 */
import { runOutside, type AnswerLimit, type DatabaseIdentity } from '@settee/drivers/internal'
import {
  createMysqlIdentity,
  createOwnConnections,
  errnoOf,
  queryCatalog,
  withSession,
  type MysqlSession,
  type MysqlSource,
} from '@settee/drivers/internal/mysql'
import { txError } from '@settee/tx/internal/resource'
import type { Ending, PreparedBranch, ProofRow, XaBranch, XaDatabase, XaWork } from '../database.ts'
import { claimWaitMs, keepSuccess, phaseTwoConnectionCount } from '../environment.ts'
import { decodeGid, decodeXid, encodeXid, isAlias } from '../identifier.ts'
import { aliasRowIdOf, aliasRowSql, parseEnding, insertRow, isProofRowSql } from '../proof-row.ts'
import { rowIdOf, selectRow, tableMissing } from '../proof-row.ts'
import { alreadyRolledBackError } from '../resource.ts'
import { lostBranchAdvice, watchForLoss } from './lost-branch.ts'

export const Errno = {
  recordChanged: 1020,
  duplicateEntry: 1062,
  noSuchTable: 1146,
  lockWaitTimeout: 1205,
  lockTableFull: 1206,
  deadlock: 1213,
  needsPrivilege: 1227,
  /** XAER_NOTA. */
  unknownXid: 1397,
  /** XAER_RMERR, which is also how XA RECOVER reports a missing privilege. */
  xaFailed: 1401,
  /** XA_RBROLLBACK. */
  rolledBack: 1402,
  readOnly: 1792,
} as const

type Rows = Awaited<ReturnType<MysqlSession['run']>>['rows']

const now = 'UTC_TIMESTAMP()'
/**
 * The statement starts with a comment, because after a plain SET the driver adapter would query the
 * session's state again.
 */
const commentedSet = '/* xa */ SET'
/** Bounds the memory for branches whose phase two goes to another process. */
const maxDetachedCount = 10_000

export function isLocked(error: unknown): boolean {
  return errnoOf(error) === Errno.lockWaitTimeout
}

/**
 * Whether the error may have rolled back the whole transaction. For some errors this depends on the
 * server's settings.
 */
export function mayHaveRolledBack(error: unknown): boolean {
  const { recordChanged, lockWaitTimeout, lockTableFull, deadlock } = Errno
  return [recordChanged, lockWaitTimeout, lockTableFull, deadlock].some(
    (one) => one === errnoOf(error),
  )
}

export class MysqlDatabase implements XaDatabase {
  readonly identity: DatabaseIdentity<MysqlSession>
  readonly #phaseTwoConnections: ReturnType<typeof createOwnConnections>
  readonly #name: string
  /**
   * Qualified with the database, so that both phases use the same table whatever the session's
   * database.
   */
  readonly #table: string
  /** The branches that the server had fully detached when it acknowledged their XA PREPARE. */
  readonly #detachedXids = new Set<string>()

  readonly #openTable: (() => Promise<unknown>) | undefined

  /** @param openTable creates `settee_barrier` if it is missing, for a caller that manages it. */
  constructor(
    source: MysqlSource,
    name: string,
    limit: AnswerLimit,
    openTable?: () => Promise<unknown>,
  ) {
    this.#openTable = openTable
    this.#phaseTwoConnections = createOwnConnections(
      source,
      claimWaitMs,
      limit,
      phaseTwoConnectionCount,
    )
    this.identity = createMysqlIdentity(this.#phaseTwoConnections, limit.clock, name)
    this.#name = name
    this.#table = `\`${name.replaceAll('`', '``')}\`.settee_barrier`
  }

  /**
   * For a new branch. One that is already prepared can end without the right to list it.
   * @throws SETTEE_TX_XA_UNAVAILABLE, SETTEE_TX_BARRIER_MISSING.
   */
  readonly ready: () => Promise<{ readonly isMariadb: boolean }> = keepSuccess(async () => {
    const server = await this.#checkServer()
    await runOutside(() => this.#queryRows('XA RECOVER')).catch((cause: unknown) => {
      if (errnoOf(cause) !== Errno.xaFailed && errnoOf(cause) !== Errno.needsPrivilege) throw cause
      const message =
        'this user may not list prepared branches, so they would keep their locks after a crash; ' +
        'as an administrator, run: GRANT XA_RECOVER_ADMIN ON *.* TO the_user'
      throw txError('SETTEE_TX_XA_UNAVAILABLE', message, { cause })
    })
    return server
  })

  readonly #checkServer: () => Promise<{ readonly isMariadb: boolean }> = keepSuccess(() =>
    runOutside(() =>
      withSession(this.#phaseTwoConnections, async (session) => {
        await checkDetachSupport(session)
        await this.#openTable?.()
        const sql = `SELECT 1 FROM information_schema.TABLES
          WHERE TABLE_SCHEMA = ? AND TABLE_NAME = 'settee_barrier' AND ENGINE = 'InnoDB'`
        const match = await queryCatalog(session, sql, [this.#name])
        if (match.length === 0) throw tableMissing('mysql')
        return session.state()
      }),
    ),
  )

  /** Begins a branch on a connection of the application. */
  async start(session: MysqlSession, branch: XaBranch, lockWaitMs: number): Promise<XaWork> {
    const xid = encodeXid(branch)
    const timeoutVariable = 'innodb_lock_wait_timeout'
    const restoreTimeoutSql = `${commentedSet} ${timeoutVariable} = @settee_lock_wait`
    const discard = async (): Promise<void> => {
      try {
        // XA END fails after a deadlock or a failed PREPARE, because the branch has already ended.
        await session.run(`XA END ${xid}`).catch(() => {})
        await session.run(`XA ROLLBACK ${xid}`)
        await session.run(restoreTimeoutSql)
      } catch {
        session.destroy()
      }
    }
    const prepare = (): Promise<boolean> =>
      this.prepare((sql) => session.run(sql), branch, restoreTimeoutSql)
    const seconds = Math.ceil(lockWaitMs / 1000)
    await session.run(
      `${commentedSet} @settee_lock_wait = @@${timeoutVariable}, ${timeoutVariable} = ${seconds}`,
    )
    await session.run(`XA START ${xid}`).catch(async (error: unknown) => {
      await session.run(restoreTimeoutSql)
      throw error
    })
    return { prepare, discard }
  }

  /**
   * Like `XaWork.prepare`, for work that `run` has begun with XA START.
   *
   * @param finalStatement a statement to run after the proof row is written.
   */
  async prepare(
    run: (sql: string) => Promise<unknown>,
    branch: XaBranch,
    finalStatement?: string,
  ): Promise<boolean> {
    const [proof, ...rest] = await this.#buildPrepare(branch)
    try {
      await run(proof!)
    } catch (error) {
      return explainProofError(branch, error)
    }
    if (finalStatement !== undefined) await run(finalStatement)
    for (const sql of rest) await run(sql)
    return true
  }

  /**
   * Like {@link prepare}, in one round trip. `runAll` must stop at the first error, because a branch
   * that is prepared without its proof row could be neither found nor stopped.
   */
  async prepareAtOnce(
    connection: {
      runAll(texts: readonly string[]): Promise<{ readonly isInTransaction: boolean }>
    },
    branch: XaBranch,
  ): Promise<boolean> {
    const texts = await this.#buildPrepare(branch)
    try {
      const { isInTransaction } = await connection.runAll(texts)
      if (this.#detachedXids.size >= maxDetachedCount) this.#detachedXids.clear()
      if (!isInTransaction) this.#detachedXids.add(encodeXid(branch))
      return true
    } catch (error) {
      return explainProofError(branch, error)
    }
  }

  async #buildPrepare(branch: XaBranch): Promise<string[]> {
    const xid = encodeXid(branch)
    const { isMariadb } = await this.#checkServer()
    const detachPrefix = isMariadb ? `${commentedSet} STATEMENT pseudo_slave_mode = 1 FOR ` : ''
    const proof = insertRow(this.#table, branch, 'committed', now) + aliasRowSql(branch, now)
    return [proof, `XA END ${xid}`, `${detachPrefix}XA PREPARE ${xid}`]
  }

  async end(branch: XaBranch, ending: Ending, hasProof = true): Promise<boolean> {
    if (!(await this.#findAndEnd(branch, ending, hasProof))) return false
    if (ending === 'committed' || !hasProof) return true
    // MariaDB acknowledges XA ROLLBACK before it has written its log, so after a crash the branch
    // could be prepared again, with its locks. The commit of the proof row flushes that log.
    return (await this.claim(branch, ending)) === ending
  }

  async #findAndEnd(branch: XaBranch, ending: Ending, hasProof: boolean): Promise<boolean> {
    if (await this.#end(branch, ending, hasProof)) return true
    // Look the alias up, because a caller that ends an orphaned branch does not know it.
    const match = branch.alias === undefined ? await this.#findPrepared(branch) : undefined
    return match?.alias !== undefined && this.#end(match, ending, true)
  }

  /** Ends the branch, and verifies that the server has really ended it; see lost-branch.ts. */
  #end(branch: XaBranch, ending: Ending, hasProof: boolean): Promise<boolean> {
    const statement = ending === 'committed' ? 'XA COMMIT' : 'XA ROLLBACK'
    // The server can lose a branch only while it detaches the branch.
    const isDetached = this.#detachedXids.delete(encodeXid(branch))
    return withSession(this.#phaseTwoConnections, async (session) => {
      const wasLost = hasProof ? undefined : await watchForLoss(session)
      try {
        await session.run(`${statement} ${encodeXid(branch)}`)
      } catch (error) {
        if (errnoOf(error) === Errno.rolledBack) return ending === 'rolled back'
        if (errnoOf(error) === Errno.unknownXid) return false
        throw error
      }
      if (isDetached) return true
      if (!(await wasLost?.()) && !(await this.#isRowLocked(session, branch))) return true
      // The error is retryable only if the branch has a proof row. Without that row, later attempts
      // could not see that the branch still exists.
      throw txError(
        hasProof ? 'SETTEE_TX_DATABASE_UNAVAILABLE' : 'SETTEE_TX_HEURISTIC',
        `the database acknowledged ${statement} of branch ${branch.branchId} of ${branch.xid} ` +
          `but did not carry it out; ${lostBranchAdvice}`,
      )
    })
  }

  /** A branch holds the lock of its proof row until it has really ended. */
  async #isRowLocked(session: MysqlSession, branch: XaBranch): Promise<boolean> {
    try {
      await session.run(`${selectRow(this.#table, branch)} LOCK IN SHARE MODE`)
      return false
    } catch (error) {
      if (isLocked(error)) return true
      if (errnoOf(error) === Errno.noSuchTable) return false
      throw error
    }
  }

  async claim(branch: XaBranch, ending: Ending): Promise<Ending | undefined> {
    try {
      await this.#queryRows(insertRow(this.#table, branch, ending, now))
      return ending
    } catch (error) {
      if (errnoOf(error) === Errno.duplicateEntry) return this.read(branch)
      if (isLocked(error)) return undefined
      throw error
    }
  }

  async read(branch: XaBranch): Promise<Ending | undefined> {
    return parseEnding(await this.#select('READ COMMITTED', selectRow(this.#table, branch)))
  }

  async isPrepared(branch: XaBranch): Promise<boolean> {
    return (await this.#findPrepared(branch)) !== undefined
  }

  /**
   * XA RECOVER gives neither the database nor the age, so both are read from the uncommitted proof
   * rows.
   */
  async listPrepared(): Promise<readonly PreparedBranch[]> {
    const branches = new Map((await this.#recover()).map((branch) => [rowIdOf(branch), branch]))
    if (branches.size === 0) return []
    const rows = await this.#select(
      'READ UNCOMMITTED',
      `SELECT id, TIMESTAMPDIFF(SECOND, created_at, ${now}) FROM ${this.#table}
        WHERE id IN ('${[...branches.keys()].join("', '")}')`,
    )
    return rows.map(([id, age]) => ({ ...branches.get(String(id))!, ageMs: Number(age) * 1000 }))
  }

  /**
   * Deletes by primary key, because a scanning DELETE would block on the rows of prepared branches.
   */
  async listExpired(days: number, limit: number, offset: number): Promise<readonly ProofRow[]> {
    const rows = await this.#select(
      'READ COMMITTED',
      `SELECT id, name FROM ${this.#table} WHERE created_at < ${now} - INTERVAL ${days} DAY ` +
        `AND ${isProofRowSql} ORDER BY created_at LIMIT ${limit} OFFSET ${offset}`,
    )
    return rows.map(([id, name]) => ({ id: String(id), name: String(name) }))
  }

  async forget(ids: readonly string[]): Promise<void> {
    const sql = `DELETE b FROM ${this.#table} b FORCE INDEX (PRIMARY) WHERE id IN (${ids.map(() => '?').join()})`
    await withSession(this.#phaseTwoConnections, (session) => session.run(sql, [...ids]))
  }

  async close(): Promise<void> {
    this.#phaseTwoConnections.close()
  }

  async #findPrepared(branch: XaBranch): Promise<XaBranch | undefined> {
    return (await this.#recover()).find((one) => rowIdOf(one) === rowIdOf(branch))
  }

  async #recover(): Promise<readonly XaBranch[]> {
    const rows = await this.#queryRows('XA RECOVER')
    const seataBranches = rows.flatMap(([format, gtridLength, , idBytes]) => {
      const bytes = Buffer.from(idBytes ?? '')
      const gtridEnd = Number(gtridLength)
      return decodeXid(Number(format), bytes.subarray(0, gtridEnd), bytes.subarray(gtridEnd)) ?? []
    })
    const aliases = rows.map((row) => String(row[3])).filter(isAlias)
    return aliases.length === 0
      ? seataBranches
      : [...seataBranches, ...(await this.#resolveAliases(aliases))]
  }

  /** Aliases of other databases have no row here and are skipped. */
  async #resolveAliases(aliases: readonly string[]): Promise<readonly XaBranch[]> {
    const byId = new Map(aliases.map((alias) => [aliasRowIdOf(alias), alias]))
    const sql = `SELECT id, name FROM ${this.#table} WHERE id IN ('${[...byId.keys()].join("', '")}')`
    return (await this.#select('READ UNCOMMITTED', sql)).flatMap(([id, name]) => {
      const branch = decodeGid(String(name).slice('xa '.length))
      return branch === undefined ? [] : [{ ...branch, alias: byId.get(String(id)) }]
    })
  }

  #select(isolation: string, sql: string): Promise<Rows> {
    return withSession(this.#phaseTwoConnections, async (session) => {
      await session.run(`${commentedSet} TRANSACTION ISOLATION LEVEL ${isolation}`)
      return (await session.run(sql)).rows
    })
  }

  #queryRows(sql: string): Promise<Rows> {
    return withSession(this.#phaseTwoConnections, async (session) => (await session.run(sql)).rows)
  }
}

/** Returns false for a read-only transaction, which needs no branch. Throws for any other error. */
function explainProofError(branch: XaBranch, error: unknown): false {
  if (errnoOf(error) === Errno.readOnly) return false
  throw errnoOf(error) === Errno.duplicateEntry ? alreadyRolledBackError(branch, error) : error
}

async function checkDetachSupport(session: MysqlSession): Promise<void> {
  const { version, isMariadb } = await session.state()
  const unavailable = (advice: string): Error =>
    txError(
      'SETTEE_TX_XA_UNAVAILABLE',
      `the server (${version}) keeps a prepared branch with its connection; ${advice}, or use AT mode`,
    )
  const minVersion = isMariadb ? '10.5.2' : '8.0.29'
  if (version.localeCompare(minVersion, 'en', { numeric: true }) < 0)
    throw unavailable(`upgrade to ${minVersion}`)
  // The setting is only checked, not set: it is on by default, and only an administrator can change
  // it, even for one session.
  const isOff =
    !isMariadb && (await session.run('SELECT 1 WHERE @@xa_detach_on_prepare')).rows.length === 0
  if (isOff) throw unavailable('SET PERSIST xa_detach_on_prepare = ON')
}
