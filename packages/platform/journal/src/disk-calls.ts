/**
 * Counts the unfinished calls to the real disk, so that a `DiskWatch` can find those that hang. A
 * call only changes two counters: it reads no clock, and needs no timer.
 */

/** The calls of one kind on one file or folder. Each that ends counts as progress of all. */
export interface DiskCalls {
  readonly path: string
  readonly startedCount: number
  readonly endedCount: number
}

/** The counters of this thread, for all open files and running calls. */
export const allDiskCalls = new Set<DiskCalls>()

/** The absolute paths of the folders whose disk a `DiskWatch` reports as stalled. */
export const stalledDirs = new Set<string>()

export class DiskCallCounter implements DiskCalls {
  readonly path: string
  startedCount = 0
  endedCount = 0

  constructor(path: string) {
    this.path = path
    allDiskCalls.add(this)
  }

  close(): void {
    allDiskCalls.delete(this)
  }
}

/** Counts a single call. It allocates, so it is not for a hot path. */
export function countDiskCall<Result>(path: string, call: Promise<Result>): Promise<Result> {
  const counter = new DiskCallCounter(path)
  counter.startedCount++
  return call.finally(() => counter.close())
}
