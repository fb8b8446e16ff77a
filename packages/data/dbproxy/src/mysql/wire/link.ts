/**
 * A connection to a MySQL server. It decodes a reply only as far as needed to find its end, and
 * passes the packets to a sink without copying them.
 *
 *     first ─┬─► OK ──────────────────────────────────┬─► more results? ─► first
 *            ├─► count ─► columns ─► EOF ─► rows ─► EOF
 *            └─► ERR, which may come at any point and ends the reply
 */
import { FrameSplitter, type ByteReader } from '@settee/wire/internal'
import { withoutJoin } from '../../engine/join.ts'
import type { Link, Pipeline, Server, Statement } from '../../engine/ports.ts'
import { dbproxyError } from '../../errors.ts'
import { dial, type ServerSocket, type ClientOptions } from './dial.ts'
import { decodeError, errorKind, ServerError } from './error-packet.ts'
import {
  command,
  encodePackets,
  encodeUint,
  Fields,
  fullPayloadBytes,
  headerBytes,
  marker,
  packetLength,
  statusFlag,
} from './packets.ts'
import { encodeExecute, type BoundValue } from './parameters.ts'
import { RowReader, type Form, type Head, type Part, type ReplySink, type Shape } from './reader.ts'
import { charsetOfName, encodeText, type Charset } from './text.ts'

/** The kind of packet that is expected next. A reply begins in one of the first three phases. */
type Phase = 'first' | 'prepared' | 'rows' | 'columns' | 'definitions' | 'done'

interface ExpectedReply {
  readonly phase: Phase
  readonly sink: ReplySink
}

const allowMultiStatements = Buffer.of(command.setOption, 0, 0)
const forbidMultiStatements = Buffer.of(command.setOption, 1, 0)

function discardReply(phase: Phase, end: ReplySink['end']): ExpectedReply {
  return { phase, sink: { take() {}, flush() {}, end } }
}

