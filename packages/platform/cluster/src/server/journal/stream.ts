/** One state machine's view of the shared journal. */
import { journalError } from '@settee/journal/internal'
import type {
  AppendOptions,
  Journal,
  JournalOwner,
  JournalState,
  JournalStats,
} from '@settee/journal/internal'
import { isSetteeError, type SetteeError } from '@settee/kit/internal'
import { newerRelease, unknownStream } from '../../errors.ts'

export type ConfirmCallback = (error?: SetteeError) => void

/** The log that all streams share. */
export interface StreamLog {
  readonly state: JournalState
  readonly sizeBytes: number
  readonly flushCount: number
  readonly isCurrent: boolean
  readonly allowsEarly: boolean
  readonly followsLoss: boolean
  append(stream: Stream, record: Uint8Array, mayLinger: boolean): void
  expedite(): void
  confirm(done: ConfirmCallback): void
  /**
   * Called when the process stops. Resolves when the queued records are written, or after one
   * lease. Once a call has timed out, later calls do not wait.
   */
  drain(): Promise<void>
}

export class Stream implements Journal {
  readonly name: string
  /** Set while the stream is open. */
  owner: JournalOwner | undefined
  lastIndex = 0
  durableIndex = 0
  readonly #log: StreamLog
  #snapshotIndex = 0
  #wasOpened = false

  constructor(name: string, log: StreamLog) {
    this.name = name
    this.#log = log
  }

  /**
   * The state is loaded later, when the node joins, so that the log is read once for all streams.
   */
  async open(owner: JournalOwner): Promise<void> {
    this.owner = owner
    this.#wasOpened = true
  }

  append(record: Uint8Array, options?: AppendOptions): number {
    if (this.owner === undefined) throw journalError('SETTEE_JOURNAL_CLOSED', 'not open')
    this.#log.append(this, record, options?.linger === true)
    return ++this.lastIndex
  }

  expedite(): void {
    if (this.lastIndex > this.durableIndex) this.#log.expedite()
  }

  get allowsEarly(): boolean {
    return this.#log.allowsEarly
  }

  get followsLoss(): boolean {
    return this.#log.followsLoss
  }

  saveSnapshot(): Promise<void> {
    const message = 'a shared journal takes the snapshots of all its streams together'
    return Promise.reject(journalError('SETTEE_JOURNAL_SNAPSHOT_FAILED', message))
  }

  isCurrent(): boolean {
    return this.#log.isCurrent
  }

  confirm(done: ConfirmCallback): void {
    this.#log.confirm(done)
  }

  stats(): JournalStats {
    const { state, sizeBytes, flushCount } = this.#log
    return {
      state: this.owner === undefined ? 'closed' : state,
      firstIndex: this.#snapshotIndex + 1,
      lastIndex: this.lastIndex,
      durableIndex: this.durableIndex,
      snapshotIndex: this.#snapshotIndex,
      bytesSinceSnapshot: 0,
      sizeBytes,
      flushCount,
    }
  }

  async close(): Promise<void> {
    await this.#log.drain()
    this.owner = undefined
  }

  restore(index: number, bytes: Uint8Array): void {
    this.#snapshotIndex = index
    this.#deliver('onSnapshot', index, bytes)
  }

  /** Applies a record that another node has written. */
  replay(record: Uint8Array): void {
    this.#deliver('onRecord', this.lastIndex + 1, record)
  }

  #deliver(handlerName: 'onSnapshot' | 'onRecord', index: number, bytes: Uint8Array): void {
    if (!this.#wasOpened) throw unknownStream(this.name)
    this.lastIndex = index
    this.durableIndex = index
    try {
      this.owner?.[handlerName](index, bytes)
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_JOURNAL_FORMAT')) throw error
      const { version, readVersion } = error.details
      const versions =
        typeof version === 'number'
          ? ` (format version ${version}; this release reads up to version ${Number(readVersion)})`
          : ''
      throw newerRelease(`record ${index} of "${this.name}" cannot be read${versions}`, error.cause)
    }
  }
}
