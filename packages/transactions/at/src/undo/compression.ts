/**
 * Packs an undo log into the bytes of `rollback_info`, compressed if it is long. Every undo table
 * stores `bytes` and `context`. Java clients can read what this writes, and the other way round.
 * Seata's equivalent: org.apache.seata.core.compressor.CompressorType and the modules seata-compressor-*.
 *
 * | compressorType | bytes | written | read |
 * |---|---|---|---|
 * | NONE | the JSON in UTF-8 | up to 64 KiB | yes |
 * | ZIP | an archive with one entry `zip` | above 64 KiB, as in Seata | yes |
 * | GZIP, DEFLATER, ZSTD | gzip file, zlib stream, Zstandard frame | no | yes |
 * | BZIP2, LZ4, SEVENZ | | no | refused |
 *
 * ```
 * ZIP, written   PK\3\4 20 0 8 0 0x21 crc32(4) packed(4) plain(4) 3 0 "zip" <data>
 *    also read   PK\3\4 20 8 8 time date 0(4) 0(4) 0(4) 3 0 "zip" <data>
 *                PK\7\8 crc32(4) packed(4) plain(4)     little-endian; 2 bytes unless marked
 * ```
 * Seata neither writes nor reads the central directory at the end of an archive.
 */
import { promisify } from 'node:util'
import zlib, { deflateRaw, gunzip, inflate, inflateRaw, type InflateRaw } from 'node:zlib'
import { isSetteeError, messageOf } from '@settee/kit/internal'
import { txError } from '@settee/tx/internal/resource'
import {
  markContext,
  readUndoContext,
  undoContext,
  unreadable,
  zippedUndoContext,
} from './undo-context.ts'

export interface PackedUndoLog {
  /** The value of the column `context`, which describes the encoding of the bytes. */
  readonly context: string
  readonly bytes: Uint8Array
}

/** Longest log that is stored uncompressed, in bytes: Seata's client.undo.compress.threshold. */
const compressAboveBytes = 64 * 1024

/** Packs the JSON of an undo log. */
export async function packUndoLog(text: string): Promise<PackedUndoLog> {
  const bytes = Buffer.from(text)
  if (bytes.length <= compressAboveBytes) return { context: markContext(undoContext, text), bytes }
  return { context: markContext(zippedUndoContext, text), bytes: await zip(bytes) }
}

/**
 * Returns the JSON of a packed undo log. The caller must join the parts of a split log first.
 * @param maxBytes maximum size of the JSON, checked before and during decompression.
 * @throws SETTEE_TX_BAD_UNDO_LOG when the log is longer, is damaged, or has an unknown compressor.
 */
export async function unpackUndoLog(
  { context, bytes }: PackedUndoLog,
  maxBytes: number,
): Promise<string> {
  const { compressor } = readUndoContext(context)
  const decompress = decompressors[compressor]
  if (decompress === undefined) {
    throw unreadable(
      context,
      'compressor',
      'set client.undo.compress.type=zip or client.undo.compress.enable=false there',
    )
  }
  try {
    const uncompressed = await decompress(bytes, maxBytes)
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(uncompressed)
  } catch (error) {
    if (isSetteeError(error)) throw error
    const isTooLong =
      error instanceof Error && 'code' in error && error.code === 'ERR_BUFFER_TOO_LARGE'
    if (isTooLong) throw tooLongError(`it is longer than ${maxBytes} bytes when it is decompressed`)
    throw damagedError(`${compressor}: ${messageOf(error)}`)
  }
}

type Decompress = (bytes: Uint8Array, maxBytes: number) => Promise<Uint8Array>

type NodeDecompress = (
  bytes: Uint8Array,
  options: { readonly maxOutputLength: number },
) => Promise<Uint8Array>

const withOutputLimit =
  (decompress: NodeDecompress): Decompress =>
  (bytes, maxBytes) =>
    decompress(bytes, { maxOutputLength: maxBytes })

