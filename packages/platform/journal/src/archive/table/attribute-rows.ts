/** The rows of the attributes of records. They change in the transaction that changes their record. */
import type { TableSchema } from '../../tables/tables.ts'
import type { Attributes } from '../record-codec.ts'
import type { Query, Row } from './database.ts'
import type { Head } from './head.ts'
import type { Columns, Inserts } from './insert-batch.ts'
import { keyOf, type NewRecord, type RecordRows, type TableOptions } from './record-rows.ts'
import { defineAttributeSchema, recordKey } from './schema.ts'
import { toColumnText } from './sql-text.ts'

// prettier-ignore
const columns: Columns = {
  cluster: 'text', ord: 'int8', item_id: 'int8', ended_ms: 'int8', attribute: 'text', value: 'text',
}
const maxCountedRows = 1000

export class AttributeRows<Item> {
  readonly #options: TableOptions<Item>
  readonly #records: RecordRows<Item>
  readonly #schema: TableSchema
  readonly #table: string

  constructor(options: TableOptions<Item>, records: RecordRows<Item>) {
    this.#options = options
    this.#records = records
    this.#schema = defineAttributeSchema(options.name)
    this.#table = `${records.table}_attribute`
  }

  /** The attributes with their records. Its form makes the database begin with the attributes. */
  get source(): string {
    const { table } = this.#records
    if (this.#options.database.dialect === 'mysql')
      return `${this.#table} FORCE INDEX (by_value) STRAIGHT_JOIN ${table} FORCE INDEX (PRIMARY) USING (${recordKey})`
    return `${this.#table} a CROSS JOIN LATERAL (
      SELECT name, item_key, application, status, started_ms, size_bytes, part_count, record FROM ${table}
      WHERE (${recordKey}) = (a.cluster, a.ord, a.item_id, a.ended_ms) LIMIT 1) r`
  }

  /** Call this before the transaction that stores the records. */
  async prepare(items: readonly Item[]): Promise<void> {
    const { codec, database } = this.#options
    if (codec.attributesOf && items.some(codec.attributesOf))
      await database.tables.prepare(this.#schema)
  }

  async insert(
    query: Query,
    head: Head,
    inserts: Inserts,
    records: readonly NewRecord<Item>[],
  ): Promise<void> {
    const { codec, database } = this.#options
    for (const { item } of records) {
      const attributes = codec.attributesOf?.(item)
      if (attributes === undefined) continue
      head.hasAttributes = true
      const batch = inserts.into(this.#table, columns)
      const key = [database.cluster, codec.orderOf(item), codec.idOf(item), codec.endedAtOf(item)]
      for (const pair of this.#toPairs(attributes)) batch.add([...key, ...pair])
      if (batch.isFull) await batch.send(query)
    }
  }

  async delete(query: Query, head: Head, row: Row): Promise<void> {
    if (head.hasAttributes)
      await this.#deleteWhere(query, 'ord = ? AND item_id = ? AND ended_ms = ?', keyOf(row))
  }

  /** @param rows all records that have ended up to `lastAt`. */
  async deleteOldest(
    query: Query,
    head: Head,
    rows: readonly Row[],
    lastAt: number,
  ): Promise<void> {
    if (!head.hasAttributes) return
    const orders = rows.map((row) => keyOf(row)[0]).sort((one, other) => one - other)
    await this.#deleteWhere(query, 'ord >= ? AND ord <= ? AND ended_ms <= ?', [
      orders[0]!,
      orders.at(-1)!,
      lastAt,
    ])
  }

  /** Returns the stored name and value of the attribute that the fewest records have. */
  async findRarest(attributes: Attributes): Promise<string[]> {
    const { query, cluster } = this.#options.database
    const pairs = this.#toPairs(attributes)
    if (pairs.length === 1) return pairs[0]!
    const select = `SELECT count(*) AS total FROM (SELECT 1 AS one FROM ${this.#table}
      WHERE attribute = ? AND value = ? AND cluster = ? LIMIT ${maxCountedRows}) found`
    const counts: number[] = []
    for (const pair of pairs)
      counts.push(Number((await query(select, [...pair, cluster]))[0]!['total']))
    return pairs[counts.indexOf(Math.min(...counts))]!
  }

  #deleteWhere(query: Query, condition: string, values: readonly number[]): Promise<unknown> {
    const { cluster } = this.#options.database
    return query(`DELETE FROM ${this.#table} WHERE cluster = ? AND ${condition}`, [
      cluster,
      ...values,
    ])
  }

  #toPairs(attributes: Attributes): string[][] {
    const { isAscii } = this.#records.traits
    return Object.entries(attributes).map((pair) => pair.map((text) => toColumnText(text, isAscii)))
  }
}
