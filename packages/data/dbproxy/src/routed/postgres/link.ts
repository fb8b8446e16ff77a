/** A link: a client from a shard's pool, while a routed session holds it. Its rows are unparsed. */
import type { EventEmitter } from 'node:events'
import { queueOf, sqlState } from '@settee/drivers/internal/postgres'
import type { DriverClient, DriverQuery, PlainQueryClass } from '@settee/drivers/internal/postgres'
import { ResultBuffer, rowOverheadBytes, type Pausable } from '../result-buffer.ts'
import type { Cell, CellSource, Link, LinkReader, Statement, Summary } from '../ports.ts'

export interface Field {
  readonly name: string
  readonly tableID: number
  readonly dataTypeID: number
  readonly format: string
}

export type Row = readonly Cell[]
export type Head = readonly Field[]

export type PoolClient = DriverClient & {
  readonly connection: { readonly stream: Pausable }
  readonly processID: number
  query(query: DriverQuery): unknown
  release(isBroken: boolean): void
  ref(): void
  unref(): void
}

/**
 * The SQLSTATE codes after which the server closes the connection. An error's severity is
 * localised, so it cannot be used to detect them.
 */
const fatalStates = /^(57P0[1-5]|25P0[34])$/

export class PgLink implements Link<undefined, Row, Head> {
  isClosed = false
  readonly client: PoolClient
  /**
   * The pool to which the connection returns; undefined for a spare connection outside of the pool.
   */
  readonly pool: object | undefined
  readonly #Query: PlainQueryClass
  readonly #listeners: readonly [EventEmitter, string, (value: never) => void][]
  #isReleased = false
  #onDone: (() => void) | undefined

  /** @param owner the client of the application. */
  constructor(client: PoolClient, pool: object | undefined, owner: EventEmitter) {
    this.pool = pool
    this.client = client
    this.#Query = (client.constructor as unknown as { Query: PlainQueryClass }).Query
    const onConnectionLost = (error: Error): void => {
      this.close(false)
      // A lost shard connection is normally replaced silently. An application that listens for
      // notifications gets the error, because it has to send LISTEN again.
      const isListening = owner.listenerCount('notification') > 0
      if (isListening && owner.listenerCount('error') > 0) owner.emit('error', error)
    }
    const noteError = (error: Error): void => {
      if (fatalStates.test(sqlState(error) ?? '')) this.isClosed = true
    }
    this.#listeners = [
      [client, 'error', onConnectionLost],
      [client, 'drain', () => this.#finish()],
      [client, 'notice', (message) => void owner.emit('notice', message)],
      [client, 'notification', (message) => void owner.emit('notification', message)],
      [client.connection, 'errorMessage', noteError],
    ]
    for (const [emitter, name, listener] of this.#listeners) {
      emitter.prependListener(name, listener as () => void)
    }
  }

  get isBusy(): boolean {
    return this.client.readyForQuery !== true
  }

  get backendId(): number {
    return this.client.processID
  }

  /**
   * Sends a query that the application's client has created, with that client's types and timeout.
   */
  pass(query: DriverQuery, onDone: () => void): void {
    this.#onDone = onDone
    queueOf(this.client).push(query)
    this.client._pulseQueryQueue()
  }

  open(
    { text, values }: Statement,
    shape: { readonly hiddenCount: number } | undefined,
  ): Promise<LinkReader<Row, Head>> {
    if (this.isClosed) return Promise.reject(terminatedError())
    const results = new ResultBuffer<Row, Head>(this.client.connection.stream)
    results.assemble = assembleRow
    // Uses the driver's Query class, because at() and xa() refuse writes through any other class.
    const query = new this.#Query({ text, values: values as unknown[] })
    let visibleCount = 0
    query.handleRowDescription = ({ fields }) => {
      visibleCount = shape === undefined ? 0 : fields.length - shape.hiddenCount
      const hidden = fields
        .slice(visibleCount)
        .map(({ name, dataTypeID: type }) => ({ name, type }))
      results.describe(fields.slice(0, visibleCount), hidden)
    }
    query.handleDataRow = ({ fields }) => {
      const row = fields as Cell[]
      let sizeBytes = rowOverheadBytes
      for (const cell of row) sizeBytes += 8 + (cell?.length ?? 0)
      results.push({ row, hidden: row.splice(visibleCount), sizeBytes })
    }
    query.handleCommandComplete = (message) => void (results.summary = readTag(message.text))
    query.callback = (error) => {
      // After a driver timeout the statement keeps running on the server, so the connection must
      // not be reused.
      if (error && !(error as { code?: unknown }).code) this.close(false)
      results.end(error ? { error } : undefined)
    }
    // Hidden cells must be text, even if the pool has the option `binary`.
    Object.defineProperty(query, 'binary', { get: () => false, set() {} })
    this.client.query(query)
    return results.opened()
  }

  close(isClean: boolean): void {
    if (this.#isReleased) return
    const { client } = this
    const isFree = !this.isClosed && client.readyForQuery === true
    this.#isReleased = this.isClosed = true
    for (const [emitter, name, listener] of this.#listeners) {
      emitter.removeListener(name, listener as () => void)
    }
    client.ref()
    client.release(!isClean || !isFree || this.pool === undefined)
    // Deferred, so that the query receives the error first.
    if (this.#onDone !== undefined) setImmediate(() => this.#finish())
  }

  #finish(): void {
    const onDone = this.#onDone
    this.#onDone = undefined
    onDone?.()
  }
}

/** The driver's own error for a lost connection, which ORMs recognise. */
export function terminatedError(): Error {
  return new Error('Connection terminated')
}

function assembleRow(sources: readonly CellSource<Row>[]): Row {
  return sources.map((one, at) => (one === null || typeof one === 'string' ? one : one.row[at]!))
}

function readTag(tag: string): Summary {
  const [, command = tag, count] = /^(\D+?)(?: \d+)? (\d+)$/.exec(tag) ?? []
  return { command, count: count === undefined ? undefined : Number(count) }
}
