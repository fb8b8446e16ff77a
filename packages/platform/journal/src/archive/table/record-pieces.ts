/**
 * Encodes one record for a table, in pieces of at most 1 MiB. No step handles all of a large record
 * at once, so the event loop is not blocked for long.
 *
 *     piece    crc32 of the rest u32 | the next bytes of the record
 *     record   record version u32 | length of the numbers u32 | numbers | lines of texts
 *
 * Each line is a JSON array. Integers are little-endian. See ../record-codec.ts for the sections.
 */
import { setImmediate as turn } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { refuseNewerVersion } from '@settee/kit/internal'
import { RecordReader, type RecordCodec, type RecordWriter } from '../record-codec.ts'

const checksumBytes = 4
const headBytes = 8
const maxPieceBytes = 2 ** 20
const newline = 0x0a

/** Encodes a small record as one piece. */
export function encodePiece({ numbers, texts }: RecordWriter, version: number): Buffer {
  const json = JSON.stringify(texts)
  const textsAt = checksumBytes + headBytes + numbers.length
  const piece = Buffer.allocUnsafe(textsAt + Buffer.byteLength(json) + 1)
  piece.writeUInt32LE(version, checksumBytes)
  piece.writeUInt32LE(numbers.length, checksumBytes + 4)
  piece.set(numbers, checksumBytes + headBytes)
  piece.write(json, textsAt)
  piece[piece.length - 1] = newline
  return seal(piece)
}

export function* encodePieces(
  { numbers, texts }: RecordWriter,
  version: number,
): Generator<Buffer> {
  const head = Buffer.alloc(headBytes)
  head.writeUInt32LE(version, 0)
  head.writeUInt32LE(numbers.length, 4)
  let rest = Buffer.concat([head, numbers])
  for (let end = 0; end < texts.length;) {
    const start = end
    for (let length = 0; end < texts.length && length < maxPieceBytes; end++)
      length += texts[end]!.length
    rest = Buffer.concat([rest, Buffer.from(`${JSON.stringify(texts.slice(start, end))}\n`)])
    while (rest.length >= (end < texts.length ? maxPieceBytes : 1)) {
      yield seal(Buffer.concat([Buffer.alloc(checksumBytes), rest.subarray(0, maxPieceBytes)]))
      rest = rest.subarray(maxPieceBytes)
    }
  }
}

function seal(piece: Buffer): Buffer {
  piece.writeUInt32LE(crc32(piece.subarray(checksumBytes)))
  return piece
}

/** @throws SETTEE_FORMAT_NEWER, or an error that describes the damage. */
export async function decodePieces<Item>(
  pieces: readonly Buffer[],
  codec: RecordCodec<Item>,
): Promise<Item> {
  const bytes = Buffer.concat(pieces.map(verify))
  refuseNewerVersion('the record', bytes.readUInt32LE(0), codec.version)
  const textsAt = headBytes + bytes.readUInt32LE(4)
  const lines: string[][] = []
  for (let start = textsAt; start < bytes.length;) {
    if (start > textsAt) await turn()
    const end = bytes.indexOf(newline, start)
    if (end < 0) throw new Error('it is incomplete')
    lines.push(JSON.parse(bytes.toString('utf8', start, end)) as string[])
    start = end + 1
  }
  return codec.read(new RecordReader(bytes.subarray(headBytes, textsAt), lines.flat()))
}

function verify(piece: Buffer): Buffer {
  const content = piece.subarray(checksumBytes)
  if (content.length === 0 || crc32(content) !== piece.readUInt32LE(0))
    throw new Error('its checksum is wrong')
  return content
}
