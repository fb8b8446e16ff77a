/** Buffers the lines for one destination, so that no request waits for it, and counts lost ones. */
import { messageOf, sleep, type Clock, type Logger, type Meter } from '@settee/kit/internal'
import type { Timer } from '@settee/kit/internal'
import { metrics } from '../metrics.ts'
import type { Destination } from './destinations.ts'

export interface WriterHost {
  readonly clock: Clock
  readonly log: Logger
  readonly meter: Meter
  droppedLogLines?: number
}

/** The pause before a full pipe is tried again. */
const retryMs = 10
const reportIntervalMs = 10_000
const lineFeed = 10

export class LineWriter {
  readonly #name: string
  readonly #destination: Destination
  readonly #host: WriterHost
  #lines: string[] = []
  /** These two include the batch that is being written. */
  #bufferedBytes = 0
  #bufferedCount = 0
  /** Set while there are lines. */
  #writing: Promise<void> | undefined
  /** Whether a failed write has left a part of a line, which the next line must not continue. */
  #isInLine = false
  #isAbandoned = false
  #unreportedCount = 0
  #problem = ''
  #reportTimer: Timer | undefined

  constructor(name: string, destination: Destination, host: WriterHost) {
    this.#name = name
    this.#destination = destination
    this.#host = host
  }

  add(line: string, maxBufferBytes: number): void {
    const sizeBytes = Buffer.byteLength(line)
    if (this.#isAbandoned || this.#bufferedBytes + sizeBytes > maxBufferBytes)
      return this.#drop(
        1,
        'slow',
        `it is too slow for a buffer of ${maxBufferBytes} bytes (maxBufferBytes)`,
      )
    this.#lines.push(line)
    this.#bufferedBytes += sizeBytes
    this.#bufferedCount++
    this.#writing ??= this.#writeAll()
  }

  /** Ends the log. Lines that are not written within `timeoutMs` count as dropped. */
  async finish(timeoutMs: number): Promise<void> {
    if (this.#writing !== undefined) {
      const timeout = Promise.withResolvers<void>()
      const timer = this.#host.clock.after(timeoutMs, timeout.resolve)
      await Promise.race([this.#writing, timeout.promise])
      timer.cancel()
    }
    if (this.#bufferedCount > 0 && !this.#isAbandoned) {
      this.#isAbandoned = true
      this.#drop(this.#bufferedCount, 'slow', `it has not taken the last lines in ${timeoutMs} ms`)
    }
    this.#reportTimer?.cancel()
    this.#report(false)
  }

  async #writeAll(): Promise<void> {
    // The lines of one turn of the event loop form a batch.
    await new Promise(setImmediate)
    while (this.#lines.length > 0 && !this.#isAbandoned) {
      const lines = this.#lines
      this.#lines = []
      const batch = Buffer.from(lines.join(''))
      await this.#writeBatch(batch)
      this.#bufferedBytes -= batch.length
      this.#bufferedCount -= lines.length
    }
    this.#writing = undefined
  }

  async #writeBatch(batch: Buffer): Promise<void> {
    let rest = this.#isInLine ? Buffer.concat([Buffer.of(lineFeed), batch]) : batch
    while (!this.#isAbandoned) {
      const { writtenBytes, error } = await this.#destination(rest)
      if (writtenBytes > 0) this.#isInLine = rest[writtenBytes - 1] !== lineFeed
      rest = rest.subarray(writtenBytes)
      if (rest.length === 0 || this.#isAbandoned) return
      if (error !== undefined) {
        const lost = rest.subarray(Math.max(rest.length - batch.length, 0))
        const count = lost.reduce((sum, byte) => sum + Number(byte === lineFeed), 0)
        return this.#drop(count, 'failed', messageOf(error))
      }
      await sleep(retryMs, this.#host.clock)
    }
  }

  #drop(count: number, cause: 'slow' | 'failed', problem: string): void {
    const host = this.#host
    host.droppedLogLines = (host.droppedLogLines ?? 0) + count
    metrics.bind(host.meter, 'settee_mesh_access_log_dropped_total', { cause }).add(count)
    this.#unreportedCount += count
    this.#problem = problem
    if (this.#reportTimer === undefined) this.#report(!this.#isAbandoned)
  }

  /** @param isRepeated whether further losses are collected, and reported after an interval. */
  #report(isRepeated: boolean): void {
    const { log, clock } = this.#host
    this.#reportTimer = undefined
    if (this.#unreportedCount === 0) return
    const count = `${this.#unreportedCount} ${this.#unreportedCount === 1 ? 'line' : 'lines'}`
    log.warn(`the access log ${this.#name} has dropped ${count}: ${this.#problem}`)
    this.#unreportedCount = 0
    if (isRepeated) this.#reportTimer = clock.after(reportIntervalMs, () => this.#report(true))
  }
}
