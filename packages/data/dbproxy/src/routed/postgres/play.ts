/**
 * Feeds the rows of a reader to a query as if a server had sent them, so that the driver parses
 * them with the query's own types and row mode.
 */
import { EventEmitter } from 'node:events'
import type { PlainQuery } from '@settee/drivers/internal/postgres'
import { Queue } from '@settee/kit/internal'
import { ignore } from '../pending-work.ts'
import type { Reader, Summary } from '../ports.ts'
import type { Head, Row } from './link.ts'

type Cursor = PlainQuery & { handlePortalSuspended(connection: unknown): void }

/** Replaces the driver's connection. Cursors request rows from it in batches. */
export class PlaybackConnection extends EventEmitter {
  readonly parse = ignore
  readonly bind = ignore
  readonly describe = ignore
  readonly flush = ignore
  /** The row count of each pending read. */
  readonly #requests = new Queue<number>()
  #isSynced = false
  #hasEnded = false
  #wake = ignore

  execute({ rows }: { readonly rows?: number }): void {
    this.#requests.push(rows || Infinity)
    this.#wake()
  }

  sync(): void {
    this.#isSynced = true
    this.#wake()
  }

  /** A cursor that is closed after an error waits for this event. */
  close(): void {
    if (this.#hasEnded) setImmediate(() => this.end())
  }

  end(): void {
    this.#hasEnded = true
    this.emit('readyForQuery')
  }

  /** The number of rows that the cursor requests next; undefined if it requests no more. */
  async nextRequest(): Promise<number | undefined> {
    while (this.#requests.length === 0 && !this.#isSynced) {
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }
    return this.#requests.shift()
  }
}

/**
 * @param rowOf unwraps a row, because the reader of a shard connection returns each row inside a
 *   `LinkRow`.
 */
export async function playAll<Item>(
  query: PlainQuery,
  reader: Reader<Item, Head>,
  connection: PlaybackConnection,
  rowOf: (read: Item) => Row,
): Promise<void> {
  if (reader.head !== undefined) query.handleRowDescription({ fields: reader.head })
  for (let rows = await reader.read(); rows.length > 0; rows = await reader.read()) {
    for (const row of rows) query.handleDataRow({ fields: rowOf(row) })
  }
  query.handleCommandComplete({ text: writeTag(reader.summary) }, connection as never)
}

export async function playCursor(
  query: PlainQuery,
  reader: Reader<Row, Head>,
  connection: PlaybackConnection,
): Promise<void> {
  query.submit(connection as never)
  if (reader.head !== undefined) query.handleRowDescription({ fields: reader.head })
  connection.emit(reader.head === undefined ? 'noData' : 'rowDescription')
  let rows: readonly Row[] = []
  let index = 0
  for (let remaining; (remaining = await connection.nextRequest()) !== undefined;) {
    for (; remaining > 0; remaining--) {
      if (index === rows.length) [rows, index] = [await reader.read(), 0]
      if (rows.length === 0) {
        return query.handleCommandComplete({ text: writeTag(reader.summary) }, connection as never)
      }
      query.handleDataRow({ fields: rows[index++]! })
    }
    ;(query as Cursor).handlePortalSuspended(connection)
  }
}

function writeTag({ command, count }: Summary): string {
  if (count === undefined) return command
  return `${command} ${command === 'INSERT' ? '0 ' : ''}${count}`
}
