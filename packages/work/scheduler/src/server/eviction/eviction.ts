/**
 * Keeps waiting firings in a table instead of memory. Only the leader does this.
 *
 *     idle ─► Evictor ── rows, then `evict` ──► stub ─┬─ a request ──► Waker ── `wake` ──► in memory
 *                                                     └─ StubTimers ─► Waker
 */
import type { Incident } from '@settee/boot/internal'
import type { RowStore } from '@settee/journal/internal/tables'
import { isSetteeError, type Meter } from '@settee/kit/internal'
import { callName, findDurableStub } from '../../core/call-ids.ts'
import { listFiringsWithRows } from '../../core/eviction/snapshot.ts'
import { fillHistory } from '../../core/eviction/stored-rows.ts'
import { rebuildFiring } from '../../core/eviction/transitions.ts'
import { findFiring } from '../../core/ended-lists.ts'
import type { Firing, Job, Stub } from '../../core/state.ts'
import { jobError } from '../../errors.ts'
import { measureEviction } from '../../metrics.ts'
import { parseJobName } from '../../protocol/job-name.ts'
import { BlockEviction } from '../blocks/block-eviction.ts'
import { Evictor } from './evictor.ts'
import { Failures, isRowError } from './failures.ts'
import { defaultTuning, type EvictionHost, type EvictionTuning } from './ports.ts'
import { Refiller } from './refiller.ts'
import { RowCollector } from './row-collector.ts'
import { RowReader } from './row-reader.ts'
import { StubTimers } from './stub-timers.ts'
import { Waker } from './waker.ts'

export interface EvictionOptions {
  /** Undefined if there is no table. */
  readonly store: RowStore | undefined
  readonly tuning: Partial<EvictionTuning> | undefined
  readonly meter: Meter
  /** Each returns ended firings whose rows are still needed. */
  readonly rowHolders: ReadonlySet<() => Iterable<Firing>>
  readonly onLoaded: (firing: Firing) => void
}

/** Longer than a `watch`, and than an operator's action waits for a worker. */
const defaultHoldMs = 6000

/** The time that a journal may need to accept writes again after its database is back. */
const resumeMs = 15_000

export class Eviction {
  readonly blocks: BlockEviction
  readonly #host: EvictionHost
  readonly #hasStore: boolean
  readonly #store: Pick<RowStore, 'isFailing'>
  readonly #failures: Failures
  readonly #reader: RowReader
  readonly #collector: RowCollector
  readonly #evictor: Evictor
  readonly #waker: Waker
  readonly #timers: StubTimers
  readonly #refiller: Refiller
  #isRunning = false
  #databaseFailedAtMs = -Infinity

