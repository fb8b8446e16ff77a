/**
 * The table `settee_barrier` and the statements on it.
 *
 *     id          SHA-256 of key and step: no length, character set or collation makes two keys one
 *     name        both once more, cut and plain, for people
 *     attempt     who has written the row; counts of changed rows depend on driver and flags
 *     created_at  by the clock of the database
 *
 * No value has a character that means something to SQL or to an ORM, so statements need no
 * parameters, which each of them spells differently.
 */
import { createHash } from 'node:crypto'
import { causesOf, messageOf } from '@settee/kit'

/** `mysql` is MariaDB too. */
export type Dialect = 'postgres' | 'mysql' | 'sqlite'

export interface Row {
  readonly id: string
  readonly name: string
}

const maxNameLength = 512

/** Rows outlive versions: with another id, all work that is done would be done again. */
export function rowOf(key: readonly string[], step: 'do' | 'try' | 'cancel'): Row {
  const parts = [step, ...key]
  const name = parts.join(' ').slice(0, maxNameLength)
  return {
    id: createHash('sha256').update(JSON.stringify(parts)).digest('hex'),
    name: name.replaceAll(/[^\w ./-]/g, '_'),
  }
}

const createTable = (timeType: string): string => `CREATE TABLE IF NOT EXISTS settee_barrier (
  id         CHAR(64)     NOT NULL PRIMARY KEY,
  name       VARCHAR(${maxNameLength}) NOT NULL,
  attempt    CHAR(36)     NOT NULL,
  created_at ${timeType.padEnd(12)} NOT NULL`
const createIndex =
  'CREATE INDEX IF NOT EXISTS ix_settee_barrier_created ON settee_barrier (created_at)'

/** Creates the table of the barrier in PostgreSQL; safe to run at every start. */
export function postgresBarrierDdl(): string {
  return `${createTable('TIMESTAMPTZ')}\n);\n${createIndex};`
}

/** Creates the table of the barrier in MySQL or MariaDB; safe to run at every start. */
export function mysqlBarrierDdl(): string {
  return `${createTable('DATETIME')},
  KEY ix_settee_barrier_created (created_at)
) ENGINE = InnoDB DEFAULT CHARSET = ascii`
}

export const sqliteDdl = [`${createTable('TEXT')}\n)`, createIndex]

export const dialects = {
  postgres: {
    ago: (seconds: number) => `now() - interval '${seconds} seconds'`,
    unlessThere: 'ON CONFLICT (id) DO NOTHING',
    newest: '',
  },
  mysql: {
    ago: (seconds: number) => `UTC_TIMESTAMP() - INTERVAL ${seconds} SECOND`,
    // INSERT IGNORE would make a warning of every other error too.
    unlessThere: 'ON DUPLICATE KEY UPDATE attempt = attempt',
    // A plain read would fix the snapshot of the work before that has taken its locks.
    newest: ' FOR UPDATE',
  },
  sqlite: {
    ago: (seconds: number) => `datetime('now', '-${seconds} seconds')`,
    unlessThere: 'ON CONFLICT (id) DO NOTHING',
    newest: '',
  },
}

export function statementsOf(dialect: Dialect) {
  const { ago, unlessThere, newest } = dialects[dialect]
  const old = (seconds: number): string => `settee_barrier WHERE created_at < ${ago(seconds)}`
  return {
    insert: ({ id, name }: Row, attempt: string) =>
      'INSERT INTO settee_barrier (id, name, attempt, created_at) ' +
      `VALUES ('${id}', '${name}', '${attempt}', ${ago(0)}) ${unlessThere}`,
    selectAttempt: ({ id }: Row) =>
      `SELECT attempt FROM settee_barrier WHERE id = '${id}'${newest}`,
    selectOld: (seconds: number, limit: number) => `SELECT id FROM ${old(seconds)} LIMIT ${limit}`,
    deleteOld: (seconds: number, ids: readonly string[]) =>
      `DELETE FROM ${old(seconds)} AND id IN ('${ids.join("', '")}')`,
  }
}

/** Whether the driver has said one of `codes`, also from within the error of an ORM. */
export function hasCode(error: unknown, ...codes: readonly unknown[]): boolean {
  return causesOf(error).some((one) => codes.includes((one as { code?: unknown } | null)?.code))
}

export function isTableMissing(error: unknown): boolean {
  return (
    hasCode(error, '42P01', 'ER_NO_SUCH_TABLE') ||
    causesOf(error).some((one) => messageOf(one).includes('no such table: settee_barrier'))
  )
}
