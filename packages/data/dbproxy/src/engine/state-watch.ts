/**
 * Keeps a process's catalog and rules in step with other processes. It polls the state table in the
 * background and trusts each result for one lease, so a statement only compares two times.
 *
 * A process that changes a schema announces that, and waits one lease. From then on, the others
 * read the state before each write.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { isSetteeError, messageOf, type Clock } from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { hasCode } from '../move/state.ts'
import { forgetOwnTables, ownSchema } from '../shards/own-tables.ts'
import { stateLeaseMs, StateTable } from '../shards/state-table.ts'
import type { Shard } from './components.ts'
import type { DialectName } from './ports.ts'

const pollMs = 200
/** Each failed attempt costs a connection. */
const retryMs = 1000
/** A process that has run no statement for this long stops polling. */
const idleMs = 60_000
const registrationMs = 60_000
const announcementMs = 3000
/** After this time, statements go on without the first shard. No change can begin without it. */
const maxWaitMs = 2000

const deniedErrors = ['42501', 1142, 1044]
const missingErrors = ['42P01', 1146]
const readOnlyErrors = ['25006', 1290, 1792, 1836]

export class StateWatch {
  readonly table: StateTable
  /** The rows of the kinds `table` and `change`. */
  records: Map<string, string> = new Map()
  /** Whether the first shard does not answer. */
  isUnreachable = false
  readonly #id = randomUUID()
  readonly #grantTarget: string
  readonly #shards: readonly Shard[]
  readonly #clock: Clock
  readonly #onChange: () => void
  #token: string | undefined
  #isChangingElsewhere = false
  #isAddingKeysElsewhere = false
  /** For each change of this process that may add a unique key, whether it is still running. */
  readonly #keyChanges = new Set<() => boolean>()
  #keysAnnouncedUntil = -Infinity
  #trustedUntil = -Infinity
  #usedAt = -Infinity
  #registeredAt = -Infinity
  #announcedUntil = -Infinity
  #announcement: Promise<void> | undefined
  #currentRead: Promise<unknown> = Promise.resolve()
  #nextRead: Promise<void> | undefined
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  /** @param onChange discards everything that was derived from the catalog or the records. */
  constructor(dialect: DialectName, shards: readonly Shard[], clock: Clock, onChange: () => void) {
    this.table = new StateTable(dialect, shards[0]!)
    this.#grantTarget = dialect === 'postgres' ? `ALL TABLES IN SCHEMA ${ownSchema}` : '*'
    this.#shards = shards
    this.#clock = clock
    this.#onChange = onChange
  }

  /** Whether a statement may rely on what this process has cached. */
  isCurrent(isWrite: boolean): boolean {
    this.#usedAt = this.#clock.monotonic()
    const isChanging = this.#isChangingElsewhere || this.#keyChanges.size > 0
    return this.#usedAt < this.#trustedUntil && !(isWrite && isChanging)
  }

  /** Whether any process may be adding a unique key to a table that is in use. */
  get isAddingKeys(): boolean {
    return this.#isAddingKeysElsewhere || this.#keyChanges.size > 0
  }

