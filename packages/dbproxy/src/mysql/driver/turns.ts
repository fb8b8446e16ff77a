/**
 * Takes the commands of one connection of the application to its session: one at a time, each in the
 * async context of its call.
 *
 *     query, execute, ping … ─► addCommand ─► session ─┬─ one shard ─► addCommand of a link, as it is
 *                                                      └─ several ───► a reader, played to the command
 */
import { errorMonitor } from 'node:events'
import { keepContext, runOutside } from '@settee/at/internal'
import {
  isExecute,
  isIntercepted,
  isPrepare,
  isQuery,
  readsBinaryLog,
  type ExecuteCommand,
  type Mysql2Command,
  type Mysql2Pool,
  type QueryCommand,
} from '@settee/at/internal/mysql'
import { callWithContext, currentContext, Queue, type RequestContext } from '@settee/kit'
import { holdTransaction } from '../../driver/pools.ts'
import type { Engine } from '../../engine/engine.ts'
import type { Call, Outcome, Server, Session } from '../../engine/ports.ts'
import { refuse } from '../../errors.ts'
import { inlineValues, readValue } from './inline.ts'
import type { Head } from './link-query.ts'
import { copyWith, lost, MysqlLink, type Connection, type Form } from './link.ts'
import { Player } from './play.ts'

interface Turn {
  readonly command: Mysql2Command
  /** The PREPARE that the driver sends before an EXECUTE. */
  readonly before: Mysql2Command | undefined
  readonly context: RequestContext
  readonly letGo: (() => void) | undefined
}

const noValues: readonly unknown[] = []

export class Turns {
  readonly session: Session<Form, unknown, Head, MysqlLink>
  readonly #connection: Connection
  /** As in the driver, the application's own calls are its only bound. */
  readonly #queue = new Queue<Turn>()
  #active: Turn | undefined
  /** The link that has the active command. */
  #link: MysqlLink | undefined
  #pause: PromiseWithResolvers<void> | undefined
  #wasGlobal = false
  #isEnded = false

  constructor(connection: Connection, engine: Engine) {
    this.#connection = connection
    this.session = engine.openSession<Form, unknown, Head, MysqlLink>({
      openLink: (server) => this.#openLink(server),
      readValue: (value) => readValue(value, connection),
      isGoverned: ({ pool }) => isIntercepted(pool),
    })
  }

  get resumed(): Promise<void> | undefined {
    return this.#pause?.promise
  }

