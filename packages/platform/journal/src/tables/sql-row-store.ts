/** A {@link RowStore} in SQLite, PostgreSQL or MySQL. It removes rows immediately. */
import type { TableValue } from './database.ts'
import { insertPieces, isIntactPiece, pieceColumns, readPiece, readRowKey } from './pieces.ts'
import { rowSchema, splitRow, type Piece } from './pieces.ts'
import { formatRowKey, type RowContent, type RowKey } from './row-store.ts'
import type { RowStore, StoredRow } from './row-store.ts'
import type { Tables } from './tables.ts'

const keysPerStatement = 64
const piecesPerStatement = 16
const keysPerScan = 1000
const beforeAllKeys: RowKey = { owner: -1, part: 0, writeId: 0 }

export class SqlRowStore implements RowStore {
  readonly #tables: Tables

  constructor(tables: Tables) {
    this.#tables = tables
  }

  get isFailing(): boolean {
    return this.#tables.isFailing
  }

  async put(rows: readonly StoredRow[]): Promise<void> {
    if (rows.length === 0) return
    const tables = this.#tables
    await tables.prepare(rowSchema)
    const pieces = rows.flatMap(splitRow)
    await tables.transaction((query) => insertPieces(query, tables.cluster, pieces), {
      isFenced: true,
    })
  }

  async get(keys: readonly RowKey[]): Promise<RowContent[]> {
    if (keys.length === 0) return []
    // This refuses a newer format. A missing table makes the statements below fail.
    await this.#tables.has(rowSchema)
    const contents: RowContent[] = []
    for (let start = 0; start < keys.length; start += keysPerStatement) {
      const batch = keys.slice(start, start + keysPerStatement)
      const found = await this.#read(batch, 'query')
      const isComplete = found.every((content) => typeof content !== 'string')
      // A standby that lags, or a new leader that has removed the row, is no loss of data.
      contents.push(...(isComplete ? found : await this.#read(batch, 'queryAsLeader')))
    }
    return contents
  }

  async scan(after: RowKey | undefined, limit: number): Promise<RowKey[]> {
    const tables = this.#tables
    if (!(await tables.has(rowSchema, 'search'))) return []
    const keys: RowKey[] = []
    while (keys.length < limit) {
      const { owner, part, writeId } = keys.at(-1) ?? after ?? beforeAllKeys
      // MySQL uses the index only for the plain comparison of `owner`.
      const { rows } = await tables.query(
        'search',
        `SELECT owner, part, write_id FROM settee_row
          WHERE cluster = ? AND owner >= ? AND (owner, part, write_id) > (?, ?, ?)
          ORDER BY owner, part, write_id LIMIT ${keysPerScan}`,
        [tables.cluster, owner, owner, part, writeId],
      )
      keys.push(...new Map(rows.map(readRowKey).map((key) => [formatRowKey(key), key])).values())
      if (rows.length < keysPerScan) break
    }
    return keys.slice(0, limit)
  }

  async remove(keys: readonly RowKey[]): Promise<void> {
    const tables = this.#tables
    if (keys.length === 0 || !(await tables.has(rowSchema, 'write'))) return
    await tables.transaction(
      async (query) => {
        for (let start = 0; start < keys.length; start += keysPerStatement) {
          const [condition, values] = this.#match(keys.slice(start, start + keysPerStatement))
          await query(`DELETE FROM settee_row WHERE ${condition}`, values)
        }
      },
      { isFenced: true },
    )
  }

  /** Reads the first pieces together, and the others row by row, which bounds each answer. */
  async #read(keys: readonly RowKey[], method: 'query' | 'queryAsLeader'): Promise<RowContent[]> {
    const select = async (condition: string, values: readonly TableValue[]): Promise<Piece[]> => {
      const text = `SELECT ${pieceColumns} FROM settee_row WHERE ${condition}`
      return (await this.#tables[method]('read', text, values)).rows.map(readPiece)
    }
    const [condition, values] = this.#match(keys)
    const firstPieces = await select(`${condition} AND piece = 0`, values)
    const contents = new Map<string, RowContent>()
    for (const first of firstPieces) {
      const { owner, part, writeId, pieceCount } = first
      const pieces = [first]
      let isIntact = isIntactPiece(first)
      while (isIntact && pieces.length < pieceCount) {
        const end = Math.min(pieces.length + piecesPerStatement, pieceCount)
        const next = await select(
          `cluster = ? AND owner = ? AND part = ? AND write_id = ? AND piece >= ? AND piece < ?
            ORDER BY piece`,
          [this.#tables.cluster, owner, part, writeId, pieces.length, end],
        )
        isIntact = pieces.push(...next) === end && next.every(isIntactPiece)
      }
      contents.set(formatRowKey(first), isIntact ? joinPieces(pieces) : 'damaged')
    }
    return keys.map((key) => contents.get(formatRowKey(key)) ?? 'missing')
  }

  /**
   * Returns the condition for `keys`. The last key is repeated up to a power of two, which bounds
   * the prepared statements. The conditions on `owner` and `part` alone let each database use the
   * index, whatever its statistics say.
   */
  #match(keys: readonly RowKey[]): [condition: string, values: TableValue[]] {
    const length = 2 ** Math.ceil(Math.log2(keys.length))
    const padded = Array.from({ length }, (_, index) => keys[index] ?? keys.at(-1)!)
    const parts = keys.map(({ part }) => part)
    return [
      `cluster = ? AND owner IN (${padded.map(() => '?').join(', ')}) AND part BETWEEN ? AND ?
        AND (${padded.map(() => 'write_id = ? AND owner = ? AND part = ?').join(' OR ')})`,
      [
        this.#tables.cluster,
        ...padded.map(({ owner }) => owner),
        Math.min(...parts),
        Math.max(...parts),
        ...padded.flatMap(({ owner, part, writeId }) => [writeId, owner, part]),
      ],
    ]
  }
}

function joinPieces(pieces: readonly Piece[]): Uint8Array {
  return pieces.length === 1 ? pieces[0]!.bytes : Buffer.concat(pieces.map(({ bytes }) => bytes))
}
