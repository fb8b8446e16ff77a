/**
 * Runs internal statements on a `mysql2` connection, and tracks the state of its session. Internal
 * statements bypass the interception and the application's driver options.
 */
import type { QuotingMode } from '@settee/sql/internal/text'
import { branchError } from '../errors.ts'
import {
  resetsSession,
  sqlOf,
  type ExecuteCommand,
  type Mysql2Command,
  type Mysql2Connection,
  type PreparedStatement,
  type QueryCommand,
  type QueryFactory,
  type ResultHeader,
} from './mysql2-driver.ts'
import { Mysql2MultiStatements } from './mysql2-multi-statements.ts'
import { internalQueryClassOf } from './mysql2-own-query.ts'
import { InternalSession, type Handshake } from './own-statements.ts'
import { controlsTransaction } from './session-state.ts'
import { writeLiteral } from './sql-literals.ts'
import { ServerStatus, type BoundValue, type MysqlAddress, type RawResult } from './session.ts'
import type { JoinedResult } from './statement-batcher.ts'

const defaultPort = 3306
/** Replacement texts often contain keys, and the driver would keep 16,000 of them prepared. */
const maxReplacements = 32

export class Mysql2Session extends InternalSession {
  readonly connection: Mysql2Connection
  protected override readonly multiStatements: Mysql2MultiStatements
  readonly #sendDirect: (command: Mysql2Command) => void
  readonly #prepareDirect: Mysql2Connection['prepare']
  readonly #unprepareDirect: ((options: object) => unknown) | undefined
  /** The options of the prepared replacement texts, the most recently used last. */
  readonly #replacements = new Map<PreparedStatement, object>()
  #serverStatus = -1
  /** The last command that was sent without AT mode. */
  #lastUnhandledCommand: Mysql2Command | undefined
  #loss: { readonly error: Error } | undefined
  /**
   * The reject functions of the pending operations. They are called when the connection is lost.
   */
  readonly #waiters = new Set<(error: Error) => void>()
  #onResumed: (() => void) | undefined

  constructor(
    connection: Mysql2Connection,
    direct: {
      readonly send: (command: Mysql2Command) => void
      readonly prepare: Mysql2Connection['prepare']
      readonly unprepare?: (options: object) => unknown
    },
  ) {
    super()
    this.connection = connection
    this.#sendDirect = direct.send
    this.#prepareDirect = direct.prepare
    this.#unprepareDirect = direct.unprepare
    this.multiStatements = new Mysql2MultiStatements({
      connection,
      send: (command) => this.#sendUnguarded(command),
      watch: (work) => this.watch(work),
      run: (text, results) => this.runBatch(results, () => this.runText(text, results)),
    })
  }

  get address(): MysqlAddress {
    return addressOf(this.connection)
  }

  protected override get handshake(): Handshake | undefined {
    return this.connection._handshakePacket
  }

  get serverStatus(): number {
    return this.#serverStatus
  }

  get isClosed(): boolean {
    return this.#loss !== undefined || this.connection.stream.destroyed
  }

  /**
   * Whether the application has paused the connection. False for a lost connection, which is never
   * resumed.
   */
  get isPaused(): boolean {
    return this.connection._paused === true && this.#loss === undefined
  }

  /** Calls `callback` in a separate tick when the connection is resumed or lost. */
  whenResumed(callback: () => void): void {
    this.#onResumed = callback
  }

  noteResumed(): void {
    if (this.#onResumed !== undefined) process.nextTick(this.#onResumed)
    this.#onResumed = undefined
  }

  destroy(): void {
    this.connection.destroy()
  }

  /**
   * Sends a command, bypassing the interception.
   * @throws when the connection is lost.
   */
  send(command: Mysql2Command): void {
    this.multiStatements.guard(command)
    this.#sendUnguarded(command)
  }

  #sendUnguarded(command: Mysql2Command): void {
    if (this.#loss !== undefined) throw this.#loss.error
    this.#sendDirect(command)
  }

  /** Prepares a replacement text for a command of the application, with the command's options. */
  prepare(command: ExecuteCommand, sql: string): Promise<PreparedStatement> {
    const { nestTables, rowsAsArray } = command._executeOptions as Record<string, unknown>
    return this.watch(
      new Promise((resolve, reject) => {
        if (this.#loss !== undefined) throw this.#loss.error
        const options = { sql, nestTables, rowsAsArray }
        this.#prepareDirect(options, (error, statement) => {
          if (statement === undefined) return reject(error as Error)
          this.#noteReplacement(statement, options)
          resolve(statement)
        })
      }),
    )
  }

