/**
 * A network in memory, for tests and simulations. Its transports run the real protocol, and only
 * the clock moves their frames. As with TCP, a cut holds the frames back, and they are lost only if
 * the connection closes. A connection opens in four one-way delays.
 */
import { isSetteeError, messageOf, Queue } from '@settee/kit/internal'
import type { Clock, Random, SetteeError, Timer } from '@settee/kit/internal'
import { ByteReader, ByteWriter, parseAddress, wireError } from '@settee/wire/internal'
import type { ConnectionHandler, Encoder } from '@settee/wire/internal'
import { badFrame } from './frames.ts'
import { dialsOf, type Channel, type Network, type OpenChannel } from './network.ts'
import { messageRange, readSettings, type NetworkOptions } from './options.ts'
import { PeerTransport } from './peer-transport.ts'
import type { Transport } from './types.ts'

/** The address and the options of one node in a {@link MemoryNetwork}. */
export interface MemoryTransportOptions extends Pick<
  NetworkOptions,
  'token' | 'maxMessageBytes' | 'keepaliveMs'
> {
  readonly address: string
  readonly silenceMs: number
  /** The node's own clock, which may drift or pause. Default: the network's. */
  readonly clock?: Clock | undefined
}

/** A network in memory that runs Raft's real protocol, and that a test can partition. */
export interface MemoryNetwork {
  createTransport(options: MemoryTransportOptions): Transport
  /** Cuts both directions between the sides. Addresses in no list form one more side. */
  partition(...sides: readonly (readonly string[])[]): void
  /** Cuts one direction. */
  cut(from: string, to: string): void
  /** Delays each later frame of one direction by `minMs` to `maxMs`, without reordering. */
  delay(from: string, to: string, minMs: number, maxMs?: number): void
  /** Removes all partitions, cuts and delays. */
  heal(): void
  /** Resets the connections of `address`, or only those with `other`. Frames in flight are lost. */
  disconnect(address: string, other?: string): void
}

interface Routes {
  readonly clock: Clock
  readonly ends: Set<End>
  isCut(from: string, to: string): boolean
  drawDelayMs(from: string, to: string): number
}

const writer = new ByteWriter(4096, 2 * messageRange.max)

/** One end of a connection, with the frames on their way to the other end. */
class End implements Channel {
  readonly address: string
  readonly remoteAddress: string
  isKnown = false
  isOpen = true
  other!: End
  handler: ConnectionHandler | undefined
  readonly #routes: Routes
  readonly #inFlight = new Queue<{ readonly dueMs: number; readonly arrive: () => void }>()
  #timer: Timer | undefined
  #hasRead = true
  #hasWritten = true

  constructor(routes: Routes, address: string, remoteAddress: string) {
    this.#routes = routes
    this.address = address
    this.remoteAddress = remoteAddress
    routes.ends.add(this)
  }

  send<Message>(encode: Encoder<Message>, message: Message): void {
    if (!this.isOpen) throw closedError()
    writer.reset()
    encode(writer, message)
    const bytes = Buffer.from(writer.bytes())
    this.#hasWritten = true
    this.transmit(() => this.other.#receive(bytes))
  }

  /** Services answer with this. No connection is ever full. */
  respond<Message>(encode: Encoder<Message>, message: Message): void {
    this.send(encode, message)
  }

  get closeReason(): SetteeError {
    return closedError()
  }

  flushNow(): void {}

  takeSignOfLife(): boolean {
    const hasRead = this.#hasRead
    this.#hasRead = false
    return hasRead
  }

  takeHasWritten(): boolean {
    const hasWritten = this.#hasWritten
    this.#hasWritten = false
    return hasWritten
  }

  close(reason: SetteeError = closedError()): void {
    if (!this.isOpen) return
    this.isOpen = false
    this.#routes.clock.after(0, () => this.handler?.onClose(reason))
    if (this.other.isOpen) return this.transmit(() => this.other.close())
    for (const end of [this, this.other]) {
      end.#timer?.cancel()
      this.#routes.ends.delete(end)
    }
  }

  /** The frames in flight still arrive, as those do that an operating system has accepted. */
  destroy(reason: SetteeError): void {
    this.close(reason)
  }

  transmit(arrive: () => void): void {
    const delayMs = this.#routes.drawDelayMs(this.address, this.remoteAddress)
    this.#inFlight.push({ dueMs: this.#routes.clock.monotonic() + delayMs, arrive })
    this.resume()
  }

  resume(): void {
    const { clock } = this.#routes
    const next = this.#inFlight.peek()
    if (this.#timer !== undefined || next === undefined || this.#isBlocked) return
    this.#timer = clock.after(Math.max(0, next.dueMs - clock.monotonic()), () => {
      this.#timer = undefined
      if (!this.#isBlocked) this.#inFlight.shift()!.arrive()
      this.resume()
    })
  }

  get #isBlocked(): boolean {
    return !this.other.isOpen || this.#routes.isCut(this.address, this.remoteAddress)
  }

