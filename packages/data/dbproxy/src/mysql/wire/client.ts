/**
 * Serves one MySQL client after its login. The response to each command is sent completely before
 * the next command is read.
 *
 *     statement ─► session.route ─► Link ─► relay        the hot path: no promise, no row decoded
 *                       └─► session.run ─► pass, read, or many
 */
import { systemClock } from '@settee/kit/internal'
import { openComments } from '@settee/sql/internal/text'
import type { Frontend, Reader, Session } from '../../engine/ports.ts'
import { refuse } from '../../errors.ts'
import type { ProxyOptions, ConnectionHandler } from '../../server/listener.ts'
import type { Channel } from './channel.ts'
import { parseConnectionIdStatement } from './connection-ids.ts'
import { encodeError, errorKind, ServerError, toServerError } from './error-packet.ts'
import { mayChangeTextSettings, WireLink } from './link.ts'
import type { Authenticator, Login } from './login.ts'
import {
  capability,
  command,
  encodeCount,
  encodeEof,
  encodeOk,
  Fields,
  statusFlag,
} from './packets.ts'
import { readValue, type Value } from './parameters.ts'
import type { Form, Head } from './reader.ts'
import { Relay } from './relay.ts'
import { addressTo, boundValuesOf, prepareOn, Statements, type Execution } from './statements.ts'
import { decodeText, encodeText, type Charset } from './text.ts'

/** The state that all clients of a listener share. */
export interface ListenerContext {
  readonly options: ProxyOptions
  /** The clients, by the connection id that was sent in their greeting. */
  readonly clients: Map<number, Client>
  readonly startedAt: number
}

const noValues: readonly Value[] = []

export class Client implements ConnectionHandler {
  readonly #ctx: ListenerContext
  readonly #id: number
  readonly #channel: Channel
  readonly #authenticator: Authenticator
  readonly #session: Session<Form, Buffer, Head, WireLink>
  readonly #relay: Relay
  readonly #statements: Statements
  #login: Login
  #charset: Charset = 'utf8'
  #hasEscapes = true
  #allowsMultiStatements = false
  #isBusy = true
  #isDraining = false

