/**
 * Keeps one connection to a peer: connects, and connects again with backoff and jitter whenever it
 * is lost, until closed.
 *
 *     idle --start--> connecting --ok--> connected
 *                       ^   |               |
 *                       |   +--failed--+    | lost
 *                       +--- waiting <-+----+        close: from anywhere to closed
 */
import type { Socket } from 'node:net'
import {
  backoffMs,
  backoffOption,
  durationOrZeroRange,
  messageOf,
  numberOption,
  portRange,
} from '@settee/kit/internal'
import type { BackoffOptions, Clock, Random, SetteeError, Timer } from '@settee/kit/internal'
import { formatAddress, parseAddress, type DialTarget } from './address.ts'
import {
  checkLimits,
  Connection,
  type ConnectionHandler,
  type ConnectionLimits,
} from './connection.ts'
import { badOption, wireError } from './errors.ts'
import type { FrameLength } from './frame-splitter.ts'
import { Admission } from './admission.ts'
import { explainRefusal } from './refused-connection.ts'

export interface DialerOptions extends ConnectionLimits, DialTarget {
  readonly clock: Clock
  readonly random: Random
  /** Default: the `admission` of `find`, or else plain TCP. */
  readonly admission?: Admission | undefined
  /** See {@link Admission.connect}. */
  readonly kind?: string
  readonly frameLength: FrameLength
  /** Creates the handler of each new connection. */
  readonly open: (connection: Connection) => ConnectionHandler
  /** Called after each failed attempt, with the number of consecutive failures. */
  readonly onFailure?: (error: SetteeError, failureCount: number) => void
  /**
   * The connect timeout in ms; 0 means none. The default is 1000, as in Bolt, and doubles after
   * each timeout up to 8000, because an overloaded machine needs longer for a handshake.
   */
  readonly connectTimeoutMs?: number
  /** Default 50 ms growing to 5 s. */
  readonly backoff?: BackoffOptions
}

const maxTimeoutDoublings = 3
const plainAdmission = new Admission()
const defaultBackoff: BackoffOptions = { minMs: 50, maxMs: 5000 }

/**
 * A read buffer that all connections share. Without it, Node would allocate 64 KiB for each read,
 * even for a few bytes.
 */
const readBuffer = Buffer.allocUnsafeSlow(64 * 1024)

export class Dialer {
  readonly #options: DialerOptions
  readonly #limits: ConnectionLimits
  readonly #connectTimeoutMs: number
  #target: { readonly host: string; readonly port: number }
  readonly #backoff: BackoffOptions
  #socket: Socket | undefined
  #connection: Connection | undefined
  #timer: Timer | undefined
  #failureCount = 0
  #timeoutCount = 0
  #unwatch: (() => void) | undefined
  #isSwitchingNode = false
  #isStarted = false
  #isClosed = false

