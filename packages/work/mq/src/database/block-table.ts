/**
 * The blocks of the queue's files in PostgreSQL or MySQL. An altered row counts as missing. The
 * checksums in the files are not enough for that, because zeros look like the end of the log.
 */
import { crc32 } from 'node:zlib'
import {
  ddlWords,
  type Query,
  type Tables,
  type TableSchema,
} from '@settee/journal/internal/tables'
import type { Blocks, BlockStore } from './blocks.ts'

const postgresOptions = [
  // PostgreSQL would compress each block, which costs more than writing it.
  'ALTER TABLE settee_mq_block ALTER bytes SET STORAGE EXTERNAL',
  // With its usual pauses, autovacuum falls behind a busy queue, and the table keeps growing.
  'ALTER TABLE settee_mq_block SET (toast.autovacuum_vacuum_cost_delay = 0)',
]

export const blockSchema: TableSchema = {
  name: 'messages',
  version: 1,
  define: (dialect) => ({
    settee_mq_block: [
      `CREATE TABLE settee_mq_block (cluster VARCHAR(40) NOT NULL, file_id BIGINT NOT NULL,
        number BIGINT NOT NULL, version BIGINT NOT NULL, checksum BIGINT NOT NULL,
        bytes ${ddlWords[dialect].bytes} NOT NULL,
        PRIMARY KEY (cluster, file_id, number))${ddlWords[dialect].options}`,
      ...(dialect === 'postgres' ? postgresOptions : []),
    ],
  }),
}

const fromFile = 'FROM settee_mq_block WHERE cluster = ? AND file_id = ?'
const keepNewerInMysql = `ON DUPLICATE KEY UPDATE
  bytes = IF(version <= VALUES(version), VALUES(bytes), bytes),
  checksum = IF(version <= VALUES(version), VALUES(checksum), checksum),
  version = GREATEST(version, VALUES(version))`
const keepNewerInPostgres = `ON CONFLICT (cluster, file_id, number) DO UPDATE
  SET bytes = excluded.bytes, checksum = excluded.checksum, version = excluded.version
  WHERE settee_mq_block.version <= excluded.version`

/** Call `tables.prepare(blockSchema)` first. */
export class BlockTable implements BlockStore {
  readonly #tables: Tables

  constructor(tables: Tables) {
    this.#tables = tables
  }

  read(file: number, first: number, last: number, isFenced: boolean): Promise<Blocks> {
    const tables = this.#tables
    const query: Query = (text, values = []) =>
      tables[isFenced ? 'queryAsLeader' : 'query']('read', text, values)
    return selectBlocks(query, tables.cluster, file, first, last)
  }

  write(file: number, version: number, blocks: Blocks): Promise<void> {
    const insert = (query: Query) => insertBlocks(query, this.#tables, file, version, blocks)
    return this.#tables.transaction(insert, { isFenced: true })
  }

  async listBlocks(file: number, version: number, first: number): Promise<number[]> {
    const { rows } = await this.#tables.queryAsLeader(
      'write',
      `SELECT number ${fromFile} AND number >= ? AND version >= ?`,
      [this.#tables.cluster, file, first, version],
    )
    return rows.map((row) => Number(row['number']))
  }

  async listFiles(): Promise<number[]> {
    const text = 'SELECT DISTINCT file_id FROM settee_mq_block WHERE cluster = ?'
    const { rows } = await this.#tables.query('search', text, [this.#tables.cluster])
    return rows.map((row) => Number(row['file_id']))
  }

  async remove(file: number): Promise<void> {
    const remove = (query: Query) => query(`DELETE ${fromFile}`, [this.#tables.cluster, file])
    await this.#tables.transaction(remove, { isFenced: true })
  }
}

export async function selectBlocks(
  query: Query,
  cluster: string,
  file: number,
  first: number,
  last: number,
): Promise<Blocks> {
  const text = `SELECT number, checksum, bytes ${fromFile} AND number BETWEEN ? AND ?`
  const { rows } = await query(text, [cluster, file, first, last])
  const blocks: Blocks = new Map()
  for (const row of rows) {
    const [number, bytes] = [Number(row['number']), row['bytes'] as Buffer]
    if (Number(row['checksum']) === checksumOf(file, number, bytes)) blocks.set(number, bytes)
  }
  return blocks
}

/** @format */
function checksumOf(file: number, number: number, bytes: Uint8Array): number {
  return crc32(bytes, crc32(`${file} ${number}`))
}

/** Each statement has a power of two of rows, which bounds the prepared statements. */
export async function insertBlocks(
  query: Query,
  { cluster, dialect }: Pick<Tables, 'cluster' | 'dialect'>,
  file: number,
  version: number,
  blocks: Blocks,
): Promise<void> {
  const rows = Array.from(blocks, ([number, bytes]) => {
    return [cluster, file, number, version, checksumOf(file, number, bytes), bytes]
  })
  while (rows.length > 0) {
    const some = rows.splice(0, 2 ** Math.floor(Math.log2(rows.length)))
    await query(
      `INSERT INTO settee_mq_block VALUES ${some.map(() => '(?, ?, ?, ?, ?, ?)').join(', ')}
        ${dialect === 'mysql' ? keepNewerInMysql : keepNewerInPostgres}`,
      some.flat(),
    )
  }
}
