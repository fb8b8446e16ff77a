/**
 * An archive in the tables of the journal's database, which all nodes share.
 *
 *     apply ─► add ─► the backlog of each node ─► (the leader, in batches) ─► the table
 *                            ▲                                                    │
 *                            └────────── a follower releases what is written ─────┘
 *
 * A follower writes too if its backlog does not shrink: the leader may
 * have lost those records. A node that is about to skip records that nobody has written notes a gap.
 */
import { messageOf, type Clock, type Timer } from '@settee/kit/internal'
import { hasProblem } from '../../tables/database.ts'
import type { Tables, TableSchema } from '../../tables/tables.ts'
import type { BlockStore, Problem } from '../block-store.ts'
import type { Erasure } from '../erasure.ts'
import { takeFirst, type ArchivePage, type ArchiveQuery } from '../search.ts'
import type { ArchiveStatus } from '../status.ts'
import { groupOf, type ArchiveGroup } from './archive-group.ts'
import { Backlog, gapsWith, type Waiting } from './backlog.ts'
import { createDatabase } from './database.ts'
import { FileImport } from './file-import.ts'
import { createHead } from './head.ts'
import { KeyBatches } from './key-batches.ts'
import type { TableOptions } from './record-rows.ts'
import { defineRecordSchema, defineViewSchema, sharedSchema } from './schema.ts'
import { searchTable } from './table-search.ts'
import { openTableStore, type TableStore } from './table-store.ts'

export interface TableArchiveOptions<Item> extends Omit<TableOptions<Item>, 'database'> {
  readonly tables: Tables
  readonly files: BlockStore
  readonly clock: Clock
  readonly isLeading: () => boolean
  readonly appliedIndex: () => number
  readonly complete: ((item: Item) => Promise<Item> | undefined) | undefined
  readonly listHeld?: (() => ReadonlySet<number>) | undefined
  /** The archive is switched off, so the leader removes all records. */
  readonly isOff: boolean
  readonly maxAgeMs: number
  readonly maxBacklogBytes: number
  readonly maxSearchMs: number
  readonly maxScannedRows: number
}

/** A follower writes if its backlog has not shrunk for this long. */
const takeOverMs = 3000
/** A backlog that has not been emptied of its records for this long is reported. */
const slowMs = 15_000
const retryMs = 1000
const removalIntervalMs = 60_000
/** After a lost connection, the views are created again sooner than that. */
const viewRetryMs = 5000
const maxBatchRecords = 4096
const maxBatchBytes = 2 ** 23
/** A larger batch gains nothing from sharing a transaction, and would delay the others. */
const maxSharedBytes = 2 ** 20
/** A list does not wait longer for the status of the archive. */
const maxStatusMs = 5000

interface Failure extends Problem {
  /** How many attempts in a row have failed while the database had no incident. */
  readonly count: number
}

