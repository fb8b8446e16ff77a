/**
 * Packs an undo log into the bytes of `rollback_info`, compressed if it is long. Every undo table
 * stores `bytes` and `context`. Java clients can read what this writes, and the other way round.
 * Seata's equivalent: org.apache.seata.core.compressor.CompressorType and the modules seata-compressor-*.
 *
 * | compressorType | bytes | written | read |
 * |---|---|---|---|
 * | NONE | the JSON in UTF-8 | up to 64 KiB | yes |
 * | ZIP | an archive with one entry `zip` | above 64 KiB, as in Seata | yes |
 * | GZIP, DEFLATER, ZSTD, BZIP2, LZ4 | see tx/src/compressors | no | yes |
 * | SEVENZ | | no | refused |
 */
import { messageOf } from '@settee/kit/internal'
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
  const { zip } = await import('@settee/tx/internal/compressors')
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
  const plain =
    compressor === 'NONE' ? bytes : await decompress({ context, bytes }, compressor, maxBytes)
  if (plain.length > maxBytes)
    throw tooLongError(`it has ${plain.length} bytes, but the limit is ${maxBytes}`)
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(plain)
  } catch (error) {
    throw damagedError(`${compressor}: ${messageOf(error)}`)
  }
}

async function decompress(
  { context, bytes }: PackedUndoLog,
  name: string,
  maxBytes: number,
): Promise<Uint8Array> {
  const { compressors, isTooLarge } = await import('@settee/tx/internal/compressors')
  const compressor = compressors.find((one) => one.name === name)
  if (compressor === undefined) {
    throw unreadable(
      context,
      'compressor',
      'set client.undo.compress.type=zip or client.undo.compress.enable=false there',
    )
  }
  try {
    const decode = compressor.decodeAsync ?? compressor.decode
    return await decode(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), maxBytes)
  } catch (error) {
    if (isTooLarge(error))
      throw tooLongError(`it is longer than ${maxBytes} bytes when it is decompressed`)
    throw damagedError(`${name}: ${messageOf(error)}`)
  }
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
