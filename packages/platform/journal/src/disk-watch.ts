/**
 * Finds out that the disk of a folder has stopped responding. Such a disk returns no error, so
 * nothing else would report it. The watch only reads the counters of the calls that the journals,
 * snapshots, archives and tables make, so it needs neither the disk nor a thread of libuv's pool.
 */
import { relative, resolve, sep } from 'node:path'
import { callWithContext, systemClock } from '@settee/kit/internal'
import type { Clock, Logger, Meter, SystemTimer } from '@settee/kit/internal'
import { allDiskCalls, stalledDirs, type DiskCalls } from './disk-calls.ts'
import { metrics } from './metrics.ts'

/** A disk counts as stalled when a call has waited this long. */
export const diskStallMs = 10_000
const tickMs = 1000

export interface DiskWatchOptions {
  /** Calls outside this folder are ignored. */
  readonly dir: string
  readonly meter: Meter
  /** Gets a line at the start and at the end of a stall. Default: no lines. */
  readonly log?: Pick<Logger, 'info' | 'warn'> | undefined
  /** Default: the system's clock, because a real disk does not follow a manual one. */
  readonly clock?: Clock
}

/** A stall, with the fields of an incident. They do not change while it lasts. */
export interface DiskStall {
  readonly id: string
  readonly kind: 'diskStalled'
  readonly message: string
  readonly values: { readonly dir: string; readonly file: string; readonly seconds: number }
  /** In ms since the Unix epoch. */
  readonly since: number
}

interface Wait {
  readonly path: string
  readonly endedCount: number
  /** Counted in ticks, so that a pause of the process is not blamed on the disk. */
  readonly waitedMs: number
}

export class DiskWatch {
  stall: DiskStall | undefined
  readonly #dir: string
  readonly #options: DiskWatchOptions
  readonly #clock: Clock
  #waits = new Map<DiskCalls, Wait>()
  #longestWaitMs = 0
  #stalledAtMs = 0
  #timer: SystemTimer | undefined

  constructor(options: DiskWatchOptions) {
    this.#dir = resolve(options.dir)
    this.#options = options
    this.#clock = options.clock ?? systemClock
  }

  start(): void {
    metrics.register(this.#options.meter, {
      settee_disk_pending_seconds: () => this.#longestWaitMs / 1000,
    })
    callWithContext({}, this.#tick)
  }

  stop(): void {
    this.#timer?.cancel()
    stalledDirs.delete(this.#dir)
  }

  readonly #tick = (): void => {
    this.#timer = this.#clock.after(tickMs, this.#tick)
    this.#timer.keepAlive?.(false)
    const longest = this.#findLongestWait()
    this.#longestWaitMs = longest?.waitedMs ?? 0
    if (longest !== undefined && longest.waitedMs >= diskStallMs) this.#beginStall(longest)
    else this.#endStall()
  }

  #findLongestWait(): Wait | undefined {
    const waits = new Map<DiskCalls, Wait>()
    let longest: Wait | undefined
    for (const calls of allDiskCalls) {
      const { startedCount, endedCount } = calls
      if (startedCount === endedCount) continue
      const path = resolve(calls.path)
      if (!(path + sep).startsWith(this.#dir + sep)) continue
      const previous = this.#waits.get(calls)
      const waitedMs = previous?.endedCount === endedCount ? previous.waitedMs + tickMs : 0
      const wait = { path, endedCount, waitedMs }
      waits.set(calls, wait)
      if (longest === undefined || waitedMs > longest.waitedMs) longest = wait
    }
    this.#waits = waits
    return longest
  }

  #beginStall({ path, waitedMs }: Wait): void {
    if (this.stall !== undefined) return
    const [dir, seconds] = [this.#dir, diskStallMs / 1000]
    const file = relative(dir, path) || '.'
    const message =
      `the disk of ${dir} has not responded for more than ${seconds} s (first at ${file}), so work ` +
      'that needs it waits; check the disk or the network volume, and the work continues when it responds'
    const since = this.#clock.now() - waitedMs
    this.stall = {
      id: 'disk:stalled',
      kind: 'diskStalled',
      message,
      values: { dir, file, seconds },
      since,
    }
    stalledDirs.add(dir)
    this.#stalledAtMs = this.#clock.monotonic() - waitedMs
    this.#options.log?.warn(message)
  }

  #endStall(): void {
    if (this.stall === undefined) return
    this.stall = undefined
    stalledDirs.delete(this.#dir)
    const seconds = Math.round((this.#clock.monotonic() - this.#stalledAtMs) / 1000)
    this.#options.log?.info(`the disk of ${this.#dir} responds again after ${seconds} s`)
  }
}
