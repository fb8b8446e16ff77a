/**
 * Reads the result of one shard connection for the engine. Rows remain DataRow bytes, truncated
 * before the hidden cells.
 */
import type { ByteReader } from '@settee/wire/internal'
import type { Cell, CellSource, Column, LinkReader, LinkRow, Summary } from '../../engine/ports.ts'
import { assembleRow } from './assemble-row.ts'
import type { SqlError } from './failures.ts'
import { columnBytes, fromServer, headerBytes, readText } from './messages.ts'

interface FlowControl {
  hold(holder: object): void
  release(holder: object): void
}

/** The socket is paused while more than this many bytes are unread. */
const maxUnreadBytes = 256 * 1024
/** The estimated memory of a row in addition to its bytes. */
export const rowOverheadBytes = 128
const noBytes = Buffer.alloc(0)

export class RowReader implements LinkReader<Buffer, Buffer> {
  head: Buffer | undefined
  /** `table` is the OID of the column's table, or 0 for an expression. */
  hiddenColumns: (Column & { readonly table: number })[] = []
  signature = ''
  summary: Summary = { command: '', count: undefined }
  readonly hiddenCount: number
  readonly #link: FlowControl
  #rows: LinkRow<Buffer>[] = []
  readonly #binaryTypes: (number | undefined)[] = []
  #unreadBytes = 0
  #isDescribed = false
  #isDropped = false
  #hasEnded = false
  #error: SqlError | undefined
  #change: PromiseWithResolvers<void> | undefined

  /** @param hiddenCount Infinity hides all columns. */
  constructor(link: FlowControl, hiddenCount: number) {
    this.#link = link
    this.hiddenCount = hiddenCount
  }

  async opened(): Promise<this> {
    while (!this.#isDescribed && !this.#hasEnded) await this.#waitForChange()
    if (!this.#isDescribed && this.#error !== undefined) throw this.#error
    return this
  }

  async read(): Promise<readonly LinkRow<Buffer>[]> {
    while (this.#rows.length === 0 && !this.#hasEnded) await this.#waitForChange()
    if (this.#rows.length === 0 && this.#error !== undefined) throw this.#error
    return this.#take()
  }

  async close(): Promise<void> {
    this.#isDropped = true
    this.#take()
    while (!this.#hasEnded) await this.#waitForChange()
  }

  assemble(sources: readonly CellSource<Buffer>[]): Buffer {
    return assembleRow(sources, this.#binaryTypes)
  }

  onMessage(type: number, reader: ByteReader, start: number): void {
    if (type === fromServer.dataRow) {
      if (!this.#isDropped) this.#addRow(reader, start)
    } else if (type === fromServer.rowDescription) {
      this.#describe(reader, start)
    } else if (type === fromServer.commandComplete) {
      const [, command, count] = /^(.*?)(?: (\d+))*$/.exec(readText(reader))!
      this.summary = { command: command!, count: count === undefined ? undefined : Number(count) }
    } else if (type === fromServer.copyIn) {
      throw new Error('COPY cannot be part of a statement for several shards')
    }
  }

  onEnd(error: SqlError | undefined): void {
    this.#hasEnded = true
    this.#error = error
    this.#link.release(this)
    this.#wake()
  }

  #describe(reader: ByteReader, start: number): void {
    const count = reader.u16()
    const shownCount = Math.max(0, count - this.hiddenCount)
    for (let index = 0; index < shownCount; index++) {
      this.signature += `${readText(reader)},`
      const numbers = reader.raw(columnBytes)
      this.#binaryTypes[index] = numbers.at(-1) === 1 ? numbers.readUInt32BE(6) : undefined
    }
    this.head = truncateMessage(reader, start, shownCount)
    this.hiddenColumns = []
    while (reader.remaining > 0) {
      const name = readText(reader)
      const numbers = reader.raw(columnBytes)
      this.hiddenColumns.push({
        name,
        type: numbers.readUInt32BE(6),
        table: numbers.readUInt32BE(),
      })
    }
    this.#isDescribed = true
    this.#wake()
  }

  #addRow(reader: ByteReader, start: number): void {
    const sizeBytes = reader.remaining
    const shownCount = Math.max(0, reader.u16() - this.hiddenCount)
    for (let index = 0; index < shownCount; index++) reader.skip(Math.max(0, reader.i32()))
    const row = this.hiddenCount === Infinity ? noBytes : truncateMessage(reader, start, shownCount)
    const hidden: Cell[] = []
    while (reader.remaining > 0) {
      const cellBytes = reader.i32()
      hidden.push(cellBytes < 0 ? null : reader.utf8(cellBytes))
    }
    this.#rows.push({ row, hidden, sizeBytes })
    this.#unreadBytes += sizeBytes + rowOverheadBytes
    if (this.#unreadBytes > maxUnreadBytes) this.#link.hold(this)
    this.#wake()
  }

  #take(): LinkRow<Buffer>[] {
    const rows = this.#rows
    this.#rows = []
    this.#unreadBytes = 0
    this.#link.release(this)
    return rows
  }

  #waitForChange(): Promise<void> {
    return (this.#change ??= Promise.withResolvers()).promise
  }

  #wake(): void {
    this.#change?.resolve()
    this.#change = undefined
  }
}

/** Copies the message up to the reader's position, and sets its column count to `count`. */
function truncateMessage(reader: ByteReader, start: number, count: number): Buffer {
  const message = Buffer.allocUnsafe(reader.offset - start)
  reader.chunk.copy(message, 0, start, reader.offset)
  message.writeInt32BE(message.length - 1, 1)
  message.writeUInt16BE(count, headerBytes)
  return message
}
