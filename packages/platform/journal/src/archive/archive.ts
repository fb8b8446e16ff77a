/**
 * An archive of the records that a state machine has finished with, bounded by age and size.
 *
 *     apply ─► add ─► (in batches) ─► the tail block ─► (every 5 s, or when full) ─► a file
 *
 * The archive is derived from the journal, and no command waits for it. Each block stores the
 * journal index that it has reached. After a crash, the replay adds the records again, and the
 * archive skips those that it has. If the replay begins after that index, the archive takes the
 * records that the snapshot still has, and notes a gap for the others. A record that an early command
 * has ended is held back until that command is durable.
 *
 * With the option `table`, new records go to the database instead; see table/table-archive.ts.
 */
import {
  checkOptionNames,
  messageOf,
  numberOptions,
  Queue,
  systemClock,
  type Clock,
  type Timer,
} from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { nodeFiles, type JournalFiles } from '../files.ts'
import type { DurableLog, ReplicaObserver } from '../replica.ts'
import { addToHead, createBlockHead } from './block-file.ts'
import { BlockStore, findGaps, type Block, type Problem } from './block-store.ts'
import { applyErasures, FileEraser, type Erasure, type Erasures } from './erasure.ts'
import { keepHeldRecords } from './held-blocks.ts'
import type { RecordCodec } from './record-codec.ts'
import { ArchiveSearch, type ArchivePage, type ArchiveQuery } from './search.ts'
import type { ArchiveStatus } from './status.ts'
import type { TableArchive, TableArchiveOptions } from './table/table-archive.ts'

export interface ArchiveOptions<Item> {
  /** The archive's own folder. With null, the archive is in memory and has at most 32 MiB. */
  readonly dir: string | null
  readonly codec: RecordCodec<Item>
  /**
   * Returns the ended records of a state that was just restored from a snapshot. The state has all
   * records that ended after `completeSince`, which is 0 if it has never dropped one.
   */
  readonly listRestored: () => { readonly items: readonly Item[]; readonly completeSince: number }
  /** Returns the erasures that the state remembers, oldest first. */
  readonly listErasures?: () => Erasures
  /** Returns the ids of the records that stay, whatever their age and the size of the archive. */
  readonly listHeld?: () => ReadonlySet<number>
  /**
   * Loads the parts of a record that are not in memory; returns undefined if there are none. After
   * a rejection it is called again.
   */
  readonly complete?: ((item: Item) => Promise<Item> | undefined) | undefined
  /** Stores the records in these tables. `maxBytes` then applies only if it is 0. */
  readonly table?:
    | Pick<TableArchiveOptions<Item>, 'tables' | 'name' | 'layout' | 'isLeading'>
    | undefined
  /** Records are removed within an hour after they reach this age. Default 30 days. */
  readonly maxAgeMs?: number
  /** The size at which the oldest records are removed; 0 keeps nothing. Default 256 MiB. */
  readonly maxBytes?: number
  /** How much is kept in memory while the folder cannot be written. Default 64 MiB. */
  readonly maxUnwrittenBytes?: number
  /** How much waits in memory for the table. Default 256 MiB. */
  readonly maxBacklogBytes?: number
  /** How many index entries one statement of a search in the table reads. Default 20,000. */
  readonly maxScannedRows?: number
  /** The maximum number of records in one file. Default 8,192. */
  readonly maxBlockRecords?: number
  /** After this time, a search returns what it has found and a cursor. Default 5,000. */
  readonly maxSearchMs?: number
  readonly clock?: Clock
  readonly files?: JournalFiles
}

