/**
 * The internal statements that one connection has prepared. They use PREPARE and EXECUTE of SQL,
 * not the binary protocol, so that they can share a round trip and their values remain exact text.
 */
import { hash } from 'node:crypto'
import { remember } from '@settee/kit/internal'
import { errnoOf } from './server-errors.ts'
import type { MysqlSession } from './session.ts'
import { writeLiteral } from './sql-literals.ts'

const maxPrepared = 32
const maxCandidates = 128
/** Preparing takes two round trips, which only a recurring statement recovers. */
const usesBeforePreparing = 8
/** A full connection replaces a statement that none of this many uses has concerned. */
const maxIdleUses = 1000
/** The uses after a refusal or a loss during which nothing is prepared. */
const pausedUses = 1000
/** Nothing is prepared once all clients together use this share of max_prepared_stmt_count. */
const serverShare = 0.1

/**
 * The error numbers for an unknown statement, and for one that the server could not prepare again,
 * because of concurrent DDL or because the session's former database is gone.
 */
const lossErrors: ReadonlySet<number | undefined> = new Set([1243, 1615, 1049])

export class PreparedStatements {
  readonly #session: MysqlSession
  readonly #runTrusted: (text: string) => Promise<unknown>
  readonly #prepared = new Map<string, { readonly name: string; lastUse: number }>()
  readonly #candidates = new Map<string, number>()
  #useCount = 0
  #pauseEnd = 0

  /** @param runTrusted sends a text whose semicolons need not turn multiple statements off. */
  constructor(session: MysqlSession, runTrusted: (text: string) => Promise<unknown>) {
    this.#runTrusted = runTrusted
    this.#session = session
  }

  nameOf(sql: string): string | undefined {
    return this.#prepared.get(sql)?.name
  }

  /** Whether the statement is prepared, or nothing is known to prevent that. */
  isAvailable(sql: string): boolean {
    return this.#prepared.has(sql) || this.#useCount >= this.#pauseEnd
  }

  /** Counts a use, and returns whether the statement should now be prepared. */
  noteUse(sql: string): boolean {
    const prepared = this.#prepared.get(sql)
    this.#useCount++
    if (prepared !== undefined) prepared.lastUse = this.#useCount
    if (prepared !== undefined || this.#useCount < this.#pauseEnd) return false
    const uses = (this.#candidates.get(sql) ?? 0) + 1
    remember(this.#candidates, maxCandidates, sql, uses % usesBeforePreparing)
    return uses === usesBeforePreparing
  }

  /** Does nothing if there is no room, or if the server refuses. */
  async prepare(sql: string): Promise<void> {
    try {
      if (!(await this.#makeRoom()) || !(await this.#serverHasRoom())) return this.#pause()
      const name = `settee_${hash('sha256', sql).slice(0, 24)}`
      await this.#runTrusted(
        `PREPARE ${name} FROM ${writeLiteral(sql, await this.#session.state())}`,
      )
      this.#prepared.set(sql, { name, lastUse: this.#useCount })
    } catch (error) {
      if (this.#session.isClosed) throw error
      this.#pause()
    }
  }

  /** Forgets a statement if `error` shows that it is lost, and returns whether it does. */
  dropIfLost(sql: string, error: unknown): boolean {
    if (!lossErrors.has(errnoOf(error)) || !this.#prepared.delete(sql)) return false
    this.#pause()
    return true
  }

  /** Call it when the server has discarded the session's state. */
  clear(): void {
    this.#prepared.clear()
    this.#candidates.clear()
  }

  #pause(): void {
    this.#pauseEnd = this.#useCount + pausedUses
  }

  async #makeRoom(): Promise<boolean> {
    if (this.#prepared.size < maxPrepared) return true
    for (const [sql, { name, lastUse }] of this.#prepared) {
      if (this.#useCount - lastUse < maxIdleUses) continue
      this.#prepared.delete(sql)
      await this.#session.run(`DEALLOCATE PREPARE ${name}`)
      return true
    }
    return false
  }

  async #serverHasRoom(): Promise<boolean> {
    const { rows } = await this.#session.run(
      "SHOW GLOBAL STATUS WHERE Variable_name = 'Prepared_stmt_count' " +
        `AND Value + 1 <= @@max_prepared_stmt_count * ${serverShare}`,
    )
    return rows.length > 0
  }
}
