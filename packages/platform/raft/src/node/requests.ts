/**
 * The requests between nodes, besides Raft's own messages: a version byte, a kind byte, the length
 * and name of a group, and a body. Bodies and responses are JSON, except for commands and chunks.
 */
import { isSetteeError } from '@settee/kit/internal'
import type { MemberId } from '../core/types.ts'
import { raftError } from '../errors.ts'
import type { NodeContext } from './context.ts'

const version = 1

/** @format The position in this list is the kind byte. */
const kinds = ['hello', 'forward', 'chunk', 'claim', 'change', 'transfer', 'directory'] as const

export type RequestKind = (typeof kinds)[number]

export interface NodeRequest {
  readonly kind: RequestKind
  readonly group: string
  readonly body: Buffer
}

function allocateRequest(kind: RequestKind, group: string, bodyBytes: number): Buffer {
  const request = Buffer.allocUnsafe(3 + group.length + bodyBytes)
  request[0] = version
  request[1] = kinds.indexOf(kind)
  request[2] = group.length
  request.write(group, 3, 'latin1')
  return request
}

export function encodeRequest(kind: RequestKind, group: string, value: object): Buffer {
  const body = encodeJson(value)
  const request = allocateRequest(kind, group, body.length)
  request.set(body, request.length - body.length)
  return request
}

/** Encodes each command after its length. `sizeBytes` includes the lengths. */
export function encodeForward(
  group: string,
  commands: readonly { readonly data: Uint8Array }[],
  sizeBytes: number,
): Buffer {
  const request = allocateRequest('forward', group, sizeBytes)
  let offset = request.length - sizeBytes
  for (const { data } of commands) {
    request.writeUInt32BE(data.length, offset)
    request.set(data, offset + 4)
    offset += 4 + data.length
  }
  return request
}

export function decodeForward(body: Buffer): Uint8Array[] {
  const commands: Uint8Array[] = []
  for (let offset = 0; offset < body.length;) {
    const end = offset + 4 + body.readUInt32BE(offset)
    if (end > body.length) throw raftError('SETTEE_RAFT_REFUSED', 'a command is incomplete')
    commands.push(body.subarray(offset + 4, end))
    offset = end
  }
  return commands
}

/** The body is a copy, so the log may keep parts of it. */
export function decodeRequest(bytes: Uint8Array): NodeRequest {
  const request = Buffer.from(bytes)
  const kind = kinds[request[1]!]
  if (request[0] !== version || kind === undefined) {
    throw raftError(
      'SETTEE_RAFT_FORMAT',
      `this node does not know request ${request[1]} of version ${request[0]}; upgrade it`,
    )
  }
  const end = 3 + request[2]!
  return { kind, group: request.toString('latin1', 3, end), body: request.subarray(end) }
}

export function encodeJson(value: object): Buffer {
  return Buffer.from(JSON.stringify(value))
}

export function decodeJson(bytes: Uint8Array): unknown {
  return JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString())
}

/** Resolves with a copy of the response. */
export function callPeer(
  { transport }: NodeContext,
  to: MemberId,
  request: Uint8Array,
  timeoutMs: number,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    transport.request(to, request, timeoutMs, (response) => {
      if (isSetteeError(response)) reject(response)
      else resolve(Buffer.from(response))
    })
  })
}