export class WireLink implements Link<Form, Buffer, Head>, Pipeline {
  readonly server: Server
  /** The server's id of each statement that has been prepared here. */
  readonly statementIds: WeakMap<object, number> = new WeakMap()
  isClosed = false
  /** The character set in which the server reads statements. */
  charset: Charset = 'utf8'
  /** Whether a backslash is an escape character in string literals. */
  hasEscapes = true
  readonly #serverSocket: ServerSocket
  readonly #splitter = new FrameSplitter(packetLength, headerBytes + fullPayloadBytes, (reader) =>
    this.#onPacket(reader),
  )
  #sink: ReplySink | undefined
  #phase: Phase = 'done'
  /** The replies that follow the current one. */
  #laterReplies: ExpectedReply[] = []
  #deferred: Buffer | undefined
  #isInTransaction = false
  #error: Error | undefined
  #isContinued = false
  /** The number of definition lists (parameters, columns) that remain in the reply to a prepare. */
  #listCount = 0
  #isPaused = false

  static async open(server: Server, clientOptions: ClientOptions): Promise<WireLink> {
    const link = new WireLink(server, await dial(server, clientOptions))
    // A server may override the character set of the login.
    await link.#readCharset()
    return link
  }

  private constructor(server: Server, serverSocket: ServerSocket) {
    this.server = server
    this.#serverSocket = serverSocket
    serverSocket.receive = (chunk) => this.#receive(chunk)
    serverSocket.socket
      .on('error', (cause) => this.#closeAfterLoss(cause))
      .on('close', () => this.#closeAfterLoss())
  }

  get isBusy(): boolean {
    return this.#sink !== undefined
  }

  get backendId(): number {
    return this.#serverSocket.threadId
  }

  /** `sink.end` is called exactly once, and never during this call. */
  request(messages: readonly Buffer[], phase: Phase, sink: ReplySink): void {
    this.#requestAll(messages, [{ phase, sink }])
  }

  defer(text: string): void {
    this.#deferred = this.#encodeQuery(text)
  }

  get hasDeferred(): boolean {
    return this.#deferred !== undefined
  }

  async runDeferred(): Promise<void> {
    const message = this.#deferred
    this.#deferred = undefined
    if (message !== undefined) await this.#requestOrClose([message], [], 'first')
  }

  /** Multiple statements are allowed only for this text, so that a client's text cannot hide any. */
  async runAll(texts: readonly string[]): ReturnType<Pipeline['runAll']> {
    let failure: Error | undefined
    const noteFailure = (error: Error | undefined): void => void (failure = error)
    await this.#requestOrClose(
      [allowMultiStatements, this.#encodeQuery(texts.join(';')), forbidMultiStatements],
      [discardReply('rows', this.#closeOnError), discardReply('first', noteFailure)],
      'rows',
    )
    if (failure !== undefined) throw failure
    return { isInTransaction: this.#isInTransaction }
  }

  /** Waits for one more reply after `replies`, and closes the connection if that is an error. */
  async #requestOrClose(
    messages: readonly Buffer[],
    replies: ExpectedReply[],
    lastPhase: Phase,
  ): Promise<void> {
    const error = await new Promise<Error | undefined>((resolve) =>
      this.#requestAll(messages, [...replies, discardReply(lastPhase, resolve)]),
    )
    this.#closeOnError(error)
    if (error !== undefined) throw error
  }

  readonly #closeOnError = (error: Error | undefined): void => {
    if (error === undefined) return
    this.#error = error
    this.#closeAfterLoss()
  }

  #requestAll(messages: readonly Buffer[], replies: ExpectedReply[]): void {
    if (this.isClosed)
      return queueMicrotask(() => replies.at(-1)!.sink.end(this.#createLostError()))
    const packets = messages.map((message) => encodePackets([message], 0))
    if (this.#deferred !== undefined) {
      packets.unshift(encodePackets([this.#deferred], 0))
      replies.unshift(discardReply('first', this.#closeOnError))
      this.#deferred = undefined
    }
    this.#laterReplies = replies
    this.#expectNextReply()
    this.#serverSocket.socket.write(packets.length === 1 ? packets[0]! : Buffer.concat(packets))
  }

  #expectNextReply(): void {
    const reply = this.#laterReplies.shift()
    this.#sink = reply?.sink
    this.#phase = reply?.phase ?? 'done'
    this.#error = undefined
  }

  #encodeQuery(text: string): Buffer {
    return encodeText(String.fromCharCode(command.query) + text, this.charset)
  }

  /**
   * Prepares a statement, and returns the reply without its EOF packets: the counts, the parameters
   * and the columns.
   */
  requestPrepare(text: string): Promise<Buffer[]> {
    const { promise, resolve, reject } = Promise.withResolvers<Buffer[]>()
    const payloads: Buffer[] = []
    const sql = withoutJoin(text, 'mysql')
    const message = encodeText(String.fromCharCode(command.prepare) + sql, this.charset)
    this.request([message], 'prepared', {
      take(bytes: Buffer, start: number, end: number, part: Part) {
        if (part !== 'eof') payloads.push(bytes.subarray(start + headerBytes, end))
      },
      flush() {},
      end: (error) => (error === undefined ? resolve(payloads) : reject(error)),
    })
    return promise
  }

  /** Sends a command that has no reply. */
  send(message: Buffer): void {
    if (!this.isClosed) this.#serverSocket.socket.write(encodePackets([message], 0))
  }

  async open(statement: Statement, shape: Shape | undefined): Promise<RowReader> {
    const { text, values } = statement
    const reader = await (values.length === 0
      ? this.#query(text, shape)
      : this.#execute(text, values as readonly BoundValue[], shape))
    if (reader.head === undefined && mayChangeTextSettings(text)) await this.#readCharset()
    return reader
  }

  /** Cancels the running statement, if there is one. */
  async interrupt(): Promise<void> {
    if (this.#sink === undefined) return
    await this.server
      .runQuery(`KILL QUERY ${this.#serverSocket.threadId}`)
      .catch((error: unknown) => {
        if (!this.isClosed) throw error
      })
  }

  /** Pauses reading until `resume` is called or the reply ends. */
  pause(): void {
    this.#isPaused = true
    this.#serverSocket.socket.pause()
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#serverSocket.socket.resume()
  }

  close(): void {
    // Without COM_QUIT, the server logs a warning.
    if (this.#sink === undefined) this.send(Buffer.of(command.quit))
    this.#closeAfterLoss()
  }

  async #query(text: string, shape: Shape | undefined): Promise<RowReader> {
    const reader = new RowReader(this, shape)
    this.request([this.#encodeQuery(text)], 'first', reader)
    await reader.opened
    return reader
  }

  /** Runs the text as a prepared statement, so that the server infers the types of the values. */
  async #execute(
    text: string,
    values: readonly BoundValue[],
    shape: Shape | undefined,
  ): Promise<RowReader> {
    const id = (await this.requestPrepare(text))[0]!.readUInt32LE(1)
    const reader = new RowReader(this, shape, true)
    const close = Buffer.concat([Buffer.of(command.closeStatement), encodeUint(id, 4)])
    this.request([encodeExecute(id, values), close], 'first', reader)
    await reader.opened
    return reader
  }

  async #readCharset(): Promise<void> {
    try {
      const text = 'SELECT CAST(@@character_set_client AS BINARY) LIMIT 1'
      const reader = await this.#query(text, undefined)
      const name = (await reader.read())[0]?.hidden[0] ?? ''
      await reader.close()
      const charset = charsetOfName(name)
      if (charset === undefined) {
        const problem = `${this.server.name} reads statements in ${name}; use utf8mb4 or latin1`
        throw new ServerError(errorKind.unknownCharset, problem)
      }
      this.charset = charset
    } catch (error) {
      this.close()
      throw error
    }
  }

  #receive(chunk: Buffer): void {
    try {
      this.#splitter.push(chunk)
      this.#sink?.flush()
    } catch (error) {
      return this.#closeAfterLoss(error)
    }
    if (this.#phase === 'done') this.#end(this.#error)
  }

  #onPacket(reader: ByteReader): void {
    if (this.#phase === 'done' && this.#laterReplies.length > 0) this.#end(this.#error)
    const { chunk: bytes, offset: start } = reader
    const end = start + reader.remaining
    const sink = this.#sink
    if (sink === undefined || this.#phase === 'done')
      throw new Error('the server sent an unexpected packet')
    const isContinued = this.#isContinued
    const size = reader.remaining - headerBytes
    this.#isContinued = size === fullPayloadBytes
    if (isContinued) return sink.take(bytes, start, end, 'row', 0)
    const at = start + headerBytes
    if (size === 0) throw new Error('the server sent an empty packet')
    if (bytes[at] === marker.error) {
      this.#error = decodeError(bytes.subarray(at, end))
      this.#phase = 'done'
    } else if (bytes[at] === marker.eof && size === 5) {
      sink.take(bytes, start, end, this.#onEof(bytes[at + 3]! | (bytes[at + 4]! << 8)), at + 3)
    } else if (this.#phase === 'first' && bytes[at] === marker.ok) {
      const fields = new Fields(bytes, at + 1)
      fields.count()
      fields.count()
      this.#onStatus(fields.uint(2))
      sink.take(bytes, start, end, 'ok', fields.offset - 2)
    } else sink.take(bytes, start, end, this.#onDataPacket(bytes, at), 0)
  }

  #onEof(status: number): Part {
    // After KILL QUERY between two statements, the server omits the results that it has announced.
    if (this.#phase === 'first') throw new Error('the server has cut its reply short')
    if (this.#phase === 'rows') {
      this.#onStatus(status)
      return 'end'
    }
    if (this.#phase === 'columns') this.#phase = 'rows'
    else if (--this.#listCount <= 0) this.#phase = 'done'
    return 'eof'
  }

  #onStatus(status: number): void {
    this.#isInTransaction = (status & statusFlag.inTransaction) !== 0
    this.hasEscapes = (status & statusFlag.noBackslashEscapes) === 0
    this.#phase = (status & statusFlag.moreResults) === 0 ? 'done' : 'first'
  }

  #onDataPacket(bytes: Buffer, at: number): Part {
    if (this.#phase === 'rows') return 'row'
    if (this.#phase === 'first') {
      // This request must not be forwarded, because the client would send any file that it can
      // read.
      if (bytes[at] === marker.null) throw new Error('the server has asked for a local file')
      this.#phase = 'columns'
      return 'count'
    }
    if (this.#phase !== 'prepared') return 'column'
    this.#listCount = Math.sign(bytes.readUInt16LE(at + 5)) + Math.sign(bytes.readUInt16LE(at + 7))
    this.#phase = this.#listCount === 0 ? 'done' : 'definitions'
    return 'count'
  }

  #end(error: Error | undefined): void {
    const sink = this.#sink
    this.#expectNextReply()
    this.resume()
    sink?.end(error)
  }

  #closeAfterLoss(cause?: unknown): void {
    if (this.isClosed) return
    this.isClosed = true
    this.#serverSocket.socket.destroy()
    if (this.#sink === undefined) return
    const error = this.#error ?? this.#createLostError(cause)
    while (this.#sink !== undefined) this.#end(error)
  }

  #createLostError(cause?: unknown): Error {
    const problem = `the connection to ${this.server.name} was lost`
    const message = `${problem}; a statement outside of a transaction may have run`
    return dbproxyError('SETTEE_DBPROXY_UNAVAILABLE', message, { cause })
  }
}

/** Whether the server may read later statements in another character set, or with other escapes. */
export function mayChangeTextSettings(text: string): boolean {
  if (/^\s*(?:insert|update|replace)\b/i.test(text)) return false
  return /set/i.test(text) && /names|char|sql_mode/i.test(text)
}
