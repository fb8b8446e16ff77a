/** Handles the requests of one client connection. */
import { beginFrame, endFrame, type RaftNode } from '@settee/raft/internal'
import type { ByteReader, ByteWriter, Connection, ConnectionHandler } from '@settee/wire/internal'
import { badFormat, badRequest } from '../errors.ts'
import { Output, uint } from '../protocol/fields.ts'
import { encodeServerCommand } from '../core/machine.ts'
import {
  formatVersion,
  jsonReply,
  origins,
  replyField,
  requestField,
  type AdminRequest,
  type Reply,
  type StoreDescription,
} from '../protocol/messages.ts'
import { followId } from '../protocol/node-description.ts'
import type { Announcer } from './announcer.ts'
import { Backups } from './backups.ts'
import type { RangeServer } from './range-server.ts'
import { replyOfDenial, type KeyRights } from './rights.ts'

const output = new Output()

function writeFrame(writer: ByteWriter, content: Output): void {
  const start = beginFrame(writer)
  content.moveTo(writer)
  endFrame(writer, start)
}

const starting: Reply = {
  type: 'retry',
  leader: '',
  mayTakeEffect: false,
  message: 'the node has not opened this range',
}

export class KvService implements ConnectionHandler {
  readonly #connection: Connection
  readonly #node: RaftNode
  readonly #ranges: readonly RangeServer[]
  /** Undefined if the node has no access rules. */
  readonly #rights: KeyRights | undefined
  readonly #announcer: Announcer
  readonly #backups = new Backups()
  #stopFollowing: (() => void) | undefined

  constructor(
    connection: Connection,
    node: RaftNode,
    ranges: readonly RangeServer[],
    announcer: Announcer,
    rights?: KeyRights,
  ) {
    this.#rights = rights
    this.#announcer = announcer
    this.#connection = connection
    this.#node = node
    this.#ranges = ranges
  }

  onFrame(reader: ByteReader): void {
    const { chunk: bytes, offset, remaining } = reader
    const input = { bytes, offset, end: offset + remaining }
    const version = uint.read(input)
    const id = uint.read(input)
    if (version > formatVersion) {
      const message = `the client uses protocol version ${version}, and this node ${formatVersion}; upgrade the nodes first`
      return this.#respond(id, undefined, { type: 'failed', code: 'SETTEE_KV_FORMAT', message })
    }
    if (id === followId) {
      this.#stopFollowing ??= this.#announcer.follow((reply) => this.#respond(id, undefined, reply))
      return
    }
    const range = this.#ranges[uint.read(input)]
    const sent = requestField.read(input)
    if (range === undefined) return this.#respond(id, range, starting)
    const request = this.#rights?.admitRequest(sent) ?? sent
    if (request instanceof Error) return this.#respond(id, range, replyOfDenial(request))
    if (request.type === 'write') {
      // A command that some replica cannot read would stop that replica.
      if (input.end - input.offset < 2 || bytes[input.offset] !== formatVersion) {
        throw badFormat("the command does not have the request's version")
      }
      if (bytes[input.offset + 1] !== origins.client) throw badFormat('not a command of a client')
      const copy = Buffer.from(bytes.subarray(input.offset, input.end))
      const entry = this.#rights?.admitCommand(copy, range.machine.store) ?? copy
      if (entry instanceof Error) return this.#respond(id, range, replyOfDenial(entry))
      return this.#propose(id, range, entry)
    }
    if (request.type === 'openSession')
      return this.#propose(id, range, encodeServerCommand(request))
    const respond = (reply: Reply): void =>
      this.#respond(id, range, this.#rights?.filterEvents(request, reply) ?? reply)
    if (request.type === 'read') return range.read(request, respond)
    if (request.type !== 'admin') return range.wait(request, respond, { connection: this, id })
    const progress = readWatchProgress(request.json)
    if (progress !== undefined) return range.awaitWatchProgress(this, progress, respond)
    this.#administer(range, request.json).then(respond, (error) =>
      respond(range.describeError(error)),
    )
  }

  /** Lock requests end at their next answer, at most `pollMs` later. */
  onClose(): void {
    this.#stopFollowing?.()
    for (const range of this.#ranges) range.dropWatches(this)
  }

  #propose(id: number, range: RangeServer, command: Uint8Array): void {
    if (!range.isServing) return this.#respond(id, range, range.redirect())
    range.group.propose(command, (error, reply) =>
      this.#respond(id, range, error === undefined ? reply! : range.describeError(error)),
    )
  }

  async #administer(range: RangeServer, json: string): Promise<Reply> {
    const request = JSON.parse(json) as AdminRequest
    const { group, machine } = range
    if (request.call === 'status') {
      const ranges = this.#ranges.map((one) => one.status())
      const knownNames = [...this.#announcer.knownNames]
      return jsonReply({ name: this.#node.name, ranges, knownNames })
    }
    if (request.call === 'backup') return this.#backups.read(range, request.id, request.number)
    if (request.call === 'takeSnapshot') return jsonReply(await group.takeSnapshot())
    if (machine.commands === undefined) return range.redirect()
    if (request.call === 'describe') {
      const addresses = group.status().members.map(({ address }) => address)
      const { splitKeys } = machine.commands.config
      return jsonReply({ splitKeys, addresses } satisfies StoreDescription)
    }
    if (!range.isServing) return range.redirect()
    if (request.call === 'changeMembers') {
      await group.changeMembers(request.change, { timeoutMs: request.timeoutMs })
    } else if (request.call === 'transfer') {
      await group.transferLeadership(request.to, { timeoutMs: request.timeoutMs })
    } else throw badRequest('this node does not know the admin call; upgrade it')
    return jsonReply(null)
  }

  #respond(id: number, range: RangeServer | undefined, reply: Reply): void {
    if (!this.#connection.isOpen) return
    output.length = 0
    uint.write(output, id)
    uint.write(output, range === undefined || reply.type === 'number' ? 0 : range.clockMs)
    replyField.write(output, reply)
    try {
      this.#connection.respond(writeFrame, output)
    } catch {
      // The client does not read. It repeats its requests on a new connection.
      this.#connection.destroy(this.#connection.closeReason)
    }
  }
}

/** Returns the ids of the ended watches, or undefined for another call or a malformed one. */
function readWatchProgress(json: string): readonly number[] | undefined {
  try {
    const request = JSON.parse(json) as AdminRequest
    return request.call === 'watchProgress' ? Array.from(request.ended) : undefined
  } catch {
    return undefined
  }
}