  /** @throws SETTEE_WIRE_BAD_OPTION if a numeric option is out of range. */
  constructor(options: DialerOptions) {
    const { port, connectTimeoutMs, backoff } = options
    this.#options = options
    this.#target = options
    this.#limits = checkLimits(options)
    this.#connectTimeoutMs = numberOption(
      'connectTimeoutMs',
      connectTimeoutMs,
      1000,
      durationOrZeroRange,
      badOption,
    )
    this.#backoff = backoffOption('backoff', backoff, defaultBackoff, badOption)
    numberOption('port', port, 0, portRange, badOption)
  }

  get address(): string {
    const { host, port } = this.#target
    return port === 0 ? host : formatAddress(host, port)
  }

  /** Names the peer in a message: `NAME at ADDRESS`, or `NAME` until its address has been found. */
  describePeer(name: string): string {
    return this.#target.port === 0 ? name : `${name} at ${this.address}`
  }

  /** The current connection; undefined while disconnected. */
  get connection(): Connection | undefined {
    return this.#connection
  }

  /** Starts connecting. Does nothing if the dialer is already started or closed. */
  start(): void {
    if (this.#isStarted || this.#isClosed) return
    this.#isStarted = true
    this.#unwatch = this.#options.find?.onMove?.(() => this.#switchNode())
    this.#attempt()
  }

  /** Skips the rest of the backoff, for a caller that knows that the peer is back. */
  retryNow(): void {
    if (this.#timer === undefined) return
    this.#timer.cancel()
    this.#attempt()
  }

  /** Closes the connection and stops trying. */
  close(): void {
    this.#isClosed = true
    this.#unwatch?.()
    this.#timer?.cancel()
    this.#timer = undefined
    this.#connection?.close()
    this.#socket?.destroy()
  }

  #switchNode(): void {
    const reason = wireError(
      'SETTEE_WIRE_CLOSED',
      'the connection was closed to switch to another node',
    )
    this.#failureCount = 0
    this.#isSwitchingNode = (this.#connection ?? this.#socket) !== undefined
    this.#connection?.destroy(reason)
    this.#socket?.destroy(reason)
    this.retryNow()
  }

  #attempt(): void {
    this.#isSwitchingNode = false
    this.#timer = undefined
    const { find } = this.#options
    if (find === undefined) return this.#connect()
    find().then(
      (address) => {
        if (this.#isClosed) return
        this.#target = parseAddress(address) ?? this.#target
        if (this.#target.port !== 0) return this.#connect()
        const text = `the address function returned ${JSON.stringify(address)} instead of host:port`
        this.#onFailed(new Error(text))
      },
      (error: unknown) => this.#onFailed(error),
    )
  }

  #connect(): void {
    const { host, port } = this.#target
    const onRead = (sizeBytes: number): boolean => {
      // Copied, because decoded values may keep views into the chunk.
      const chunk = Buffer.allocUnsafe(sizeBytes)
      readBuffer.copy(chunk, 0, 0, sizeBytes)
      socket.emit('data', chunk)
      return true
    }
    const { find, kind } = this.#options
    const admission = this.#options.admission ?? find?.admission ?? plainAdmission
    const onread = { buffer: readBuffer, callback: onRead }
    const socket: Socket = admission.connect({ host, port, onread }, kind)
    this.#socket = socket
    const onFailed = (error: Error): void => {
      socket.destroy()
      this.#socket = undefined
      const refusal = explainRefusal(socket, error)
      this.#onFailed(
        refusal ? new Error(`${error.message.trim()}; ${refusal}`, { cause: error }) : error,
      )
    }
    const timeoutMs =
      this.#connectTimeoutMs * 2 ** Math.min(this.#timeoutCount, maxTimeoutDoublings)
    socket.setTimeout(timeoutMs, () => {
      if (this.#options.connectTimeoutMs === undefined) this.#timeoutCount++
      onFailed(new Error(`no answer within ${timeoutMs} ms`))
    })
    socket.once('error', onFailed)
    socket.once('encrypted' in socket ? 'secureConnect' : 'connect', () => {
      this.#timeoutCount = 0
      socket.setTimeout(0)
      socket.removeAllListeners('timeout')
      socket.off('error', onFailed)
      this.#socket = undefined
      this.#onConnected(socket)
    })
  }

  #onConnected(socket: Socket): void {
    const { frameLength, open } = this.#options
    this.#connection = new Connection(
      socket,
      frameLength,
      (connection) => {
        const handler = open(connection)
        return {
          onFrame: (reader) => {
            // Reset the failure count here and not on connect, because only a received frame proves
            // that the connection works.
            this.#failureCount = 0
            handler.onFrame(reader)
          },
          onWritable: () => handler.onWritable?.(),
          onClose: (reason) => {
            this.#connection = undefined
            handler.onClose(reason)
            this.#onFailed(reason)
          },
        }
      },
      this.#limits,
    )
  }

  #onFailed(cause: unknown): void {
    if (this.#isClosed) return
    this.#failureCount++
    const { clock, random, onFailure } = this.#options
    // Most causes name the address already, as in "connect ECONNREFUSED 127.0.0.1:8091".
    const problem = messageOf(cause)
    const needsNoAddress = this.#target.port === 0 || problem.includes(this.address)
    const message = needsNoAddress ? problem : `${this.address}: ${problem}`
    onFailure?.(wireError('SETTEE_WIRE_CONNECT_FAILED', message, { cause }), this.#failureCount)
    // `onFailure` may have closed the dialer.
    if (this.#isClosed) return
    if (this.#isSwitchingNode) return this.#attempt()
    const delayMs = backoffMs(this.#failureCount, this.#backoff, random)
    this.#timer = clock.after(delayMs, () => this.#attempt())
  }
}
