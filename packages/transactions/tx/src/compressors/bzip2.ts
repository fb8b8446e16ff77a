/** Seata's bzip2 format: a standard stream without its first two bytes, `BZ`. */
import { createRequire } from 'node:module'
import { BoundedOutput } from '@settee/wire/internal/compression'

interface Decoder {
  decode(
    input: { readByte(): number; read(target: Buffer, at: number, count: number): number },
    output: { writeByte(byte: number): void },
  ): void
}

const require = createRequire(import.meta.url)
const magic = Buffer.from('BZ')
/** Compressors fill each block but the last with more. The decoder allocates 3.6 MB for any block. */
const minBlockBytes = 50_000

export function decodeBzip2(compressed: Buffer, maxBytes: number): Buffer {
  const input = Buffer.concat([magic, compressed])
  const output = new BoundedOutput(maxBytes)
  let readCount = 0
  let blockEnd = 0
  let blockCount = 0
  // With a plain buffer, the decoder would accept a truncated stream.
  const readByte = (): number => input.readUInt8(readCount++)
  const read = (target: Buffer, at: number, count: number): number =>
    input.copy(target, at, readCount, (readCount += count))
  const writeByte = (byte: number): void => {
    // The decoder reads a whole block before it writes any of it.
    if (readCount !== blockEnd && output.length < minBlockBytes * blockCount++)
      throw new Error('its blocks are too small')
    blockEnd = readCount
    output.appendByte(byte)
  }
  const decoder = require('seek-bzip') as Decoder
  decoder.decode({ readByte, read }, { writeByte })
  return output.bytes()
}