  #receive(bytes: Buffer): void {
    this.#hasRead = true
    try {
      this.handler!.onFrame(new ByteReader(bytes))
    } catch (cause) {
      this.close(
        isSetteeError(cause)
          ? cause
          : badFrame(`a frame could not be handled: ${messageOf(cause)}`),
      )
    }
  }
}

/** Frames take 1 ms unless `delay` is used. */
export function createMemoryNetwork({
  clock,
  random,
}: {
  readonly clock: Clock
  readonly random: Random
}): MemoryNetwork {
  const listeners = new Map<string, OpenChannel>()
  const cuts = new Set<string>()
  const delays = new Map<string, readonly [minMs: number, maxMs: number]>()
  let partitions: (readonly (readonly string[])[])[] = []
  const routes: Routes = {
    clock,
    ends: new Set(),
    isCut: (from, to) =>
      cuts.has(`${from} ${to}`) ||
      partitions.some((sides) => sides.some((side) => side.includes(from) !== side.includes(to))),
    drawDelayMs(from, to) {
      const range = delays.get(`${from} ${to}`)
      return range === undefined ? 1 : range[0] + random.float() * (range[1] - range[0])
    },
  }
  const network: MemoryNetwork = {
    createTransport(options) {
      const settings = readSettings({ ...options, clock: options.clock ?? clock })
      return new PeerTransport(attach(routes, listeners, options.address), settings, random)
    },
    partition: (...sides) => void partitions.push(sides),
    cut: (from, to) => void cuts.add(`${from} ${to}`),
    delay: (from, to, minMs, maxMs = minMs) => void delays.set(`${from} ${to}`, [minMs, maxMs]),
    heal() {
      partitions = []
      cuts.clear()
      delays.clear()
      for (const end of routes.ends) end.resume()
    },
    disconnect(address, other) {
      for (const end of routes.ends) {
        if (end.address !== address || end.remoteAddress !== (other ?? end.remoteAddress)) continue
        end.destroy(closedError())
        end.other.destroy(closedError())
      }
    },
  }
  dialsOf.set(network, (address) => attach(routes, listeners, address).dial)
  return network
}

function attach(routes: Routes, listeners: Map<string, OpenChannel>, address: string): Network {
  let isListening = false
  return {
    dial(remoteAddress, open) {
      const near = new End(routes, address, remoteAddress)
      const far = new End(routes, remoteAddress, address)
      near.other = far
      far.other = near
      near.transmit(() => {
        far.handler = listeners.get(remoteAddress)?.(far)
        if (far.handler === undefined) far.close()
      })
      near.handler = open(near)
      return { cancel() {} }
    },
    async listen(accept) {
      if (listeners.has(address))
        throw wireError('SETTEE_WIRE_LISTEN_FAILED', `${address} is in use`)
      isListening = true
      listeners.set(address, accept)
      return parseAddress(address)?.port ?? 0
    },
    async close() {
      if (!isListening) return
      listeners.delete(address)
      for (const end of routes.ends) if (end.address === address && end.handler) end.close()
    },
  }
}

function closedError(): SetteeError {
  return wireError('SETTEE_WIRE_CLOSED', 'the connection is closed')
}