  constructor(host: EvictionHost, options: EvictionOptions) {
    const { store = absentStore, meter, rowHolders, onLoaded } = options
    this.#host = host
    this.#store = store
    this.#hasStore = options.store !== undefined
    const tuning = { ...defaultTuning, ...options.tuning }
    const measures = measureEviction(meter, () =>
      this.#failures.blocks
        .keys()
        .reduce((sum, { count }) => sum + count, this.#failures.rows.size),
    )
    const failures = (this.#failures = new Failures(host, store, measures.countFailure))
    const shared = { host, store, tuning, failures, isRunning: () => this.#isRunning }
    const reader = (this.#reader = new RowReader(shared, failures, onLoaded))
    function* listEnded(): Generator<Firing> {
      for (const firings of host.state.ended.values()) yield* firings
      for (const listHeld of rowHolders) yield* listHeld()
    }
    const collector = (this.#collector = new RowCollector({ ...shared, reader, listEnded }))
    const ports = { ...shared, ...measures, reader, collector }
    this.blocks = new BlockEviction({ ...ports, hasStore: this.#hasStore, onLoaded })
    this.#evictor = new Evictor(ports)
    this.#refiller = new Refiller(ports)
    const onWoken = (): void => {
      measures.countLoads(1)
      this.#refiller.isNeeded = true
    }
    this.#waker = new Waker({ ...ports, onWoken })
    this.#timers = new StubTimers({ ...ports, waker: this.#waker })
  }

  start(): void {
    const { state } = this.#host
    this.#isRunning = true
    this.#timers.reset()
    this.blocks.start()
    for (const firing of state.firings.values()) this.note(firing)
    for (const firing of listFiringsWithRows(state)) {
      if (state.firings.has(firing.id)) this.#waker.schedule(firing)
      else this.note(firing)
    }
    for (const [id, { job }] of state.stubs.inboxes) this.#waker.schedule({ job, id })
  }

  stop(): void {
    this.#isRunning = false
    this.#timers.stop()
  }

  sweep(): void {
    this.#reader.sweep()
    this.#waker.sweep()
    this.#timers.sweep()
    this.blocks.sweep()
    if (!this.#hasStore) return
    void this.#evictor.sweep()
    void this.#refiller.sweep()
    void this.#collector.sweep()
  }

  /** Call this when a firing was deferred or woken, has died or has ended. */
  note(firing: Firing): void {
    if (this.#hasStore) this.#evictor.note(firing)
    if (firing.history === undefined) return this.blocks.noteFiring()
    if (firing.history.rows === undefined || this.#host.state.firings.has(firing.id)) return
    this.#failures.rows.delete(firing.id)
    this.#collector.noteEnded(firing)
    if (!this.isLoaded(firing)) this.#waker.schedule(firing)
  }

  /** Call this when a stub has a delivery, or without an id when all stubs of a job were cancelled. */
  noteStub(job: Job, id?: number): void {
    if (id === undefined) queueMicrotask(() => this.#timers.sweep())
    else this.#waker.schedule({ job, id })
  }

  /**
   * Whether the database of the table and the journal fails, which has an incident of its own, or was
   * seen failing so recently that the journal may not have resumed yet.
   */
  checkDatabaseFailure(): boolean {
    const { steadyMs } = this.#host
    if (this.#store.isFailing) this.#databaseFailedAtMs = steadyMs
    return steadyMs - this.#databaseFailedAtMs < resumeMs
  }

  incidents(): Iterable<Omit<Incident, 'module'>> {
    return this.#failures.incidents()
  }

  /** Whether the firing has its whole history, and no placeholders. */
  isLoaded(firing: Firing): boolean {
    return this.#reader.isLoaded(firing)
  }

  /** Whether a run of the firing may start. Otherwise `onLoaded` is called as soon as it may. */
  mayStart(firing: Firing): boolean {
    return firing.history === undefined ? this.blocks.lines.admit(firing) : this.isLoaded(firing)
  }

  /**
   * Replaces the placeholders of an open or ended firing. Throws SETTEE_JOB_BUSY if its rows cannot
   * be read now, or SETTEE_JOB_NOT_FOUND if it has ended and they are gone.
   */
  load(firing: Firing): Promise<void> {
    return this.#waker.load(firing)
  }

  /** Like {@link load}, if a signal from this index on is a placeholder. */
  loadSignals(firing: Firing, index: number): Promise<void> | undefined {
    const isNeeded = index < (firing.history?.rows?.signalCount ?? 0) && !this.isLoaded(firing)
    return isNeeded ? this.load(firing) : undefined
  }

  /**
   * Brings the firing with this enqueue id into memory, if there is one, and keeps it there for
   * `holdMs`. Returns undefined if it is there and loaded already. Throws like {@link load}.
   */
  recall(job: string, key: string, holdMs = defaultHoldMs): Promise<void> | undefined {
    const { state } = this.#host
    const name = callName(job, key)
    if (parseJobName(job).isDurable)
      return this.#recall(
        () => state.durables.get(name) ?? findDurableStub(state, job, key),
        key,
        holdMs,
      )
    const [owner, id] = [state.jobs.get(job), state.recentCalls.find(name)]
    return owner && id !== undefined ? this.recallById(owner, id) : undefined
  }

  /** Like {@link recall}, for an open firing. */
  recallById(job: Job, id: number): Promise<void> | undefined {
    const { firings, stubs, blocks } = this.#host.state
    if (blocks.room && !parseJobName(job.name).isDurable && stubs.get(job, id) === undefined)
      return this.blocks.recall(job, id, defaultHoldMs)
    const find = () => (firings.get(id)?.job === job ? firings.get(id) : stubs.get(job, id))
    return this.#recall(find, '', defaultHoldMs)
  }

  /**
   * Returns an open or ended durable firing with its history, and writes nothing. An evicted one is a
   * copy. Returns undefined if it is unknown, and throws SETTEE_JOB_BUSY if it cannot be read.
   */
  peek(job: string, key: string): Promise<Firing | undefined> {
    const { state } = this.#host
    const name = callName(job, key)
    return this.#peek(() => state.durables.get(name) ?? findDurableStub(state, job, key), key)
  }

  /** Returns the id of the firing that {@link peek} would find, and reads no row. */
  peekId(job: string, key: string): number | undefined {
    const { state } = this.#host
    return (state.durables.get(callName(job, key)) ?? findDurableStub(state, job, key))?.id
  }

  /** Like {@link peek}, for any firing of a job. */
  async peekById(job: Job, id: number): Promise<Firing | undefined> {
    const { state } = this.#host
    const kept = state.blocks.byJob.has(job) && (await this.blocks.finder.findByNumber(job, id))
    if (kept) return kept
    const find = () =>
      state.firings.get(id) ?? state.stubs.get(job, id) ?? findFiring(state, job, id)
    return this.#peek(find, '')
  }

  /**
   * Returns a copy of an evicted firing that may have placeholders; the firing itself if it has been
   * woken in the meantime; or undefined if it has ended or its row is missing or damaged.
   */
  async peekHead(stub: Stub): Promise<Firing | undefined> {
    const { state } = this.#host
    try {
      const row = await this.#waker.readHead(stub)
      if (row !== undefined) return rebuildFiring(state, stub, row.head)
    } catch (error) {
      if (isRowError(error)) return undefined
      throw error
    }
    const current = state.stubs.get(stub.job, stub.id)
    return current === undefined ? state.firings.get(stub.id) : this.peekHead(current)
  }

  /** Cancels an open firing if a row of it is missing or damaged. Returns how many have shared that row. */
  async giveUp(job: Job, id: number): Promise<number> {
    const { state, writer } = this.#host
    const block = this.blocks.finder.findBlock(job, id, true)
    if (block !== undefined) return this.blocks.giveUp(block)
    try {
      await this.recallById(job, id)
      return 0
    } catch (error) {
      if (!isRowError(error)) throw error
    }
    const stub = state.stubs.get(job, id)
    const target = { job: job.name, firing: id }
    const count = await (stub === undefined
      ? writer.submit('cancel', { ...target, isDeadOnly: false })
      : writer.submit('wake', { ...target, write: stub.write, head: undefined, payload: '' }))
    if (count > 0) this.#failures.rows.delete(id)
    return count
  }

  /**
   * Returns undefined if an ended firing is whole. If its rows are gone, it keeps its placeholders,
   * which no reader accepts as entries. Rejects if the table cannot be read now.
   */
  completeEnded(firing: Firing): Promise<Firing> | undefined {
    if (this.isLoaded(firing)) return undefined
    const onFailed = (error: unknown): Firing => {
      if (!isSetteeError(error, 'SETTEE_JOB_NOT_FOUND')) throw error
      this.#host.log.warn(error.message)
      return firing
    }
    return this.load(firing).then(() => firing, onFailed)
  }

  #recall(find: Finder, key: string, holdMs: number): Promise<void> | undefined {
    const found = find()
    if (found === undefined) return undefined
    const step =
      'write' in found
        ? this.#waker.wake(found, key)
        : (this.#hold(found, holdMs) ?? (this.isLoaded(found) ? undefined : this.load(found)))
    return step?.then(() => this.#recall(find, key, holdMs))
  }

  #hold(firing: Firing, holdMs: number): Promise<unknown> | undefined {
    return this.#hasStore ? this.#evictor.hold(firing, holdMs) : undefined
  }

  async #peek(find: Finder, key: string): Promise<Firing | undefined> {
    const found = find()
    if (found === undefined) return undefined
    if ('write' in found) return (await this.#copy(found, key)) ?? this.#peek(find, key)
    try {
      await this.load(found)
      return found
    } catch (error) {
      if (isSetteeError(error, 'SETTEE_JOB_NOT_FOUND')) return undefined
      throw error
    }
  }

  /** Returns undefined if the firing has been woken in the meantime. */
  async #copy(stub: Stub, key: string): Promise<Firing | undefined> {
    const row = await this.#waker.readHead(stub, key)
    if (row === undefined) return undefined
    const history = await this.#reader.readHistory(stub, row)
    if (!this.#waker.isCurrent(stub)) return undefined
    if (typeof history === 'string') throw this.#failures.add(stub, row.head.key, history)
    const firing = rebuildFiring(this.#host.state, stub, row.head)
    firing.payload = history.payload
    if (firing.history === undefined) return firing
    fillHistory(firing, history)
    delete firing.history.rows
    return firing
  }
}

type Finder = () => Firing | Stub | undefined

function refuse(): Promise<never> {
  const message = 'this journal has no table, but some of its work was evicted to one'
  return Promise.reject(jobError('SETTEE_JOB_REFUSED', message))
}

const absentStore: RowStore = { put: refuse, get: refuse, scan: refuse, remove: refuse }
