/**
 * The state and its log. A record changes the state as soon as it is appended, but no client gets a
 * response until the record is durable. A message and its first lease therefore share one flush,
 * and no client has seen anything that a crash undoes. An acknowledgement may linger, and then
 * usually shares the flush of the next message or lease.
 */
import { newestFormatVersion } from '@settee/boot/internal'
import {
  journalError,
  refuseUnreadable,
  type RecordPlace,
  type RetainingJournal,
} from '@settee/journal/internal'
import { isFiller } from '@settee/journal/internal/damage'
import { isSetteeError, Queue, sizeRange, type Clock } from '@settee/kit/internal'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { applyRecord } from '../core/apply.ts'
import { bytesOf, copyToView, type Entry } from '../core/entry.ts'
import { hasManyQueues, toChanges } from '../core/queue-progress.ts'
import { decodeRecord, encodeRecord } from '../core/records.ts'
import type { Content, LogRecord, RecordKind } from '../core/records.ts'
import { encodeSnapshot, restoreSnapshot } from '../core/snapshot.ts'
import { QueueState } from '../core/state.ts'
import { progressOf, type Subscription } from '../core/subscription.ts'
import type { Topic } from '../core/topic.ts'
import { entryAt, type Page } from '../core/topic-index.ts'
import { mqError } from '../errors.ts'
import type { Envelope } from '../protocol/message.ts'
import type { QueueLimits } from './limits.ts'
import type { LiveCount } from './live-count.ts'
import { capacityOf } from './shares.ts'

export interface StoreOptions {
  readonly journal: RetainingJournal
  readonly limits: QueueLimits
  readonly clock: Clock
  /** Called for a failure that only a restart can fix. */
  readonly onFailed: (error: Error) => void
  /** Says why new records would not become durable soon. Default: they always do. */
  readonly findStall?: () => string | undefined
  /** While it returns true, messages are stored, but none is delivered. Default: never. */
  readonly isHeld?: () => boolean
  /** Returns the installation's format version. Default: the newest. */
  readonly readFormatVersion?: () => number
}

interface Waiter extends PromiseWithResolvers<void> {
  readonly index: number
  readonly appendedBytes: number
}

const withReserve = { reserve: true }
const lingering = { reserve: true, linger: true }
/**
 * How much of the reserved space `copy` records may use, as a fraction of a segment. When the disk
 * becomes full, half a segment is still reserved.
 */
const copyShareOfReserve = 1 / 8

const zeros = new Uint8Array(2 ** 19)

export class Store {
  readonly state: QueueState
  /** May be replaced until the store is opened. */
  journal: RetainingJournal
  readonly limits: QueueLimits
  readonly clock: Clock
  readonly findStall: StoreOptions['findStall']
  readonly isHeld: () => boolean
  readonly readFormatVersion: () => number
  /** The limits on waiting requests and on clients, by unit. */
  readonly liveCounts: Map<string, LiveCount> = new Map()
  readonly #onFailed: StoreOptions['onFailed']
  readonly #writer = new ByteWriter()
  readonly #waiters = new Queue<Waiter>()
  /** Written pages whose entries are in memory, least recently used first. */
  readonly #cachedPages = new Set<Page>()
  #failure: Error | undefined
  #steadyBaseMs = 0
  #lastIndex = 0
  #durableIndex = 0
  /**
   * The log indexes of the last `copy` and `page` records. These records replace older records, so
   * readers must wait until they are flushed.
   */
  #lastCopyIndex = 0
  #lastPageIndex = 0
  #lastLingeringIndex = 0
  /** Bytes copied on a full disk since a segment was last dropped. */
  #reserveCopyBytes = 0
  #appendedBytes = 0
  #durableBytes = 0
  #snapshot = { index: 0, appendedBytes: 0, sizeBytes: 0 }
  #snapshotInProgress: Promise<void> | undefined

