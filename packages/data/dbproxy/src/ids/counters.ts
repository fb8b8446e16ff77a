/** Counters that only increase, stored in the table `settee_sequence` of the first shard. */
import { errnoOf } from '@settee/drivers/internal/mysql'
import { sqlState } from '@settee/drivers/internal/postgres'
import { isSetteeError, refuseNewerMarker } from '@settee/kit/internal'
import type { Shard } from '../engine/components.ts'
import type { DialectName } from '../engine/ports.ts'
import { dbproxyError } from '../errors.ts'
import { forgetOwnTables, openOwnTable } from '../shards/own-tables.ts'

/** Reserves `count` numbers at or above `minimum`, and resolves with the first number. */
export type Advance = (name: string, minimum: bigint, count: bigint) => Promise<bigint>

export interface Counters {
  readonly advance: Advance
  /** Returns 0 for a counter that has never advanced. */
  read(name: string): Promise<bigint>
}

const noSuchTable = { postgres: '42P01', mysql: 1146 } as const

/**
 * Queries for version markers. A release that changes the table's format adds a row with such a
 * marker as its name.
 */
function markersSql(dialect: DialectName, table: string): string {
  const name = dialect === 'mysql' ? 'CAST(name AS CHAR)' : 'name'
  return `SELECT ${name} FROM ${table} WHERE name LIKE '#settee-v%'`
}

export function sequenceDdl(dialect: DialectName): string {
  const [name, engine] = dialect === 'mysql' ? ['VARBINARY(600)', ' ENGINE = InnoDB'] : ['text', '']
  const columns = `name ${name} PRIMARY KEY, next_value BIGINT NOT NULL`
  return `CREATE TABLE IF NOT EXISTS settee_sequence (${columns})${engine}`
}

export function openCounters(dialect: DialectName, firstShard: Shard): Counters {
  let isChecked = false
  const openTable = (): Promise<string> =>
    openOwnTable(dialect, firstShard.primary, { name: 'settee_sequence', ddl: sequenceDdl }).catch(
      (cause: unknown) => {
        if (!isSetteeError(cause, 'SETTEE_DBPROXY_BAD_OPTION')) throw cause
        throw dbproxyError('SETTEE_DBPROXY_NO_ID', cause.message, { cause })
      },
    )
  const advance: Advance = async (name, minimum, count) => {
    const table = await openTable()
    if (!isChecked) {
      for (const [marker] of await firstShard.primary.runQuery(markersSql(dialect, table))) {
        refuseNewerMarker(`the table settee_sequence of ${firstShard.primary.name}`, marker!)
      }
      isChecked = true
    }
    const texts = advanceSql(dialect, table, Buffer.from(name).toString('hex'), minimum, count)
    const [[end] = []] = await firstShard.primary.runQuery(...texts)
    return BigInt(end!) - count
  }
  const isMissingTable = (error: unknown): boolean =>
    (dialect === 'mysql' ? errnoOf(error) : sqlState(error)) === noSuchTable[dialect]

  async function read(name: string): Promise<bigint> {
    const hex = Buffer.from(name).toString('hex')
    const text = dialect === 'mysql' ? `X'${hex}'` : `convert_from(decode('${hex}', 'hex'), 'UTF8')`
    await firstShard.ready()
    const [row] = await firstShard.primary.runQuery(
      `SELECT next_value FROM ${await openTable()} WHERE name = ${text}`,
    )
    return BigInt(row?.[0] ?? 0)
  }

  const advanceOrCreate: Advance = async (...args) => {
    await firstShard.ready()
    try {
      return await advance(...args)
    } catch (error) {
      if (!isMissingTable(error)) throw error
    }
    isChecked = false
    forgetOwnTables(firstShard.primary)
    return advance(...args)
  }
  return { advance: advanceOrCreate, read }
}

/** @param hex the name in hexadecimal, which needs no escaping under any setting. */
function advanceSql(
  dialect: DialectName,
  table: string,
  hex: string,
  minimum: bigint,
  count: bigint,
): string[] {
  const insert = `INSERT INTO ${table} (name, next_value) VALUES`
  const newValue = `GREATEST(settee_sequence.next_value, ${minimum}) + ${count}`
  if (dialect === 'mysql') {
    // Written as a sum, so that an overflow of 63 bits fails under any sql_mode.
    return [
      `${insert} (X'${hex}', LAST_INSERT_ID(${minimum} + ${count}))
        ON DUPLICATE KEY UPDATE next_value = LAST_INSERT_ID(${newValue})`,
      'SELECT LAST_INSERT_ID()',
    ]
  }
  // The commit is synchronous, so that a crash cannot lose a reservation. READ COMMITTED is set
  // because concurrent reservations would fail under a stricter isolation level.
  return [
    `SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
      SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off';
      ${insert} (convert_from(decode('${hex}', 'hex'), 'UTF8'), ${minimum + count})
      ON CONFLICT (name) DO UPDATE SET next_value = ${newValue} RETURNING next_value`,
  ]
}