  add(command: Mysql2Command, before: Mysql2Command | undefined): void {
    const isStatement = isQuery(command) || isExecute(command)
    const letGo = isStatement ? holdTransaction(command.sql) : undefined
    const turn = { command, before, context: currentContext(), letGo }
    if (this.#active === undefined) this.#start(turn)
    else this.#queue.push(turn)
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

  /** As at() does it: what a global transaction has left open is not for the next user. */
  release(): void {
    if (this.#wasGlobal && this.#active === undefined && this.session.status !== 'I') {
      this.session.reset()
    }
  }

  end(): void {
    this.#isEnded = true
    this.session.reset()
    this.resume()
  }

  async #openLink({ pool }: Server): Promise<MysqlLink> {
    // A second one to a server comes from beside its pool, all of which other connections may keep.
    const isSpare = this.session.links.some((link) => link.pool === pool && !link.isClosed)
    const opened = await take(isSpare ? openLike(pool as Mysql2Pool) : (pool as Mysql2Pool))
    return new MysqlLink(opened, isSpare ? undefined : pool, this.#connection.config)
  }

  #start(turn: Turn): void {
    const { command } = (this.#active = turn)
    this.#wasGlobal = turn.context.xid !== undefined
    if (this.#isEnded) return this.#answer([lost()])
    if (!isQuery(command) && !isExecute(command)) return void this.#runOther(command)
    const values = isQuery(command) ? noValues : ((command.parameters ?? noValues) as unknown[])
    const link = this.session.route(command.sql!, values)
    if (link === undefined) void this.#run(command, values)
    else this.#pass(link)
  }

  #pass(link: MysqlLink): void {
    const turn = this.#active!
    const { command, before } = turn
    // A callback may be told of a loss by the driver, by at(), and by the link.
    let isAnswered = false
    const hear = (
      target: Mysql2Command,
      onResult: NonNullable<Mysql2Command['onResult']>,
    ): void => {
      const call = turn.letGo === undefined ? onResult : keepContext(onResult)
      target.onResult = (error, rows, fields) => {
        if (isAnswered) return
        isAnswered = Boolean(error) || target === command
        if (error) this.#fail(turn, error)
        call.call(target, error, rows, fields)
      }
    }
    if (before !== undefined) hear(before, before.onResult!)
    if (command.onResult !== undefined) hear(command, command.onResult)
    else command.on(errorMonitor, (error) => this.#fail(turn, error))
    this.#link = link
    link.pass(command, before, this.#finish)
    if (this.#pause !== undefined) link.connection.pause()
  }

  #fail(turn: Turn, error: unknown): void {
    if (turn === this.#active) this.session.fail(error)
  }

  async #run(command: QueryCommand | ExecuteCommand, values: readonly unknown[]): Promise<void> {
    const connection = this.#connection
    const text = command.sql!
    const form = isQuery(command) ? command._queryOptions : command._executeOptions
    const call = { text, values, form, inline: () => inlineValues(text, values, connection) }
    const player = new Player(command, this)
    try {
      const outcome = await this.session.run(call)
      if (outcome.kind === 'pass' && !this.#isEnded) return this.#pass(outcome.link)
      // Its stream pauses this.
      Object.assign(command, { _connection: connection })
      if (outcome.kind !== 'many') await this.#play(player, call, outcome, false)
      else if (!isQuery(command) || connection.config['multipleStatements'] !== true) {
        throw refuse(0, 'several statements in one', 'use query() and set multipleStatements')
      } else {
        for (const [index, one] of outcome.texts.entries()) {
          const part = { text: one, values: noValues, form }
          const hasMore = index + 1 < outcome.texts.length
          await this.#play(player, part, await this.session.run(part), hasMore)
        }
      }
    } catch (error) {
      return this.#answer([error])
    }
    this.#answer(player.answer)
  }

  async #play(
    player: Player,
    call: Call<Form>,
    outcome: Outcome<MysqlLink, unknown, Head>,
    hasMore: boolean,
  ): Promise<void> {
    if (outcome.kind === 'read') {
      const { reader } = outcome
      return player.play(reader, (row) => row, hasMore).finally(() => reader.close())
    }
    if (outcome.kind === 'many') throw refuse(0, 'statements within a statement', 'send it alone')
    try {
      if (this.#isEnded) throw lost()
      const reader = await outcome.link.open(call, { form: call.form, hiddenCount: 0 })
      await player.play(reader, ({ row }) => row, hasMore).finally(() => reader.close())
    } catch (error) {
      this.session.fail(error)
      throw error
    }
  }

  /** A command that is no statement. */
  async #runOther(command: Mysql2Command): Promise<void> {
    try {
      if (isPrepare(command) || 'pingResponse' in command) {
        const { query = 'SELECT 1' } = command as { query?: string }
        return this.#pass(await this.session.linkToDescribe(query))
      }
      if ('currentConfig' in command || readsBinaryLog(command)) {
        throw refuse(0, 'a change of user, or the binary log', 'use a connection to one shard')
      }
    } catch (error) {
      return this.#answer([error])
    }
    // Only RESET and QUIT are left.
    const isReset = 'resetConnectionResponse' in command
    if (isReset) this.session.reset()
    else this.#connection.close()
    // QUIT of mysql2 2 keeps its callback under another name.
    command.onResult ??= (command as { readonly done?: () => void }).done
    this.#answer([isReset ? null : undefined])
  }

  /** In a tick of its own: what a callback throws is the process's to handle. */
  #answer(answer: [error: unknown, rows?: unknown, fields?: unknown]): void {
    const { command } = this.#active!
    process.nextTick(() => {
      try {
        if (command.onResult !== undefined) command.onResult(...answer)
        else if (answer[0]) command.emit('error', answer[0])
      } finally {
        this.#finish()
        command.emit('end')
      }
    })
  }

  readonly #finish = (): void => {
    const { letGo } = this.#active!
    // The driver calls back a tick behind the end, and the callback may go on with the transaction.
    if (letGo !== undefined) setImmediate(letGo)
    if (this.#pause !== undefined) this.#link?.connection.resume()
    this.#active = this.#link = undefined
    // The session may have opened a link since.
    if (this.#isEnded) this.session.reset()
    const next = this.#queue.shift()
    if (next !== undefined) callWithContext(next.context, () => this.#start(next))
  }
}

/** A pool without timers, whose connections are set up as those of `pool`. */
function openLike(pool: Mysql2Pool): Mysql2Pool {
  const connectionConfig = copyWith(pool.config.connectionConfig, {})
  const config = copyWith(pool.config, { connectionConfig, connectionLimit: 1, maxIdle: 1 })
  const beside = new (pool.constructor as new (options: object) => Mysql2Pool)({ config })
  return beside.on('connection', (connection) => pool.emit('connection', connection))
}

function take(pool: Mysql2Pool): Promise<MysqlLink['connection']> {
  return new Promise((resolve, reject) => {
    // A connection lives longer than the transaction for which it is opened.
    runOutside(() =>
      pool.getConnection((error, connection) => {
        if (connection === undefined) reject(error as Error)
        else resolve(connection as MysqlLink['connection'])
      }),
    )
  })
}
