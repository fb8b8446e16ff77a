/**
 * A routed `mysql2` connection: takes commands from `addCommand` and forwards them to a shard
 * connection (a link).
 */
import { errorMonitor } from 'node:events'
import { keepContext, runOutside } from '@settee/drivers/internal'
import { isExecute, isIntercepted, isPrepare, isQuery } from '@settee/drivers/internal/mysql'
import { readsBinaryLog } from '@settee/drivers/internal/mysql'
import type { ExecuteCommand, Mysql2Command, Mysql2Pool } from '@settee/drivers/internal/mysql'
import type { QueryCommand, ResultCallback } from '@settee/drivers/internal/mysql'
import { callWithContext, currentContext, Queue, type RequestContext } from '@settee/kit/internal'
import { holdTransaction } from '../pending-work.ts'
import { noValues, RoutedConnection, type Playback } from '../connection.ts'
import type { Router } from '../ports.ts'
import { readValue } from './values.ts'
import type { Head } from './link-query.ts'
import { copyWith, connectionLostError, MysqlLink, type Connection, type Form } from './link.ts'
import { Player } from './play.ts'

interface QueuedCommand {
  readonly command: Mysql2Command
  /** The PREPARE that the driver sends before an EXECUTE. */
  readonly prepareCommand: Mysql2Command | undefined
  readonly context: RequestContext
  readonly releaseTransaction: (() => void) | undefined
  /**
   * Ensures that the callback is called only once, since the driver, at() and the shard connection
   * may each report a lost connection.
   */
  hasResponded: boolean
}

export class RoutedMysql2 extends RoutedConnection<Form, unknown, Head, MysqlLink> {
  protected readonly hasImplicitTransactions = false
  readonly #connection: Connection
  /** Unbounded, like the driver's own queue. */
  readonly #queue = new Queue<QueuedCommand>()
  #active: QueuedCommand | undefined
  /** The shard connection that runs the active command. */
  #link: MysqlLink | undefined
  #pause: PromiseWithResolvers<void> | undefined

  constructor(connection: Connection, router: Router) {
    super(router, isIntercepted)
    this.#connection = connection
  }

  get resumed(): Promise<void> | undefined {
    return this.#pause?.promise
  }

