/** Encodes and decodes messages as the Java client does. It shares no code with the server. */
import { hash } from 'node:crypto'
import { crc32, deflateSync, inflateSync, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { ByteReader, ByteWriter } from '@settee/wire/internal'

export type Properties = Readonly<Record<string, string>>
export type Compression = keyof typeof compressions

export interface Outgoing {
  readonly body: Buffer
  readonly flag: number
  readonly properties: Properties
  readonly compression?: Compression | undefined
}

export interface Received extends Outgoing {
  readonly topic: string
  readonly queueId: number
  readonly offset: number
  readonly physicalOffset: string
  readonly sysFlag: number
  readonly bornAt: number
  readonly bornIp: number
  readonly storedAt: number
  readonly storeIp: number
  readonly reconsumeTimes: number
  readonly hasValidCrc: boolean
}

const lz4Header = Buffer.from('04224d18607073', 'hex')

export const compressions = {
  'zlib of 4.x': { sysFlag: 0x001, pack: deflateSync, unpack: inflateSync },
  zlib: { sysFlag: 0x301, pack: deflateSync, unpack: inflateSync },
  zstd: { sysFlag: 0x201, pack: zstdCompressSync, unpack: zstdDecompressSync },
  /** A frame with one stored block. */
  lz4: {
    sysFlag: 0x101,
    pack(body: Buffer): Buffer {
      const size = Buffer.alloc(4)
      size.writeUInt32LE(2 ** 31 + body.length)
      return Buffer.concat([lz4Header, size, body, Buffer.alloc(4)])
    },
    unpack: (frame: Buffer): Buffer => frame.subarray(lz4Header.length + 4, -4),
  },
}

export function encodeProperties(properties: Properties): string {
  return Object.entries(properties)
    .map(([name, value]) => `${name}\u0001${value}\u0002`)
    .join('')
}

/** The client skips an item without a name or a value. */
function decodeProperties(text: string): Properties {
  return Object.fromEntries(
    text.split('\u0002').flatMap((item) => {
      const middle = item.indexOf('\u0001')
      const isComplete = middle > 0 && middle < item.length - 1
      return isComplete ? [[item.slice(0, middle), item.slice(middle + 1)]] : []
    }),
  )
}

export function encodeBatch(messages: readonly Outgoing[]): Buffer {
  const writer = new ByteWriter()
  for (const { body, flag, properties } of messages) {
    const text = Buffer.from(encodeProperties(properties))
    for (const word of [22 + body.length + text.length, 0, 0, flag, body.length]) writer.u32(word)
    writer.raw(body)
    writer.u16(text.length)
    writer.raw(text)
  }
  return Buffer.from(writer.bytes())
}

export function decodeMessages(bytes: Buffer): Received[] {
  const messages: Received[] = []
  for (const reader = new ByteReader(bytes); reader.remaining > 0;) {
    reader.skip(8)
    const [crc, queueId, flag] = [reader.i32(), reader.i32(), reader.i32()]
    const place = { queueId, offset: Number(reader.i64()), physicalOffset: String(reader.i64()) }
    const sysFlag = reader.i32()
    const birth = { bornAt: Number(reader.i64()), bornIp: reader.u32() }
    reader.skip(4)
    const storage = { storedAt: Number(reader.i64()), storeIp: reader.u32() }
    reader.skip(4)
    const reconsumeTimes = reader.i32()
    reader.skip(8)
    const stored = Buffer.from(reader.raw(reader.i32()))
    const method = Object.values(compressions).find((one) => one.sysFlag === (sysFlag & 0x701))
    messages.push({
      ...place,
      ...birth,
      ...storage,
      flag,
      sysFlag,
      reconsumeTimes,
      hasValidCrc: crc === (crc32(stored) & 0x7fff_ffff),
      body: method?.unpack(stored) ?? stored,
      topic: reader.utf8(reader.u8()),
      properties: decodeProperties(reader.utf8(reader.i16())),
    })
  }
  return messages
}

/** The same on both servers, and for the retries and the dead letter of a message. */
export function nameOf({ body, properties }: Outgoing): string {
  return `${properties.UNIQ_KEY?.slice(-4)}/${hash('md5', body).slice(0, 8)}`
}
