/**
 * The table `settee_pending_action`, which holds the request and the result of each try until its
 * confirm or cancel. Drivers differ in their syntax for parameters, so values are written in Base64.
 */
import { isDeepStrictEqual } from 'node:util'
import { readValue, writeValue } from '@settee/bolt/internal'
import { refuseNewerMarker } from '@settee/kit/internal'
import type { BarrierDatabase } from '@settee/tx/internal/client'
import { isTableMissing } from '@settee/tx/internal/resource'
import { gatewayError } from '../errors.ts'

type Dialect = BarrierDatabase<unknown>['dialect']

/** What a try has received and returned. @format */
export interface TriedAction {
  readonly request: unknown
  readonly result: unknown
}

const table = 'settee_pending_action'
const dialects = {
  postgres: { text: 'TEXT', time: 'TIMESTAMPTZ', now: 'now()', options: '' },
  mysql: {
    text: 'LONGTEXT',
    time: 'DATETIME',
    now: 'UTC_TIMESTAMP()',
    options: ' ENGINE = InnoDB DEFAULT CHARSET = ascii COLLATE = ascii_bin',
  },
  sqlite: { text: 'TEXT', time: 'TEXT', now: "datetime('now')", options: '' },
}

/** Creates the table that `gatewayTcc` needs besides the barrier's; safe to run at every start. */
export function pendingActionDdl(dialect: Dialect): string {
  const { text, time, options } = dialects[dialect]
  return `CREATE TABLE IF NOT EXISTS ${table} (
  action_key VARCHAR(128) NOT NULL PRIMARY KEY,
  content    ${text} NOT NULL,
  created_at ${time} NOT NULL
)${options}`
}

/** Keys are written into the SQL text, so they must have passed `siteOfKey`. */
export class PendingTable {
  readonly #database: BarrierDatabase<unknown>

  constructor(database: BarrierDatabase<unknown>) {
    this.#database = database
  }

  async insert(connection: unknown, key: string, action: TriedAction): Promise<void> {
    const content = Buffer.from(writeValue(action)!).toString('base64')
    const values = `'${key}', '${content}', ${dialects[this.#database.dialect].now}`
    const columns = 'action_key, content, created_at'
    await this.#run(connection, `INSERT INTO ${table} (${columns}) VALUES (${values})`)
  }

  async read(connection: unknown, key: string): Promise<TriedAction> {
    const sql = `SELECT content FROM ${table} WHERE action_key = '${key}'`
    const [row] = (await this.#run(connection, sql)) as readonly object[]
    if (row === undefined) {
      const message = `${table} has no row for ${key}: the action has ended, or its row was deleted`
      throw gatewayError('SETTEE_GATEWAY_ACTION_FAILED', message)
    }
    const content = String(Object.values(row)[0])
    refuseNewerMarker(`a row of ${table}`, content)
    return readValue(Buffer.from(content, 'base64').toString()) as TriedAction
  }

  /** Returns the key of the same try under another site's name, if `key` itself is not pending. */
  async findOtherKey(connection: unknown, key: string): Promise<string | undefined> {
    const find = async (condition: string): Promise<string | undefined> => {
      const sql = `SELECT action_key FROM ${table} WHERE action_key ${condition}`
      const [row] = (await this.#run(connection, sql)) as readonly object[]
      return row && String(Object.values(row)[0])
    }
    if ((await find(`= '${key}'`)) !== undefined) return undefined
    return find(`LIKE '%${key.slice(key.indexOf(':'))}'`)
  }

  async delete(connection: unknown, key: string): Promise<void> {
    await this.#run(connection, `DELETE FROM ${table} WHERE action_key = '${key}'`)
  }

  async #run(connection: unknown, sql: string): Promise<unknown> {
    try {
      return await this.#database.rowsOf(connection, sql)
    } catch (cause) {
      if (!isTableMissing(cause, table)) throw cause
      const ddl = pendingActionDdl(this.#database.dialect)
      const message = `the table ${table} does not exist; create it with:\n${ddl}`
      throw gatewayError('SETTEE_GATEWAY_ACTION_FAILED', message, { cause })
    }
  }
}

/** Whether two requests are equal as the table stores them. */
export function isSameRequest(stored: unknown, arrived: unknown): boolean {
  const { request } = readValue(writeValue({ request: arrived })!) as TriedAction
  return isDeepStrictEqual(stored, request)
}