export class TableArchive<Item> {
  readonly #options: TableArchiveOptions<Item>
  readonly #backlog: Backlog<Item>
  readonly #group: ArchiveGroup
  readonly #import: FileImport<Item>
  readonly #recordSchema: TableSchema
  readonly #viewSchema: TableSchema
  readonly #keys = new KeyBatches((keys) =>
    this.#read((store) => store.findKeys(keys), maxStatusMs),
  )
  #erasures: Erasure[] = []
  #opening: Promise<TableStore<Item>> | undefined
  #store: TableStore<Item> | undefined
  #failure: (Failure & { retryAtMs: number }) | undefined
  #viewFailure: (Failure & { isAway: boolean }) | undefined
  /** The backlog had this end at this time, and has not passed it yet. */
  #mark = { end: 0, atMs: 0 }
  /** When a follower last saw its backlog shrink or empty. */
  #releasedAtMs = 0
  #maintainAtMs = 0
  #running: Promise<void> | undefined
  readonly #timer: Timer
  #isClosed = false

  constructor(options: TableArchiveOptions<Item>) {
    this.#options = options
    this.#backlog = new Backlog(options.codec, options.maxBacklogBytes)
    this.#import = new FileImport(options.files)
    this.#recordSchema = defineRecordSchema(options.name, options.layout)
    this.#viewSchema = defineViewSchema(options.name, options.layout)
    this.#releasedAtMs = options.clock.monotonic()
    this.#group = groupOf(options.tables, options.clock)
    this.#timer = this.#group.onInterval(this.#onTimer)
  }

  /**
   * A single failure is not reported, because the next attempt usually succeeds. Nor is a failure
   * whose cause is an incident of the database.
   */
  get writeProblem(): Problem | undefined {
    const { clock, tables } = this.#options
    if (tables.isFailing) return undefined
    if (this.#failure !== undefined && this.#failure.count > 1) return this.#failure
    const waitedMs = clock.monotonic() - this.#mark.atMs
    if (this.#backlog.start >= this.#mark.end || waitedMs < slowMs) return undefined
    const message = `records have waited for more than ${slowMs / 1000} s`
    return { message, since: Math.round(clock.now() - waitedMs) }
  }

  /**
   * Why the views cannot be created. Only the leader tries again, so only it knows whether that still
   * holds. A failed connection is reported by the rules of {@link writeProblem}.
   */
  get viewProblem(): Problem | undefined {
    const { tables, isLeading } = this.#options
    const failure = this.#viewFailure
    if (failure === undefined || !isLeading()) return undefined
    return !failure.isAway || (failure.count > 1 && !tables.isFailing) ? failure : undefined
  }

  unwritten(): Item[] {
    return this.#backlog.items()
  }

  add(item: Item, index: number): void {
    if (this.#options.isOff) return
    this.#backlog.push({ item, index, sizeBytes: this.#options.layout.sizeOf(item) })
  }

  /** Takes the records of a snapshot, which has all that ended after `completeSince`. */
  addRestored(items: readonly Item[], completeSince: number, index: number): void {
    if (completeSince > 0 && !this.#options.isOff)
      this.#backlog.noteLoss({ from: 0, to: completeSince, index, isCertain: false })
    for (const item of items) this.add(item, index)
  }

  erase(erasures: readonly Erasure[]): void {
    this.#erasures = this.#erasures.concat(erasures)
  }

  /**
   * Writes the records and erasures that wait at present.
   * @returns why that failed; undefined if it did not.
   */
  async flush(): Promise<string | undefined> {
    const [{ end }, erasure] = [this.#backlog, this.#erasures.at(-1)]
    while (this.#backlog.start < end || (erasure && this.#erasures.includes(erasure))) {
      if (this.#isClosed) return 'the node is stopping'
      await this.#run(true)
      if (this.#failure !== undefined) return this.#failure.message
    }
    return undefined
  }

  /** Resolves when the round that is running has ended. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer.cancel()
    await this.#running
  }

  async search(query: ArchiveQuery<Item>): Promise<ArchivePage<Item>> {
    const { codec, complete, isOff, maxSearchMs } = this.#options
    const { limit, matches, before = { order: Infinity, id: 0 } } = query
    // The backlog is read first, because its records may move to the table during the search.
    const waiting = this.unwritten().filter(
      (one) =>
        (codec.orderOf(one) - before.order || codec.idOf(one) - before.id) < 0 && matches(one),
    )
    const live = takeFirst(codec, [...(query.live ?? []), ...waiting], limit + 1)
    let unreadable: string | undefined
    try {
      if (query.isAbridged !== true) {
        for (const [i, item] of live.entries())
          if (waiting.includes(item)) live[i] = (await complete?.(item)) ?? item
      }
      const search = (store: TableStore<Item>) =>
        searchTable({ ...this.#options, store }, { ...query, live })
      // Reading one large record may take longer than a search.
      const isOneRecord = limit === 1 && query.isAbridged !== true
      if (!isOff)
        return await this.#read(search, (isOneRecord ? 12 : 2) * Math.max(maxSearchMs, maxStatusMs))
    } catch (error) {
      unreadable = `the archive's table cannot be read: ${messageOf(error)}`
    }
    const last = live[limit - 1]!
    const next =
      live.length > limit ? { order: codec.orderOf(last), id: codec.idOf(last) } : undefined
    return { items: live.slice(0, limit), next, hasTimedOut: false, unreadable }
  }

  mayHave(key: string): Promise<boolean> {
    return this.#keys.has(key)
  }

  async status(): Promise<ArchiveStatus> {
    const { clock, isOff, maxAgeMs } = this.#options
    const readHead = isOff
      ? createHead()
      : await this.#read((store) => store.readHead(), maxStatusMs).catch(() => undefined)
    const head = readHead ?? this.#store?.head ?? createHead()
    const { oldestAt, count, sizeBytes } = head
    const gaps =
      readHead === undefined
        ? [{ from: 0, to: clock.now(), kind: 'unreadable' as const }]
        : gapsWith(head, this.#backlog.loss).map((gap) => ({ ...gap, kind: 'missing' as const }))
    const maxBytes = isOff ? 0 : Number.MAX_SAFE_INTEGER
    return { oldestAt, count, sizeBytes, maxAgeMs, maxBytes, isDurable: true, isShared: true, gaps }
  }

  readonly #onTimer = (): void => {
    const { clock, tables } = this.#options
    const nowMs = clock.monotonic()
    // The time in which the whole database fails does not count as a delay of the archive.
    if (this.#backlog.start >= this.#mark.end || tables.isFailing)
      this.#mark = { end: this.#backlog.end, atMs: nowMs }
    if (this.#backlog.isEmpty) this.#releasedAtMs = nowMs
    if (nowMs >= (this.#failure?.retryAtMs ?? 0)) void this.#run(false)
  }

  /** Never rejects. One round runs at a time, and the next follows at once if work remains. */
  #run(mustWrite: boolean): Promise<void> {
    return (this.#running ??= this.#work(mustWrite).then(
      (hasMore) => {
        this.#running = this.#failure = undefined
        if (hasMore && !this.#isClosed) void this.#run(mustWrite)
      },
      (error: unknown) => {
        const retryAtMs = this.#options.clock.monotonic() + retryMs
        this.#failure = { ...this.#countFailure(error, this.#failure), retryAtMs }
        this.#running = undefined
      },
    ))
  }

  #countFailure(error: unknown, previous: Failure | undefined): Failure {
    const { clock, tables } = this.#options
    const { since = clock.now(), count = 0 } = previous ?? {}
    // A failure of the whole database would otherwise be reported between its end and the retry.
    return { message: messageOf(error), since, count: tables.isFailing ? 0 : count + 1 }
  }

  /** Does one bounded step of each kind of work. @returns whether more remains. */
  async #work(mustWrite: boolean): Promise<boolean> {
    const { clock, isLeading, isOff, appliedIndex, files } = this.#options
    let hasMore = !this.#backlog.isEmpty && (await this.#shrinkBacklog(mustWrite))
    if (this.#erasures.length > 0) hasMore = (await this.#eraseSome()) || hasMore
    if (isLeading() && clock.monotonic() >= this.#maintainAtMs)
      hasMore = (await this.#maintain()) || hasMore
    // Files can close a gap only after this node has noted it.
    const hasJoined = isLeading() || appliedIndex() > 0
    if (hasMore || isOff || !hasJoined || this.#backlog.loss || files.blocks.length === 0)
      return hasMore
    return this.#import.step(await this.#open(), this.#cutoff())
  }

  async #shrinkBacklog(mustWrite: boolean): Promise<boolean> {
    const { clock, isLeading, maxBacklogBytes } = this.#options
    const store = await this.#open()
    const backlog = this.#backlog
    if (!isLeading()) {
      const head = await store.readHead(this.#group)
      const { start } = backlog
      backlog.releaseWritten(head)
      if (backlog.start > start || backlog.isEmpty) this.#releasedAtMs = clock.monotonic()
      const isStalled = clock.monotonic() - this.#releasedAtMs >= takeOverMs
      const isUrgent = mustWrite || backlog.sizeBytes > maxBacklogBytes / 2
      if (backlog.isEmpty || !(isStalled || isUrgent)) return false
    }
    return this.#writeBatch(store)
  }

  /** @returns whether the batch was full. */
  async #writeBatch(store: TableStore<Item>): Promise<boolean> {
    const { codec, complete } = this.#options
    const backlog = this.#backlog
    const { start, loss } = backlog
    const batch: Waiting<Item>[] = []
    let sizeBytes = 0
    while (start + batch.length < backlog.end) {
      if (batch.length === maxBatchRecords || sizeBytes > maxBatchBytes) break
      batch.push(backlog.at(start + batch.length)!)
      sizeBytes += batch.at(-1)!.sizeBytes
    }
    const following = backlog.at(start + batch.length)
    const cutoff = this.#cutoff()
    const items: Item[] = []
    for (const { item } of batch) {
      if (codec.endedAtOf(item) < cutoff) continue
      const completing = complete?.(item)
      items.push(completing === undefined ? item : await completing)
    }
    await store.attributes.prepare(items)
    const isShared = this.#failure === undefined && sizeBytes <= maxSharedBytes
    const group = isShared ? this.#group : undefined
    await store.change(async (query, head, inserts) => {
      head.gaps = gapsWith(head, loss)
      await store.add(query, head, inserts, items)
      // A batch that ends in the middle of a command has not reached that command's index.
      const index = batch.at(-1)?.index ?? loss!.index
      head.index = following?.index === index ? index - 1 : index
      head.reachedAt = batch.reduce(
        (at, { item }) => Math.max(at, codec.endedAtOf(item)),
        Math.max(head.reachedAt, loss?.to ?? 0),
      )
    }, group)
    backlog.releaseTo(start + batch.length)
    if (backlog.loss === loss) backlog.loss = undefined
    return following !== undefined
  }

  async #eraseSome(): Promise<boolean> {
    const store = await this.#open()
    const checked = this.#erasures.slice(0, 128)
    const [erasure, ...others] = await store.findIncomplete(checked)
    if (erasure !== undefined && (await store.erase(erasure))) others.unshift(erasure)
    this.#erasures = others.concat(this.#erasures.slice(checked.length))
    return this.#erasures.length > 0
  }

  /** Creates the views, and removes one batch of old records. */
  async #maintain(): Promise<boolean> {
    const { clock, tables, isOff } = this.#options
    const isAbsent = isOff && !(await tables.has(this.#recordSchema))
    const store = isAbsent ? undefined : await this.#open()
    let pauseMs = removalIntervalMs
    try {
      if (!isOff) await tables.prepare(this.#viewSchema)
      this.#viewFailure = undefined
    } catch (error) {
      const isAway = hasProblem(error, 'away')
      if (isAway) pauseMs = viewRetryMs
      this.#viewFailure = { ...this.#countFailure(error, this.#viewFailure), isAway }
    }
    const listHeld = isOff ? undefined : this.#options.listHeld
    const hasMore = (await store?.removeBefore(this.#cutoff(), this.#group, listHeld)) ?? false
    // All archives are due at the same time, so that one statement reads their heads.
    if (!hasMore) this.#maintainAtMs = (Math.floor(clock.monotonic() / pauseMs) + 1) * pauseMs
    return hasMore
  }

  #cutoff(): number {
    const { clock, isOff, maxAgeMs } = this.#options
    return isOff ? Infinity : clock.now() - maxAgeMs
  }

  async #read<Result>(
    work: (store: TableStore<Item>) => Promise<Result>,
    timeoutMs: number,
  ): Promise<Result> {
    const { promise, reject } = Promise.withResolvers<never>()
    const timer = this.#options.clock.after(timeoutMs, () =>
      reject(new Error(`no answer within ${timeoutMs} ms`)),
    )
    return Promise.race([this.#open().then(work), promise]).finally(() => timer.cancel())
  }

  #open(): Promise<TableStore<Item>> {
    const { tables } = this.#options
    const open = async (): Promise<TableStore<Item>> => {
      await tables.prepare(sharedSchema)
      await tables.prepare(this.#recordSchema)
      return (this.#store = await openTableStore({
        ...this.#options,
        database: createDatabase(tables),
      }))
    }
    return (this.#opening ??= open().catch((error: unknown) => {
      this.#opening = undefined
      throw error
    }))
  }
}
