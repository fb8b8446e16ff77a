/**
 * The table `settee_barrier` and its statements.
 *
 *     id          SHA-256 of key and step name, so that no length limit or collation merges keys
 *     name        the state, then the key, shortened and sanitised for operators
 *     attempt     the attempt that wrote the row; affected-row counts vary by driver and flags
 *     created_at  by the database's clock
 *
 * No value contains a character that is special to SQL or an ORM. The statements therefore need no
 * parameters, whose syntax differs between drivers.
 */
import { hash, randomUUID } from 'node:crypto'
import { causesOf, messageOf, refuseNewerMarker } from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import { labelOf, transitions, type BarrierCall, type State } from './rule.ts'

/** `mysql` includes MariaDB. */
export type Dialect = 'postgres' | 'mysql' | 'sqlite'

/** Runs statements within one local transaction. */
export interface Statements {
  readonly dialect: Dialect
  run(sql: string): Promise<unknown>
  /** Returns columns by position, because drivers can be configured to rename them. */
  select(sql: string): Promise<string[][]>
}

/** The record of one barrier call. */
export interface Row {
  /**
   * Called before the work. Locks the record if its state will change, and returns the previous
   * state.
   */
  take(): Promise<State>
  /** Called after the work. Returns false if the transaction that locked the record has ended. */
  finish(): Promise<boolean>
}

const maxNameLength = 512
const prefixOf = (state: State): string => (state === 'done' ? 'do' : state)
const states = ['done', 'confirmed', 'cancelled', 'barred'] as const

/**
 * Never change this formula: with different ids, all finished work would run again after an
 * upgrade.
 */
export function idOf(key: string, name?: string): string {
  return hash('sha256', JSON.stringify(name === undefined ? ['do', key] : ['do', key, name]))
}

export function sanitizeName(text: string): string {
  return text.slice(0, maxNameLength).replaceAll(/[^\w ./-]/g, '_')
}

const createTable = (timeType: string): string => `CREATE TABLE IF NOT EXISTS settee_barrier (
  id         CHAR(64)     NOT NULL PRIMARY KEY,
  name       VARCHAR(${maxNameLength}) NOT NULL,
  attempt    CHAR(36)     NOT NULL,
  created_at ${timeType.padEnd(12)} NOT NULL`
const createIndex =
  'CREATE INDEX IF NOT EXISTS ix_settee_barrier_created ON settee_barrier (created_at)'

/** Creates the table of the barrier in PostgreSQL, if it is missing. Run it in a migration. */
export function postgresBarrierDdl(): string {
  return `${createTable('TIMESTAMPTZ')}\n);\n${createIndex};`
}

/** Creates the table of the barrier in MySQL or MariaDB, if it is missing. Run it in a migration. */
export function mysqlBarrierDdl(): string {
  return `${createTable('DATETIME')},
  KEY ix_settee_barrier_created (created_at)
) ENGINE = InnoDB DEFAULT CHARSET = ascii`
}

export function barrierDdl(dialect: Dialect): string {
  if (dialect === 'sqlite') return `${createTable('TEXT')}\n);\n${createIndex}`
  return dialect === 'mysql' ? mysqlBarrierDdl() : postgresBarrierDdl()
}

export const dialects = {
  postgres: {
    ago: (seconds: number) => `now() - interval '${seconds} seconds'`,
    onConflictIgnore: 'ON CONFLICT (id) DO NOTHING',
    lockClause: '',
  },
  mysql: {
    ago: (seconds: number) => `UTC_TIMESTAMP() - INTERVAL ${seconds} SECOND`,
    // INSERT IGNORE is not used, because it would also turn every other error into a warning.
    onConflictIgnore: 'ON DUPLICATE KEY UPDATE attempt = attempt',
    // Use a locking read, because a plain read would establish the transaction's snapshot before
    // the work has taken its locks.
    lockClause: ' FOR UPDATE',
  },
  sqlite: {
    ago: (seconds: number) => `datetime('now', '-${seconds} seconds')`,
    onConflictIgnore: 'ON CONFLICT (id) DO NOTHING',
    lockClause: '',
  },
}

