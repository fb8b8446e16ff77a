/**
 * Runs AT mode's internal statements on a session of the application, for either driver. Caches the
 * session's state, and temporarily overrides the settings that would affect a statement.
 *
 * ```
 * no such setting         SELECT …
 * MariaDB                 SET STATEMENT sql_select_limit = … FOR SELECT …
 * MySQL, several in one   SET SESSION sql_select_limit = …;  SELECT …;  SET SESSION … back
 * ```
 */
import { refuse } from '../refuse.ts'
import { inDriver } from '../watch-statement.ts'
import { createBatchWatchdog } from './batch-watchdog.ts'
import {
  changesDatabaseOrMode,
  dependsOnSettings,
  keepsState,
  keepsTransaction,
  readState,
  settingsToOverride,
  stateQuery,
  withStatus,
} from './session-state.ts'
import type {
  ApplicationSession,
  BoundValue,
  ChangedSetting,
  MysqlAddress,
  MysqlSession,
  RawResult,
  SessionState,
} from './session.ts'
import { defaultQuoting, writeLiteral, writeValues } from './sql-literals.ts'
import { StatementBatcher, type MultiStatements } from './statement-batcher.ts'

/** How the other end of the connection has introduced itself. */
export interface Handshake {
  readonly connectionId: number | undefined
  readonly serverVersion: string | undefined
}

const idleSql = `SELECT 1 FROM information_schema.PROCESSLIST
WHERE ID = ? AND @@hostname = ? AND COMMAND = 'Sleep' AND TIME >= 2`

/** A period during which the session's database and sql_mode are known to be unchanged. */
interface ParsingEpoch {
  /** Undefined if the state was not read during this period. */
  state?: SessionState
}

export abstract class InternalSession implements ApplicationSession {
  transactionEpoch = 0
  batcher: StatementBatcher | undefined
  protected readonly multiStatements: MultiStatements | undefined
  #hasOwnLast = false
  /** The results so far of the running batch. */
  #batchResults: readonly unknown[] | undefined
  #watchBatch: (() => void) | undefined
  #mayHaveSetIsolation = false
  #state: SessionState | undefined
  #epoch: ParsingEpoch = {}
  readonly #preparedIn = new WeakMap<object, ParsingEpoch>()

  abstract readonly address: MysqlAddress
  abstract readonly serverStatus: number
  abstract readonly isClosed: boolean
  abstract destroy(): void
  /** Runs a text, bypassing the interception and the application's driver options. */
  protected abstract runText(text: string): Promise<RawResult>

  async run(sql: string, values: readonly BoundValue[] = []): Promise<RawResult> {
    const cachedState = this.#getCachedState()
    let text = sql
    if (values.length > 0) {
      const mode =
        cachedState ?? (dependsOnQuoting(sql, values) ? await this.state() : defaultQuoting)
      text = writeValues(sql, values, mode, (value) => writeLiteral(value as BoundValue, mode))
    }
    try {
      const isUnchanged = cachedState?.changedForShow.length === 0
      return await (isUnchanged ? this.#runInternal(text) : this.#runWithOverrides(text))
    } catch (error) {
      this.forgetState()
      throw error
    } finally {
      if (/^\s*set\b/i.test(sql)) this.#state = undefined
    }
  }

  async state(): Promise<SessionState> {
    const cachedState = this.#getCachedState()
    if (cachedState !== undefined) return cachedState
    this.#state = readState(await this.#runInternal(stateQuery))
    this.#epoch.state = this.#state
    return withStatus(this.#state, this.serverStatus)
  }

  protected get handshake(): Handshake | undefined {
    return undefined
  }

  async enableBatcher(allowsProxy: boolean, runElsewhere: MysqlSession['run']): Promise<void> {
    const { handshake } = this
    if (handshake === undefined) return
    const hostname = await this.#identifyServer(handshake)
    if (hostname === undefined && !allowsProxy) return
    // Joined statements need the watchdog, which cannot find its session behind a proxy.
    this.batcher = new StatementBatcher(
      this,
      hostname === undefined ? undefined : this.multiStatements,
    )
    if (hostname === undefined) return
    this.#watchBatch = createBatchWatchdog({
      readProgress: () => (this.#batchResults ? this.multiStatements!.receivedBytes : undefined),
      isIdleOnServer: async () =>
        this.#batchResults!.length > 0 &&
        !this.multiStatements!.isPaused &&
        (await runElsewhere(idleSql, [handshake.connectionId, hostname])).rows.length > 0,
      destroy: () => this.destroy(),
    })
  }

  /** Returns the server's host name, or undefined if a proxy has sent the handshake. */
  async #identifyServer({ connectionId, serverVersion }: Handshake): Promise<string | undefined> {
    // MariaDB's handshake may have a prefix.
    if (!serverVersion?.endsWith((await this.state()).version)) return undefined
    try {
      // A proxy may answer CONNECTION_ID() itself.
      const [id, hostname] = (await this.run('SELECT @@pseudo_thread_id, @@hostname')).rows[0]!
      return Number(id) === connectionId ? String(hostname) : undefined
    } catch (error) {
      if (this.isClosed) throw error
      return undefined
    }
  }

