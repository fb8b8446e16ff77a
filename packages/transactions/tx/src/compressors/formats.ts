/**
 * Seata's compressors, for frames and undo logs. Load this file at first use. Code 3 is 7z, which
 * Seata removed in 1.8.
 */
import { promisify } from 'node:util'
import zlib from 'node:zlib'
import { messageOf } from '@settee/kit/internal'
import { wireError } from '@settee/wire/internal'
import { isTooLarge } from '@settee/wire/internal/compression'
import { txError } from '../errors.ts'
import { decodeBzip2 } from './bzip2.ts'
import { decodeLz4 } from './lz4.ts'
import { unzip, unzipSync, zipSync } from './zip.ts'

export { isTooLarge }
export { zip } from './zip.ts'

export interface Compressor {
  /** Its name in the context of an undo log. */
  readonly name: string
  /** Its number in the header of a frame. */
  readonly code: number
  readonly decode: (bytes: Buffer, maxBytes: number) => Buffer
  /** The same in the thread pool, if Node has the codec. */
  readonly decodeAsync?: (bytes: Buffer, maxBytes: number) => Promise<Buffer>
  /** Only for the codecs that Node has. */
  readonly encode?: (bytes: Buffer) => Buffer
}

export const compressors: readonly Compressor[] = [
  { name: 'GZIP', code: 1, ...decodersOf('gunzip'), encode: zlib.gzipSync },
  { name: 'ZIP', code: 2, decode: unzipSync, decodeAsync: unzip, encode: zipSync },
  { name: 'BZIP2', code: 4, decode: decodeBzip2 },
  { name: 'LZ4', code: 5, decode: decodeLz4 },
  { name: 'DEFLATER', code: 6, ...decodersOf('inflate'), encode: zlib.deflateSync },
  { name: 'ZSTD', code: 7, ...decodersOf('zstdDecompress'), encode: zlib.zstdCompressSync },
]

/** @throws SETTEE_TX_BAD_MESSAGE, SETTEE_WIRE_FRAME_TOO_LARGE. */
export function decompressBody(code: number, body: Buffer, maxBytes: number): Buffer {
  const compressor = compressors.find((one) => one.code === code)
  if (compressor === undefined) {
    throw txError(
      'SETTEE_TX_BAD_MESSAGE',
      `compressor ${code} is not supported; set transport.compressor to none or gzip at the peer`,
    )
  }
  try {
    return compressor.decode(body, maxBytes)
  } catch (error) {
    const subject = `a body with compressor ${code} (${compressor.name})`
    throw isTooLarge(error)
      ? wireError('SETTEE_WIRE_FRAME_TOO_LARGE', `${subject} expands beyond ${maxBytes} bytes`)
      : txError('SETTEE_TX_BAD_MESSAGE', `${subject} is damaged: ${messageOf(error)}`)
  }
}

/** Returns undefined if the body must stay plain. Seata reads the compressor from each frame. */
export function compressBody(code: number, body: Buffer): Buffer | undefined {
  return compressors.find((one) => one.code === code)?.encode?.(body)
}

function decodersOf(
  method: 'gunzip' | 'inflate' | 'zstdDecompress',
): Pick<Compressor, 'decode' | 'decodeAsync'> {
  const decodeInPool = promisify<Buffer, { maxOutputLength: number }, Buffer>(zlib[method])
  return {
    decode: (bytes, maxOutputLength) => zlib[`${method}Sync`](bytes, { maxOutputLength }),
    decodeAsync: (bytes, maxOutputLength) => decodeInPool(bytes, { maxOutputLength }),
  }
}