function buildWrites(dialect: Dialect, { key, name, phase, onRecord }: BarrierCall) {
  const { ago, onConflictIgnore } = dialects[dialect]
  const { from, to, first } = transitions[phase]
  const id = idOf(key, name)
  const attempt = randomUUID()
  onRecord?.(attempt)
  const nameForState = (state: State): string =>
    sanitizeName(`${prefixOf(state)} ${labelOf(key, name)}`)
  const insert = (): string =>
    'INSERT INTO settee_barrier (id, name, attempt, created_at) ' +
    `VALUES ('${id}', '${nameForState(first)}', '${attempt}', ${ago(0)}) ${onConflictIgnore}`
  const update = (): string =>
    `UPDATE settee_barrier SET name = '${nameForState(to)}', attempt = '${attempt}' ` +
    `WHERE id = '${id}' AND name = '${nameForState(from)}'`
  return { id, attempt, nameIn: nameForState, insert, update }
}

/**
 * One statement that updates and locks the record if the work must run, and otherwise changes no
 * row.
 */
export function buildClaimSql(dialect: Dialect, barrierCall: BarrierCall): string {
  const { insert, update } = buildWrites(dialect, barrierCall)
  return transitions[barrierCall.phase].from === 'none' ? insert() : update()
}

/** The id, name and attempt in the record of a first `do`. */
export function buildClaimValues(dialect: Dialect, barrierCall: BarrierCall): readonly string[] {
  const { id, nameIn, attempt } = buildWrites(dialect, barrierCall)
  return [id, nameIn(transitions.do.first), attempt]
}

export function barrierRow(sql: Statements, barrierCall: BarrierCall): Row {
  const { lockClause } = dialects[sql.dialect]
  const { from, to, first } = transitions[barrierCall.phase]
  const {
    id,
    attempt,
    nameIn: nameForState,
    insert,
    update,
  } = buildWrites(sql.dialect, barrierCall)
  const read = async () =>
    (
      await sql.select(`SELECT attempt, name FROM settee_barrier WHERE id = '${id}'${lockClause}`)
    )[0]
  return {
    async take() {
      if (first !== 'none') await sql.run(insert())
      if (from !== 'none') await sql.run(update())
      const row = await read()
      if (row === undefined && first === 'none') return first
      const [writerAttempt = '', name] = row ?? []
      const state = states.find((one) => name === nameForState(one))
      if (state === undefined) refuseNewerMarker('a row of settee_barrier', name ?? '')
      // An unreadable row must not be taken for another attempt's row, or the work would be
      // skipped.
      if (state === undefined || !/^[\da-f-]{36}$/.test(writerAttempt))
        throw unreadable('settee_barrier')
      if (writerAttempt === attempt) return state === to ? from : 'none'
      barrierCall.onRecord?.(writerAttempt)
      if (state !== from) return state
      // The confirm arrived before its try, and the try committed between the two statements.
      if (first === 'none') return first
      throw unreadable('settee_barrier')
    },
    finish: async () => (await read())?.[0] === attempt,
  }
}

/** @returns the number of old records found, at most `limit`. */
export async function deleteOld(sql: Statements, seconds: number, limit: number): Promise<number> {
  // Keep XA proof rows: without its row, a committed XA branch would look rolled back.
  const expiredRows = `settee_barrier WHERE substr(name, 1, 3) <> 'xa ' AND created_at < ${dialects[sql.dialect].ago(seconds)}`
  const ids = (await sql.select(`SELECT id FROM ${expiredRows} LIMIT ${limit}`)).map(
    ([id = '']) => id,
  )
  if (!ids.every((id) => /^[\da-f]{64}$/.test(id))) throw unreadable('settee_barrier')
  if (ids.length > 0) await sql.run(`DELETE FROM ${expiredRows} AND id IN ('${ids.join("', '")}')`)
  return ids.length
}

export function unreadable(table: string): Error {
  return badOption(
    `a barrier cannot read its row: ${table} must match its DDL, and a SELECT (rowsOf) ` +
      'must return an array of flat rows',
  )
}

/** Whether the error, or a driver error that an ORM has wrapped in it, has one of `codes`. */
export function hasCode(error: unknown, ...codes: readonly unknown[]): boolean {
  return causesOf(error).some((one) => codes.includes((one as { code?: unknown } | null)?.code))
}

export function isTableMissing(error: unknown, table: string): boolean {
  return (
    hasCode(error, '42P01', 'ER_NO_SUCH_TABLE') ||
    causesOf(error).some((one) => messageOf(one).includes(`no such table: ${table}`))
  )
}