  constructor(options: StoreOptions) {
    const { journal, limits, clock, onFailed, findStall, readFormatVersion } = options
    this.state = new QueueState(limits.recentIdCount, limits.pageLength)
    this.journal = journal
    this.limits = limits
    this.clock = clock
    this.findStall = findStall
    this.isHeld = options.isHeld ?? (() => false)
    this.readFormatVersion = readFormatVersion ?? (() => newestFormatVersion)
    this.#onFailed = onFailed
  }

  /**
   * Queue time in ms: the monotonic clock of leases and retry delays. It does not advance while the
   * queue is down.
   */
  get steadyMs(): number {
    return Math.floor(this.#steadyBaseMs + this.clock.monotonic())
  }

  /** Whether {@link durable} would resolve at once. */
  get isDurable(): boolean {
    return this.#failure === undefined && this.#durableIndex === this.#lastIndex
  }

  get unflushedBytes(): number {
    return this.#appendedBytes - this.#durableBytes
  }

  get hasLingeringRecords(): boolean {
    return this.#lastLingeringIndex > this.#durableIndex
  }

  /** The size of the retained segments. */
  get sizeBytes(): number {
    return this.state.segmentTimes.length * this.limits.segmentBytes
  }

  get isSnapshotDue(): boolean {
    const { index, appendedBytes } = this.#snapshot
    // A snapshot has all remembered ids, so many of them make snapshots less frequent.
    const idCount = this.state.recent.countDisplaced(this.steadyMs) + this.state.ids.counts.total
    if (this.#lastIndex - index < idCount / 16) return false
    return (
      this.#lastIndex - index >= this.limits.snapshotEveryRecords ||
      this.#appendedBytes - appendedBytes >= this.limits.snapshotEveryBytes
    )
  }

  /** @param replay called for each record instead of applying it; used to repair a damaged log. */
  async open(replay?: (bytes: Uint8Array) => void): Promise<void> {
    await this.journal.open({
      onSnapshot: (index, bytes) => {
        try {
          restoreSnapshot(new ByteReader(bytes), this.state)
        } catch (cause) {
          refuseUnreadable(`the snapshot at ${index} of the queue`, bytes, cause)
        }
        this.#snapshot = { index, appendedBytes: 0, sizeBytes: bytes.length }
      },
      onRecord: (index, bytes) =>
        replay ? replay(bytes) : this.#apply(decodeStored(index, bytes), bytes.length),
      onDurable: (index) => this.#onDurable(index),
      onFailed: (error) => this.#fail(error),
    })
    this.#lastIndex = this.journal.stats().lastIndex
    this.#onDurable(this.#lastIndex)
    this.#steadyBaseMs = this.state.steadyMs - Math.floor(this.clock.monotonic())
    this.state.reindex()
  }

  async close(): Promise<void> {
    await this.journal.close()
    this.#rejectWaiters(stopping())
  }

  /**
   * Appends a record and applies it.
   * @param mayLinger true starts no flush; only for an acknowledgement.
   * @throws SETTEE_MQ_FULL, or the journal's error; the state is then unchanged.
   */
  append<Kind extends RecordKind>(
    kind: Kind,
    content: Content<Kind>,
    mayLinger = false,
  ): RecordPlace {
    if (this.#failure !== undefined) throw this.#failure
    if (kind === 'admitted') {
      const { id, cursor, work, commit } = content as Content<'admitted'>
      if (commit !== undefined && hasManyQueues(commit.progress)) {
        const changes = toChanges(progressOf(this.state.subscriptions.get(id)!), commit)
        return this.append('committed', { id, cursor, work, changes }, mayLinger)
      }
    }
    const record = { kind, at: Math.floor(this.clock.now()), steadyMs: this.steadyMs, content }
    const writer = this.#writer
    writer.reset()
    encodeRecord(writer, record)
    try {
      const options = this.#mayUseReserve(kind, writer.length) ? withReserve : undefined
      this.#lastIndex = this.journal.append(writer.bytes(), mayLinger ? lingering : options)
    } catch (cause) {
      if (isSetteeError(cause, 'SETTEE_JOURNAL_CLOSED')) throw stopping()
      if (!isSetteeError(cause, 'SETTEE_JOURNAL_FULL')) throw cause
      throw mqError('SETTEE_MQ_FULL', cause.message, { cause })
    }
    if (mayLinger) this.#lastLingeringIndex = this.#lastIndex
    if (kind === 'page') this.#lastPageIndex = this.#lastIndex
    if (kind === 'copy') this.#lastCopyIndex = this.#lastIndex
    try {
      return this.#apply(record, writer.length)
    } catch (error) {
      this.#fail(error as Error)
      throw error
    }
  }

  /** Appends a change of an attribute, unless it has that value. An empty value removes it. */
  setAttribute(id: number, name: string, value: string): void {
    if ((this.state.attributes.get(id, name) ?? '') !== value)
      this.append('due', { rows: [], attributes: [{ id, name, value }] })
  }

  /**
   * Resolves when everything in the current state is on disk.
   * @param mayLinger true starts no flush for the records that linger.
   */
  durable(mayLinger = false): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    if (this.#durableIndex === this.#lastIndex) return Promise.resolve()
    if (!mayLinger && this.hasLingeringRecords) this.journal.expedite?.()
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const appendedBytes = this.#appendedBytes
    this.#waiters.push({ promise, resolve, reject, index: this.#lastIndex, appendedBytes })
    return promise
  }

  /** How many of `count` additional tasks a subscription may have. 0 or less means none. */
  taskCapacityFor({ leases, parkedCount }: Subscription, count: number): number {
    const { limits, state } = this
    // What waits for an operator or a deployment counts only toward the shared limit.
    const activeCount = Math.max(leases.open.size - leases.heldCount - parkedCount, 0)
    const allowedCount = Math.min(count, limits.maxTasks - activeCount)
    const guaranteedCount = Math.ceil(limits.maxTotalTasks / limits.maxSubscriptions) - leases.size
    if (allowedCount <= guaranteedCount) return allowedCount
    const share = capacityOf({ limit: limits.maxTotalTasks, total: state.taskCount }, leases.size)
    return Math.min(allowedCount, Math.max(guaranteedCount, share))
  }

  writeFullPages(): void {
    for (const [{ offset, entries }, { id }] of this.state.unwritten) {
      this.append('page', { topicId: id, offset, entries: bytesOf(entries!) })
    }
  }

  /** Calls `use` while the entries of `page` are in memory. */
  async withPage<Result>(page: Page, use: () => Result): Promise<Result> {
    while (page.entries === undefined) {
      const place = page.place!
      await this.durable()
      const [content] = await this.#read<'page'>([place])
      // The page was rewritten in the meantime.
      if (page.place !== place) continue
      if (content instanceof Error) throw content
      page.entries ??= copyToView(content!.entries)
    }
    this.#cache(page)
    return use()
  }

  /**
   * Returns a copy of `page` with its entries, without evicting a cached page; undefined if
   * retention has removed it meanwhile. Rejects if it cannot be read.
   */
  async peek(page: Page): Promise<Page | undefined> {
    if (page.entries !== undefined) return { ...page }
    const place = page.place!
    // Wait only if a page is unflushed; otherwise a search would wait for a flush at every page.
    if (this.#lastPageIndex > this.#durableIndex) await this.durable()
    const [content] = await this.#read<'page'>([place])
    if (page.place !== place) return this.peek(page)
    if (!(content instanceof Error)) return { ...page, entries: copyToView(content!.entries) }
    if (page.newestSegment < this.state.firstSegment) return undefined
    throw content
  }

  /** Returns undefined for messages that are no longer stored. Rejects if a page cannot be read. */
  async entriesAt(topic: Topic, offsets: readonly number[]): Promise<(Entry | undefined)[]> {
    return (await this.#lookUp(topic, offsets)).map((entry) => {
      if (entry instanceof Error) throw entry
      return entry
    })
  }

  /** Reads durable messages. Returns an error in place of each message that cannot be read. */
  async messagesAt(topic: Topic, offsets: readonly number[]): Promise<(Envelope | Error)[]> {
    for (;;) {
      const { firstSegment } = this.state
      const lookedUpEntries = await this.#lookUp(topic, offsets)
      const entries = lookedUpEntries.map(
        (entry, i) => entry ?? notRetainedError(topic, offsets[i]!),
      )
      const places = entries.filter((entry): entry is Entry => !(entry instanceof Error))
      const contents = (await this.read(places)).values()
      const messages = entries.map((entry) => {
        const content = entry instanceof Error ? entry : contents.next().value!
        return content instanceof Error ? content : content.message
      })
      // If a segment was dropped, the messages may have moved since their page was read, so try
      // again.
      if (firstSegment === this.state.firstSegment) return messages
      if (!messages.some((one) => one instanceof Error)) return messages
    }
  }

  /** Like {@link messagesAt}, but by position in the log. */
  async read(places: readonly RecordPlace[]): Promise<(Content<'message'> | Error)[]> {
    if (this.#durableIndex < this.#lastCopyIndex) await this.durable()
    return this.#read<'message'>(places)
  }

  /** Like {@link read}, without decoding. Returns undefined for a record that cannot be read. */
  async readRecords(
    places: readonly RecordPlace[],
    allocate: (sizeBytes: number) => Buffer,
  ): Promise<(Uint8Array | undefined)[]> {
    if (this.#durableIndex < this.#lastCopyIndex) await this.durable()
    const records = await this.journal.read(places, allocate)
    return records.map((one) => (one instanceof Uint8Array && !isFiller(one) ? one : undefined))
  }

  /**
   * Saves a snapshot, or joins the one in progress. Rejects with SETTEE_JOURNAL_SNAPSHOT_FAILED.
   */
  saveSnapshot(): Promise<void> {
    this.#snapshotInProgress ??= this.#saveSnapshot().finally(
      () => (this.#snapshotInProgress = undefined),
    )
    return this.#snapshotInProgress
  }

  async #saveSnapshot(): Promise<void> {
    const writer = new ByteWriter(Math.ceil(this.#snapshot.sizeBytes * 1.25), sizeRange.max)
    // Write to the whole buffer first, yielding between steps. Otherwise page faults would cause
    // most of the pause during encoding.
    while (writer.length + zeros.length <= this.#snapshot.sizeBytes) {
      writer.raw(zeros)
      await new Promise(setImmediate)
    }
    writer.reset()
    encodeSnapshot(writer, this.state)
    const snapshotPosition = { index: this.#lastIndex, appendedBytes: this.#appendedBytes }
    await this.durable()
    await this.journal.saveSnapshot(snapshotPosition.index, writer.bytes())
    this.#snapshot = { ...snapshotPosition, sizeBytes: writer.length }
  }

  /**
   * On a full disk, the rest of the segment is reserved so that consumers can finish their
   * messages. `copy` records may use only a small share of this reserve: a few copies may free a
   * segment, but many copies would leave no space for acknowledgements.
   */
  #mayUseReserve(kind: RecordKind, sizeBytes: number): boolean {
    if (kind === 'segmentDropped') this.#reserveCopyBytes = 0
    if (kind !== 'copy') return kind !== 'message'
    if (this.journal.stats().state !== 'full') return false
    const sum = this.#reserveCopyBytes + sizeBytes
    if (sum > this.limits.segmentBytes * copyShareOfReserve) return false
    this.#reserveCopyBytes = sum
    return true
  }

  async #lookUp(topic: Topic, offsets: readonly number[]): Promise<(Entry | Error | undefined)[]> {
    const entries: (Entry | Error | undefined)[] = []
    for (const offset of offsets) {
      const page = offset < topic.end ? topic.pageOf(offset) : undefined
      try {
        const entry =
          page &&
          (page.entries
            ? entryAt(page, offset)
            : await this.withPage(page, () => entryAt(page, offset)))
        entries.push(entry && entry.segment >= this.state.firstSegment ? entry : undefined)
      } catch (error) {
        // Retention may have removed the page meanwhile.
        entries.push(topic.pageOf(offset) && (error as Error))
      }
    }
    return entries
  }

  async #read<Kind extends RecordKind>(
    places: readonly RecordPlace[],
  ): Promise<(Content<Kind> | Error)[]> {
    if (this.#failure !== undefined) throw this.#failure
    return (await this.journal.read(places)).map((bytes) => {
      if (!(bytes instanceof Uint8Array)) return bytes
      if (isFiller(bytes))
        return mqError('SETTEE_MQ_NOT_FOUND', 'the message was damaged and has been quarantined')
      return decodeRecord(new ByteReader(bytes)).content as Content<Kind>
    })
  }

  #apply(record: LogRecord, sizeBytes: number): RecordPlace {
    const { segment, position } = this.journal.last
    const place = { segment, position, sizeBytes }
    this.#appendedBytes += sizeBytes
    applyRecord(this.state, record, place)
    if (record.kind === 'page') {
      const { topicId, offset } = record.content as Content<'page'>
      this.#cache(this.state.topicsById.get(topicId)!.pages.get(offset)!)
    }
    return place
  }

  #cache(page: Page): void {
    if (page.place === undefined) return
    this.#cachedPages.delete(page)
    this.#cachedPages.add(page)
    if (this.#cachedPages.size <= this.limits.maxCachedPages) return
    const [oldest] = this.#cachedPages
    this.#cachedPages.delete(oldest!)
    oldest!.entries = undefined
  }

  #onDurable(index: number): void {
    this.#durableIndex = index
    while ((this.#waiters.peek()?.index ?? Infinity) <= index) {
      const waiter = this.#waiters.shift()!
      this.#durableBytes = waiter.appendedBytes
      waiter.resolve()
    }
    if (index === this.#lastIndex) this.#durableBytes = this.#appendedBytes
  }

  #fail(error: Error): void {
    this.#rejectWaiters(error)
    this.#onFailed(error)
  }

  /** Rejects all waiters as unconfirmed, because their records may or may not be on disk. */
  #rejectWaiters(cause: Error): void {
    this.#failure ??= mqError('SETTEE_MQ_UNCONFIRMED', cause.message, { cause })
    for (const waiter of this.#waiters) waiter.reject(this.#failure)
    this.#waiters.clear()
  }
}

export function stopping(): Error {
  return mqError('SETTEE_MQ_CLOSED', 'the queue is stopping')
}

/**
 * Whether a read failed because the record is damaged or removed, and not for a temporary reason.
 */
export function isLost(error: unknown): boolean {
  const { code = '' } = error as { code?: string }
  return ['SETTEE_JOURNAL_CORRUPT', 'SETTEE_MQ_NOT_FOUND', 'ENOENT'].includes(code)
}

function notRetainedError({ name }: Topic, offset: number): Error {
  return mqError(
    'SETTEE_MQ_NOT_FOUND',
    `topic "${name}" has no message at offset ${offset}; it may have been removed`,
  )
}

/** @throws SETTEE_JOURNAL_FORMAT, SETTEE_JOURNAL_CORRUPT. */
function decodeStored(index: number, bytes: Uint8Array): LogRecord {
  try {
    return decodeRecord(new ByteReader(bytes))
  } catch (cause) {
    if (isFiller(bytes)) {
      const problem = `record ${index} of the queue was damaged, and its repair did not finish`
      throw journalError('SETTEE_JOURNAL_CORRUPT', `${problem}; run \`settee repair\` again`)
    }
    return refuseUnreadable(`record ${index} of the queue`, bytes, cause)
  }
}