const decompressors: Readonly<Record<string, Decompress | undefined>> = {
  __proto__: null as never,
  async NONE(bytes, maxBytes) {
    if (bytes.length > maxBytes) {
      throw tooLongError(`it has ${bytes.length} bytes, but the limit is ${maxBytes}`)
    }
    return bytes
  },
  ZIP: unzip,
  GZIP: withOutputLimit(promisify(gunzip)),
  DEFLATER: withOutputLimit(promisify(inflate)),
  ZSTD: withOutputLimit(promisify(zlib.zstdDecompress)),
}

// ------------------------------------------------------------------------------------------ ZIP

const entryName = Buffer.from('zip')
const version = 20
const deflateMethod = 8
/** Flag: the checksum and the lengths follow the data. */
const descriptorFlag = 0x08
/**
 * 1 January 1980, the earliest date in the ZIP format. The log's real time is in the column
 * log_created.
 */
const earliestZipDate = 0x21
const headerLength = 30
const headerSignature = 0x04034b50
const descriptorLength = 16
const descriptorSignature = 0x08074b50

async function zip(uncompressed: Buffer): Promise<Buffer> {
  const compressed = await promisify(deflateRaw)(uncompressed)
  const header = Buffer.alloc(headerLength)
  header.writeUInt32LE(headerSignature, 0)
  header.writeUInt16LE(version, 4)
  header.writeUInt16LE(deflateMethod, 8)
  header.writeUInt16LE(earliestZipDate, 12)
  header.writeUInt32LE(zlib.crc32(uncompressed), 14)
  header.writeUInt32LE(compressed.length, 18)
  header.writeUInt32LE(uncompressed.length, 22)
  header.writeUInt16LE(entryName.length, 26)
  return Buffer.concat([header, entryName, compressed])
}

/** Seata writes an entry's length only after its data, so the deflate stream determines the end. */
async function unzip(archive: Uint8Array, maxBytes: number): Promise<Uint8Array> {
  const bytes = Buffer.from(archive.buffer, archive.byteOffset, archive.byteLength)
  if (bytes.length < headerLength || bytes.readUInt32LE(0) !== headerSignature) {
    throw damagedError('ZIP: it has no entry')
  }
  if (bytes.readUInt16LE(8) !== deflateMethod) throw damagedError('ZIP: its entry is not deflated')
  const start = headerLength + bytes.readUInt16LE(26) + bytes.readUInt16LE(28)
  const { plain: uncompressed, packedLength } = await inflateEntry(bytes.subarray(start), maxBytes)
  let checksumOffset = 14
  if ((bytes.readUInt16LE(6) & descriptorFlag) !== 0) {
    const descriptor = start + packedLength
    const hasFullDescriptor =
      descriptor + descriptorLength <= bytes.length &&
      bytes.readUInt32LE(descriptor) === descriptorSignature
    if (!hasFullDescriptor) throw damagedError('ZIP: it is truncated')
    checksumOffset = descriptor + 4
  }
  const [checksum, , plainLength] = [0, 4, 8].map((at) => bytes.readUInt32LE(checksumOffset + at))
  if (uncompressed.length !== plainLength || zlib.crc32(uncompressed) !== checksum) {
    throw damagedError('ZIP: its checksum is wrong')
  }
  return uncompressed
}

interface Entry {
  readonly plain: Buffer
  readonly packedLength: number
}

function inflateEntry(bytes: Buffer, maxBytes: number): Promise<Entry> {
  return new Promise((resolve, reject) => {
    inflateRaw(bytes, { maxOutputLength: maxBytes, info: true }, (error, result) => {
      if (error !== null) return reject(error)
      // With `info`, the result is an object with the buffer and the engine, which the types omit.
      const { buffer, engine } = result as unknown as { buffer: Buffer; engine: InflateRaw }
      resolve({ plain: buffer, packedLength: engine.bytesWritten })
    })
  })
}

function tooLongError(reason: string): Error {
  return txError(
    'SETTEE_TX_BAD_UNDO_LOG',
    `the undo log cannot be used: ${reason}; raise the limit and try again`,
  )
}

function damagedError(reason: string): Error {
  return txError(
    'SETTEE_TX_BAD_UNDO_LOG',
    `the undo log cannot be decompressed: ${reason}; ` +
      'inspect the row in undo_log and check which client wrote it',
  )
}
