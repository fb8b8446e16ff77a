/**
 * A connection to a PostgreSQL server. Each request is a Query or ends with Sync, so each exchange
 * ends with ReadyForQuery. Between exchanges, either the frontend or the engine may use the
 * connection.
 */
import { assert, messageOf } from '@settee/kit/internal'
import { ByteReader, FrameSplitter, type ByteWriter } from '@settee/wire/internal'
import { withoutJoin } from '../../engine/join.ts'
import type { Link, Statement } from '../../engine/ports.ts'
import type { Backend } from './dial.ts'
import { decodeError, sqlError, type SqlError } from './failures.ts'
import {
  formatAt,
  fromClient,
  fromServer,
  measureMessage,
  Output,
  readText,
  target,
} from './messages.ts'
import type { UserTypes } from './user-types.ts'
import { RowReader } from './row-reader.ts'
import { TypeTranslator } from './type-translator.ts'
import { firstUserOid, type Parameter } from './values.ts'

/** The formats of the columns, as in a Bind. */
export type Form = readonly number[]

/**
 * A prepared statement of the client. It is parsed on each shard connection when it is first needed
 * there.
 */
export interface PreparedStatement {
  readonly name: string
  readonly text: string
  /** The parameter types that the client declared. */
  readonly types: readonly number[]
  /** The parameter types that a server described. */
  describedTypes?: readonly number[]
  /**
   * For a named statement: the columns from its first description. The client uses that description
   * to decode all later rows.
   */
  columns?: string
}

/** The receiver of the response to a request. */
export interface Exchange {
  /** The number of trailing columns that are hidden from the client. Default 0. */
  readonly hiddenCount?: number
  /** @param reader is positioned at the body of the message that begins at `start` of its chunk. */
  onMessage(type: number, reader: ByteReader, start: number): void
  /** Called when the connection is free again, or closed. */
  onEnd(error: SqlError | undefined): void
}

/** The client connection that owns a shard connection, and receives its events. */
export interface LinkOwner {
  /** Receives a notice or a notification. `message` is valid only during the call. */
  onAsyncMessage(link: WireLink, message: Buffer): void
  onParameter(link: WireLink, name: string, value: string): void
  /** All messages of one read have been delivered. */
  onChunkEnd(link: WireLink): void
  /** The connection ended unexpectedly. */
  onLost(link: WireLink, error: SqlError): void
}

/** The maximum size of a message from a server. */
const maxMessageBytes = 2 ** 30 + 1024

export class WireLink implements Link<Form, Buffer, Buffer> {
  isClosed = false
  readonly output: Output
  readonly backend: Backend
  /** Whether this connection goes to the primary of the first shard. */
  readonly isFirstShard: boolean
  readonly #name: string
  readonly #owner: LinkOwner
  readonly #parsedStatements = new Map<string, PreparedStatement>()
  #parsing: PreparedStatement | undefined
  #exchange: Exchange | undefined
  #error: SqlError | undefined
  /** The receivers that have paused reading from this connection. */
  readonly #holders = new Set<object>()
  #cancelling: Promise<void> | undefined
  readonly #translator: TypeTranslator | undefined
  /** Messages that wait while types are looked up. */
  #delayedMessages: Buffer[] | undefined