const anyAmount = { min: 0, max: Number.MAX_SAFE_INTEGER }
const limitTable = {
  maxAgeMs: [30 * 86_400_000, { ...anyAmount, unit: 'ms' }],
  maxBytes: [256 * 2 ** 20, { ...anyAmount, unit: 'bytes' }],
  maxUnwrittenBytes: [64 * 2 ** 20, { ...anyAmount, unit: 'bytes' }],
  maxBacklogBytes: [256 * 2 ** 20, { ...anyAmount, unit: 'bytes' }],
  maxScannedRows: [20_000, { min: 1, max: 2 ** 30, unit: 'rows' }],
  maxBlockRecords: [8192, { min: 1, max: 2 ** 20, unit: 'records' }],
  maxSearchMs: [5000, { ...anyAmount, unit: 'ms' }],
} as const
// prettier-ignore
const otherOptions = {
  dir: true, codec: true, listRestored: true, listErasures: true, complete: true, table: true,
  listHeld: true, clock: true, files: true,
}

const maxMemoryBytes = 32 * 2 ** 20
/** The size of a block before compression, and the time that its records may span. */
const maxBlockBytes = 2 ** 20
const maxBlockSpanMs = 3_600_000
const batchSize = 256
const syncIntervalMs = 5000
/** How long a snapshot or a stop waits for a stalled disk. */
const maxFlushMs = 5000
/** The journal still has the records that a stop does not write to the table. */
const maxTableCloseMs = 1000
/** How many records may wait behind one whose parts cannot be loaded. */
const maxBlockedRecords = 50_000
const maxGaps = 20
const noErasures: Erasures = new Map()

/** Pass the archive to `Replica.observe`, and call {@link add} whenever a command ends a record. */
export class Archive<Item> implements ReplicaObserver {
  readonly #options: ArchiveOptions<Item>
  readonly #limits: Record<keyof typeof limitTable, number>
  readonly #clock: Clock
  readonly #store: BlockStore
  readonly #search: ArchiveSearch<Item>
  readonly #eraser: FileEraser<Item>
  #table: TableArchive<Item> | undefined
  /** Set while the first record of the batch is being loaded. It never rejects. */
  #completing: Promise<void> | undefined
  #completed: Item | undefined
  #completionProblem: Problem | undefined
  /** The records that are not encoded yet, and the journal index of each. */
  #batch: Item[] = []
  #batchIndexes: number[] = []
  /** How far the files reached at the start. */
  #stored = { index: 0, maxEndedAt: 0 }
  #appliedIndex = (): number => 0
  #log: DurableLog | undefined
  /** The records of commands that are not durable yet. */
  readonly #ahead = new Queue<{ readonly item: Item; readonly index: number }>()
  /** Has at least the keys of the records that are not stored yet. */
  #newKeys = new Set<string>()
  #timer: Timer | undefined

