/**
 * Decompresses bodies. RocketMQ's proxy labels every compressed body as GZIP, but classic producers
 * use zlib, Zstandard or LZ4 frames, so the format is detected from the first bytes.
 */
import { decodeLz4Frame, isTooLarge } from '@settee/wire/internal/compression'
import { mqError } from '../errors.ts'

type Compression = 'gzip' | 'zlib' | 'zstd' | 'lz4'

/**
 * A body that has no known magic number is treated as gzip, because that is how the proxy labels
 * it.
 */
export function compressionOf(body: Uint8Array): Compression {
  const [first = 0, second = 0, third = 0, fourth = 0] = body
  const magic = ((first << 24) | (second << 16) | (third << 8) | fourth) >>> 0
  if (magic === 0x28b52ffd) return 'zstd'
  if (magic === 0x04224d18) return 'lz4'
  return (first & 15) === 8 && (magic >>> 16) % 31 === 0 ? 'zlib' : 'gzip'
}

/**
 * @throws SETTEE_MQ_BAD_BODY if the body is damaged, or is larger than `maxBytes` after
 *   decompression.
 */
export function decompress(body: Uint8Array, maxBytes: number): Uint8Array {
  const compression = compressionOf(body)
  try {
    if (compression === 'lz4') return decodeLz4Frame(body, maxBytes)
    const { gunzipSync, inflateSync, zstdDecompressSync } = process.getBuiltinModule('node:zlib')
    const decode = { gzip: gunzipSync, zlib: inflateSync, zstd: zstdDecompressSync }[compression]
    return decode(body, { maxOutputLength: maxBytes })
  } catch (error) {
    const problem = isTooLarge(error)
      ? `has more than ${maxBytes} bytes once decompressed`
      : `is not valid ${compression}`
    throw mqError('SETTEE_MQ_BAD_BODY', `the body ${problem}`)
  }
}
