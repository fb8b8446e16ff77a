/**
 * The rows through which the processes of a sharded database coordinate, in a table of its first
 * shard. The name of a row starts with its kind. @format
 *
 *     version           a new value after each change that processes must notice
 *     process ID        this process caches what it has read; expires
 *     changing ID       this process is changing a schema; expires
 *     change RULES ID   a schema change that has not reached all of its shards, as JSON
 *     table RULES NAME  the rule by which the rows of a table are placed, as JSON
 */
import { randomUUID } from 'node:crypto'
import { sleep } from '@settee/kit/internal'
import type { Shard } from '../engine/components.ts'
import type { Cell, DialectName } from '../engine/ports.ts'
import { openOwnTable, type OwnTable } from './own-tables.ts'

/** How long a process may rely on these rows, in ms from the start of the query that read them. */
export const stateLeaseMs = 500

const stateTable: OwnTable = {
  name: 'settee_shard_state',
  ddl: (dialect) =>
    `CREATE TABLE IF NOT EXISTS settee_shard_state ${
      dialect === 'mysql'
        ? '(name VARBINARY(600) PRIMARY KEY, value LONGBLOB NOT NULL, expires_at BIGINT) ENGINE = InnoDB'
        : '(name text PRIMARY KEY, value text NOT NULL, expires_at bigint)'
    }`,
}

const nowMsSql = {
  postgres: '(extract(epoch FROM pg_catalog.clock_timestamp()) * 1000)::bigint',
  mysql: "(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000)",
}

/** A string literal that needs no escaping under any setting. */
export function hexLiteral(dialect: DialectName, text: string): string {
  const hex = Buffer.from(text).toString('hex')
  return dialect === 'mysql'
    ? `_utf8mb4 X'${hex}'`
    : `convert_from(decode('${hex}', 'hex'), 'UTF8')`
}

export class StateTable {
  readonly #dialect: DialectName
  readonly #firstShard: Shard

  constructor(dialect: DialectName, firstShard: Shard) {
    this.#dialect = dialect
    this.#firstShard = firstShard
  }

  /** Returns the values of the rows that have not expired, and whose names have one of the prefixes. */
  async read(...prefixes: string[]): Promise<Map<string, string>> {
    const matches = prefixes.map((prefix) => `name LIKE ${this.#literal(`${prefix}%`)}`)
    const rows = await this.#run(
      (table) => `SELECT name, value FROM ${table} WHERE (${matches.join(' OR ')})
        AND (expires_at IS NULL OR expires_at > ${nowMsSql[this.#dialect]}) ORDER BY name`,
    )
    return new Map(rows.map(([name, value]) => [name!, value!]))
  }

  async write(name: string, value: string, lifetimeMs?: number): Promise<void> {
    const expiry = lifetimeMs === undefined ? 'NULL' : `${nowMsSql[this.#dialect]} + ${lifetimeMs}`
    await this.#upsert(
      name,
      value,
      expiry,
      `value = ${this.#literal(value)}, expires_at = ${expiry}`,
    )
  }

  /** Writes the row only if it is missing or has the value `previous`. */
  async replace(name: string, previous: string | undefined, value: string): Promise<void> {
    const stored = `${stateTable.name}.value`
    const isSame = previous === undefined ? 'FALSE' : `${stored} = ${this.#literal(previous)}`
    const update = `value = CASE WHEN ${isSame} THEN ${this.#literal(value)} ELSE ${stored} END`
    await this.#upsert(name, value, 'NULL', update)
  }

  async delete(name: string): Promise<void> {
    await this.#run((table) => `DELETE FROM ${table} WHERE name = ${this.#literal(name)}`)
  }

  /** Makes every process read the rows and the catalog again, within one lease. */
  publish(): Promise<void> {
    return this.write('version', randomUUID())
  }

  /** Resolves when no other process relies on what it read before this call. */
  async awaitProcesses(ownRow?: string): Promise<void> {
    const rows = await this.#run(
      (table) => `SELECT name, CASE WHEN expires_at > ${nowMsSql[this.#dialect]} THEN 1 END
        FROM ${table} WHERE expires_at IS NOT NULL`,
    )
    for (const [name] of rows.filter(([, isLive]) => isLive === null).slice(0, 100)) {
      await this.#run(
        (table) => `DELETE FROM ${table}
          WHERE name = ${this.#literal(name!)} AND expires_at < ${nowMsSql[this.#dialect]}`,
      )
    }
    const isShared = rows.some(
      ([name, isLive]) => isLive !== null && name!.startsWith('process ') && name !== ownRow,
    )
    // Slightly longer than the lease, because clocks run at different rates.
    if (isShared) await sleep(stateLeaseMs + 10)
  }

  /** For messages: how an operator deletes a row. */
  async formatDeletion(name: string): Promise<string> {
    const table = await this.#open()
    const sql = `DELETE FROM ${table} WHERE name = '${name.replaceAll("'", "''")}'`
    return `run directly on the shard "${this.#firstShard.name}": ${sql}`
  }

  async #upsert(name: string, value: string, expiry: string, update: string): Promise<void> {
    const conflict =
      this.#dialect === 'mysql' ? 'DUPLICATE KEY UPDATE' : 'CONFLICT (name) DO UPDATE SET'
    await this.#run(
      (table) => `INSERT INTO ${table} (name, value, expires_at)
        VALUES (${this.#literal(name)}, ${this.#literal(value)}, ${expiry}) ON ${conflict} ${update}`,
    )
  }

  #literal(text: string): string {
    return hexLiteral(this.#dialect, text).replace(/^_utf8mb4 /, '')
  }

  async #open(): Promise<string> {
    await this.#firstShard.ready()
    return openOwnTable(this.#dialect, this.#firstShard.primary, stateTable)
  }

  async #run(sqlOf: (table: string) => string): Promise<readonly (readonly Cell[])[]> {
    const sql = sqlOf(await this.#open())
    // Concurrent writes of one row would fail under a stricter isolation level.
    const prefix =
      this.#dialect === 'postgres' ? 'SET TRANSACTION ISOLATION LEVEL READ COMMITTED; ' : ''
    return this.#firstShard.primary.runQuery(prefix + sql)
  }
}