  /** @throws SETTEE_JOURNAL_BAD_OPTION. */
  constructor(options: ArchiveOptions<Item>) {
    checkOptionNames('new Archive()', options, { ...limitTable, ...otherOptions }, badOption)
    const { dir, codec, clock = systemClock, files = nodeFiles } = options
    const limits = { ...numberOptions('', options, limitTable, badOption) }
    if (dir === null) limits.maxBytes = Math.min(limits.maxBytes, maxMemoryBytes)
    if (limits.maxAgeMs === 0) limits.maxBytes = 0
    this.#options = options
    this.#limits = limits
    this.#clock = clock
    const now = (): number => clock.now()
    const createKeeper = () => this.#createKeeper()
    this.#store = new BlockStore({
      ...limits,
      dir,
      files,
      now,
      createKeeper,
      recordVersion: codec.version,
    })
    this.#search = new ArchiveSearch({ ...limits, store: this.#store, codec, clock })
    this.#eraser = new FileEraser({ store: this.#store, codec, dir, files })
  }

  /** Why records cannot be written at present. They wait in memory, up to `maxUnwrittenBytes`. */
  get writeProblem(): Problem | undefined {
    return this.#store.writeProblem ?? this.#completionProblem
  }

  /** Why the table cannot be written at present, and why its views cannot be created. */
  get tableProblems(): Readonly<Record<'write' | 'views', Problem | undefined>> {
    return { write: this.#table?.writeProblem, views: this.#table?.viewProblem }
  }

  /** Returns the records that are not stored yet, so that what they refer to must still be kept. */
  unwritten(): readonly Item[] {
    const durable = this.#table?.unwritten() ?? this.#batch
    if (this.#ahead.length === 0) return durable
    return [...durable, ...Array.from(this.#ahead, ({ item }) => item)]
  }

  /** One problem for each file that was found to be unreadable. */
  get readProblems(): readonly Problem[] {
    return this.#store.blocks.flatMap(({ problem }) => problem ?? [])
  }

  async open(appliedIndex: () => number, log?: DurableLog): Promise<void> {
    this.#log = log
    this.#appliedIndex = appliedIndex
    this.#stored = (await this.#store.open()) ?? this.#stored
    await this.#eraser.open()
    const { table, codec, complete, listHeld } = this.#options
    if (table !== undefined) {
      const { TableArchive } = await import('./table/table-archive.ts')
      const ports = { codec, complete, appliedIndex, files: this.#store, clock: this.#clock }
      const isOff = this.#limits.maxBytes === 0
      this.#table = new TableArchive({ ...this.#limits, ...table, ...ports, isOff, listHeld })
    }
    this.#timer = this.#clock.after(syncIntervalMs, this.#onTimer)
  }

  /** Call this while the command is applied. The record must not change afterwards. */
  add(item: Item): void {
    const key = this.#options.codec.keyOf?.(item)
    if (key !== undefined) this.#newKeys.add(key)
    const index = this.#appliedIndex() + 1
    if (index > (this.#log?.durableIndex ?? Infinity)) this.#ahead.push({ item, index })
    else this.#addDurable(item, index)
  }

  onDurable(durableIndex: number): void {
    while ((this.#ahead.peek()?.index ?? Infinity) <= durableIndex) {
      const { item, index } = this.#ahead.shift()!
      this.#addDurable(item, index)
    }
  }

  #addDurable(item: Item, index: number): void {
    if (this.#table !== undefined) return this.#table.add(item, index)
    // The time is compared too, because an operator may have put an older journal in place, whose
    // indexes are then used again.
    const { index: storedIndex, maxEndedAt } = this.#stored
    if (index <= storedIndex && this.#options.codec.endedAtOf(item) <= maxEndedAt) return
    this.#enqueue(item, index)
  }

  /**
   * Call this while the command is applied, which must not be early. The state must list the erasure
   * from then on.
   */
  erase(erasure: Erasure): void {
    this.#eraser.add([erasure], false)
    this.#table?.erase([erasure])
  }

  /**
   * Carries out the erasures now, instead of within a few seconds.
   * @returns why data may remain for the present; undefined if it is gone.
   */
  async finishErasures(): Promise<string | undefined> {
    this.#encodeBatch()
    const [tableProblem] = await Promise.all([this.#table?.flush(), this.#eraser.run()])
    return tableProblem ?? this.#eraser.problem
  }

  onRestored(): void {
    this.#encodeBatch()
    const erasures = Array.from(this.#erasures(), ([subject, at]) => ({ subject, at })).filter(
      ({ subject }) => this.#options.codec.erasure?.locate(subject) !== undefined,
    )
    this.#eraser.add(erasures, true)
    this.#table?.erase(erasures)
    const index = this.#appliedIndex()
    const reached = this.#table
      ? { index: 0, maxEndedAt: 0 }
      : (this.#store.tail?.head ?? this.#stored)
    if (index <= reached.index || this.#limits.maxBytes === 0) return
    const { codec, listRestored } = this.#options
    const { items, completeSince } = listRestored()
    const { maxEndedAt } = reached
    // Records of the same millisecond may be stored twice; a search returns them once.
    const newItems = items.filter((item) => codec.endedAtOf(item) >= maxEndedAt)
    newItems.sort((one, other) => codec.endedAtOf(one) - codec.endedAtOf(other))
    if (this.#table !== undefined) return this.#table.addRestored(newItems, completeSince, index)
    if (completeSince > maxEndedAt) this.#noteGap(maxEndedAt, completeSince)
    for (const item of newItems) this.#enqueue(item, index)
  }

  /** Writes all records. Resolves after 5 s at the latest, and also if the write fails. */
  flush(): Promise<void> {
    return this.#waitAtMost(maxFlushMs, this.#table?.flush() ?? this.#writeFiles())
  }

  async close(): Promise<void> {
    this.#timer?.cancel()
    const table = this.#table
    await Promise.all([
      this.#store.close(),
      this.#search.attributes.close(),
      this.#search.keys.close(),
      this.#waitAtMost(maxFlushMs, this.#writeFiles()),
      table &&
        this.#options.table!.isLeading() &&
        this.#waitAtMost(
          maxTableCloseMs,
          table.flush().then(() => table.close()),
        ),
    ])
    void table?.close()
  }

  /** Returns one page of the matching records. It does not reject; see `unreadable`. */
  async search(query: ArchiveQuery<Item>): Promise<ArchivePage<Item>> {
    if (this.#ahead.length > 0) await this.#waitForLog()
    const page = await (this.#table?.search(query) ?? this.#searchFiles(query))
    // The stored copies are rewritten a little later than the command is applied.
    const [{ codec }, erasures] = [this.#options, this.#erasures()]
    const items = page.items.map((item) => applyErasures(codec, erasures, item))
    // A record must not be found by an attribute that was erased.
    return { ...page, items: query.attributes ? items.filter(query.matches) : items }
  }

  /**
   * Returns false if no record has this key; true calls for a {@link search}. For a new key, this
   * reads no file, or shares one statement with concurrent calls. It rejects if the table is unreadable.
   */
  mayHaveKey(key: string): boolean | Promise<boolean> {
    if (this.#limits.maxBytes === 0) return false
    return this.#newKeys.has(key) || (this.#table ?? this.#search.keys).mayHave(key)
  }

  /** Reads the keys of the files in the background, so that {@link mayHaveKey} need not wait. */
  indexKeys(): void {
    if (this.#table === undefined) void this.#search.keys.catchUp()
  }

  async status(): Promise<ArchiveStatus> {
    if (this.#ahead.length > 0) await this.#waitForLog()
    if (this.#table !== undefined) {
      const status = await this.#table.status()
      return { ...status, gaps: status.gaps.slice(-maxGaps) }
    }
    await this.#store.loading
    this.#encodeBatch()
    const { blocks, sizeBytes, isListed } = this.#store
    const heads = blocks.flatMap(({ head }) => (head?.count ? head : []))
    const { maxAgeMs, maxBytes } = this.#limits
    const now = this.#clock.now()
    return {
      oldestAt: heads[0]?.minEndedAt ?? null,
      count: heads.reduce((sum, { count }) => sum + count, 0),
      sizeBytes,
      maxAgeMs,
      maxBytes,
      isDurable: this.#options.dir !== null,
      gaps: isListed
        ? findGaps(blocks, now).slice(-maxGaps)
        : [{ from: 0, to: heads[0]?.minEndedAt ?? now, kind: 'unreadable' }],
    }
  }

  /** Waits for the records that are held back, because the state may no longer have them. */
  #waitForLog(): Promise<void> {
    return this.#waitAtMost(maxFlushMs, new Promise((resolve) => this.#log!.whenDurable(resolve)))
  }

  async #searchFiles(query: ArchiveQuery<Item>): Promise<ArchivePage<Item>> {
    await this.#store.loading
    this.#encodeBatch()
    if (this.#completing !== undefined) await this.#waitAtMost(maxFlushMs, this.#completeAll())
    return this.#search.run(query)
  }

  async #writeFiles(): Promise<void> {
    this.#encodeBatch()
    if (this.#completing !== undefined) await this.#completeAll()
    await this.#store.sync()
  }

  async #completeAll(): Promise<void> {
    while (this.#completing !== undefined) await this.#completing
  }

  #waitAtMost(durationMs: number, work: Promise<unknown>): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#clock.after(durationMs, resolve)
      void work.then(() => {
        timer.cancel()
        resolve()
      })
    })
  }

  #createKeeper(): (block: Block) => Promise<boolean> {
    const { codec, listHeld } = this.#options
    if (listHeld === undefined || this.#limits.maxBytes === 0) return async () => false
    // The state is still being restored, so it cannot tell yet.
    if (this.#appliedIndex() === 0) return async () => true
    const heldIds = listHeld()
    return (block) => keepHeldRecords(this.#store, codec, block, heldIds)
  }

  #erasures(): Erasures {
    return this.#options.listErasures?.() ?? noErasures
  }

  #noteGap(from: number, to: number): void {
    Object.assign(this.#startBlock(to).head!, { gapFrom: from, gapTo: to })
  }

  #enqueue(item: Item, index: number): void {
    if (this.#limits.maxBytes === 0) return
    this.#batchIndexes.push(index)
    if (this.#batch.push(item) === batchSize) setImmediate(this.#encodeBatch)
  }

  readonly #encodeBatch = (): void => {
    if (this.#completing !== undefined) return
    const [items, indexes] = [this.#batch, this.#batchIndexes]
    const [{ codec }, erasures] = [this.#options, this.#erasures()]
    let i = 0
    for (; i < items.length; i++) {
      const whole = this.#takeWhole(items[i]!)
      if (whole === undefined) break
      const item = applyErasures(codec, erasures, whole)
      const block = this.#blockFor(codec.endedAtOf(item))
      const head = block.head!
      codec.write(item, block.writer!)
      this.#search.attributes.add(block, item)
      this.#search.keys.add(block, item)
      block.isDirty = true
      addToHead(head, codec, item)
      // A block that ends in the middle of a command has not reached that command's index.
      head.index = indexes[i + 1] === indexes[i] ? indexes[i]! - 1 : indexes[i]!
    }
    this.#batch = items.slice(i)
    this.#batchIndexes = indexes.slice(i)
  }

  /** Returns undefined if the record must be loaded first. The later records then wait for it. */
  #takeWhole(item: Item): Item | undefined {
    const completed = this.#completed
    this.#completed = undefined
    const loading = completed === undefined ? this.#options.complete?.(item) : undefined
    if (loading === undefined) return completed ?? item
    this.#completing = loading.then(
      (whole) => {
        this.#completing = this.#completionProblem = undefined
        this.#completed = whole
        this.#encodeBatch()
      },
      (error: unknown) => {
        this.#completing = undefined
        const since = this.#completionProblem?.since ?? this.#clock.now()
        this.#completionProblem = { message: messageOf(error), since }
        this.#dropBlocked()
      },
    )
    return undefined
  }

  #dropBlocked(): void {
    const count = this.#batch.length - maxBlockedRecords
    if (count <= 0) return
    const { codec } = this.#options
    this.#batchIndexes.splice(0, count)
    const dropped = this.#batch.splice(0, count)
    this.#noteGap(codec.endedAtOf(dropped[0]!), codec.endedAtOf(dropped.at(-1)!))
  }

  #blockFor(endedAt: number): Block {
    const { tail } = this.#store
    const hasRoom =
      tail !== undefined &&
      tail.head!.count < this.#limits.maxBlockRecords &&
      tail.writer!.sizeBytes < maxBlockBytes &&
      endedAt - tail.head!.minEndedAt < maxBlockSpanMs
    if (hasRoom) return tail
    // After a failure only the timer tries again, so that a full disk costs no extra work.
    if (tail !== undefined && this.writeProblem === undefined) void this.#store.sync()
    return this.#startBlock(endedAt)
  }

  #startBlock(endedAt: number): Block {
    return Object.assign(this.#store.startBlock(createBlockHead(endedAt)), { isDirty: true })
  }

  readonly #onTimer = (): void => {
    this.#timer = this.#clock.after(syncIntervalMs, this.#onTimer)
    this.#encodeBatch()
    if (this.#newKeys.size > 0)
      this.#newKeys = new Set(this.unwritten().map(this.#options.codec.keyOf!))
    const { tail } = this.#store
    if (tail !== undefined && this.#clock.now() - tail.head!.minEndedAt > maxBlockSpanMs)
      this.#store.tail = undefined
    void this.#store.sync()
    void this.#eraser.run()
  }
}
