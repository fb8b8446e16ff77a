/**
 * Preallocates the next segment in the background, and retries with backoff while the disk is full.
 */
import { backoffMs, type Clock, type Random, type Timer } from '@settee/kit/internal'
import { journalError } from './errors.ts'
import { isOutOfDescriptors, isNoSpace } from './file-errors.ts'
import type { JournalFiles } from './files.ts'
import type { SegmentHeader } from './segment-header.ts'
import { createSegment, type Segment } from './segment.ts'

/** The current or the next segment for appends. Its file may not exist yet. */
export interface LogTail {
  readonly sequence: number
  readonly salt: number
  readonly sizeBytes: number
  /** The index of its first record; 0 until the segment is used. */
  firstIndex: number
  /** Undefined until the file is created. */
  segment: Segment | undefined
  /** Resolves when the file is created. Rejects if the supply stops or fails first. */
  readonly made: Promise<Segment>
}

export interface SegmentSupplyOptions {
  readonly files: JournalFiles
  readonly dir: string
  readonly segmentBytes: number
  readonly clock: Clock
  readonly random: Random
  /** The newest existing segment. */
  readonly last: SegmentHeader
  /**
   * Called if there is no disk space or no file descriptor for a segment. The attempts continue.
   */
  readonly onFull: (error: unknown) => void
  /** Called when there is disk space again. */
  readonly onSpace: () => void
  /** Called if a segment cannot be created for another reason. There are no further attempts. */
  readonly onFailed: (error: unknown) => void
}

/** The delay between attempts while the disk is full. */
const retryBackoff = { minMs: 100, maxMs: 5000 } as const

export class SegmentSupply {
  readonly #options: SegmentSupplyOptions
  #lastHeader: SegmentHeader
  #nextTail: LogTail | undefined
  #isStopped = false
  #cancelBackoff: (() => void) | undefined

  constructor(options: SegmentSupplyOptions, spare?: Segment) {
    this.#options = options
    this.#lastHeader = options.last
    this.#nextTail = spare === undefined ? undefined : toLogTail(spare)
  }

  /** Bytes of the segment that is ready and unused. */
  get spareBytes(): number {
    return this.#nextTail?.segment?.sizeBytes ?? 0
  }

  /** Starts creating the next segment, unless that has been started already. */
  prepare(): void {
    this.#nextTail ??= this.#createTail()
  }

  /** Takes the next segment, whose file may not exist yet. */
  take(): LogTail {
    const next = this.#nextTail ?? this.#createTail()
    this.#nextTail = undefined
    return next
  }

  /** Abandons a segment that is being created, and closes the unused one. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#cancelBackoff?.()
    const next = this.#nextTail
    this.#nextTail = undefined
    const segment = await next?.made.catch(() => undefined)
    await segment?.file.close()
  }

  #createTail(): LogTail {
    const { random, segmentBytes: sizeBytes } = this.#options
    const { sequence, salt: follows } = this.#lastHeader
    const salt = random.u32()
    const header = { sequence: sequence + 1, follows, salt, sizeBytes }
    this.#lastHeader = header
    const made = this.#createWithRetries(header)
    const tail: LogTail = { ...header, firstIndex: 0, segment: undefined, made }
    made.then(
      (segment) => (tail.segment = segment),
      // The error is ignored here, because the code that uses the segment awaits `made` and
      // receives it there.
      () => undefined,
    )
    return tail
  }

  async #createWithRetries(header: SegmentHeader): Promise<Segment> {
    const { files, dir, onFull, onSpace, onFailed } = this.#options
    for (let failureCount = 0; ;) {
      try {
        const segment = await createSegment(files, dir, header, () => !this.#isStopped)
        if (failureCount > 0) onSpace()
        return segment
      } catch (error) {
        if (this.#isStopped) throw stoppedError()
        if (!isNoSpace(error) && !isOutOfDescriptors(error)) {
          onFailed(error)
          throw error
        }
        onFull(error)
        failureCount++
      }
      await this.#backOff(failureCount)
      if (this.#isStopped) throw stoppedError()
    }
  }

  #backOff(failureCount: number): Promise<void> {
    if (this.#isStopped) return Promise.resolve()
    const { clock, random } = this.#options
    return new Promise((resolve) => {
      const timer: Timer = clock.after(backoffMs(failureCount, retryBackoff, random), resolve)
      this.#cancelBackoff = () => {
        timer.cancel()
        resolve()
      }
    })
  }
}

function stoppedError(): Error {
  return journalError('SETTEE_JOURNAL_CLOSED', 'the journal was closed')
}

export function toLogTail(segment: Segment, firstIndex = 0): LogTail {
  const { sequence, salt, sizeBytes } = segment
  return { sequence, salt, sizeBytes, firstIndex, segment, made: Promise.resolve(segment) }
}
