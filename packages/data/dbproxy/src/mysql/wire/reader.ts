/**
 * The interface for receivers of reply packets, and the receiver that turns them into rows for the
 * engine.
 */
import type { CellSource, Column, LinkReader, LinkRow, Summary } from '../../engine/ports.ts'
import { assembleMysqlRow } from '../../routed/mysql/assemble-row.ts'
import { splitBinaryRow } from './binary-rows.ts'
import { decodeOk, headerBytes, Joiner } from './packets.ts'
import { decodeColumn, splitRow, type WireColumn } from './rows.ts'

export type Form = 'text' | 'binary'

/** The definitions of the columns, as a server has sent them. */
export type Head = readonly Buffer[]

export interface Shape {
  readonly form: Form
  readonly hiddenCount: number
}

/** `eof` follows the columns, and `end` follows the rows. A row may span several packets. */
export type Part = 'ok' | 'count' | 'column' | 'eof' | 'row' | 'end'

export interface ReplySink {
  /**
   * Receives a packet with its header. The sink may modify and keep the bytes.
   * @param statusAt the offset of the packet's status flags in `bytes`, or 0.
   */
  take(bytes: Buffer, start: number, end: number, part: Part, statusAt: number): void
  /** Called after all packets of a chunk have been delivered. */
  flush(): void
  end(error: Error | undefined): void
}

export interface Source {
  pause(): void
  resume(): void
}

/** The socket is paused while this many bytes are unread. */
const maxUnreadBytes = 256 * 1024

/** Reads only the first result set if there are several, as from a stored procedure. */
export class RowReader implements LinkReader<Buffer, Head>, ReplySink {
  head: Head | undefined
  hiddenColumns: readonly Column[] = []
  signature = ''
  summary: Summary = { command: '', count: undefined }
  readonly #source: Source
  readonly #shape: Shape | undefined
  readonly #isBinary: boolean
  readonly #opened = Promise.withResolvers<void>()
  readonly #ended = Promise.withResolvers<void>()
  readonly #joiner = new Joiner()
  readonly #definitions: Buffer[] = []
  #columns: readonly WireColumn[] = []
  #shownCount = 0
  #rows: LinkRow<Buffer>[] = []
  #unreadBytes = 0
  #rowCount = 0
  #isDropping = false
  #isEnded = false
  #error: Error | undefined
  #wake: (() => void) | undefined

  /** @param isBinary the rows are those of a prepared statement. */
  constructor(source: Source, shape: Shape | undefined, isBinary = false) {
    this.#isBinary = isBinary
    this.#source = source
    this.#shape = shape
  }

  /** Resolves when the columns are known, or at the end if there are none. */
  get opened(): Promise<void> {
    return this.#opened.promise
  }

  get scales(): number[] {
    return this.#columns.slice(0, this.#shownCount).map(({ decimals = 0 }) => decimals)
  }

  assemble(sources: readonly CellSource<Buffer>[]): Buffer {
    const isBinary = this.#isBinary || this.#shape?.form === 'binary'
    return assembleMysqlRow(
      sources,
      isBinary ? sources.map((_, at) => this.#columns[at]!.type) : undefined,
    )
  }

  async read(): Promise<readonly LinkRow<Buffer>[]> {
    while (this.#rows.length === 0 && !this.#isEnded) {
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }
    if (this.#rows.length === 0 && this.#error !== undefined) throw this.#error
    return this.#takeRows()
  }

  close(): Promise<void> {
    this.#isDropping = true
    this.#takeRows()
    return this.#ended.promise
  }

  take(bytes: Buffer, start: number, end: number, part: Part): void {
    if (this.#isDropping) return
    const payload = bytes.subarray(start + headerBytes, end)
    if (part === 'row') this.#addRow(payload)
    else if (part === 'column') this.#definitions.push(payload)
    else if (part === 'eof') this.#open()
    else if (part === 'ok') this.summary = decodeOk(payload)
    else if (part === 'end') {
      this.summary = { command: '', count: this.#rowCount, warningCount: payload.readUInt16LE(1) }
    }
    this.#isDropping = part === 'ok' || part === 'end'
  }

  flush(): void {
    if (this.#unreadBytes >= maxUnreadBytes) this.#source.pause()
    this.#wake?.()
  }

  end(error: Error | undefined): void {
    this.#isEnded = true
    this.#error = error
    if (error === undefined || this.head !== undefined) this.#opened.resolve()
    else this.#opened.reject(error)
    this.#ended.resolve()
    this.#wake?.()
  }

  #open(): void {
    this.#columns = this.#definitions.map(decodeColumn)
    this.#shownCount = this.#shape ? this.#columns.length - this.#shape.hiddenCount : 0
    this.head = this.#definitions.slice(0, this.#shownCount)
    this.signature = this.#columns.map(({ name }) => name).join()
    this.hiddenColumns = this.#columns.slice(this.#shownCount)
    this.#opened.resolve()
  }

  #addRow(part: Buffer): void {
    const payload = this.#joiner.add(part)
    if (payload === undefined) return
    const row = this.#isBinary
      ? splitBinaryRow(payload, this.#columns, this.#shownCount)
      : splitRow(payload, this.#columns, this.#shownCount, this.#shape?.form === 'binary')
    this.#rows.push(row)
    this.#rowCount++
    this.#unreadBytes += row.sizeBytes
  }

  #takeRows(): readonly LinkRow<Buffer>[] {
    const rows = this.#rows
    this.#rows = []
    this.#unreadBytes = 0
    // After the end of the reply, the connection may already serve another reader.
    if (!this.#isEnded) this.#source.resume()
    return rows
  }
}
