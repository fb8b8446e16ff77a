/** PostgreSQL through `pg`. */
import { hash53 } from '@settee/kit'
import pg from 'pg'
import type { Dialect, Session } from './line.ts'

/**
 * Whatever role and database have as defaults. Without a limit for locks, statements that were given
 * up would pile up behind a commit that waits for its standby, and take all connections.
 */
const setUp = `SELECT current_setting('transaction_read_only') = 'on' AS is_standby,
  set_config('default_transaction_isolation', 'read committed', false),
  set_config('client_min_messages', 'warning', false),
  set_config('lock_timeout', '1s', false),
  CASE WHEN current_setting('synchronous_commit') <> 'remote_apply'
    THEN set_config('synchronous_commit', 'on', false) END`

const prepared = new Map<string, { readonly name: string; readonly text: string }>()

export const postgres: Dialect = {
  bytesType: 'BYTEA',
  tableOptions: '',
  forShare: 'FOR SHARE OF l',
  unlessThere: 'ON CONFLICT DO NOTHING',
  createSession,
}

function createSession(url: URL): Session {
  const client = new pg.Client({ connectionString: url.href, application_name: 'settee journal' })
  let doubt: Error | undefined
  // The next query fails for it.
  client.on('error', () => {})
  return {
    async open() {
      await client.connect()
      const { rows } = await client.query<{ is_standby: boolean }>(setUp)
      if (rows[0]!.is_standby) throw new Error(`${url.host} is no primary`)
      // A wait for the standby that somebody has cancelled ends as a success, with a warning.
      client.on('notice', ({ code, message }) => {
        if (code === '01000' || code === '57P01') doubt = new Error(message)
      })
    },
    async query(text, values) {
      const { rows, rowCount } = await client.query({ ...statementOf(text), values: [...values] })
      if (doubt !== undefined) throw doubt
      return { rows, count: rowCount ?? 0 }
    },
    destroy: () => void client.connection.stream.destroy(),
  }
}

function statementOf(text: string): { readonly name: string; readonly text: string } {
  let count = 0
  const statement = prepared.get(text) ?? {
    name: `settee_${hash53(text)}`,
    text: text.replaceAll('?', () => `$${++count}`),
  }
  prepared.set(text, statement)
  return statement
}
