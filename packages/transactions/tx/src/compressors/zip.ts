/**
 * Seata's ZIP format: an archive with one entry.
 *
 * ```
 * ZIP, written   PK\3\4 20 0 8 0 0x21 crc32(4) packed(4) plain(4) 3 0 "zip" <data>
 *    also read   PK\3\4 20 8 8 time date 0(4) 0(4) 0(4) 3 0 "zip" <data>
 *                PK\7\8 crc32(4) packed(4) plain(4)     little-endian; 2 bytes unless marked
 * ```
 * Seata neither writes nor reads the central directory at the end of an archive.
 */
import { promisify } from 'node:util'
import {
  crc32,
  deflateRaw,
  deflateRawSync,
  inflateRaw,
  inflateRawSync,
  type InflateRaw,
} from 'node:zlib'

const entryName = Buffer.from('zip')
const version = 20
const deflateMethod = 8
/** Flag: the checksum and the lengths follow the data. */
const descriptorFlag = 0x08
/** 1 January 1980, the earliest date in the ZIP format. */
const earliestZipDate = 0x21
const headerLength = 30
const headerSignature = 0x04034b50
const descriptorLength = 16
const descriptorSignature = 0x08074b50

/** @param compressed the raw deflate stream of `uncompressed`. */
function toArchive(uncompressed: Buffer, compressed: Buffer): Buffer {
  const header = Buffer.alloc(headerLength)
  header.writeUInt32LE(headerSignature, 0)
  header.writeUInt16LE(version, 4)
  header.writeUInt16LE(deflateMethod, 8)
  header.writeUInt16LE(earliestZipDate, 12)
  header.writeUInt32LE(crc32(uncompressed), 14)
  header.writeUInt32LE(compressed.length, 18)
  header.writeUInt32LE(uncompressed.length, 22)
  header.writeUInt16LE(entryName.length, 26)
  return Buffer.concat([header, entryName, compressed])
}

export function zipSync(bytes: Buffer): Buffer {
  return toArchive(bytes, deflateRawSync(bytes))
}

export async function zip(bytes: Buffer): Promise<Buffer> {
  return toArchive(bytes, await promisify(deflateRaw)(bytes))
}

export function unzipSync(archive: Buffer, maxOutputLength: number): Buffer {
  const data = findData(archive)
  return verifyEntry(archive, data, inflateRawSync(data, { maxOutputLength, info: true }))
}

export async function unzip(archive: Buffer, maxOutputLength: number): Promise<Buffer> {
  const data = findData(archive)
  return verifyEntry(
    archive,
    data,
    await promisify(inflateRaw)(data, { maxOutputLength, info: true }),
  )
}

function findData(archive: Buffer): Buffer {
  if (archive.length < headerLength || archive.readUInt32LE(0) !== headerSignature)
    throw new Error('it has no entry')
  if (archive.readUInt16LE(8) !== deflateMethod) throw new Error('its entry is not deflated')
  return archive.subarray(headerLength + archive.readUInt16LE(26) + archive.readUInt16LE(28))
}

/** Seata writes an entry's length only after its data, so the deflate stream determines the end. */
function verifyEntry(archive: Buffer, data: Buffer, inflated: unknown): Buffer {
  // With `info`, the result is an object with the buffer and the engine, which the types omit.
  const { buffer, engine } = inflated as { buffer: Buffer; engine: InflateRaw }
  let fields = archive.subarray(14)
  if ((archive.readUInt16LE(6) & descriptorFlag) !== 0) {
    const descriptor = data.subarray(engine.bytesWritten)
    if (descriptor.length < descriptorLength || descriptor.readUInt32LE(0) !== descriptorSignature)
      throw new Error('it is truncated')
    fields = descriptor.subarray(4)
  }
  if (buffer.length !== fields.readUInt32LE(8) || crc32(buffer) !== fields.readUInt32LE(0))
    throw new Error('its checksum is wrong')
  return buffer
}
