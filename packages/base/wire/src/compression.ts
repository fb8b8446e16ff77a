/** Decodes LZ4, which `node:zlib` lacks, with the same limit on the output. */

/** The error code with which `node:zlib` reports that `maxOutputLength` is exceeded. */
const tooLargeCode = 'ERR_BUFFER_TOO_LARGE'
const lz4Flags = { dictionary: 1, contentSize: 8, blockChecksums: 16 }

/** Whether a decoder has failed because its output would exceed the limit. */
export function isTooLarge(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === tooLargeCode
}

/**
 * Decodes an LZ4 frame, because Node has no LZ4 support. The formats are described in
 * https://github.com/lz4/lz4/tree/dev/doc. The optional checksums are skipped, because both the
 * embedded queue and RocketMQ verify their own checksums of the compressed bytes. Seata writes none.
 */
export function decodeLz4Frame(body: Uint8Array, maxBytes: number): Buffer {
  const input = Buffer.from(body.buffer, body.byteOffset, body.length)
  const flags = input.readUInt8(4)
  if (flags >> 6 !== 1 || flags & lz4Flags.dictionary) throw new Error('unknown frame')
  const output = new BoundedOutput(maxBytes)
  let at = flags & lz4Flags.contentSize ? 15 : 7
  for (
    let blockHeader = input.readUInt32LE(at);
    blockHeader !== 0;
    blockHeader = input.readUInt32LE(at)
  ) {
    const end = at + 4 + (blockHeader & 0x7fffffff)
    if (end > input.length) throw new Error('the block is cut off')
    const block = input.subarray(at + 4, end)
    // The highest bit marks a block that is stored uncompressed.
    if (blockHeader >>> 31) output.append(block)
    else decodeLz4Block(block, output)
    at = end + (flags & lz4Flags.blockChecksums ? 4 : 0)
  }
  return output.bytes()
}

/**
 * A block is a list of sequences. Each sequence has literals followed by a match, except the last,
 * which has only literals. Reading past the end of the block throws.
 */
export function decodeLz4Block(block: Buffer, output: BoundedOutput): void {
  let at = 0
  const readLength = (nibble: number): number => {
    let length = nibble
    for (let lengthByte = nibble === 15 ? 255 : 0; lengthByte === 255; length += lengthByte)
      lengthByte = block.readUInt8(at++)
    return length
  }
  for (;;) {
    const token = block.readUInt8(at++)
    const literalCount = readLength(token >> 4)
    output.append(block.subarray(at, (at += literalCount)))
    if (at === block.length) return
    const distance = block.readUInt16LE(at)
    at += 2
    output.repeat(distance, readLength(token & 15) + 4)
  }
}

/** The output of a decoder. It grows up to a limit, and then throws as `node:zlib` does. */
export class BoundedOutput {
  length = 0
  readonly #maxBytes: number
  #bytes = Buffer.alloc(0)

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  append(bytes: Uint8Array): void {
    const at = this.#reserve(bytes.length)
    this.#bytes.set(bytes, at)
  }

  appendByte(byte: number): void {
    const at = this.#reserve(1)
    this.#bytes[at] = byte
  }

  /**
   * Copies byte by byte, because the source of a match may overlap the bytes that are being
   * written.
   */
  repeat(distance: number, count: number): void {
    if (distance === 0 || distance > this.length) throw new Error('a match is out of range')
    const start = this.#reserve(count)
    const bytes = this.#bytes
    for (let at = start; at < this.length; at++) bytes[at] = bytes[at - distance]!
  }

  bytes(start = 0): Buffer {
    return this.#bytes.subarray(start, this.length)
  }

  /** Returns where the reserved bytes begin. */
  #reserve(count: number): number {
    const end = (this.length += count)
    if (end > this.#maxBytes)
      throw Object.assign(new RangeError('too large'), { code: tooLargeCode })
    if (end > this.#bytes.length)
      this.#bytes = Buffer.concat([this.#bytes], Math.min(2 * end, this.#maxBytes))
    return end - count
  }
}
