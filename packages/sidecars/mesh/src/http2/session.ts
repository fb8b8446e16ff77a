/** The settings and flow-control windows of client and upstream connections. */
import type { Http2Session } from 'node:http2'
import { defaultLimits, type Limits } from '../config/model.ts'

/** A sidecar's SETTINGS have this id, from the experimental range, to show what it is. @format */
export const sidecarSetting = 0xf5e7

export function sessionOptions(limits: Limits, maxStreams: number) {
  const { maxHeadBytes } = limits
  const initialWindowSize = streamWindowOf(limits)
  return {
    // In MB. Each stream may have a full window waiting to be sent, as well as its headers.
    maxSessionMemory: 16 + Math.ceil((maxStreams * (initialWindowSize + 100_000)) / 1e6),
    // HTTP/2 counts 32 bytes for each header, so this is never the stricter limit.
    maxHeaderListPairs: Math.ceil(maxHeadBytes / 32),
    // Node closes the whole connection if it cannot send a head, and routes may add headers.
    maxSendHeaderBlockLength: 2 ** 30,
    strictSingleValueFields: false,
    // Node would silently drop a header whose value ends in a space, as a `grpc-message` may.
    strictFieldWhitespaceValidation: false,
    remoteCustomSettings: [sidecarSetting],
    settings: {
      initialWindowSize,
      maxHeaderListSize: maxHeadBytes,
      customSettings: { [sidecarSetting]: 1 },
    },
  }
}

/** Keeps the windows of an open connection at the configured sizes. */
export class Windows {
  readonly #session: Http2Session
  #limits: Limits
  #streamBytes: number
  #connectionBytes = 0
  #isAwaitingAck = false

  /** @param limits those of the session's options. */
  constructor(session: Http2Session, limits: Limits) {
    this.#session = session
    this.#limits = limits
    this.#streamBytes = streamWindowOf(limits)
  }

  apply(limits: Limits): void {
    const session = this.#session
    this.#limits = limits
    if (session.destroyed) return
    const connectionBytes =
      limits.http2ConnectionWindowBytes ?? defaultLimits.http2ConnectionWindowBytes!
    if (connectionBytes !== this.#connectionBytes) session.setLocalWindowSize(connectionBytes)
    this.#connectionBytes = connectionBytes
    // Node closes a connection that has too many unanswered SETTINGS.
    if (streamWindowOf(limits) === this.#streamBytes || this.#isAwaitingAck) return
    this.#streamBytes = streamWindowOf(limits)
    this.#isAwaitingAck = true
    session.settings({ initialWindowSize: this.#streamBytes }, () => {
      this.#isAwaitingAck = false
      this.apply(this.#limits)
    })
  }
}

function streamWindowOf(limits: Limits): number {
  return limits.http2StreamWindowBytes ?? defaultLimits.http2StreamWindowBytes!
}
