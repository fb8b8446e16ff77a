/**
 * The REPEATABLE READ transactions that hold the snapshots of one statement on connections that are
 * outside a transaction.
 *
 * A table that ALTER TABLE or TRUNCATE rewrites after the snapshot looks empty in PostgreSQL, so the
 * tables are locked first. MySQL reports that case, and the statement runs again.
 */
import type { TableName } from '../core/ranges.ts'
import { hasCode } from '../move/state.ts'
import { runQuery, settleAll, type HeldLink } from './links.ts'
import type { SessionContext } from './session-context.ts'

const postgresBegin = 'BEGIN ISOLATION LEVEL REPEATABLE READ'
const mysqlBegin = [
  'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ',
  'START TRANSACTION WITH CONSISTENT SNAPSHOT',
]
const endTexts = { postgres: 'COMMIT', mysql: 'COMMIT AND NO CHAIN NO RELEASE' }
const lockNotAvailable = '55P03'
/** LOCK TABLE needs a right on the whole table, and accepts no materialized view or foreign table. */
const unlockableCodes = ['42501', '42809', '42P01', '3F000']

/** MySQL: whether a statement has failed because its table is newer than its snapshot. */
export function isTableTooNew(error: unknown): boolean {
  return hasCode(error, [1412])
}

export class SnapshotTransactions {
  readonly #session: SessionContext
  readonly #heldLinks: readonly HeldLink[]
  readonly #tables: readonly TableName[]
  /** Whether the last attempt has met a lock of a schema change. */
  #isBlocked = false

  /** @param heldLinks in the order of their shards. */
  constructor(
    session: SessionContext,
    heldLinks: readonly HeldLink[],
    tables: readonly TableName[],
  ) {
    this.#session = session
    this.#heldLinks = heldLinks
    this.#tables = tables
  }

  /**
   * Call it before the pause. It waits for a schema change shard by shard, in the order in which that
   * takes its own locks, so the two cannot deadlock.
   */
  async prepare(): Promise<void> {
    if (this.#isBlocked) for (const heldLink of this.#heldLinks) await this.#lock(heldLink, '', '')
  }

  /** Call it during the pause. */
  async take(): Promise<void> {
    const takeOn = async (heldLink: HeldLink): Promise<void> => {
      if (this.#session.engine.dialect.name === 'mysql') return this.#begin(heldLink, mysqlBegin)
      if (this.#isBlocked) await runQuery(heldLink, 'SELECT 1')
      else await this.#lock(heldLink, ' NOWAIT', '; SELECT 1')
    }
    await settleAll(this.#heldLinks.map(takeOn))
  }

  mustRepeatAfter(error: unknown): boolean {
    if (this.#isBlocked || !hasCode(error, [lockNotAvailable])) return isTableTooNew(error)
    return (this.#isBlocked = true)
  }

  /** Never rejects. */
  async end(): Promise<void> {
    await Promise.all(this.#heldLinks.map((heldLink) => this.#endOn(heldLink)))
  }

  async #lock(heldLink: HeldLink, mode: string, rest: string): Promise<void> {
    const { rules, dialect } = this.#session.engine
    const paths = this.#tables.flatMap(({ name, spelled = name, schema }) => {
      const placements = [rules.to.get(name), rules.from?.get(name)]
      if (!placements.some((table) => table?.shards.includes(heldLink.shard))) return []
      return `ONLY ${[...(schema === undefined ? [] : [schema]), spelled].map(dialect.quote).join('.')}`
    })
    const lock = paths.length === 0 ? '' : `; LOCK ${paths.join()} IN ACCESS SHARE MODE${mode}`
    await this.#begin(heldLink, [postgresBegin + lock + rest]).catch((error: unknown) => {
      if (!hasCode(error, unlockableCodes)) throw error
      return this.#begin(heldLink, ['ROLLBACK', postgresBegin + rest])
    })
  }

  async #begin(heldLink: HeldLink, texts: readonly string[]): Promise<void> {
    const end = async (): Promise<void> => {
      await runQuery(heldLink, endTexts[this.#session.engine.dialect.name])
    }
    heldLink.localTransaction = { commit: end, prepare: end, rollback: end }
    if (heldLink.pipeline !== undefined) await heldLink.pipeline.runAll(texts)
    else for (const text of texts) await runQuery(heldLink, text)
  }

  async #endOn(heldLink: HeldLink): Promise<void> {
    try {
      await heldLink.localTransaction?.commit()
    } catch {
      // After an error of the statement, PostgreSQL answers COMMIT with a rollback.
      await heldLink.localTransaction?.rollback().catch(() => this.#session.links.drop(heldLink))
    }
    heldLink.localTransaction = undefined
  }
}
