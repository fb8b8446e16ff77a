/** Decides which internal statements are prepared on one connection, and for how long. */
import { hash, randomUUID } from 'node:crypto'
import { preparePolicyOf, systemClock, type Clock, type PreparePolicy } from '@settee/kit/internal'
import { sqlState } from '../pg-driver.ts'

export interface PreparedStatement<Parsed> {
  /** A hash of the text, so that a name never means another statement on a pooler's connection. */
  readonly name: string
  readonly text: string
  /** What the adapter knows once the server has parsed the statement. */
  parsed?: Parsed
}

interface Entry<Parsed> extends PreparedStatement<Parsed> {
  readonly plainText: string
  readonly expiresMs: number
  useCount: number
  lastUsedMs: number
}

const maxStatements = 64
const maxCandidates = 256
const maxTextLength = 32_768

/** A generic plan that scans a small table must not stay in use while the table grows. */
const maxAgeMs = 30_000
const maxUseCount = 1000

export class StatementCache<Parsed = unknown> {
  readonly policy: PreparePolicy
  readonly #clock: Clock
  readonly #entries = new Map<string, Entry<Parsed>>()
  /** The statements that have run once. Those with inlined values rarely run again. */
  readonly #candidates = new Set<string>()
  readonly #evicted: Entry<Parsed>[] = []
  #comment = ''

  constructor(connection: object, clock: Clock = systemClock) {
    this.policy = preparePolicyOf(connection)
    this.#clock = clock
  }

  get isEnabled(): boolean {
    return this.policy.isEnabled
  }

  /** Whether the next `use` of the text gives a prepared statement. If not, this counts as a use. */
  willPrepare(text: string): boolean {
    if (!this.isEnabled || text.length > maxTextLength) return false
    for (const { plainText } of this.#entries.values()) if (plainText === text) return true
    return this.#recurs(text) && this.#evicted.length <= maxStatements
  }

  /**
   * Counts a use of the text. Returns undefined if it should run unprepared.
   * @param key also names the types of the parameters, if the driver sends them.
   */
  use(text: string, key: string = text): PreparedStatement<Parsed> | undefined {
    if (!this.isEnabled || text.length > maxTextLength) return undefined
    const nowMs = this.#clock.monotonic()
    const entry = this.#entries.get(key)
    if (entry !== undefined) {
      entry.lastUsedMs = nowMs
      const isFresh = ++entry.useCount <= maxUseCount && nowMs < entry.expiresMs
      // A pooler keeps its plan even if the client prepares the statement again.
      if (isFresh || !this.policy.isDirect) return entry
      this.#evict(key)
    } else if (!this.#recurs(text)) return undefined
    this.#candidates.delete(text)
    return this.#evicted.length > maxStatements ? undefined : this.#add(key, text, nowMs)
  }

  /** The statements that the adapter must now close on the server. */
  takeEvicted(): readonly PreparedStatement<Parsed>[] {
    return this.#evicted.splice(0)
  }

  /** Evicts all statements, after a sign that one of them is missing or out of date. */
  invalidate(): void {
    for (const key of this.#entries.keys()) this.#evict(key)
    this.#candidates.clear()
    // PgBouncer shares statements by their text, so only a new text is parsed again.
    if (!this.policy.isDirect) this.#comment = `\n/* ${randomUUID()} */`
  }

  /** Forgets all statements, because the server has dropped them. */
  clear(): void {
    this.#entries.clear()
    this.#candidates.clear()
    this.#evicted.length = 0
  }

  #recurs(text: string): boolean {
    if (this.#candidates.has(text)) return true
    if (this.#candidates.size >= maxCandidates) this.#candidates.clear()
    this.#candidates.add(text)
    return false
  }

  #add(key: string, plainText: string, nowMs: number): Entry<Parsed> {
    if (this.#entries.size >= maxStatements) {
      const [oldestKey] = [...this.#entries].reduce((a, b) =>
        b[1].lastUsedMs < a[1].lastUsedMs ? b : a,
      )
      this.#evict(oldestKey)
    }
    const text = plainText + this.#comment
    const name = `settee_${hash('sha256', text).slice(0, 32)}`
    const expiresMs = nowMs + maxAgeMs
    const entry = { name, text, plainText, expiresMs, useCount: 1, lastUsedMs: nowMs }
    this.#entries.set(key, entry)
    return entry
  }

  #evict(key: string): void {
    this.#evicted.push(this.#entries.get(key)!)
    this.#entries.delete(key)
  }
}

/**
 * Whether a statement might succeed if it were parsed again: its result type has changed (0A), a
 * value or expression does not fit the parameter types (22, 42), it is missing (26), or one of its
 * types is (XX). Timeouts, deadlocks and violated constraints are final.
 */
export function mayBeStale(error: unknown): boolean {
  return /^(?:0A|22|26|42|XX)/.test(sqlState(error) ?? '')
}

const savepoint = 'SAVEPOINT "settee:prepared"'

/** The savepoint that keeps a stale statement from aborting the application's transaction. */
export const guardSql: Readonly<Record<'begin' | 'release' | 'cancel', string>> = {
  begin: savepoint,
  release: `RELEASE ${savepoint}`,
  cancel: `ROLLBACK TO ${savepoint}; RELEASE ${savepoint}`,
}
