/**
 * Moves idle firings to the table: it writes their rows, and then the command `evict`, which has no
 * effect if the firing has changed in between. A crash between the two leaves rows that nothing
 * refers to; see row-collector.ts.
 */
import type { StoredRow } from '@settee/journal/internal/tables'
import { isSetteeError } from '@settee/kit/internal'
import type { Field } from '@settee/kit/internal/fields'
import type { Content } from '../../core/commands.ts'
import { headOf, segment } from '../../core/eviction/head.ts'
import type { RowRef } from '../../core/eviction/stub-page.ts'
import { canEvict } from '../../core/eviction/transitions.ts'
import { hasMemoryPressure } from '../../core/limits.ts'
import { dueAtOf } from '../../core/history.ts'
import type { Firing } from '../../core/state.ts'
import type { Failures } from './failures.ts'
import { rowKeyOf, type EvictionPorts } from './ports.ts'
import type { RowCollector } from './row-collector.ts'
import { encodeRow, headRow, pickWrite, planParts, sliceHistory } from './row-format.ts'
import type { RowReader } from './row-reader.ts'

export interface EvictorPorts extends EvictionPorts {
  readonly reader: RowReader
  readonly collector: RowCollector
  readonly failures: Failures
  readonly countEvictions: (count: number) => void
}

/** Replaced whenever its firing is used, which abandons an eviction that has begun. */
interface Idleness {
  readonly sinceMs: number
}

interface Draft {
  readonly firing: Firing
  readonly idleness: Idleness
  readonly command: Content<'evict'>
  /** The rows that become unnecessary if the command applies, and if it does not. */
  readonly replaced: readonly RowRef[]
  readonly written: readonly RowRef[]
}

const maxBatchCount = 500
const maxBatchBytes = 2 ** 21

export class Evictor {
  readonly #ports: EvictorPorts
  /** The candidates, longest idle first. */
  readonly #idle = new Map<Firing, Idleness>()
  readonly #heldUntilMs = new WeakMap<Firing, number>()
  /** The firings whose `evict` is on its way to the journal. */
  readonly #proposed = new Map<Firing, Promise<unknown>>()
  #unwritten = { rows: [] as StoredRow[], sizeBytes: 0 }
  #isBusy = false

  constructor(ports: EvictorPorts) {
    this.#ports = ports
  }

  /** Call this when a firing was deferred, woken or used, or has ended. */
  note(firing: Firing): void {
    this.#idle.delete(firing)
    if (this.#waitsLongEnough(firing))
      this.#idle.set(firing, { sinceMs: this.#ports.host.steadyMs })
  }

  /**
   * Keeps a firing in memory for `holdMs`, and at least until it has been idle again. Returns a
   * promise if it is too late for that: wait for it, and look the firing up again.
   */
  hold(firing: Firing, holdMs: number): Promise<unknown> | undefined {
    this.note(firing)
    if (holdMs > 0) this.#heldUntilMs.set(firing, this.#ports.host.steadyMs + holdMs)
    return this.#proposed.get(firing)
  }

  /** Evicts batch after batch while there are candidates. After a failure, the next sweep retries. */
  async sweep(): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    try {
      for (let batch = this.#select(); batch.length > 0; batch = this.#select())
        await this.#evict(batch)
      this.#ports.failures.forgetOutage('write')
    } catch (error) {
      if (!isSetteeError(error)) throw error
    } finally {
      this.#isBusy = false
    }
  }

  #waitsLongEnough(firing: Firing): boolean {
    const { host, tuning } = this.#ports
    // An ordinary job gets stubs only until it may use blocks.
    if (firing.history === undefined && host.hasFormatVersion(6)) return false
    return canEvict(firing) && dueAtOf(firing) >= host.now + tuning.minWaitMs
  }

