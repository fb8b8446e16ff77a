/** Inserts, reads and deletes the rows of records. The caller keeps the head up to date. */
import { messageOf } from '@settee/kit/internal'
import { RecordWriter, type RecordCodec } from '../record-codec.ts'
import type { ArchiveDatabase, Query, Row, SqlValue } from './database.ts'
import { placeholders, type Columns, type Inserts } from './insert-batch.ts'
import type { TableLayout } from './layout.ts'
import { decodePieces, encodePiece, encodePieces } from './record-pieces.ts'
import type { ServerTraits } from './schema.ts'
import { toColumnJson, toColumnText } from './sql-text.ts'

export interface TableOptions<Item> {
  readonly database: ArchiveDatabase
  readonly name: string
  readonly codec: RecordCodec<Item>
  readonly layout: TableLayout<Item>
}

/** A record to store, and when it was erased. */
export interface NewRecord<Item> {
  readonly item: Item
  readonly erasedAt: number | null
}

/** The columns that {@link RecordRows.read} needs. */
export const storedColumns = 'ord, item_id, ended_ms, size_bytes, part_count, record'

// prettier-ignore
const insertedColumns: Columns = {
  cluster: 'text', ord: 'int8', item_id: 'int8', ended_ms: 'int8', started_ms: 'int8', erased_ms: 'int8',
  name: 'text', item_key: 'text', application: 'text', status: 'text', detail: 'text', input: 'text',
  result: 'text', record: 'bytea', part_count: 'int8', size_bytes: 'int8',
}
const mysqlColumns: Columns = { ...insertedColumns, ended_at: 'text' }
const jsonColumns = ['detail', 'input', 'result'] as const
const isRecord = 'ord = ? AND item_id = ? AND ended_ms = ?'
/** A larger record is stored in parts, and a larger JSON text with a statement of its own. */
const maxInlineLength = 2 ** 16
/** The approximate size of the fixed columns and the index entries. */
const rowOverheadBytes = 350

interface EncodedRow {
  readonly values: readonly SqlValue[]
  readonly sizeBytes: number
  readonly largeJson: readonly (readonly [column: string, json: string])[]
}

export class RecordRows<Item> {
  readonly table: string
  readonly traits: ServerTraits
  readonly #options: TableOptions<Item>
  readonly #writer = new RecordWriter()

  constructor(options: TableOptions<Item>, traits: ServerTraits) {
    this.#options = options
    this.traits = traits
    this.table = `settee_archive_${options.name}`
  }

  /** @returns the size of the new rows in bytes. */
  async insert(
    query: Query,
    inserts: Inserts,
    records: readonly NewRecord<Item>[],
  ): Promise<number> {
    const { database, codec } = this.#options
    const isMysql = database.dialect === 'mysql'
    const batch = inserts.into(this.table, isMysql ? mysqlColumns : insertedColumns)
    let sizeBytes = 0
    for (const record of records) {
      const piece = this.#encodeIfSmall(record.item)
      const row = piece ? this.#encodeRow(record, piece) : await this.#insertParts(query, record)
      batch.add(
        isMysql ? [...row.values, toDatetime(codec.endedAtOf(record.item))] : row.values,
        row.sizeBytes,
      )
      sizeBytes += row.sizeBytes
      if (!batch.isFull && row.largeJson.length === 0) continue
      await batch.send(query)
      for (const [column, json] of row.largeJson) {
        const update = `UPDATE ${this.table} SET ${column} = ? WHERE cluster = ? AND ${isRecord}`
        await query(update, [json, ...row.values.slice(0, 4)])
      }
    }
    return sizeBytes
  }

