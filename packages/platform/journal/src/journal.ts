/**
 * The journal interface: an ordered, durable log of records, preceded by a snapshot.
 * `createMemoryJournal` implements it for tests and simulations, and `createFileJournal` on disk.
 * Consensus protocols and databases can implement it too.
 *
 * Records have the indexes 1, 2, 3 … `append` returns the index immediately, and the owner is
 * notified later up to which index the log is durable. Nothing may be acknowledged before that.
 *
 *   open ──▶ open ◀──▶ full        full: the disk is full; reserve appends may still fit
 *              │         │
 *              ├─────────┴──▶ failed      a write or flush failed: nothing is retried, restart
 *              └────────────▶ closed
 */
import type { SetteeError } from '@settee/kit/internal'
import type { ByteReader } from '@settee/wire/internal'

export type JournalState = 'following' | 'open' | 'full' | 'failed' | 'closed'

/** The process that may append, if several processes share a journal. */
export interface Leader {
  /** Increases with every change of leader. */
  readonly epoch: number
  /** The address at which clients reach the leader; empty if this is the only process. */
  readonly address: string
}

/** Describes how another thread creates an equivalent, empty state machine. */
export interface MachineSource {
  /** `import.meta.url` of the module. */
  readonly module: string
  /** The name of the exported function that creates the state machine. */
  readonly create: string
  /**
   * The function's argument, which is copied to the other thread. Both threads must use the same
   * limits.
   */
  readonly options?: unknown
}

/** The content of a journal of release 0157875. */
export interface LegacyLog {
  readonly snapshot: { readonly index: number; readonly bytes: Uint8Array } | undefined
  /** The records after the snapshot, in order. */
  readonly records: readonly Uint8Array[]
  /** Returns the same records, decoded with the `decode` function of a state machine. */
  decodeRecords<Command>(decode: (reader: ByteReader) => Command): Iterable<Command>
  /** The index of the last record; 0 if no record was ever written. */
  readonly lastIndex: number
}

/** Returns the snapshot of the state after the last record of a legacy journal. */
export type ConvertLegacyLog = (log: LegacyLog) => Uint8Array

/**
 * The code that opens a journal. It receives the recovered data, and is then notified of every
 * flush.
 */
export interface JournalOwner {
  /** The owner's state machine, for a journal that decides itself when to take snapshots. */
  readonly machine?: {
    readonly source?: MachineSource
    readonly convertLegacyLog?: ConvertLegacyLog
    snapshot(): Uint8Array
  }
  /**
   * Whether the state contains records that are not durable. A journal must not take a snapshot of
   * it then: it turns {@link Journal.allowsEarly} off, and waits for a flush.
   */
  readonly isAhead?: boolean
  /**
   * Called while opening, at most once and before any record, with the newest valid snapshot. The
   * snapshot covers the records 1 to `index`.
   */
  onSnapshot(index: number, bytes: Uint8Array): void
  /**
   * Called while opening for every record after the snapshot, in order. `bytes` is valid only in
   * the call.
   */
  onRecord(index: number, bytes: Uint8Array): void
  /** All records up to `index` are durable. Never called from within `append`. */
  onDurable(index: number): void
  /**
   * Called once if the journal fails. Records that were not reported durable may or may not
   * survive.
   */
  onFailed(error: SetteeError): void
  /**
   * Called by a journal that takes snapshots itself, before one of them replaces the records that
   * have been applied. It resolves within a few seconds, and never rejects.
   */
  beforeSnapshot?(): Promise<unknown>
  /** Called repeatedly while there is no space for a new segment. */
  onFull?(): void
  /**
   * Called when this process becomes the leader: all older records have been delivered, and
   * `append` works. File and memory journals call it when they are opened.
   */
  onLead?(epoch: number): void
  /**
   * Called when this process becomes a follower, so `append` no longer works. Records that it
   * appended and that were not reported durable are either delivered later through `onRecord` or
   * lost.
   */
  onFollow?(leader: Leader | undefined): void
}

export interface AppendOptions {
  /** Whether the record may use the space that is left when the disk is full. Default false. */
  readonly reserve?: boolean
  /**
   * The record starts no flush. It becomes durable with the next record of any stream that does, at
   * {@link Journal.expedite}, at the close, or after about 50 ms. The order of the log is unchanged.
   * A journal without `expedite` ignores this option. Default false.
   */
  readonly linger?: boolean
}

export interface Journal {
  /**
   * Recovers, delivers snapshot and records to `owner`, and is then open. Rejects with a typed
   * error (SETTEE_JOURNAL_CORRUPT, _FORMAT, _LOCKED, _DIR_UNUSABLE, _FULL) and leaves nothing open.
   */
  open(owner: JournalOwner): Promise<void>
  /**
   * Copies `record` into the current batch and returns its index. Throws SETTEE_JOURNAL_FULL,
   * _BUSY, _RECORD_TOO_LARGE, _NOT_LEADER, _FAILED or _CLOSED; then nothing was appended.
   */
  append(record: Uint8Array, options?: AppendOptions): number
  /** Starts a flush of the records that linger, if there are any. */
  expedite?(): void
  /**
   * Whether the owner may at present apply records before they are durable. A journal that has this
   * member also has `expedite`, and respects {@link JournalOwner.isAhead}.
   */
  readonly allowsEarly?: boolean
  /**
   * Saves the state after record `index`, which must be durable, then drops the records up to it.
   * Rejects with SETTEE_JOURNAL_SNAPSHOT_FAILED; then the previous snapshot is still in force.
   */
  saveSnapshot(index: number, bytes: Uint8Array): Promise<void>
  /**
   * Builds and saves the snapshot at the last durable record `index` in a worker thread, from the
   * previous snapshot and the records since, while this thread continues. Rejects as `saveSnapshot`
   * does.
   */
  buildSnapshot?(index: number, source: MachineSource): Promise<void>
  /**
   * Available for a stream of a group on disk. Saves the in-memory state of each open stream as a
   * snapshot, so that damaged records and snapshots are no longer needed. Rejects as `saveSnapshot`
   * does.
   */
  snapshotAllStreams?(): Promise<void>
  /**
   * Whether this process is the leader and its lease is valid. Always true for file and memory
   * journals.
   */
  isCurrent(): boolean
  /**
   * Calls `done` when a later write has proved that this process was still the leader, or with the
   * error that `append` would throw. Use it before responding from memory when money depends on the
   * response. A valid lease is not enough, because a leader that is presumed dead is replaced
   * before its lease ends. Absent if no other process can become the leader.
   */
  confirm?(done: (error?: SetteeError) => void): void
  /**
   * @internal Whether this process knows that an operator has accepted a loss of durable records
   * since the process last used the journal. The state may then lack decisions that clients have seen.
   */
  readonly followsLoss?: boolean
  stats(): JournalStats
  /** Flushes the appended records, then releases all resources. Never rejects. */
  close(): Promise<void>
}

export interface JournalStats {
  readonly state: JournalState
  /** The oldest retained record; `lastIndex + 1` if there is none. */
  readonly firstIndex: number
  /** Newest record, durable or not; 0 before the first. */
  readonly lastIndex: number
  readonly durableIndex: number
  /** The last record that the newest snapshot covers; 0 if there is no snapshot. */
  readonly snapshotIndex: number
  /** Bytes of records appended since the newest snapshot was taken. */
  readonly bytesSinceSnapshot: number
  /** Bytes that the journal occupies, snapshot and preallocated space included. */
  readonly sizeBytes: number
  /** Flushes since the journal was opened. */
  readonly flushCount: number
}