  #noteReplacement(statement: PreparedStatement, options: object): void {
    this.#replacements.delete(statement)
    this.#replacements.set(statement, options)
    if (this.#replacements.size <= maxReplacements) return
    const [oldest, oldestOptions] = this.#replacements.entries().next().value!
    this.#replacements.delete(oldest)
    if (!this.isPreparedByApplication(oldest)) this.#unprepareDirect?.(oldestOptions)
  }

  /** Settles like `promise`, but rejects if the connection is lost first. */
  watch<Result>(promise: Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#waiters.add(reject)
      promise.then(
        (result) => {
          this.#waiters.delete(reject)
          resolve(result)
        },
        (error: Error) => {
          this.#waiters.delete(reject)
          reject(error)
        },
      )
    })
  }

  /** Records that the connection has ended. The first error is kept. */
  lose(error: Error): void {
    this.#loss ??= { error }
    for (const reject of this.#waiters) reject(this.#loss.error)
    this.noteResumed()
  }

  get lossError(): Error | undefined {
    return this.#loss?.error
  }

  noteStatus(serverStatus: number): void {
    this.#serverStatus = serverStatus
  }

  /**
   * Records a command that bypasses AT mode. AT mode does not see the result of such a command, so
   * its cached state may become stale.
   */
  noteUnhandled(command: Mysql2Command): void {
    this.#lastUnhandledCommand = command
    const sql = sqlOf(command)
    this.noteApplicationCommand(sql)
    if (!this.isClosed) this.multiStatements.guard(command)
    if (resetsSession(command)) {
      this.noteReset()
      this.#replacements.clear()
    }
    if (!this.isKnown) {
      this.transactionEpoch++
      return
    }
    if (sql === undefined) return
    this.noteStatement(sql)
    const isAutocommit = (this.#serverStatus & ServerStatus.AUTOCOMMIT) !== 0
    const isTransactionControl = controlsTransaction(sql)
    if (isAutocommit && !isTransactionControl) return
    this.#serverStatus = -1
    if (!isTransactionControl) return
    command.once('result', ({ serverStatus }: ResultHeader) => {
      if (this.#lastUnhandledCommand === command) this.#serverStatus = serverStatus
    })
  }

  override forgetState(): void {
    super.forgetState()
    this.#serverStatus = -1
  }

  /** Formats a value for the text of an application's statement. */
  write(value: unknown, mode: QuotingMode): string {
    return writeLiteral(value as BoundValue, mode)
  }

  /**
   * The driver always escapes with backslashes. Under NO_BACKSLASH_ESCAPES such a value could break
   * out of its quotes, so the statement is refused.
   * @throws SETTEE_TX_UNSUPPORTED_SQL.
   */
  async checkFormatted(command: QueryCommand): Promise<void> {
    if (command.values === undefined) return
    const { sql } = command._queryOptions
    if (command.sql.split('\\').length === sql.split('\\').length) return
    if (!(await this.state()).hasNoBackslashEscapes) return
    throw branchError(
      'SETTEE_TX_UNSUPPORTED_SQL',
      'a list or object as a value was refused: the driver escapes it with backslashes, which a ' +
        'session with NO_BACKSLASH_ESCAPES takes literally; use execute, or pass single values',
    )
  }

  /** @param results is given for a batch. */
  protected override runText(sql: string, results?: JoinedResult[]): Promise<RawResult> {
    const InternalQuery = internalQueryClassOf(
      this.connection.constructor as unknown as QueryFactory,
    )
    return this.watch(
      new Promise((resolve, reject) => {
        const query = new InternalQuery(sql, this, resolve, reject, results)
        if (results === undefined) this.send(query)
        else this.#sendUnguarded(query)
      }),
    )
  }
}

export function addressOf({ config }: Pick<Mysql2Connection, 'config'>): MysqlAddress {
  return {
    host: config.host ?? '127.0.0.1',
    port: Number(config.port ?? defaultPort),
    database: config.database === '' ? undefined : config.database,
  }
}
