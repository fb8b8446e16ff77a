/** The binary form in which a broker sends messages to clients, and the ids that locate them. */
import { crc32 } from 'node:zlib'
import type { ByteWriter, Long } from '@settee/wire/internal'

/** An IPv4 address as a 32-bit number, and a port. */
export interface Host {
  readonly ip: number
  readonly port: number
}

export interface StoredMessage {
  readonly topic: string
  readonly queueId: number
  /** The application's own number. */
  readonly flag: number
  readonly queueOffset: number
  readonly physicalOffset: Long
  readonly bornAt: number
  readonly bornHost: Host
  readonly storedAt: number
  readonly storeHost: Host
  readonly reconsumeTimes: number
  /** Not compressed. */
  readonly body: Uint8Array
  /** See properties.ts. */
  readonly properties: string
}

const magic = 0xdaa3_20a7
const ipv4Pattern =
  /(?:^|[^\d.])(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})\]?(?::(\d{1,5}))?(?![\d.])/
const loopback: Host = { ip: 0x7f00_0001, port: 0 }

/** Finds an IPv4 address, with or without a port, in a text. Without one it returns 127.0.0.1. */
export function hostOf(text: string): Host {
  const match = ipv4Pattern.exec(text)
  if (match === null) return loopback
  let ip = 0
  for (let i = 1; i <= 4; i++) ip = ip * 256 + (Number(match[i]) & 255)
  return { ip, port: Number(match[5] ?? 0) & 0xffff }
}

export function encodeStoredMessage(writer: ByteWriter, message: StoredMessage): void {
  const { body, bornHost, storeHost } = message
  const start = writer.length
  writer.u32(0)
  writer.u32(magic)
  writer.u32(crc32(body) & 0x7fff_ffff)
  writer.u32(message.queueId)
  writer.u32(message.flag)
  writer.i64(message.queueOffset)
  writer.i64(message.physicalOffset)
  // The sysFlag: not compressed, no transaction, IPv4 hosts.
  writer.u32(0)
  writer.i64(message.bornAt)
  writer.u32(bornHost.ip)
  writer.u32(bornHost.port)
  writer.i64(message.storedAt)
  writer.u32(storeHost.ip)
  writer.u32(storeHost.port)
  writer.u32(message.reconsumeTimes)
  // The offset of the half message.
  writer.i64(0)
  writer.u32(body.length)
  writer.raw(body)
  // Topic names are ASCII, and have at most 127 characters.
  writer.u8(message.topic.length)
  writer.utf8(message.topic)
  const propertiesStart = writer.length
  writer.u16(0)
  writer.patchU16(propertiesStart, writer.utf8(message.properties))
  writer.patchU32(start, writer.length - start)
}

const idBytes = Buffer.alloc(16)

/** The `msgId` of a send's response. Clients parse it, so it must have exactly this form. */
export function formatOffsetId({ ip, port }: Host, physicalOffset: Long): string {
  idBytes.writeUInt32BE(ip, 0)
  idBytes.writeUInt32BE(port, 4)
  if (typeof physicalOffset === 'bigint') {
    idBytes.writeBigInt64BE(physicalOffset, 8)
  } else {
    idBytes.writeUInt32BE(Math.floor(physicalOffset / 2 ** 32), 8)
    idBytes.writeUInt32BE(physicalOffset >>> 0, 12)
  }
  return idBytes.toString('hex').toUpperCase()
}