  /** @param types undefined for the primary of the first shard. */
  constructor(backend: Backend, name: string, types: UserTypes | undefined, owner: LinkOwner) {
    this.backend = backend
    this.isFirstShard = types === undefined
    this.#translator = types && new TypeTranslator(types)
    this.output = new Output(backend.socket)
    this.#name = name
    this.#owner = owner
    const splitter = new FrameSplitter(measureMessage, maxMessageBytes, (reader) =>
      this.#onMessage(reader),
    )
    backend.listen((chunk) => {
      try {
        splitter.push(chunk)
      } catch (error) {
        this.#closeAfterLoss(messageOf(error))
      }
      owner.onChunkEnd(this)
    })
    backend.socket.on('error', (error) => this.#closeAfterLoss(error.message))
    backend.socket.on('close', () => this.#closeAfterLoss('the server closed the connection'))
  }

  get isBusy(): boolean {
    return this.#exchange !== undefined
  }

  get backendId(): number {
    return this.backend.processId
  }

  /** Sends the messages that are buffered in `output`. */
  send(exchange: Exchange): void {
    assert(this.#exchange === undefined, 'a link runs one statement at a time')
    this.output.flush()
    if (this.isClosed)
      queueMicrotask(() => exchange.onEnd(this.#createLostError('it was already closed')))
    else this.#exchange = exchange
  }

  has(statement: PreparedStatement): boolean {
    return this.#parsedStatements.get(statement.name) === statement
  }

  /**
   * @param isForced sends Parse even if the server has the statement, because the response is
   *   needed.
   */
  parse(statement: PreparedStatement, isForced: boolean): void {
    const { name, text, types } = statement
    if (!isForced && this.has(statement)) return
    this.forget(name)
    const writer = this.output.begin(fromClient.parse)
    this.output.text(name)
    this.output.text(withoutJoin(text, 'postgres'))
    writer.u16(types.length)
    for (const type of types) writer.u32(this.#toLocalOid(type))
    this.output.end()
    this.#parsing = statement
  }

  /**
   * Must be called before a request with parameters of these types. The OIDs are those of the first
   * shard.
   */
  async loadTypes(oids: readonly number[]): Promise<void> {
    const types = this.#translator?.types
    if (oids.some((oid) => types?.needsLoad(types.fromFirst, oid))) await types!.load()
  }

  /**
   * Writes the values of a Bind, and translates the OIDs inside binary values. See
   * {@link loadTypes}.
   */
  writeValues(writer: ByteWriter, values: readonly unknown[], formats: Form): void {
    const map = this.#translator?.types.fromFirst
    writer.u16(values.length)
    for (const value of values) writer.u16(isParameter(value) && value.isBinary ? 1 : 0)
    writer.u16(values.length)
    for (const value of values) {
      if (isParameter(value)) {
        const { chunk, offset, sizeBytes, type } = value
        writer.u32(sizeBytes)
        if (sizeBytes <= 0) continue
        let bytes = chunk.subarray(offset, offset + sizeBytes)
        if (value.isBinary && map?.isNested(type))
          map.translateValue(type, (bytes = Buffer.from(bytes)))
        writer.raw(bytes)
      } else if (typeof value === 'string') {
        writer.u32(Buffer.byteLength(value))
        writer.utf8(value)
      } else {
        assert(value === null, 'the engine adds only text parameters')
        writer.u32(-1)
      }
    }
    writer.u16(formats.length)
    for (const format of formats) writer.u16(format)
  }

  /** Closes a prepared statement on the server. The Close message is sent with the next request. */
  forget(name: string): void {
    if (!this.#parsedStatements.delete(name) || name === '') return
    this.output.writeTargetMessage(fromClient.close, target.statement, name)
  }

  query(text: string): void {
    this.forget('')
    this.output.message(fromClient.query, text)
  }

  async open(
    statement: Statement,
    shape: { readonly form: Form; readonly hiddenCount: number } | undefined,
  ): Promise<RowReader> {
    const { text, values } = statement
    if (shape === undefined && values.length === 0) {
      this.query(text)
      return this.#read(Infinity)
    }
    const { form = [], hiddenCount = Infinity } = shape ?? {}
    const types = typesOf(values)
    const prepared = { name: '', text, types }
    if (types.some((type) => type >= firstUserOid)) await this.loadTypes(types)
    let formats = form.includes(1) ? form : []
    if (formats.length > 0 && hiddenCount > 0) {
      // Hidden columns must be text, so a single format for all columns is expanded to one per
      // column.
      const count =
        form.length > 1
          ? form.length
          : (await this.describe(statement, Infinity)).hiddenColumns.length - hiddenCount
      formats = Array.from({ length: count + hiddenCount }, (_, index) =>
        index < count ? formatAt(form, index) : 0,
      )
    }
    this.parse(prepared, false)
    this.#bind(values, formats)
    this.output.writeTargetMessage(fromClient.describe, target.portal, '')
    this.output.execute('', 0)
    this.output.message(fromClient.sync)
    return this.#read(hiddenCount)
  }

  hold(holder: object): void {
    this.#holders.add(holder)
    this.backend.socket.pause()
  }

  release(holder: object): void {
    if (this.#holders.delete(holder) && this.#holders.size === 0) this.backend.socket.resume()
  }

  /** Cancels the running statement, if any. Never rejects. */
  async cancel(): Promise<void> {
    if (this.#exchange === undefined) return
    this.#cancelling ??= this.backend.cancel().finally(() => (this.#cancelling = undefined))
    await this.#cancelling
  }

  close(): void {
    if (this.isClosed) return
    if (this.#exchange === undefined) {
      this.output.message(fromClient.terminate)
      this.output.flush()
    }
    this.#end(this.#createLostError('the session was closed'))
  }

  /** Returns the columns of a statement, without running it. */
  async describe({ text, values }: Statement, hiddenCount: number): Promise<RowReader> {
    this.parse({ name: '', text, types: typesOf(values) }, true)
    this.output.writeTargetMessage(fromClient.describe, target.statement, '')
    this.output.message(fromClient.sync)
    const reader = await this.#read(hiddenCount)
    await reader.read()
    return reader
  }

  #read(hiddenCount: number): Promise<RowReader> {
    const reader = new RowReader(this, hiddenCount)
    this.send(reader)
    return reader.opened()
  }

  #bind(values: readonly unknown[], formats: Form): void {
    const writer = this.output.begin(fromClient.bind)
    // Neither the portal nor the statement has a name.
    writer.u16(0)
    this.writeValues(writer, values, formats)
    this.output.end()
  }

  /** Translates an OID for this server. 0 lets the server infer the type. */
  #toLocalOid(oid: number): number {
    return this.#translator === undefined
      ? oid
      : (this.#translator.types.fromFirst.translate(oid) ?? 0)
  }

  /** @returns false when the message has to wait for types to be looked up. */
  #translate(reader: ByteReader, translator: TypeTranslator, mayWait: boolean): boolean {
    const { chunk, offset } = reader
    const type = chunk[offset]
    if (this.#delayedMessages === undefined) {
      if (type === fromServer.dataRow) translator.translateRow(chunk, offset)
      if (type === fromServer.ready) translator.endResponse()
      if (type !== fromServer.rowDescription && type !== fromServer.parameterDescription)
        return true
      const hiddenCount = this.#exchange?.hiddenCount ?? 0
      if (!mayWait || !translator.needsTypes(chunk, offset, hiddenCount)) {
        translator.describe(chunk, offset, hiddenCount)
        return true
      }
      this.#delayedMessages = []
      void this.#awaitTypes(translator)
    }
    this.#delayedMessages.push(Buffer.from(reader.raw(reader.remaining)))
    return false
  }

  async #awaitTypes(translator: TypeTranslator): Promise<void> {
    this.hold(translator)
    try {
      await translator.types.load()
      const messages = this.#delayedMessages!
      this.#delayedMessages = undefined
      for (const message of messages) this.#onMessage(new ByteReader(message), false)
    } catch (error) {
      this.#closeAfterLoss(messageOf(error))
    }
    this.release(translator)
    this.#owner.onChunkEnd(this)
  }

  #onMessage(reader: ByteReader, mayWait = true): void {
    if (this.isClosed) return
    if (this.#translator !== undefined && !this.#translate(reader, this.#translator, mayWait))
      return
    const start = reader.offset
    const type = reader.u8()
    reader.skip(4)
    switch (type) {
      case fromServer.ready:
        return this.#finish(this.#error)
      case fromServer.error:
        this.#error = decodeError(reader.raw(reader.remaining))
        return
      case fromServer.notice:
      case fromServer.notification:
        return this.#owner.onAsyncMessage(
          this,
          reader.chunk.subarray(start, reader.offset + reader.remaining),
        )
      case fromServer.parameterStatus:
        return this.#owner.onParameter(this, readText(reader), readText(reader))
      case fromServer.closeComplete:
        return
      case fromServer.parseComplete:
        this.#parsedStatements.set(this.#parsing!.name, this.#parsing!)
    }
    if (this.#exchange === undefined) throw new Error('the server sent a message without a request')
    this.#exchange.onMessage(type, reader, start)
  }

  #finish(error: SqlError | undefined): void {
    const exchange = this.#exchange
    this.#exchange = this.#error = this.#parsing = undefined
    exchange?.onEnd(error)
  }

  #closeAfterLoss(reason: string): void {
    if (this.isClosed) return
    // A server that terminates a connection sends the reason first.
    const lostError = this.#createLostError(this.#error?.message ?? reason)
    this.isClosed = true
    this.#owner.onLost(this, this.#error ?? lostError)
    // Report a lost connection instead of the server's own error. To a client whose connection
    // stays open, the server's error would imply that nothing was committed.
    this.#end(lostError)
  }

  #end(error: SqlError): void {
    this.isClosed = true
    this.backend.socket.destroy()
    this.#finish(error)
  }

  #createLostError(reason: string): SqlError {
    const problem = `the connection to ${this.#name} was lost: ${reason}`
    return sqlError('08006', `${problem}; a statement outside of a transaction may have run`)
  }
}

function typesOf(values: readonly unknown[]): number[] {
  return values.map((value) => (isParameter(value) ? value.type : 0))
}

function isParameter(value: unknown): value is Parameter {
  return typeof value === 'object' && value !== null
}
