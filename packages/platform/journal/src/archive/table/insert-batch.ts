/** Collects rows, and inserts them with few statements. */
import { ByteWriter } from '@settee/wire/internal'
import type { ArchiveDatabase, Query, SqlValue } from './database.ts'

interface InsertBatch {
  readonly isFull: boolean
  /** Has one value for each column. */
  add(values: readonly SqlValue[], sizeBytes?: number): void
  /** Inserts the rows, and empties the batch. */
  send(query: Query): Promise<void>
}

/** By name, with the names that PostgreSQL has for the types. */
export type Columns = Readonly<Record<string, keyof typeof typeOids>>

const typeOids = { int8: 20, text: 25, bytea: 17 } as const
/** Few sizes, because the server keeps each statement prepared. */
const statementSizes = [256, 64, 16, 4, 1]
/** Rows are encoded without a pause until the batch is full. */
const maxRows = 256
const maxBytes = 2 ** 21

/** The unsent rows of one transaction. The partitions of a module share a table, and so a batch. */
export class Inserts {
  readonly #Batch: typeof ValuesBatch | typeof ArrayBatch
  readonly #batches = new Map<string, InsertBatch>()

  constructor(dialect: ArchiveDatabase['dialect']) {
    this.#Batch = dialect === 'mysql' ? ValuesBatch : ArrayBatch
  }

  into(table: string, columns: Columns): InsertBatch {
    if (!this.#batches.has(table)) this.#batches.set(table, new this.#Batch(table, columns))
    return this.#batches.get(table)!
  }

  async send(query: Query): Promise<void> {
    for (const batch of this.#batches.values()) await batch.send(query)
  }
}

/** For MySQL: a list of values for each row. */
class ValuesBatch implements InsertBatch {
  readonly #insert: string
  readonly #row: string
  #rows: (readonly SqlValue[])[] = []
  #sizeBytes = 0

  constructor(table: string, columns: Columns) {
    const names = Object.keys(columns)
    this.#insert = `INSERT INTO ${table} (${names.join(', ')}) VALUES `
    this.#row = `(${placeholders(names.length)})`
  }

  get isFull(): boolean {
    return this.#rows.length >= maxRows || this.#sizeBytes > maxBytes
  }

  add(values: readonly SqlValue[], sizeBytes = 0): void {
    this.#sizeBytes += sizeBytes
    this.#rows.push(values)
  }

  async send(query: Query): Promise<void> {
    while (this.#rows.length > 0) {
      const size = statementSizes.find((one) => one <= this.#rows.length)!
      const text = this.#insert + Array<string>(size).fill(this.#row).join(', ')
      await query(text, this.#rows.splice(0, size).flat())
    }
    this.#sizeBytes = 0
  }
}

/**
 * For PostgreSQL: an array for each column, in the binary format of `array_recv`. The driver and the
 * server then handle a few values instead of thousands. All integers are big-endian.
 *
 *     dimensions 1 | has nulls | type oid | count | lower bound 1 | for each item: length or -1, bytes
 */
class ArrayBatch implements InsertBatch {
  readonly #text: string
  readonly #oids: readonly number[]
  readonly #writers: readonly ByteWriter[]
  #count = 0
  #sizeBytes = 0

  constructor(table: string, columns: Columns) {
    const types = Object.values(columns)
    const arrays = types.map((type) => `unnest(?::${type}[])`)
    this.#text = `INSERT INTO ${table} (${Object.keys(columns).join(', ')}) SELECT ${arrays.join(', ')}`
    this.#oids = types.map((type) => typeOids[type])
    this.#writers = types.map(() => new ByteWriter())
  }

  get isFull(): boolean {
    return this.#count >= maxRows || this.#sizeBytes > maxBytes
  }

  add(values: readonly SqlValue[], sizeBytes = 0): void {
    this.#sizeBytes += sizeBytes
    for (let i = 0; i < values.length; i++) {
      const writer = this.#writers[i]!
      if (this.#count === 0) for (const word of [1, 1, this.#oids[i]!, 0, 1]) writer.u32(word)
      writeItem(writer, values[i] as SqlValue)
    }
    this.#count++
  }

  async send(query: Query): Promise<void> {
    if (this.#count === 0) return
    const countAt = 12
    for (const writer of this.#writers) writer.patchU32(countAt, this.#count)
    await query(
      this.#text,
      this.#writers.map((writer) => writer.bytes()),
    )
    for (const writer of this.#writers) writer.reset()
    this.#count = this.#sizeBytes = 0
  }
}

function writeItem(writer: ByteWriter, value: SqlValue): void {
  if (value === null) return writer.u32(0xffff_ffff)
  const lengthAt = writer.length
  writer.u32(0)
  if (typeof value === 'number') writer.i64(value)
  else if (typeof value === 'string') writer.utf8(value)
  else writer.raw(value)
  writer.patchU32(lengthAt, writer.length - lengthAt - 4)
}

export function placeholders(count: number): string {
  return Array<string>(count).fill('?').join(', ')
}