  /** Returns the record, or why it is unreadable. Rejects only if the database fails. */
  async read(query: Query, row: Row, isAbridged = false): Promise<{ item: Item } | string> {
    const [partCount, record] = [Number(row['part_count']), row['record'] as Buffer]
    const pieces = partCount === 0 || (isAbridged && record.length > 0) ? [record] : []
    const select = `SELECT bytes FROM settee_archive_part
      WHERE cluster = ? AND archive = ? AND ${isRecord} AND part = ?`
    for (let part = 0; pieces[0] !== record && part < partCount; part++) {
      const [stored] = await query(select, [...this.#partKeyOf(keyOf(row)), part])
      pieces.push((stored?.['bytes'] as Buffer | undefined) ?? Buffer.alloc(0))
    }
    try {
      return { item: await decodePieces(pieces, this.#options.codec) }
    } catch (error) {
      const [order, id] = keyOf(row)
      return `the row of ${this.table} with ord = ${order} and item_id = ${id} is unreadable: ${messageOf(error)}`
    }
  }

  async deleteParts(query: Query, row: Row): Promise<void> {
    if (Number(row['part_count']) === 0) return
    await query(
      `DELETE FROM settee_archive_part WHERE cluster = ? AND archive = ? AND ${isRecord}`,
      this.#partKeyOf(keyOf(row)),
    )
  }

  async delete(query: Query, row: Row): Promise<void> {
    await this.deleteParts(query, row)
    const values = [this.#options.database.cluster, ...keyOf(row)]
    await query(`DELETE FROM ${this.table} WHERE cluster = ? AND ${isRecord}`, values)
  }

  #write(item: Item, writer: RecordWriter): void {
    const { codec, layout } = this.#options
    if (layout.write === undefined) codec.write(item, writer)
    else layout.write(item, writer)
  }

  #encodeIfSmall(item: Item): Buffer | undefined {
    const { codec } = this.#options
    this.#writer.reset()
    this.#write(item, this.#writer)
    const isSmall = this.#writer.sizeBytes <= maxInlineLength
    if (isSmall) return encodePiece(this.#writer, codec.version)
    this.#writer.reset()
    return undefined
  }

  async #insertParts(query: Query, record: NewRecord<Item>): Promise<EncodedRow> {
    const { codec, layout } = this.#options
    const { item } = record
    const writer = new RecordWriter()
    this.#write(item, writer)
    const key = this.#partKeyOf([codec.orderOf(item), codec.idOf(item), codec.endedAtOf(item)])
    const insert = `INSERT INTO settee_archive_part
      (cluster, archive, ord, item_id, ended_ms, part, bytes) VALUES (${placeholders(7)})`
    const parts = { count: 0, sizeBytes: 0 }
    for (const piece of encodePieces(writer, codec.version)) {
      await query(insert, [...key, parts.count++, piece])
      parts.sizeBytes += piece.length
    }
    const abridged = layout.abridge && this.#encodeIfSmall(layout.abridge(item))
    return this.#encodeRow(record, abridged ?? Buffer.alloc(0), parts)
  }

  #encodeRow(
    { item, erasedAt }: NewRecord<Item>,
    piece: Buffer,
    parts = { count: 0, sizeBytes: 0 },
  ): EncodedRow {
    const { database, codec, layout } = this.#options
    const { isAscii, maxValueBytes } = this.traits
    const row = layout.rowOf(item)
    const largeJson: [string, string][] = []
    let sizeBytes = rowOverheadBytes + piece.length + parts.sizeBytes
    const jsonValues = [JSON.stringify([row.facts, row.children]), row.input, row.result].map(
      (text, i) => {
        if (text === undefined || text === null) return null
        const json = toColumnJson(text, isAscii)
        sizeBytes += json.length
        if (json.length <= maxInlineLength) return json
        if (Buffer.byteLength(json) <= maxValueBytes) largeJson.push([jsonColumns[i]!, json])
        return i === 0 ? JSON.stringify([[], []]) : '{"$omitted":"too large"}'
      },
    )
    // prettier-ignore
    const values = [
      database.cluster, codec.orderOf(item), codec.idOf(item), codec.endedAtOf(item),
      Math.trunc(codec.startedAtOf(item)), erasedAt, toColumnText(row.name, isAscii),
      row.key === '' ? null : toColumnText(row.key, isAscii), toColumnText(row.application, isAscii),
      row.status, jsonValues[0]!, jsonValues[1]!, jsonValues[2]!, piece, parts.count, sizeBytes,
    ]
    return { values, sizeBytes, largeJson }
  }

  #partKeyOf(key: readonly number[]): SqlValue[] {
    return [this.#options.database.cluster, this.#options.name, ...key]
  }
}

/** Returns the order, id and end of a row. Drivers may return a BIGINT as text. */
export function keyOf(row: Row): [order: number, id: number, endedAt: number] {
  return [Number(row['ord']), Number(row['item_id']), Number(row['ended_ms'])]
}

function toDatetime(at: number): string {
  return new Date(at).toISOString().slice(0, -1).replace('T', ' ')
}

export function hasAbridgedRecord(row: Row): boolean {
  return Number(row['part_count']) > 0 && (row['record'] as Buffer).length > 0
}
