/** `watchIdle` with the callbacks of the first release. */
import { warnDeprecated, type Clock, type Timer } from '@settee/kit/internal'
import type { Connection } from '../connection.ts'
import {
  watchIdle as watchWithHeartbeats,
  type IdleWatchOptions as CurrentOptions,
} from '../idle-watch.ts'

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

export interface IdleWatchOptions extends CurrentOptions, DeprecatedIdleFields {}

const pollsPerPeriod = 5

export function watchIdle(
  connection: Connection,
  options: IdleWatchOptions | DeprecatedIdleWatchOptions,
): Timer {
  if ('sendHeartbeat' in options) return watchWithHeartbeats(connection, options)
  return watchIdleWithCallbacks(connection, options)
}

/** Reports the silence of each side once per period, and never closes the connection itself. */
function watchIdleWithCallbacks(
  connection: Connection,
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