  protected async runBatch(
    results: readonly unknown[],
    send: () => Promise<unknown>,
  ): Promise<void> {
    this.#hasOwnLast = true
    this.#batchResults = results
    this.#watchBatch?.()
    try {
      await inDriver(send)
    } catch (error) {
      this.forgetState()
      throw error
    } finally {
      this.#batchResults = undefined
    }
  }

  /** Records that the server discards the session's state, as after a change of the user. */
  noteReset(): void {
    this.forgetState()
    this.batcher?.prepared.clear()
  }

  #getCachedState(): SessionState | undefined {
    if (this.#state === undefined || this.serverStatus === -1) return undefined
    return withStatus(this.#state, this.serverStatus)
  }

  get hasOwnLast(): boolean {
    return this.#hasOwnLast
  }

  /** Only the session of a driver sees all statements of its connection. */
  get hasDefaultIsolation(): boolean {
    return this.handshake !== undefined && !this.#mayHaveSetIsolation
  }

  /** Whether the state is cached. {@link state} may still query the server for the status bits. */
  get isKnown(): boolean {
    return this.#state !== undefined
  }

  /** Records that a command of the application runs. */
  protected noteApplicationCommand(sql = ''): void {
    this.#mayHaveSetIsolation ||= /isolation|^\s*call\b/i.test(sql)
    this.#hasOwnLast = false
  }

  /** Records a statement of the application that has run or is about to run. */
  noteStatement(sql: string): void {
    this.noteApplicationCommand(sql)
    if (!keepsTransaction(sql)) this.transactionEpoch++
    // An INSERT consumes `insert_id`, so the cached state must be discarded. Restoring the cached
    // value later would give two rows the same key.
    const hasInsertId = this.#state?.changedSettings.some(({ name }) => name === 'insert_id')
    if (keepsState(sql) && hasInsertId !== true) return
    this.#state = undefined
    if (changesDatabaseOrMode(sql)) this.#epoch = {}
  }

  protected isPreparedByApplication(statement: object): boolean {
    return this.#preparedIn.has(statement)
  }

  notePrepared(statement: object): void {
    if (!this.#preparedIn.has(statement)) this.#preparedIn.set(statement, this.#epoch)
  }

  /**
   * The server runs a prepared statement with the database and sql_mode that it was prepared with.
   * @throws SETTEE_TX_UNSUPPORTED_SQL if the session's database or sql_mode may have changed since.
   */
  async checkPrepared(statement: object): Promise<void> {
    const epoch = this.#preparedIn.get(statement)
    if (epoch === undefined || epoch === this.#epoch) return
    const currentState = await this.state()
    const { state } = epoch
    if (state?.database === currentState.database && state?.sqlMode === currentState.sqlMode) return
    throw refuse(
      'a prepared statement',
      'the database or the sql_mode of the session may have changed since it was prepared',
      'prepare it again; `unprepare` of mysql2 drops a statement that `execute` has cached',
    )
  }

  /** Discards the cached state, including the status bits. */
  forgetState(): void {
    this.transactionEpoch++
    this.#state = undefined
  }

  #runInternal(text: string): Promise<RawResult> {
    this.#hasOwnLast = true
    return inDriver(() => this.runText(text))
  }

  async #runWithOverrides(text: string): Promise<RawResult> {
    if (!dependsOnSettings(text)) return this.#runInternal(text)
    const state = await this.state()
    const overrides = settingsToOverride(text, state)
    if (overrides.length === 0) return this.#runInternal(text)
    const list = overrides.map(({ name, value }) => `${name} = ${value}`)
    if (state.isMariadb && !text.includes(';')) {
      return this.#runInternal(`SET STATEMENT ${list.join(', ')} FOR ${text}`)
    }
    await this.#runInternal(`SET SESSION ${list.join(', SESSION ')}`)
    try {
      return await this.#runInternal(text)
    } finally {
      await this.#restoreSettings(overrides)
    }
  }

  async #restoreSettings(overrides: readonly ChangedSetting[]): Promise<void> {
    const list = overrides.map(({ name, now }) => {
      const value = /^(?:\d+|NULL)$/.test(now) ? now : `'${now}'`
      return `SESSION ${name} = ${value}`
    })
    try {
      await this.#runInternal(`SET ${list.join(', ')}`)
    } catch {
      // Close the connection, because the application must not continue with the overridden
      // settings.
      this.destroy()
    }
  }
}

/** Whether the statement depends on how the session parses strings. */
function dependsOnQuoting(sql: string, values: readonly BoundValue[]): boolean {
  return sql.includes('\\') || values.some((value) => typeof value === 'string')
}
