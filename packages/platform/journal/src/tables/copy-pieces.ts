/**
 * Copies the table of rows into and out of a backup, in packs of a few MiB. Pieces keep their
 * checksums, so a damaged piece stays recognizable.
 *
 *     piece:  | owner | part | write id | piece | piece count | checksum | size | bytes |
 *
 * All numbers are big-endian f64.
 */
import type { Query } from './database.ts'
import { pieceColumns, readPiece, type Piece } from './pieces.ts'

const keyColumns = 'owner, part, write_id, piece'
const maxPackPieces = 2000
const maxPackBytes = 2 * 2 ** 20
const headerBytes = 7 * 8

/** Reads all pieces in the order of their keys. Rows that are added meanwhile may be incomplete. */
export async function* readPacks(query: Query, cluster: string): AsyncGenerator<Uint8Array> {
  // MySQL uses the index only for the plain comparisons of `owner`.
  const from = `FROM settee_row WHERE cluster = ? AND owner >= ? AND (${keyColumns}) > (?, ?, ?, ?)`
  let after = [-1, 0, 0, 0]
  for (;;) {
    const { rows } = await query(
      `SELECT ${keyColumns}, OCTET_LENGTH(bytes) AS size ${from}
        ORDER BY ${keyColumns} LIMIT ${maxPackPieces}`,
      [cluster, after[0]!, ...after],
    )
    if (rows.length === 0) return
    let sizeBytes = 0
    for (const row of rows) {
      sizeBytes += Number(row['size'])
      if (sizeBytes < maxPackBytes && row !== rows.at(-1)) continue
      const last = keyColumns.split(', ').map((name) => Number(row[name]))
      const pack = await query(
        `SELECT ${pieceColumns} ${from} AND owner <= ? AND (${keyColumns}) <= (?, ?, ?, ?)
          ORDER BY ${keyColumns}`,
        [cluster, after[0]!, ...after, last[0]!, ...last],
      )
      yield encodePack(pack.rows.map(readPiece))
      after = last
      sizeBytes = 0
    }
  }
}

function encodePack(pieces: readonly Piece[]): Uint8Array {
  const pack = Buffer.allocUnsafe(
    pieces.reduce((sum, { bytes }) => sum + headerBytes + bytes.length, 0),
  )
  let at = 0
  for (const { owner, part, writeId, piece, pieceCount, checksum, bytes } of pieces) {
    for (const value of [owner, part, writeId, piece, pieceCount, checksum, bytes.length])
      at = pack.writeDoubleBE(value, at)
    pack.set(bytes, at)
    at += bytes.length
  }
  return pack
}

/** Returns undefined if the pack is malformed. The pieces are views of it. */
export function decodePack(pack: Uint8Array): Piece[] | undefined {
  const view = new DataView(pack.buffer, pack.byteOffset, pack.length)
  const pieces: Piece[] = []
  let at = 0
  const next = (): number => view.getFloat64((at += 8) - 8)
  while (at < pack.length) {
    if (at + headerBytes > pack.length) return undefined
    const [owner, part, writeId] = [next(), next(), next()]
    const [piece, pieceCount, checksum, size] = [next(), next(), next(), next()]
    if (!Number.isInteger(size) || size < 0 || at + size > pack.length) return undefined
    const bytes = pack.subarray(at, (at += size))
    pieces.push({ owner, part, writeId, piece, pieceCount, checksum, bytes })
  }
  return pieces
}
