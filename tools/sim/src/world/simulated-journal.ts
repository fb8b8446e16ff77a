/**
 * A simulated disk that survives restarts of its process, and the journal on it. Appended records
 * become durable when a flush ends. A crash keeps all durable records and a random number of the
 * ones in the flush that is running; a torn record counts as missing, because its checksum fails.
 * Records whose flush has not begun, such as those that linger, are lost. Snapshots are atomic.
 */
import { assert } from '@settee/kit'
import {
  defaultLingerMs,
  journalError,
  Linger,
  type AppendOptions,
  type Journal,
  type JournalOwner,
  type JournalState,
  type JournalStats,
} from '@settee/journal/internal'
import type { Chance } from './chance.ts'
import type { EventQueue } from './event-queue.ts'

export interface DiskFaults {
  /** Flushes stall now and then. */
  readonly isSlow: boolean
}

export class SimulatedDisk {
  /** Every record that the log holds or a snapshot has replaced, from index 1. */
  readonly records: Uint8Array[] = []
  snapshotIndex = 0
  snapshot: Uint8Array | undefined
  /** The disk accepts only records that may use the reserve. */
  isFull = false
  /** The next flush fails. */
  isFailing = false
  /** Called before every flush, so that a crash can occur between append and flush. */
  onFlush: () => void = () => {}
  faults: DiskFaults
  readonly queue: EventQueue
  readonly chance: Chance
  #journal: SimulatedJournal | undefined

  constructor(queue: EventQueue, chance: Chance, faults: DiskFaults) {
    this.queue = queue
    this.chance = chance
    this.faults = faults
  }

  /** Creates the journal of a restarted process. */
  createJournal(): Journal {
    this.#journal = new SimulatedJournal(this)
    return this.#journal
  }

  /** Simulates a crash, and returns how many unacknowledged records survived. */
  crash(): number {
    const journal = this.#journal
    if (journal === undefined) return 0
    this.#journal = undefined
    return journal.crash()
  }

  flushMs(): number {
    const { chance } = this
    return this.faults.isSlow && chance.happens(0.02)
      ? chance.between(20, 900)
      : chance.between(0.2, 2)
  }
}

class SimulatedJournal implements Journal {
  readonly allowsEarly = true
  readonly #disk: SimulatedDisk
  readonly #linger: Linger
  #owner: JournalOwner | undefined
  #state: 'open' | 'failed' | 'closed' = 'closed'
  #durableIndex: number
  /** The last record that was handed to the disk. */
  #writtenIndex: number
  /** Flushes continue until this record is durable. */
  #forcedIndex = 0
  #bytesSinceSnapshot = 0
  #flushCount = 0
  #isFlushing = false

  constructor(disk: SimulatedDisk) {
    this.#disk = disk
    this.#durableIndex = disk.records.length
    this.#writtenIndex = disk.records.length
    const { queue } = disk
    const now = (): number => queue.nowMs
    const clock = { now, monotonic: now, after: queue.after.bind(queue) }
    this.#linger = new Linger(clock, defaultLingerMs(clock), () => this.expedite())
  }

  open(owner: JournalOwner): Promise<void> {
    const { records, snapshot, snapshotIndex } = this.#disk
    this.#owner = owner
    if (snapshot !== undefined) owner.onSnapshot(snapshotIndex, snapshot)
    for (let index = snapshotIndex + 1; index <= records.length; index++) {
      const record = records[index - 1] as Uint8Array
      this.#bytesSinceSnapshot += record.length
      owner.onRecord(index, record)
    }
    this.#state = 'open'
    owner.onLead?.(1)
    return Promise.resolve()
  }

  isCurrent(): boolean {
    return true
  }

  append(record: Uint8Array, options?: AppendOptions): number {
    if (this.#state === 'failed') throw journalError('SETTEE_JOURNAL_FAILED', 'the disk failed')
    if (this.#state === 'closed') throw journalError('SETTEE_JOURNAL_CLOSED', 'not open')
    if (this.#disk.isFull && options?.reserve !== true) {
      throw journalError('SETTEE_JOURNAL_FULL', 'the simulated disk is full')
    }
    const { records } = this.#disk
    records.push(new Uint8Array(record))
    this.#bytesSinceSnapshot += record.length
    const index = records.length
    if (options?.linger !== true || !this.#linger.admit(record.length)) this.expedite()
    return index
  }

  expedite(): void {
    this.#linger.reset()
    this.#forcedIndex = this.#disk.records.length
    this.#flush()
  }

  saveSnapshot(index: number, bytes: Uint8Array): Promise<void> {
    assert(index > 0 && index <= this.#durableIndex, 'a snapshot holds durable records')
    const disk = this.#disk
    const copy = new Uint8Array(bytes)
    return new Promise((resolve) => {
      disk.queue.after(disk.flushMs() * 3, () => {
        // The process has died, so the snapshot file was never renamed.
        if (this.#state !== 'open') return
        disk.snapshot = copy
        disk.snapshotIndex = index
        this.#bytesSinceSnapshot = disk.records
          .slice(index)
          .reduce((sum, { length }) => sum + length, 0)
        resolve()
      })
    })
  }

  stats(): JournalStats {
    const { records, snapshotIndex, snapshot, isFull } = this.#disk
    const state: JournalState = this.#state === 'open' && isFull ? 'full' : this.#state
    return {
      state,
      firstIndex: snapshotIndex + 1,
      lastIndex: records.length,
      durableIndex: this.#durableIndex,
      snapshotIndex,
      bytesSinceSnapshot: this.#bytesSinceSnapshot,
      sizeBytes: this.#bytesSinceSnapshot + (snapshot?.length ?? 0),
      flushCount: this.#flushCount,
    }
  }

  close(): Promise<void> {
    this.#state = 'closed'
    return Promise.resolve()
  }

  crash(): number {
    this.#state = 'closed'
    const { records, chance } = this.#disk
    const survivors = chance.integer(0, this.#writtenIndex - this.#durableIndex)
    records.length = this.#durableIndex + survivors
    return survivors
  }

  /** One flush at a time; what is appended meanwhile is the next batch. */
  #flush(): void {
    if (this.#isFlushing || this.#state !== 'open') return
    if (this.#forcedIndex <= this.#durableIndex) return
    const disk = this.#disk
    this.#isFlushing = true
    const index = disk.records.length
    this.#writtenIndex = index
    this.#linger.reset()
    disk.onFlush()
    disk.queue.after(disk.flushMs(), () => {
      this.#isFlushing = false
      if (this.#state !== 'open') return
      if (disk.isFailing) {
        disk.isFailing = false
        this.#state = 'failed'
        this.#owner?.onFailed(journalError('SETTEE_JOURNAL_FAILED', 'the simulated flush failed'))
        return
      }
      this.#durableIndex = index
      this.#flushCount++
      this.#owner?.onDurable(index)
      this.#flush()
    })
  }
}
