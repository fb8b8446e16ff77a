/**
 * Keeps one event stream open until it is aborted: reports its events, and reconnects with backoff
 * when it is lost. Network, clock and randomness are injected.
 */
import { stepConnection, type Connection } from './connection.ts'
import { createSseParser, type ServerEvent } from './sse-parser.ts'

export interface EventPorts {
  /** Opens the stream; rejects when the server cannot be reached or refuses. */
  readonly open: (signal: AbortSignal) => Promise<ReadableStream<Uint8Array>>
  readonly now: () => number
  /** A float in [0, 1). */
  readonly random: () => number
  /** Resolves after `delayMs`, or earlier if the user requests a retry or `signal` aborts. */
  readonly wait: (delayMs: number, signal: AbortSignal) => Promise<void>
}

export interface FollowOptions {
  /**
   * The state of the previous stream, so that a change of topics does not count as a lost
   * connection.
   */
  readonly from: Connection
  readonly signal: AbortSignal
  /** A stream that receives no data for this long counts as lost, in ms. Default 30,000. */
  readonly silenceLimitMs?: number
  readonly onConnection: (connection: Connection) => void
  readonly onEvent: (event: ServerEvent) => void
}

/**
 * A mounted console ends each stream after a minute, to authorise its user again. A stream that ends in
 * order after this many ms is reopened at once, and counts as lost only if that fails.
 */
const minRenewalAgeMs = 50_000

/** Resolves when `options.signal` aborts; never rejects. */
export async function followEvents(ports: EventPorts, options: FollowOptions): Promise<void> {
  const { signal } = options
  let connection = options.from
  while (!signal.aborted) {
    try {
      const renewableAt = ports.now() + minRenewalAgeMs
      const hasEnded = await readStream(ports, options, () => {
        connection = stepConnection(connection, { type: 'opened', at: ports.now() })
        options.onConnection(connection)
      })
      if (hasEnded && ports.now() > renewableAt) continue
    } catch {
      // The cause does not matter: every lost stream is reopened after a delay.
    }
    if (signal.aborted) return
    const lostEvent = { type: 'lost', at: ports.now(), chance: ports.random() } as const
    connection = stepConnection(connection, lostEvent)
    options.onConnection(connection)
    await ports.wait(connection.retryAt - lostEvent.at, signal)
  }
}

/** Resolves to whether the server has ended the stream. */
async function readStream(
  ports: EventPorts,
  options: FollowOptions,
  onOpened: () => void,
): Promise<boolean> {
  const silenceController = new AbortController()
  const limitMs = options.silenceLimitMs ?? 30_000
  const abortOnSilence = (): void =>
    silenceController.abort(new Error(`nothing arrived for ${limitMs} ms`))
  let watchdog = setTimeout(abortOnSilence, limitMs)
  const signal = AbortSignal.any([options.signal, silenceController.signal])
  try {
    const reader = (await ports.open(signal)).getReader()
    signal.addEventListener('abort', () => void reader.cancel().catch(() => undefined))
    onOpened()
    const decoder = new TextDecoder()
    const parser = createSseParser(options.onEvent)
    while (!signal.aborted) {
      const { done, value } = await reader.read()
      if (done) break
      clearTimeout(watchdog)
      watchdog = setTimeout(abortOnSilence, limitMs)
      parser.push(decoder.decode(value, { stream: true }))
    }
    return !signal.aborted
  } finally {
    clearTimeout(watchdog)
    // Also ends the request when the parser has thrown.
    silenceController.abort()
  }
}