  /** Completes the login with an OK, or with the error of selecting the database. */
  constructor(
    ctx: ListenerContext,
    id: number,
    channel: Channel,
    authenticator: Authenticator,
    login: Login,
  ) {
    this.#ctx = ctx
    this.#id = id
    this.#channel = channel
    this.#authenticator = authenticator
    this.#login = login
    this.#relay = new Relay(channel)
    this.#statements = new Statements(channel.accepted.maxMessageBytes)
    const frontend: Frontend<WireLink> = {
      openLink: (server) => WireLink.open(server, this.#login),
      pipelineOf: (link) => (ctx.options.pipelining === false ? undefined : link),
      readValue,
      joins: ctx.options.joins,
    }
    this.#session = ctx.options.engine.openSession(frontend)
    channel.onCommand = (message) => this.#onCommand(message)
    channel.accepted.socket.once('close', () => this.#session.reset())
    this.#finishWith(this.#completeLogin(async () => login))
  }

  drain(): void {
    this.#isDraining = true
    if (!this.#isBusy && this.#session.status === 'I') this.#channel.end()
  }

  #onCommand(message: Buffer): void {
    this.#isBusy = true
    try {
      if (message[0] === command.query) this.#onQuery(message)
      else if (message[0] === command.execute) this.#onExecute(message)
      else this.#finishWith(this.#handleOtherCommand(message))
    } catch (error) {
      this.#finish(error)
    }
  }

  #onQuery(message: Buffer): void {
    const text = decodeText(message, this.#charset, 1)
    const link = this.#session.route(text, noValues)
    // The hot path need not expand executable comments, because a text with such a comment never
    // has a cached route.
    if (link === undefined)
      return this.#finishWith(this.#run(this.#expandComments(text), undefined, false))
    link.request([message], 'first', this.#relay.begin(link, this.#status(), this.#onForwarded))
  }

  #onExecute(message: Buffer): void {
    const execution = this.#statements.decodeExecution(message, this.#charset)
    const { text, usesOtherDatabase } = execution.statement
    // A server uses the database selected at prepare time, but routing would use the current
    // database.
    if (usesOtherDatabase !== this.#session.usesOtherDatabase) {
      throw refuse(
        0,
        'the statement was prepared while a different database was selected',
        'prepare it again',
      )
    }
    const link = this.#session.route(text, execution.values)
    if (link === undefined) this.#finishWith(this.#run(text, execution, false))
    else if (!addressTo(link, execution))
      this.#finishWith(this.#forward(link, text, execution, false))
    else {
      const relay = this.#relay.begin(link, this.#status(), this.#onForwarded)
      link.request(execution.messages, 'first', relay)
    }
  }

  #expandComments(text: string): string {
    return openComments(text, this.#authenticator.version, this.#hasEscapes)
  }

  readonly #onForwarded = (error: Error | undefined): void => {
    if (error !== undefined) this.#session.fail(error)
    this.#finish(error)
  }

  #finishWith(work: Promise<void>): void {
    work.then(this.#finish, this.#finish)
  }

  readonly #finish = (error: unknown): void => {
    const channel = this.#channel
    this.#isBusy = false
    // Work that was in progress when the client disconnected may have opened shard connections
    // since then.
    if (channel.isClosed) return this.#session.reset()
    if (error !== undefined) channel.send([encodeError(toClientError(error, this.#ctx))])
    if (this.#isDraining) this.drain()
    channel.awaitCommand()
  }

  #status(hasMore = false): number {
    return (
      (this.#session.status === 'I' ? 0 : statusFlag.inTransaction) |
      (this.#session.isAutocommit ? statusFlag.autocommit : 0) |
      (this.#hasEscapes ? 0 : statusFlag.noBackslashEscapes) |
      (hasMore ? statusFlag.moreResults : 0)
    )
  }

  /** Handles all commands except those that run a statement. */
  async #handleOtherCommand(message: Buffer): Promise<void> {
    const channel = this.#channel
    switch (message[0] ?? -1) {
      case command.quit:
        return channel.end()
      case command.prepare:
        return this.#prepareStatement(this.#expandComments(decodeText(message, this.#charset, 1)))
      case command.sendLongData:
        return this.#statements.addLongData(message)
      case command.closeStatement:
        return this.#statements.close(message, this.#session.links)
      case command.changeUser:
        return this.#completeLogin(() => this.#authenticator.changeUser(message, this.#login))
      case command.fieldList:
        return this.#listFields(message)
      case command.statistics:
        return void channel.send([encodeStatistics(this.#ctx)])
      case command.setOption:
        this.#allowsMultiStatements = new Fields(message, 1).uint(2) === 0
        return void channel.send([encodeEof(this.#status())])
      case command.initDb:
        await this.#useDatabase(decodeText(message, this.#charset, 1))
        break
      case command.resetStatement:
        this.#statements.reset(message)
        break
      case command.resetConnection:
        await this.#reset()
        break
      case command.processKill:
        await this.#kill(new Fields(message, 1).uint(4), false)
        break
      case command.ping:
        break
      default:
        throw new ServerError(errorKind.unknownCommand, 'Unknown command')
    }
    channel.send([encodeOk(this.#status())])
  }

  async #completeLogin(logIn: () => Promise<Login>): Promise<void> {
    try {
      this.#login = await logIn()
      this.#allowsMultiStatements = (this.#login.capabilities & capability.multiStatements) !== 0
      await this.#reset()
      if (this.#login.database !== '') await this.#useDatabase(this.#login.database)
      this.#channel.send([encodeOk(this.#status())])
    } catch (error) {
      this.#channel.end(toClientError(error, this.#ctx))
    }
  }

  async #reset(): Promise<void> {
    this.#session.reset()
    this.#statements.clear()
    await this.#refreshTextSettings()
  }

  /**
   * Reads the character set and escape mode from a shard. If that fails, the client's connection is
   * closed, because clients escape strings according to the status flags.
   */
  async #refreshTextSettings(): Promise<void> {
    try {
      const link = await this.#session.linkToDescribe('SELECT 1')
      this.#charset = link.charset
      this.#hasEscapes = link.hasEscapes
    } catch (error) {
      this.#channel.end(toClientError(error, this.#ctx))
    }
  }

  async #useDatabase(database: string): Promise<void> {
    const text = `USE ${quoteName(database)}`
    const outcome = await this.#session.run({ text, values: noValues, form: 'text' })
    if (outcome.kind === 'read') await outcome.reader.close()
    else if (outcome.kind === 'pass') await outcome.link.open({ text, values: noValues }, undefined)
  }

  async #prepareStatement(text: string): Promise<void> {
    const findLink = (): Promise<WireLink> => this.#session.linkToDescribe(text)
    const source = { text, usesOtherDatabase: this.#session.usesOtherDatabase }
    this.#channel.send(await this.#statements.prepare(source, findLink, encodeEof(this.#status())))
  }

  async #listFields(message: Buffer): Promise<void> {
    const table = decodeText(new Fields(message, 1).terminated(), this.#charset)
    const link = await this.#session.linkToDescribe(`SELECT * FROM ${quoteName(table)}`)
    await this.#relayFrom(link, [message], 'rows', false)
  }

  /** @param hasMore another statement of the same text follows. */
  async #run(text: string, execution: Execution | undefined, hasMore: boolean): Promise<void> {
    if (this.#channel.isClosed) return
    const values = execution?.values ?? noValues
    const idStatement = parseConnectionIdStatement(text, values[0])
    if (idStatement?.kind === 'own')
      return this.#sendConnectionId(idStatement.alias, execution, hasMore)
    if (idStatement?.kind === 'kill') {
      await this.#kill(idStatement.id, idStatement.isQueryOnly)
      return void this.#channel.send([encodeOk(this.#status(hasMore))])
    }
    const boundValues = values.length === 0 ? noValues : boundValuesOf(execution!, this.#charset)
    const outcome = await this.#session.run({ text, values: boundValues, form: formOf(execution) })
    if (outcome.kind === 'pass') return this.#forward(outcome.link, text, execution, hasMore)
    if (outcome.kind === 'many') return this.#runMany(outcome.texts, execution, hasMore)
    if (outcome.reader.head === undefined && mayChangeTextSettings(text))
      await this.#refreshTextSettings()
    return this.#sendAll(outcome.reader, hasMore)
  }

  async #runMany(
    texts: readonly string[],
    execution: Execution | undefined,
    hasMore: boolean,
  ): Promise<void> {
    if (!this.#allowsMultiStatements || execution !== undefined) {
      const problem =
        'the text has several statements, but this connection has not enabled multiple statements'
      throw new ServerError(errorKind.syntax, problem)
    }
    for (const [index, text] of texts.entries()) {
      await this.#run(text, undefined, hasMore || index < texts.length - 1)
      if (this.#channel.accepted.socket.writableNeedDrain) await this.#waitForDrain()
    }
  }

  async #forward(
    link: WireLink,
    text: string,
    execution: Execution | undefined,
    hasMore: boolean,
  ): Promise<void> {
    try {
      if (execution !== undefined) await prepareOn(link, execution)
      const messages = execution?.messages ?? [
        encodeText(String.fromCharCode(command.query) + text, link.charset),
      ]
      await this.#relayFrom(link, messages, 'first', hasMore)
    } catch (error) {
      this.#session.fail(error)
      throw error
    }
  }

  #relayFrom(
    link: WireLink,
    messages: readonly Buffer[],
    phase: 'first' | 'rows',
    hasMore: boolean,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      const onEnd = (error: Error | undefined): void => (error ? reject(error) : resolve())
      link.request(messages, phase, this.#relay.begin(link, this.#status(hasMore), onEnd))
    })
  }

  async #sendAll(reader: Reader<Buffer, Head>, hasMore: boolean): Promise<void> {
    const channel = this.#channel
    const { head } = reader
    let pendingPackets: readonly Buffer[] = []
    try {
      if (head !== undefined) {
        pendingPackets = [encodeCount(head.length), ...head, encodeEof(this.#status(hasMore))]
      }
      // The column definitions are held back until the first rows arrive, so that the client gets
      // only an error packet if the read fails before that.
      for (let rows = await reader.read(); rows.length > 0; rows = await reader.read()) {
        channel.corkForTick()
        if (!channel.send(pendingPackets.concat(rows))) await this.#waitForDrain()
        pendingPackets = []
        if (channel.isClosed) return this.#session.reset()
      }
    } finally {
      await reader.close()
    }
    const status = this.#status(hasMore)
    const { summary } = reader
    const end = head ? encodeEof(status, summary.warningCount) : encodeOk(status, summary)
    channel.send([...pendingPackets, end])
  }

  #waitForDrain(): Promise<void> {
    return new Promise((resolve) => this.#channel.whenDrained(resolve))
  }

  async #sendConnectionId(
    alias: string,
    execution: Execution | undefined,
    hasMore: boolean,
  ): Promise<void> {
    const link = await this.#session.linkToDescribe('SELECT 1')
    const text = `SELECT CAST(${this.#id} AS UNSIGNED) ${alias}`
    const form = formOf(execution)
    const reader = await link.open({ text, values: noValues }, { form, hiddenCount: 0 })
    const read = async (): Promise<Buffer[]> => (await reader.read()).map(({ row }) => row)
    const { head, summary } = reader
    await this.#sendAll({ head, summary, read, close: () => reader.close() }, hasMore)
  }

  async #kill(id: number, isQueryOnly: boolean): Promise<void> {
    const targetClient = this.#ctx.clients.get(id)
    if (targetClient === undefined || targetClient.#login.user !== this.#login.user) {
      throw new ServerError(errorKind.unknownThread, `Unknown thread id: ${id}`)
    }
    // The statements are interrupted explicitly, because a server does not notice a closed
    // connection while a statement runs.
    const interrupted = Promise.all(targetClient.#session.links.map((link) => link.interrupt()))
    if (!isQueryOnly) targetClient.#channel.accepted.socket.destroy()
    await interrupted
  }
}

/** Converts an error for the client. The details of an internal error go only to the log. */
export function toClientError(error: unknown, ctx: ListenerContext): ServerError {
  const serverError = toServerError(error)
  if (serverError !== undefined) return serverError
  ctx.options.log.error(error)
  return new ServerError(errorKind.unknown, 'internal error in the proxy; see its log for details')
}

function encodeStatistics({ options, clients, startedAt }: ListenerContext): Buffer {
  const uptime = Math.floor(((options.clock ?? systemClock).now() - startedAt) / 1000)
  return Buffer.from(`Uptime: ${uptime}  Threads: ${clients.size}`)
}

function formOf(execution: Execution | undefined): Form {
  return execution === undefined ? 'text' : 'binary'
}

function quoteName(name: string): string {
  return `\`${name.replaceAll('`', '``')}\``
}
