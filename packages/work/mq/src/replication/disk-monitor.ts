/**
 * Detects a hanging disk. Nothing else would detect it: the disk returns no error, and the leader
 * keeps its lease because renewing the lease needs no disk access.
 */
import { observeFiles, type JournalFiles } from '@settee/journal/internal'

export class DiskMonitor {
  /** The given file operations, wrapped so that they are monitored. */
  readonly files: JournalFiles
  /** The start time of each pending call, oldest first. */
  readonly #calls = new Map<Promise<unknown>, number>()
  /** Time counted in ticks, so that a pause of the process is not blamed on the disk. */
  #nowMs = 0

  constructor(files: JournalFiles) {
    this.files = observeFiles(files, (call) => this.#watch(call))
  }

  /** @returns how long the oldest call has waited, in ms. */
  tick(tickMs: number): number {
    this.#nowMs += tickMs
    return this.#nowMs - (this.#calls.values().next().value ?? this.#nowMs)
  }

  #watch<Result>(call: Promise<Result>): Promise<Result> {
    this.#calls.set(call, this.#nowMs)
    return call.finally(() => this.#calls.delete(call))
  }
}
