/**
 * Removes the rows that nothing refers to. Most are known: an eviction has replaced them, or their
 * firing has left the state. A slow search of the whole table finds the others, such as those of
 * a crash before the command `evict`, or of a restore.
 */
import type { RowKey } from '@settee/journal/internal/tables'
import { isSetteeError } from '@settee/kit/internal'
import type { RowRef } from '../../core/eviction/stub-page.ts'
import type { Firing } from '../../core/state.ts'
import type { Failures } from './failures.ts'
import { rowKeyOf, type EvictionPorts, type Owner } from './ports.ts'
import type { RowReader } from './row-reader.ts'

export interface CollectorPorts extends EvictionPorts {
  readonly reader: RowReader
  readonly failures: Failures
  /** The ended firings whose rows are still needed. */
  readonly listEnded: () => Iterable<Firing>
}

const keysPerScan = 1000
const stepIntervalMs = 1000
/** Further keys are left to the search. */
const maxKnownKeys = 200_000
/** A write that has failed may still arrive. It is searched for after this share of the pause. */
const retryShare = 1 / 36
/** The pause between two pages of a search, as a share of the pause between two searches. */
const pageShare = 1 / 7200

export class RowCollector {
  /** The `write` of each block whose row may be in the table before the state refers to it. */
  readonly writingBlocks = new Set<number>()
  readonly #ports: CollectorPorts
  /** The firings whose new rows may be in the table before the state refers to them. */
  #writing = new Set<number>()
  /** The same, for commands whose outcome is unknown. */
  readonly #unconfirmed = new Set<number>()
  #unused: RowKey[] = []
  /** Keys that the search has found while their firing was being evicted. */
  readonly #undecided: RowKey[] = []
  /** The keys of each ended firing that has rows, by its id. */
  readonly #ended = new Map<number, readonly RowKey[]>()
  #cursor: RowKey | undefined
  #nextScanMs = 0
  #nextPageMs = 0
  #nextStepMs = 0
  #isBusy = false

  constructor(ports: CollectorPorts) {
    this.#ports = ports
  }

  beginWrite(ids: readonly number[]): void {
    this.#writing = new Set(ids)
  }

  /** @param isSettled false if rows may be left that were not passed to {@link drop}. */
  endWrite(isSettled: boolean): void {
    const { writer } = this.#ports.host
    if (!isSettled) this.scanSoon()
    for (const id of isSettled ? [] : this.#writing)
      if (writer.isProposed('evict', ({ firing }) => firing === id)) this.#unconfirmed.add(id)
    this.#writing = new Set()
  }

  drop(owner: Owner, refs: readonly RowRef[]): void {
    this.#addUnused(refs.map((ref) => rowKeyOf(owner, ref)))
  }

  dropKey(key: RowKey): void {
    this.#addUnused([key])
  }

  /** The rows of an ended firing are removed when neither the state nor an archive needs them. */
  noteEnded(firing: Firing): void {
    const rows = firing.history?.rows
    if (rows === undefined) return
    const refs = [rows, ...this.#ports.reader.partsOf(firing)]
    if (!this.#ports.reader.isLoaded(firing)) this.scanSoon()
    this.#ended.set(
      firing.id,
      refs.map((ref) => rowKeyOf(firing, ref)),
    )
  }

  async sweep(): Promise<void> {
    const { host, store, failures, isRunning } = this.#ports
    if (this.#isBusy || host.steadyMs < this.#nextStepMs) return
    this.#isBusy = true
    try {
      if (this.#undecided.length > 0) await this.#check(this.#undecided.splice(0))
      const dueMs = this.#cursor === undefined ? this.#nextScanMs : this.#nextPageMs
      if (host.steadyMs >= dueMs) await this.#scan()
      this.#releaseEnded()
      const keys = this.#unused
      this.#unused = []
      if (keys.length > 0 && isRunning()) await failures.watch('remove', store.remove(keys))
      failures.forgetOutage('remove')
    } catch (error) {
      if (!isSetteeError(error)) throw error
      this.scanSoon()
    } finally {
      this.#isBusy = false
      this.#nextStepMs = host.steadyMs + stepIntervalMs
    }
  }

  #addUnused(keys: readonly RowKey[]): void {
    if (this.#unused.length < maxKnownKeys) this.#unused.push(...keys)
    else this.scanSoon()
  }

  scanSoon(): void {
    const { host, tuning } = this.#ports
    this.#nextScanMs = Math.min(this.#nextScanMs, host.steadyMs + retryShare * tuning.scanPauseMs)
  }

  #releaseEnded(): void {
    if (this.#ended.size === 0) return
    const needed = this.#indexEnded()
    for (const [id, keys] of this.#ended) {
      if (needed.has(id)) continue
      this.#addUnused(keys)
      this.#ended.delete(id)
    }
  }

  #indexEnded(): Map<number, Firing> {
    const firings = new Map<number, Firing>()
    for (const firing of this.#ports.listEnded())
      if (firing.history?.rows !== undefined) firings.set(firing.id, firing)
    return firings
  }

  async #scan(): Promise<void> {
    const { host, store, failures, tuning } = this.#ports
    const keys = await failures.watch('remove', store.scan(this.#cursor, keysPerScan))
    if (this.#cursor === undefined) this.#nextScanMs = host.steadyMs + tuning.scanPauseMs
    if (keys.length > 0) await this.#check(keys)
    // A search that finds nothing is slow, so that an idle control plane stays idle.
    this.#nextPageMs = this.#unused.length > 0 ? 0 : host.steadyMs + pageShare * tuning.scanPauseMs
    this.#cursor = keys.length < keysPerScan ? undefined : keys.at(-1)
  }

  /**
   * A row that is neither being written nor referred to now will never be referred to, because a new
   * head row lists only new parts and those of the current one.
   */
  async #check(keys: readonly RowKey[]): Promise<void> {
    const { state } = this.#ports.host
    const ended = this.#indexEnded()
    const jobs = new Map(state.stubs.tables.keys().map((job) => [job.id, job]))
    const checks: Promise<void>[] = []
    // After a restore, rows of the same firing id may belong to different jobs.
    for (const ownKeys of Map.groupBy(keys, ({ owner, part }) => `${owner}/${part}`).values()) {
      const { owner: id, part: jobId } = ownKeys[0]!
      if (jobId === 0 && (state.blocks.byWrite.has(id) || this.writingBlocks.has(id))) continue
      if (this.#writing.has(id)) this.#undecided.push(...ownKeys)
      if (this.#writing.has(id) || this.#unconfirmed.has(id)) continue
      const [job, firing] = [jobs.get(jobId), state.firings.get(id) ?? ended.get(id)]
      const ref = firing?.job.id === jobId ? firing.history?.rows : job && state.stubs.get(job, id)
      const others = ownKeys.filter(({ writeId }) => writeId !== ref?.write)
      if (ref === undefined) this.#addUnused(others)
      else if (others.length > 0) checks.push(this.#checkParts(ref, others))
    }
    await Promise.all(checks)
  }

  /** Keeps all rows of a firing whose head row is unreadable. */
  async #checkParts(ref: RowRef, keys: readonly RowKey[]): Promise<void> {
    const [{ owner, part }] = keys as [RowKey]
    const row = await this.#ports.reader.readHead({ id: owner, job: { id: part } }, ref)
    if (typeof row === 'string') return
    this.#addUnused(keys.filter(({ writeId }) => !row.parts.some(({ write }) => write === writeId)))
  }
}
