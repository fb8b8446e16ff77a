/** The names of earlier releases that `wire` keeps working; see docs/contributing/deprecated-names.md. */
import { warnDeprecated, type Clock, type Timer } from '@settee/kit/internal'

/** The fields that `ConnectionLimits` had in earlier releases. */
export interface DeprecatedLimits {
  /**
   * @deprecated Omit it: an accepted connection stops reading as soon as its peer falls behind.
   *   `maxBacklogBytes` limits the memory.
   */
  readonly pauseAboveBytes?: number
}

export function warnOfDeprecatedLimits({ pauseAboveBytes }: DeprecatedLimits): void {
  if (pauseAboveBytes === undefined) return
  warnDeprecated(
    'the option "pauseAboveBytes"',
    'reading now pauses as soon as the peer falls behind, and "maxBacklogBytes" limits the memory',
  )
}

/** The methods that `Connection` had in earlier releases. */
export abstract class DeprecatedConnection {
  abstract takeSignOfLife(): boolean
  abstract takeHasWritten(): boolean

  /** @deprecated Use `takeSignOfLife`. */
  takeHasRead(): boolean {
    warnDeprecated('Connection.takeHasRead()', 'use takeSignOfLife()')
    return this.takeSignOfLife()
  }
}

/**
 * The fields that `IdleWatchOptions` had in earlier releases; ignored if `sendHeartbeat` is given.
 */
export interface DeprecatedIdleFields {
  /** @deprecated Use `heartbeatIdleMs`. */
  readonly writeIdleMs?: number
  /** @deprecated Use `sendHeartbeat`. */
  readonly onWriteIdle?: () => void
  /** @deprecated With `sendHeartbeat`, the watch closes the connection and `onClose` reports it. */
  readonly onReadIdle?: () => void
}

/** The options of `watchIdle` in earlier releases. A limit that is omitted never expires. */
export interface DeprecatedIdleWatchOptions extends DeprecatedIdleFields {
  readonly clock: Clock
  readonly readIdleMs?: number
}

const pollsPerPeriod = 5

/** Reports the silence of each side once per period, and never closes the connection itself. */
export function watchIdleWithCallbacks(
  connection: DeprecatedConnection,
  options: DeprecatedIdleWatchOptions,
): Timer {
  warnDeprecated(
    'watchIdle() with "writeIdleMs", "onWriteIdle" or "onReadIdle"',
    'use "heartbeatIdleMs", "sendHeartbeat" and "readIdleMs"',
  )
  const { clock, writeIdleMs = Infinity, readIdleMs = Infinity } = options
  const pollMs = Math.min(writeIdleMs, readIdleMs) / pollsPerPeriod
  if (pollMs === Infinity) return { cancel() {} }
  let readSilenceMs = 0
  let writeSilenceMs = 0
  let isCancelled = false
  const poll = (): void => {
    readSilenceMs = connection.takeSignOfLife() ? 0 : readSilenceMs + pollMs
    writeSilenceMs = connection.takeHasWritten() ? 0 : writeSilenceMs + pollMs
    if (readSilenceMs >= readIdleMs) {
      readSilenceMs = 0
      options.onReadIdle?.()
    }
    if (writeSilenceMs >= writeIdleMs) {
      writeSilenceMs = 0
      options.onWriteIdle?.()
    }
    if (!isCancelled) timer = clock.after(pollMs, poll)
  }
  let timer = clock.after(pollMs, poll)
  return {
    cancel() {
      isCancelled = true
      timer.cancel()
    },
  }
}

/** Reads the option `admission`, which release 6ed8e4b called `gate`. */
export function admissionOf<Value>(options: {
  readonly admission?: Value | undefined
  readonly gate?: Value | undefined
}): Value | undefined {
  return options.admission ?? options.gate
}
