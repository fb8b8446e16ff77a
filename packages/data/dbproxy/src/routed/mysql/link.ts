/** A link: a connection from a shard's pool, while a routed session holds it. */
import type { Mysql2Command, Mysql2Connection, ResultHeader } from '@settee/drivers/internal/mysql'
import { ResultBuffer, type Pausable } from '../result-buffer.ts'
import { ignore } from '../pending-work.ts'
import type { Link, LinkReader, LinkRow, Router, RowShape, Statement } from '../ports.ts'
import { createLinkCommands, type Head } from './link-query.ts'

/** The options of a call: `typeCast`, `rowsAsArray`, `nestTables`, `timeout` … */
export type Form = object

export type Connection = Mysql2Connection &
  Pausable & {
    config: Record<string, unknown>
    readonly threadId: number
    readonly stream: { destroy(): void }
    unprepare(options: unknown): unknown
  }

/** The connection options that the driver uses to parse rows and format values. */
const rowSettings = [
  'bigNumberStrings',
  'dateStrings',
  'decimalNumbers',
  'disableEval',
  'jsonStrings',
  'nestTables',
  'rowsAsArray',
  'supportBigNumbers',
  'timezone',
  'typeCast',
]

/** The engine's internal statements hide all columns, so no row parser needs to be compiled. */
const internalForm = { disableEval: true, rowsAsArray: true, nestTables: false }

export class MysqlLink implements Link<Form, unknown, Head> {
  isClosed = false
  readonly connection: Connection & { release(): void }
  /**
   * The pool to which the connection returns; undefined for a spare connection outside of the pool.
   */
  readonly pool: object | undefined
  readonly #config: Connection['config']
  readonly #router: Router
  #isReleased = false
  /**
   * The active command. It is tracked here because the driver reports a lost connection to only
   * some kinds of commands.
   */
  #command: Mysql2Command | undefined
  #onDone: () => void = ignore
  /** A single listener for all commands. It receives the command as `this`. */
  readonly #onEnd: (this: Mysql2Command) => void

  /**
   * @param settings the options of the application's connection. They apply to this shard
   *   connection from now on.
   */
  constructor(
    connection: MysqlLink['connection'],
    pool: object | undefined,
    settings: Readonly<Record<string, unknown>>,
    router: Router,
  ) {
    this.#router = router
    const finish = (command: Mysql2Command): void => {
      if (command !== this.#command) return
      this.#command = undefined
      this.#onDone()
    }
    this.#onEnd = function () {
      finish(this)
    }
    this.pool = pool
    this.connection = connection
    const config = (this.#config = connection.config)
    const rowOptions = Object.fromEntries(rowSettings.map((name) => [name, settings[name]]))
    connection.config = copyWith(config, rowOptions)
    connection
      .prependListener('error', this.#onConnectionLost)
      .prependListener('end', this.#onConnectionLost)
  }

  get isBusy(): boolean {
    return this.#command !== undefined
  }

  get backendId(): number {
    return this.connection.threadId
  }

  /**
   * Sends a command of the application. The command always emits `end`, even on failure.
   * @param prepareCommand the PREPARE of an EXECUTE.
   */
  pass(
    command: Mysql2Command,
    prepareCommand: Mysql2Command | undefined,
    onDone: () => void,
  ): void {
    this.#command = command
    this.#onDone = onDone
    // Runs before the pool's listener, which may reset the connection immediately.
    command.prependListener('end', this.#onEnd)
    if (this.isClosed)
      return void setImmediate(this.#failLostCommand, command, connectionLostError())
    if (prepareCommand !== undefined) this.connection.addCommand(prepareCommand)
    this.connection.addCommand(command)
  }

  open(
    { text, values }: Statement,
    shape: RowShape<Form> | undefined,
  ): Promise<LinkReader<unknown, Head>> {
    const { connection } = this
    const results = new ResultBuffer<unknown, Head>(connection)
    const options = { ...(shape?.form ?? internalForm), sql: text, values }
    const { query, prepare } = createLinkCommands(connection, options, shape?.hiddenCount)
    if (shape?.isPartial === true) results.assemble = query.keepRowsUnparsed()
    let rowCount: number | undefined
    let isHeader = false
    let failure: { error: unknown } | undefined
    query.on('fields', (fields: Head | undefined) => {
      isHeader = fields === undefined
      if (rowCount !== undefined) {
        failure ??= {
          error: this.#router.refuse('a statement with several results', 'send it by itself'),
        }
      } else if (fields !== undefined) {
        rowCount = 0
        results.scales = fields.map(({ decimals }) => decimals)
        results.describe(fields, query.hiddenColumns)
      }
    })
    query.on('result', (result: unknown) => {
      if (failure !== undefined) return
      if (isHeader) return void (results.summary = summaryOf(result as ResultHeader))
      rowCount!++
      results.push(result as LinkRow<unknown>)
    })
    query.on('error', (error: { code?: unknown; fatal?: unknown }) => {
      failure ??= { error }
      // After a driver timeout the statement keeps running on the server, so the connection must
      // not be reused.
      if (error.fatal === true || error.code === 'PROTOCOL_SEQUENCE_TIMEOUT') this.close(false)
    })
    this.pass(query, prepare, () => {
      // Close the prepared statement: rewritten texts seldom repeat, and the server limits the
      // number of prepared statements.
      if (prepare !== undefined && !this.isClosed) connection.unprepare(options)
      const { warningCount, parseFailure } = query
      if (rowCount !== undefined) results.summary = { command: '', count: rowCount, warningCount }
      results.end(failure ?? parseFailure)
    })
    return results.opened()
  }

  close(isClean: boolean): void {
    this.#close(isClean && this.pool !== undefined, undefined)
  }

  readonly #failLostCommand = (command: Mysql2Command, error: Error): void => {
    if (command !== this.#command) return
    if (command.onResult !== undefined) command.onResult(error)
    else if (command.listenerCount('error') > 0) command.emit('error', error)
    command.emit('end')
  }

  readonly #onConnectionLost = (error?: Error): void => this.#close(false, error)

  #close(isClean: boolean, error: Error | undefined): void {
    if (this.#isReleased) return
    this.#isReleased = this.isClosed = true
    const { connection } = this
    connection
      .removeListener('error', this.#onConnectionLost)
      .removeListener('end', this.#onConnectionLost)
    connection.config = this.#config
    if (isClean && this.#command === undefined) return connection.release()
    connection.on('error', ignore).destroy()
    // Destroy the socket too: the driver only half-closes it, which a busy server does not notice.
    connection.stream.destroy()
    if (this.#command !== undefined)
      setImmediate(this.#failLostCommand, this.#command, error ?? connectionLostError())
  }
}

/** Copies a driver configuration, keeping its class and its non-enumerable password. */
export function copyWith<Config extends object>(config: Config, changes: object): Config {
  const prototype = Object.getPrototypeOf(config) as object
  const copy = Object.create(prototype, Object.getOwnPropertyDescriptors(config)) as Config
  return Object.assign(copy, changes)
}

/** The driver's own error for a lost connection, which ORMs recognise. */
export function connectionLostError(): Error {
  return Object.assign(new Error('Connection lost: The server closed the connection.'), {
    code: 'PROTOCOL_CONNECTION_LOST',
    fatal: true,
  })
}

function summaryOf(header: ResultHeader): ResultBuffer<unknown, Head>['summary'] {
  return {
    command: '',
    count: Number(header.affectedRows),
    // The driver reads the id as a signed number.
    insertId: String(BigInt.asUintN(64, BigInt(header.insertId))),
    warningCount: header.warningStatus,
    info: header.info,
  }
}