  /** Like {@link announce}, for a change that may add a unique key. */
  async announceKeys(isRunning: () => boolean): Promise<() => Promise<void>> {
    if (this.#clock.monotonic() >= this.#keysAnnouncedUntil) this.#announcement = undefined
    this.#keyChanges.add(isRunning)
    const end = await this.announce(isRunning).catch((error: unknown) => {
      this.#keyChanges.delete(isRunning)
      throw error
    })
    return () => end().finally(() => this.#keyChanges.delete(isRunning))
  }

  /** @throws SETTEE_DBPROXY_BAD_OPTION if the login may not use the state table. */
  async refresh(isWrite: boolean): Promise<void> {
    if (this.isCurrent(isWrite)) return
    if (this.#token === undefined) return this.#readAgain()
    const timeout = Promise.withResolvers<void>()
    const timer = setTimeout(() => timeout.resolve(this.goOnWithoutState()), maxWaitMs)
    await Promise.race([this.#readAgain(), timeout.promise]).finally(() => clearTimeout(timer))
  }

  /** Tells all processes, including this one, that the records or a schema have changed. */
  async publish(): Promise<void> {
    await this.table.publish()
    await this.#readAgain()
  }

  /**
   * Resolves when all other processes know that a schema is about to change.
   * @param isRunning false if the session has ended without calling the returned function.
   * @returns the function to call after the change. It never rejects: if it fails, the others notice
   *   that the announcement expires.
   */
  async announce(isRunning: () => boolean): Promise<() => Promise<void>> {
    if (!(await this.#renewAnnouncement()) || this.#announcement === undefined) {
      this.#announcement = this.table
        .publish()
        .then(() => this.table.awaitProcesses(`process ${this.#id}`))
      this.#announcement.catch(() => (this.#announcement = undefined))
    }
    const timer = setInterval(() => {
      if (this.#isClosed || !isRunning()) clearInterval(timer)
      else this.#renewAnnouncement().catch(() => {})
    }, announcementMs / 3).unref()
    const end = (): Promise<void> =>
      this.publish()
        .catch(() => {})
        .finally(() => clearInterval(timer))
    await this.#announcement.catch((error: unknown) => {
      clearInterval(timer)
      throw error
    })
    return end
  }

  async close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#timer)
    if (this.#registeredAt === -Infinity || this.isUnreachable) return
    const deletions = ['process', 'changing'].map((kind) =>
      this.table.delete(`${kind} ${this.#id}`),
    )
    await Promise.race([Promise.allSettled(deletions), pause(pollMs, undefined, { ref: false })])
  }

  /** Returns whether the previous announcement was still in force. */
  async #renewAnnouncement(): Promise<boolean> {
    const startedAt = this.#clock.monotonic()
    const subject = this.#keyChanges.size > 0 ? 'keys' : ''
    await this.table.write(`changing ${this.#id}`, subject, announcementMs)
    this.#keysAnnouncedUntil = subject === '' ? -Infinity : startedAt + announcementMs
    const wasInForce = this.#clock.monotonic() < this.#announcedUntil
    this.#announcedUntil = startedAt + announcementMs
    return wasInForce
  }

  /** Resolves after a read that starts after this call. Concurrent callers share it. */
  #readAgain(): Promise<void> {
    if (this.#nextRead !== undefined) return this.#nextRead
    const read = this.#currentRead.then(() => {
      this.#nextRead = undefined
      return this.#read().catch((error: unknown) => this.#onFailure(error))
    })
    this.#currentRead = read.catch(() => {}).then(() => this.#schedule())
    return (this.#nextRead = read)
  }

  #schedule(): void {
    clearTimeout(this.#timer)
    if (this.#isClosed) return
    const delayMs = this.isUnreachable ? retryMs : pollMs
    // Uses an unreferenced timer, because a timer from `clock` would keep the process alive.
    if (this.#clock.monotonic() - this.#usedAt < idleMs)
      this.#timer = setTimeout(() => void this.#readAgain().catch(() => {}), delayMs).unref()
    else if (this.isUnreachable) this.#trustedUntil = -Infinity
  }

  async #read(): Promise<void> {
    await this.#register()
    const startedAt = this.#clock.monotonic()
    const rows = await this.table.read('version', 'changing ')
    rows.delete(`changing ${this.#id}`)
    const token = [...rows].join()
    const hasSkippedChecks = this.isUnreachable
    if (token !== this.#token || hasSkippedChecks) {
      this.records = await this.table.read('table ', 'change ')
      if (this.#token !== undefined)
        for (const { primary } of this.#shards) forgetOwnTables(primary)
      if (this.#token !== undefined || hasSkippedChecks) this.#onChange()
    }
    this.#token = token
    this.isUnreachable = false
    this.#isChangingElsewhere = rows.keys().some((name) => name !== 'version')
    this.#isAddingKeysElsewhere = rows.values().some((value) => value === 'keys')
    for (const isRunning of this.#keyChanges) if (!isRunning()) this.#keyChanges.delete(isRunning)
    this.#trustedUntil = startedAt + stateLeaseMs
  }

  /** A process that may only read needs no registration, because nobody waits for reads. */
  async #register(): Promise<void> {
    const now = this.#clock.monotonic()
    if (now - this.#registeredAt < registrationMs / 3) return
    const writing = this.table
      .write(`process ${this.#id}`, '', registrationMs)
      .catch((error: unknown) => {
        if (!hasCode(error, [...deniedErrors, ...readOnlyErrors])) throw error
      })
    await Promise.race([writing, pause(maxWaitMs / 2, undefined, { ref: false })])
    this.#registeredAt = now
  }

  #onFailure(error: unknown): void {
    if (hasCode(error, missingErrors)) forgetOwnTables(this.#shards[0]!.primary)
    const isRefused =
      hasCode(error, deniedErrors) ||
      (isSetteeError(error, 'SETTEE_DBPROXY_BAD_OPTION') && !hasCode(error.cause, readOnlyErrors))
    if (!isRefused) return this.goOnWithoutState()
    this.#trustedUntil = -Infinity
    if (isSetteeError(error)) throw error
    throw badOption(
      `${this.#shards[0]!.primary.name} refuses the table settee_shard_state (${messageOf(error)}); ` +
        `as an administrator, run on each shard: GRANT SELECT, INSERT, UPDATE, DELETE ON ${this.#grantTarget} TO the_user`,
    )
  }

  /** Trusts what the process knows, until a read succeeds. */
  goOnWithoutState(): void {
    this.isUnreachable = true
    this.#isChangingElsewhere = this.#isAddingKeysElsewhere = false
    this.#trustedUntil = Infinity
  }
}
