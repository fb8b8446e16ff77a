/**
 * Seata's two LZ4 formats, which have the same code. 2.6.0 writes an LZ4 frame. 1.5.2 writes the
 * block stream of lz4-java, which is little-endian and ends with an empty block:
 *
 *     "LZ4Block" | method and size class u8 | stored size u32 | plain size u32 | checksum u32 | data
 */
import { BoundedOutput, decodeLz4Block, decodeLz4Frame } from '@settee/wire/internal/compression'

const magic = 'LZ4Block'
const headerBytes = 21
const methods = { plain: 0x10, lz4: 0x20 } as const
const frameMagic = 0x04224d18

export function decodeLz4(input: Buffer, maxBytes: number): Buffer {
  if (input.readUInt32BE(0) === frameMagic) return decodeLz4Frame(input, maxBytes)
  const output = new BoundedOutput(maxBytes)
  for (let at = 0; ;) {
    if (input.toString('latin1', at, at + 8) !== magic) throw new Error('a block has no header')
    const method = input.readUInt8(at + 8) & 0xf0
    const storedBytes = input.readUInt32LE(at + 9)
    const plainBytes = input.readUInt32LE(at + 13)
    const checksum = input.readUInt32LE(at + 17)
    if (storedBytes === 0 && plainBytes === 0) return output.bytes()
    const block = input.subarray(at + headerBytes, (at += headerBytes + storedBytes))
    const start = output.length
    if (method === methods.plain) output.append(block)
    else if (method === methods.lz4) decodeLz4Block(block, output)
    else throw new Error('a block has an unknown method')
    const plain = output.bytes(start)
    if (plain.length !== plainBytes || checksumOf(plain) !== checksum)
      throw new Error('its checksum is wrong')
  }
}

const seed = 0x9747b28c
const [prime1, prime2, prime3, prime4, prime5] = [
  0x9e3779b1, 0x85ebca77, 0xc2b2ae3d, 0x27d4eb2f, 0x165667b1,
]

/** The low 28 bits of xxHash32. */
function checksumOf(bytes: Buffer): number {
  const { imul } = Math
  const stripesEnd = bytes.length & ~15
  const lanes = Int32Array.of(seed + prime1 + prime2, seed + prime2, seed, seed - prime1)
  let at = 0
  for (; at < stripesEnd; at += 4) {
    const lane = (at >> 2) & 3
    lanes[lane] = imul(rotate(lanes[lane]! + imul(bytes.readInt32LE(at), prime2), 13), prime1)
  }
  const merged = [1, 7, 12, 18].reduce((sum, bits, lane) => sum + rotate(lanes[lane]!, bits), 0)
  let hash = (stripesEnd > 0 ? merged : seed + prime5) + bytes.length
  for (; at + 4 <= bytes.length; at += 4)
    hash = imul(rotate(hash + imul(bytes.readInt32LE(at), prime3), 17), prime4)
  for (; at < bytes.length; at++) hash = imul(rotate(hash + imul(bytes[at]!, prime5), 11), prime1)
  hash = imul(hash ^ (hash >>> 15), prime2)
  hash = imul(hash ^ (hash >>> 13), prime3)
  return (hash ^ (hash >>> 16)) & 0x0fffffff
}

function rotate(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits))
}