  add(command: Mysql2Command, prepareCommand: Mysql2Command | undefined): void {
    const isStatement = isQuery(command) || isExecute(command)
    const releaseTransaction = isStatement ? holdTransaction(command.sql) : undefined
    const entry = {
      command,
      prepareCommand,
      context: currentContext(),
      releaseTransaction,
      hasResponded: false,
    }
    if (this.#active === undefined) this.#start(entry)
    else this.#queue.push(entry)
  }

  pause(): void {
    this.#pause ??= Promise.withResolvers()
    this.#link?.connection.pause()
  }

  resume(): void {
    const pause = this.#pause
    this.#pause = undefined
    pause?.resolve()
    if (pause !== undefined) this.#link?.connection.resume()
  }

  override end(): void {
    super.end()
    this.resume()
  }

  protected async openLink(pool: object, isSpare: boolean): Promise<MysqlLink> {
    const connection = await acquireConnection(
      isSpare ? createSparePool(pool as Mysql2Pool) : (pool as Mysql2Pool),
    )
    return new MysqlLink(
      connection,
      isSpare ? undefined : pool,
      this.#connection.config,
      this.router,
    )
  }

  protected readValue(value: unknown): unknown {
    return readValue(value, this.#connection)
  }

  protected endedError(): Error {
    return connectionLostError()
  }

  #start(entry: QueuedCommand): void {
    const { command } = (this.#active = entry)
    this.noteStart(entry.context)
    if (this.isEnded) return this.#respondNextTick([connectionLostError()])
    if (!isQuery(command) && !isExecute(command)) return void this.#runNonStatement(command)
    const values = isQuery(command) ? noValues : ((command.parameters ?? noValues) as unknown[])
    this.send(command.sql!, values)
  }

  protected pass(link: MysqlLink): void {
    const entry = this.#active!
    const { command, prepareCommand } = entry
    if (prepareCommand !== undefined)
      prepareCommand.onResult = this.#wrapCallback(entry, prepareCommand)
    if (command.onResult !== undefined) command.onResult = this.#wrapCallback(entry, command)
    else command.on(errorMonitor, (error) => this.#fail(entry, error))
    this.#link = link
    link.pass(command, prepareCommand, this.#finish)
    if (this.#pause !== undefined) link.connection.pause()
  }

  /**
   * The closure is returned, not assigned directly, because V8 allocates a closure that is assigned
   * to a property as long-lived.
   */
  #wrapCallback(entry: QueuedCommand, target: Mysql2Command): ResultCallback {
    const call =
      entry.releaseTransaction === undefined ? target.onResult! : keepContext(target.onResult!)
    return (error, rows, fields) => {
      if (entry.hasResponded) return
      entry.hasResponded = Boolean(error) || target === entry.command
      if (error) this.#fail(entry, error)
      call.call(target, error, rows, fields)
    }
  }

  #fail(entry: QueuedCommand, error: unknown): void {
    if (entry === this.#active) this.session.fail(error)
  }

  protected openPlayback(text: string, values: readonly unknown[]): Playback<Form, unknown, Head> {
    const connection = this.#connection
    const command = this.#active!.command as QueryCommand | ExecuteCommand
    const form = isQuery(command) ? command._queryOptions : command._executeOptions
    const player = new Player(command, this)
    // Make the command's stream pause this routed connection when it applies backpressure.
    Object.assign(command, { _connection: connection })
    return {
      call: { text, values, form },
      checkMany: () => {
        if (isQuery(command) && connection.config['multipleStatements'] === true) return
        throw this.router.refuse(
          'several statements in one',
          'use query() and set multipleStatements',
        )
      },
      play: (reader, hasMore) => player.play(reader, (row) => row, hasMore),
      playLink: (reader, hasMore) => player.play(reader, ({ row }) => row, hasMore),
      end: (failure) =>
        this.#respond(failure === undefined ? player.callbackArguments : [failure.error]),
    }
  }

  /** Runs a command that is not a statement. */
  async #runNonStatement(command: Mysql2Command): Promise<void> {
    try {
      if (isPrepare(command) || 'pingResponse' in command) {
        const { query = 'SELECT 1' } = command as { query?: string }
        return this.pass(await this.session.linkToDescribe(query))
      }
      if ('currentConfig' in command || readsBinaryLog(command)) {
        throw this.router.refuse(
          'a change of user, or the binary log',
          'use a connection to one shard',
        )
      }
    } catch (error) {
      return this.#respondNextTick([error])
    }
    // Only RESET and QUIT are left.
    const isReset = 'resetConnectionResponse' in command
    if (isReset) this.session.reset()
    else this.#connection.close()
    // In mysql2 2.x the QUIT command keeps its callback in `done`.
    command.onResult ??= (command as { readonly done?: () => void }).done
    this.#respondNextTick([isReset ? null : undefined])
  }

  /** Uses a separate tick, so that an error thrown by a callback becomes an uncaught exception. */
  #respondNextTick(response: Parameters<ResultCallback>): void {
    process.nextTick(() => this.#respond(response))
  }

  #respond(response: Parameters<ResultCallback>): void {
    const { command } = this.#active!
    try {
      if (command.onResult !== undefined) command.onResult(...response)
      else if (response[0]) command.emit('error', response[0])
    } finally {
      this.#finish()
      command.emit('end')
    }
  }

  readonly #finish = (): void => {
    const { releaseTransaction } = this.#active!
    // Release the global transaction later: the driver calls the callback one tick after `end`, and
    // that callback may continue the transaction.
    if (releaseTransaction !== undefined) setImmediate(releaseTransaction)
    if (this.#pause !== undefined) this.#link?.connection.resume()
    this.#active = this.#link = undefined
    this.noteFinish()
    const next = this.#queue.shift()
    if (next !== undefined) callWithContext(next.context, () => this.#start(next))
  }
}

/** A temporary pool without timers, whose connections are set up like those of `pool`. */
function createSparePool(pool: Mysql2Pool): Mysql2Pool {
  const connectionConfig = copyWith(pool.config.connectionConfig, {})
  const config = copyWith(pool.config, { connectionConfig, connectionLimit: 1, maxIdle: 1 })
  const temporaryPool = new (pool.constructor as new (options: object) => Mysql2Pool)({ config })
  return temporaryPool.on('connection', (connection) => pool.emit('connection', connection))
}

function acquireConnection(pool: Mysql2Pool): Promise<MysqlLink['connection']> {
  return new Promise((resolve, reject) => {
    // A connection outlives the transaction for which it is opened.
    runOutside(() =>
      pool.getConnection((error, connection) => {
        if (connection === undefined) reject(error as Error)
        else resolve(connection as MysqlLink['connection'])
      }),
    )
  })
}
