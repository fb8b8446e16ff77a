/**
 * Buffers the result of a shard connection, with backpressure: the driver pushes rows, and the
 * engine reads them.
 */
import type { CellSource, Column, LinkReader, LinkRow, Summary } from './ports.ts'

/** The socket of a shard connection. */
export interface Pausable {
  pause(): unknown
  resume(): unknown
}

/** The socket is paused above this size. Data that the driver has already read is still added. */
const maxBufferedBytes = 512 * 1024
/** The size that is counted for a row in addition to its cells, so that empty rows count too. */
export const rowOverheadBytes = 64

export class ResultBuffer<
  Row,
  Head extends readonly { readonly name: string }[],
> implements LinkReader<Row, Head> {
  head: Head | undefined
  hiddenColumns: readonly Column[] = []
  signature = ''
  summary: Summary = { command: '', count: undefined }
  scales: readonly number[] = []
  assemble?: (sources: readonly CellSource<Row>[]) => Row
  readonly #socket: Pausable
  #rows: LinkRow<Row>[] = []
  #bufferedBytes = 0
  #isPaused = false
  #isDescribed = false
  #isDropping = false
  #hasEnded = false
  #failure: { readonly error: unknown } | undefined
  #change: PromiseWithResolvers<void> | undefined

  constructor(socket: Pausable) {
    this.#socket = socket
  }

  get isOver(): boolean {
    return this.#hasEnded
  }

  describe(head: Head, hiddenColumns: readonly Column[]): void {
    this.head = head
    this.signature = head.map(({ name }) => name).join()
    this.hiddenColumns = hiddenColumns
    this.#isDescribed = true
    this.#wake()
  }

  push(row: LinkRow<Row>): void {
    if (this.#isDropping || this.#hasEnded) return
    this.#rows.push(row)
    this.#bufferedBytes += row.sizeBytes
    this.#wake()
    if (this.#isPaused || this.#bufferedBytes < maxBufferedBytes) return
    this.#isPaused = true
    this.#socket.pause()
  }

  /** Only the first call has an effect. */
  end(failure?: { readonly error: unknown }): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#failure = failure
    this.#wake()
    this.#resume()
  }

  /** Resolves when the columns are known. */
  async opened(): Promise<this> {
    while (!this.#isDescribed && !this.#hasEnded) await this.#waitForChange()
    if (this.#failure !== undefined) throw this.#failure.error
    return this
  }

  async read(): Promise<readonly LinkRow<Row>[]> {
    while (this.#rows.length === 0 && !this.#hasEnded) await this.#waitForChange()
    if (this.#failure !== undefined) throw this.#failure.error
    return this.#take()
  }

  async close(): Promise<void> {
    this.#isDropping = true
    this.#take()
    while (!this.#hasEnded) await this.#waitForChange()
  }

  #take(): LinkRow<Row>[] {
    const rows = this.#rows
    this.#rows = []
    this.#bufferedBytes = 0
    this.#resume()
    return rows
  }

  #resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#socket.resume()
  }

  #waitForChange(): Promise<void> {
    return (this.#change ??= Promise.withResolvers()).promise
  }

  #wake(): void {
    this.#change?.resolve()
    this.#change = undefined
  }
}
