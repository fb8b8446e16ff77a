/** The connection to one node. It carries calls only after the node has described itself. */
import { runWithContext, type Clock, type SetteeError, type Timer } from '@settee/kit/internal'
import { dialServiceWith, sendLimitOf, type IdentifiedServiceOptions } from '@settee/raft/internal'
import type { ByteReader, ByteWriter, Connection } from '@settee/wire/internal'
import { kvError } from '../errors.ts'
import { encode, uint, type Input } from '../protocol/fields.ts'
import { replyField, requestField, serviceName, type AdminRequest } from '../protocol/messages.ts'
import { followId, type NodeDescription } from '../protocol/node-description.ts'
import { errorOf, writeCall, type Call, type Frame } from './call.ts'
import type { WatchProgress } from './watch-progress.ts'
import type { ClientPorts } from './ports.ts'

export interface LinkOptions {
  readonly network: IdentifiedServiceOptions
  readonly ports: ClientPorts
  readonly clock: Clock
  readonly attemptTimeoutMs: number
}

export interface LinkOwner {
  /** Returns why the client must not use this node. */
  checkNode(link: Link, node: NodeDescription): SetteeError | undefined
  /** Called after each accepted description. */
  onDescribed(link: Link, isFirst: boolean): void
  onReply(link: Link, id: number, rest: Input): void
  onLost(link: Link, reason: SetteeError): void
}

const json = JSON.stringify({ call: 'status' } satisfies AdminRequest)
const body = encode(requestField, { type: 'admin', json })
const followRequest: Frame = { id: followId, range: 0, body, session: undefined, serial: 0 }

export class Link {
  readonly address: string
  /** The node's latest description. Undefined until the link can carry calls. */
  node: NodeDescription | undefined
  lastReplyMs = 0
  /** By range. */
  readonly progress: WatchProgress[] = []
  readonly #options: LinkOptions
  readonly #owner: LinkOwner
  #connection: Connection | undefined
  #encode: (writer: ByteWriter, frame: Frame) => void = () => {}
  #timer: Timer | undefined
  #isClosed = false

  constructor(address: string, options: LinkOptions, owner: LinkOwner) {
    this.address = address
    this.#options = options
    this.#owner = owner
    const handler = {
      onFrame: (reader: ByteReader) => this.#onFrame(reader),
      onClose: (reason: SetteeError) => this.close(reason),
    }
    runWithContext({}, () => {
      dialServiceWith(options.ports.dial, address, serviceName, options.network, () => handler)
        .then((connection) => this.#onOpen(connection))
        .catch(handler.onClose)
    })
  }

  send(call: Call): void {
    this.#connection!.send(this.#encode, call, true)
  }

  close(reason: SetteeError): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#timer?.cancel()
    for (const progress of this.progress) progress?.close()
    this.#owner.onLost(this, reason)
    this.#connection?.destroy(reason)
  }

  #onOpen(connection: Connection): void {
    if (this.#isClosed) return connection.destroy(connection.closeReason)
    const { clock, attemptTimeoutMs } = this.#options
    const limitBytes = sendLimitOf(connection)
    this.#connection = connection
    this.#encode = (writer, frame) => writeCall(writer, frame, limitBytes)
    const message = `${this.address} has not answered within ${attemptTimeoutMs} ms`
    this.#timer = clock.after(attemptTimeoutMs, () =>
      this.close(kvError('SETTEE_KV_UNAVAILABLE', message)),
    )
    connection.send(this.#encode, followRequest, true)
  }

  #onFrame({ chunk: bytes, offset, remaining }: ByteReader): void {
    if (this.#isClosed) return
    const input = { bytes, offset, end: offset + remaining }
    const id = uint.read(input)
    this.lastReplyMs = this.#options.clock.monotonic()
    if (id !== followId) return this.#owner.onReply(this, id, input)
    // The range's clock.
    uint.read(input)
    const reply = replyField.read(input)
    if (reply.type === 'failed' || reply.type === 'refused') return this.close(errorOf(reply))
    if (reply.type !== 'json') {
      return this.close(kvError('SETTEE_KV_UNAVAILABLE', `${this.address} is not ready`))
    }
    const node = JSON.parse(reply.json) as NodeDescription
    const refusal = this.#owner.checkNode(this, node)
    if (refusal !== undefined) return this.close(refusal)
    const isFirst = this.node === undefined
    this.node = node
    this.#timer?.cancel()
    this.#owner.onDescribed(this, isFirst)
  }
}