  #select(): [Firing, Idleness][] {
    const { host, tuning, reader, isRunning } = this.#ports
    const { state, limits, steadyMs, now } = host
    const { evictAfterMs = 0, maxEvicted = 0 } = limits
    const batch: [Firing, Idleness][] = []
    if (this.#idle.size === 0 || evictAfterMs === 0 || host.writer.refusal !== undefined) return []
    if (!isRunning()) return []
    const isUrgent = hasMemoryPressure(state, limits)
    const idleMs = isUrgent ? Math.min(tuning.minIdleMs || 1, evictAfterMs) : evictAfterMs
    const maxCount = Math.min(maxBatchCount, maxEvicted - state.stubs.size)
    for (const [firing, idleness] of this.#idle) {
      if (batch.length >= maxCount || idleness.sinceMs > steadyMs - idleMs) break
      const isHeld = (this.#heldUntilMs.get(firing) ?? 0) > steadyMs
      if (!this.#waitsLongEnough(firing) || state.firings.get(firing.id) !== firing)
        this.#idle.delete(firing)
      else if (isHeld || !reader.isLoaded(firing) || dueAtOf(firing) < now + idleMs)
        this.note(firing)
      else batch.push([firing, idleness])
    }
    return batch
  }

  async #evict(batch: readonly [Firing, Idleness][]): Promise<void> {
    const { collector } = this.#ports
    const drafts: Draft[] = []
    collector.beginWrite(batch.map(([{ id }]) => id))
    try {
      for (const [firing, idleness] of batch)
        if (this.#idle.get(firing) === idleness) drafts.push(await this.#write(firing, idleness))
      await this.#flush()
    } catch (error) {
      collector.endWrite(false)
      throw error
    }
    const results = await Promise.allSettled(drafts.map((draft) => this.#propose(draft)))
    const failure = results.find((one) => one.status === 'rejected')
    collector.endWrite(failure === undefined)
    if (failure !== undefined) throw failure.reason
  }

  /** Takes the firing as it is now, and adds its new rows to those that wait to be written. */
  async #write(firing: Firing, idleness: Idleness): Promise<Draft> {
    const { reader, tuning } = this.#ports
    const { entries = [], signals = [], rows } = firing.history ?? {}
    const whole = { payload: firing.payload, entries: [...entries], signals: [...signals] }
    const head = headOf(firing)
    const expected = { firing: firing.id, dueAt: dueAtOf(firing), previousWrite: rows?.write ?? 0 }
    // The command `wake` carries the payload of a plain job, so its head row must have it.
    const inlineLength = firing.history === undefined ? Infinity : tuning.inlineLength
    const storedParts = reader.partsOf(firing)
    const { kept: parts, spans } = planParts(whole, storedParts, inlineLength, tuning.partLength)
    const replaced = [...storedParts.slice(parts.length), ...(rows ? [rows] : [])]
    for (const span of spans) {
      const ref = this.#add(firing, segment, sliceHistory(whole, parts.at(-1), span))
      parts.push({ ...span, ...ref })
      if (this.#unwritten.sizeBytes >= maxBatchBytes) await this.#flush()
    }
    const ref = this.#add(firing, headRow, { head, parts, rest: sliceHistory(whole, parts.at(-1)) })
    const counts = { entryCount: whole.entries.length, signalCount: whole.signals.length }
    const written = [...parts.slice(parts.length - spans.length), ref]
    return { firing, idleness, command: { ...expected, ...counts, ...ref }, replaced, written }
  }

  #add<Value>(firing: Firing, field: Field<Value>, value: Value): RowRef {
    const write = pickWrite(this.#ports.host.random)
    const { bytes, checksum } = encodeRow(field, value, write)
    this.#unwritten.rows.push({ ...rowKeyOf(firing, { write }), bytes })
    this.#unwritten.sizeBytes += bytes.length
    return { write, checksum }
  }

  async #flush(): Promise<void> {
    const { failures, store } = this.#ports
    const { rows } = this.#unwritten
    this.#unwritten = { rows: [], sizeBytes: 0 }
    if (rows.length > 0) await failures.watch('write', store.put(rows))
  }

  async #propose({ firing, idleness, command, replaced, written }: Draft): Promise<void> {
    const { host, collector, countEvictions } = this.#ports
    if (this.#idle.get(firing) !== idleness) return collector.drop(firing, written)
    const result = host.writer.submit('evict', command)
    this.#proposed.set(firing, result)
    const count = await result.finally(() => this.#proposed.delete(firing))
    countEvictions(count)
    collector.drop(firing, count > 0 ? replaced : written)
    if (count > 0) this.#idle.delete(firing)
    else this.note(firing)
  }
}
