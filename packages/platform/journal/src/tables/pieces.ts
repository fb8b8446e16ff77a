/**
 * The table `settee_row`. It stores a row of a {@link RowStore} as one or more pieces, so that no
 * statement comes near MySQL's `max_allowed_packet`.
 */
import { crc32c } from '@settee/kit/internal'
import type { Query, TableAnswer, TableValue } from './database.ts'
import type { RowKey, StoredRow } from './row-store.ts'
import { ddlWords, type TableSchema } from './tables.ts'

export interface Piece extends RowKey {
  /** From 0. */
  readonly piece: number
  readonly pieceCount: number
  /** Covers all other fields, so that bytes under the wrong key count as damaged. */
  readonly checksum: number
  readonly bytes: Uint8Array
}

export const rowSchema: TableSchema = {
  name: 'rows',
  version: 1,
  define: (dialect) => ({
    settee_row: [
      `CREATE TABLE settee_row (cluster VARCHAR(40) NOT NULL, owner BIGINT NOT NULL,
  part BIGINT NOT NULL, write_id BIGINT NOT NULL, piece BIGINT NOT NULL,
  piece_count BIGINT NOT NULL, checksum BIGINT NOT NULL, bytes ${ddlWords[dialect].bytes} NOT NULL,
  PRIMARY KEY (cluster, owner, part, write_id, piece))${ddlWords[dialect].options}`,
    ],
  }),
}

export const pieceColumns = 'owner, part, write_id, piece, piece_count, checksum, bytes'

const maxPieceBytes = 256 * 1024
const maxInsertPieces = 128
const maxInsertBytes = 2 * 2 ** 20

export function splitRow({ owner, part, writeId, bytes: all }: StoredRow): Piece[] {
  const pieceCount = Math.max(Math.ceil(all.length / maxPieceBytes), 1)
  return Array.from({ length: pieceCount }, (_, piece) => {
    const bytes = all.subarray(piece * maxPieceBytes, (piece + 1) * maxPieceBytes)
    const fields = { owner, part, writeId, piece, pieceCount, bytes, checksum: 0 }
    fields.checksum = computeChecksum(fields)
    return fields
  })
}

export function isIntactPiece(piece: Piece): boolean {
  return piece.checksum === computeChecksum(piece)
}

const header = Buffer.alloc(40)

function computeChecksum({ owner, part, writeId, piece, pieceCount, bytes }: Piece): number {
  let at = 0
  for (const value of [owner, part, writeId, piece, pieceCount])
    at = header.writeDoubleBE(value, at)
  return crc32c(bytes, 0, bytes.length, crc32c(header, 0, at)) >>> 0
}

export function readRowKey(row: TableAnswer['rows'][number]): RowKey {
  return {
    owner: Number(row['owner']),
    part: Number(row['part']),
    writeId: Number(row['write_id']),
  }
}

export function readPiece(row: TableAnswer['rows'][number]): Piece {
  const { bytes } = row
  return {
    ...readRowKey(row),
    piece: Number(row['piece']),
    pieceCount: Number(row['piece_count']),
    checksum: Number(row['checksum']),
    // SQLite lets an UPDATE store a value of any type.
    bytes: bytes instanceof Uint8Array ? bytes : Buffer.from(String(bytes)),
  }
}

/** Each statement inserts a power of two of pieces, which bounds the prepared statements. */
export async function insertPieces(
  query: Query,
  cluster: string,
  pieces: readonly Piece[],
): Promise<void> {
  for (let start = 0; start < pieces.length;) {
    let sizeBytes = 0
    const fitting = pieces
      .slice(start, start + maxInsertPieces)
      .filter(({ bytes }) => (sizeBytes += bytes.length) <= maxInsertBytes)
    const count = 2 ** Math.floor(Math.log2(Math.max(fitting.length, 1)))
    const values: TableValue[] = []
    for (const one of pieces.slice(start, (start += count))) {
      const { owner, part, writeId, piece, pieceCount, checksum, bytes } = one
      values.push(cluster, owner, part, writeId, piece, pieceCount, checksum, bytes)
    }
    const tuples = Array(count).fill('(?, ?, ?, ?, ?, ?, ?, ?)').join(', ')
    await query(`INSERT INTO settee_row (cluster, ${pieceColumns}) VALUES ${tuples}`, values)
  }
}
