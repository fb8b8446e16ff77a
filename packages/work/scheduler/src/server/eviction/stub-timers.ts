/**
 * Wakes the stubs that are almost due or are cancelled, one small batch at a time. Only a limited
 * number of woken firings of a job may wait for a worker, so a wave of timers neither fills the
 * memory nor delays other jobs. The planner then fires each one at its time.
 */
import { isSetteeError, type Timer } from '@settee/kit/internal'
import { hasRoomToWake } from '../../core/limits.ts'
import { dueAtOf } from '../../core/history.ts'
import type { Job, Stub } from '../../core/state.ts'
import { isRowError, type Failures } from './failures.ts'
import type { EvictionPorts } from './ports.ts'
import type { HeadRow } from './row-format.ts'
import type { Waker } from './waker.ts'

export interface TimerPorts extends EvictionPorts {
  readonly waker: Waker
  readonly failures: Failures
}

interface DueStubs {
  /** Taken from the job's table, and not woken yet. */
  readonly ids: Set<number>
  /** The length of each woken firing that may not have started yet, by its id. */
  readonly woken: Map<number, number>
  wokenLength: number
}

const batchCount = 128
const maxWokenLength = 2 ** 23
/** After progress, a job that is at its limit is checked again this soon. */
const recheckMs = 20
const overflowPauseMs = 60_000

export class StubTimers {
  readonly #ports: TimerPorts
  /** In round-robin order. */
  readonly #due = new Map<Job, DueStubs>()
  #timer: Timer | undefined
  #lastResetMs = 0
  #isBusy = false

  constructor(ports: TimerPorts) {
    this.#ports = ports
  }

  /** Looks at every stub again. */
  reset(): void {
    const { host, failures } = this.#ports
    for (const table of host.state.stubs.tables.values()) table.resetTimers()
    failures.hasOverflowed = false
    this.#lastResetMs = host.steadyMs
  }

  stop(): void {
    this.#timer?.cancel()
  }

  sweep(): void {
    const { host, failures, tuning } = this.#ports
    if (failures.hasOverflowed && host.steadyMs > this.#lastResetMs + overflowPauseMs) this.reset()
    const horizon = host.limits.evictAfterMs === 0 ? Infinity : host.now + tuning.leadMs
    for (const { job, nextAt } of host.state.stubs.tables.values()) {
      if (nextAt <= horizon && !this.#due.has(job))
        this.#due.set(job, { ids: new Set(), woken: new Map(), wokenLength: 0 })
    }
    void this.#work()
  }

  /** Returns up to which due time stubs are woken. With eviction turned off, all are if they fit. */
  #horizonOf(job: Job): number {
    const { state, limits, now } = this.#ports.host
    const wakesAll = limits.evictAfterMs === 0 && hasRoomToWake(state, limits, job)
    return wakesAll ? Number.MAX_VALUE : now + this.#ports.tuning.leadMs
  }

  async #work(): Promise<void> {
    const { host, isRunning } = this.#ports
    if (this.#isBusy) return
    this.#isBusy = true
    try {
      let batch = this.#select()
      const hasProgress = batch.length > 0
      for (; batch.length > 0; batch = this.#select()) await this.#wakeAll(batch)
      this.#timer?.cancel()
      if (hasProgress && isRunning() && this.#due.size > 0)
        this.#timer = host.clock.after(recheckMs, () => void this.#work())
    } catch (error) {
      if (!isSetteeError(error)) throw error
    } finally {
      this.#isBusy = false
    }
  }

  #select(): Stub[] {
    const { host, isRunning } = this.#ports
    const batch: Stub[] = []
    if (!isRunning() || host.writer.refusal !== undefined) return batch
    for (const [job, due] of this.#due) {
      const room = this.#findRoom(due)
      if (room > 0) batch.push(...this.#take(job, due, Math.min(room, batchCount - batch.length)))
      if (room > 0 && due.ids.size + due.woken.size === 0) this.#due.delete(job)
      if (batch.length === batchCount) break
    }
    for (const job of new Set(batch.map((stub) => stub.job))) {
      const due = this.#due.get(job)!
      this.#due.delete(job)
      this.#due.set(job, due)
    }
    return batch
  }

  /** Returns how many more firings of the job may be woken. */
  #findRoom(due: DueStubs): number {
    this.#prune(due)
    const { maxWokenCount } = this.#ports.tuning
    return due.wokenLength >= maxWokenLength ? 0 : maxWokenCount - due.woken.size
  }

  /** Forgets the woken firings that no longer wait for a worker. */
  #prune(due: DueStubs): void {
    const { host, tuning, failures } = this.#ports
    const horizon = host.now + tuning.leadMs
    for (const [id, length] of due.woken) {
      const firing = host.state.firings.get(id)
      const isWaiting =
        firing?.phase === 'deferred'
          ? dueAtOf(firing) <= horizon
          : firing?.phase === 'queued' || firing?.runs[0]?.phase === 'ready'
      if (isWaiting && !failures.rows.has(id)) continue
      due.woken.delete(id)
      due.wokenLength -= length
    }
  }

  #take(job: Job, { ids }: DueStubs, count: number): Stub[] {
    const { host, failures } = this.#ports
    const table = host.state.stubs.tables.get(job)
    const horizon = this.#horizonOf(job)
    const stubs: Stub[] = []
    for (const id of this.#listDue(job, ids, horizon)) {
      const stub = table?.get(id)
      if (stub === undefined || failures.rows.has(id)) ids.delete(id)
      else if (stubs.push(stub) === count) break
    }
    return stubs
  }

  *#listDue(job: Job, ids: Set<number>, horizon: number): Generator<number> {
    const table = this.#ports.host.state.stubs.tables.get(job)
    yield* ids
    while (table !== undefined && table.nextAt <= horizon) {
      const newIds = table.takeDue(horizon).filter((id) => !ids.has(id))
      for (const id of newIds) ids.add(id)
      yield* newIds
    }
  }

  /** A stub stays in its set until it is woken, or its row is known to be unreadable. */
  async #wakeAll(batch: readonly Stub[]): Promise<void> {
    const { waker } = this.#ports
    const reads = await Promise.allSettled(batch.map((stub) => waker.readHead(stub)))
    const wakes = batch.map(async (stub, i) => {
      const read = reads[i]!
      if (read.status === 'fulfilled') return read.value && this.#wake(stub, read.value)
      if (!isRowError(read.reason)) throw read.reason
      this.#due.get(stub.job)!.ids.delete(stub.id)
    })
    const failure = (await Promise.allSettled(wakes)).find((one) => one.status === 'rejected')
    if (failure !== undefined) throw failure.reason
  }

  async #wake(stub: Stub, row: HeadRow): Promise<void> {
    const due = this.#due.get(stub.job)!
    if (due.wokenLength >= maxWokenLength) return
    const { payloadLength, history } = row.head
    const length = payloadLength + (history?.entriesLength ?? 0) + (history?.signalsLength ?? 0)
    due.wokenLength += length - (due.woken.get(stub.id) ?? 0)
    due.woken.set(stub.id, length)
    await this.#ports.waker.wake(stub, '', row)
    due.ids.delete(stub.id)
  }
}
