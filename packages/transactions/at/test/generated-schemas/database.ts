/** What the test needs of a database server, and how it runs a local transaction there. */
import type { Tx } from '@settee/tx'
import type { PostgresAtOptions } from '@settee/at/postgres'
import type { Dialect, Row, Schema } from './schema.ts'
import type { Statement } from './statements.ts'

export interface Result {
  readonly count: number | null
  readonly rows: readonly Row[]
}

export interface Session {
  run(sql: string): Promise<Result>
  /** Runs queries in one round trip. */
  readAll(queries: readonly string[]): Promise<Row[][]>
}

export interface Pool {
  connect(): Promise<Session & Disposable>
  end(): Promise<void>
}

export type PoolOptions = Pick<
  PostgresAtOptions,
  'respectGlobalLocks' | 'lockWaitMs' | 'lockWaitWithRowLocksMs' | 'onDirty'
>

export interface Database extends AsyncDisposable {
  readonly dialect: Dialect
  /** A connection without Settee. */
  readonly plain: Session
  /** Replaces the previous schema. */
  install(schema: Schema, statements: readonly string[]): Promise<void>
  /** A pool in AT mode, with the login of the schema. */
  openPool(tx: Tx, schema: Schema, options: PoolOptions): Pool
}

export type Outcome =
  | { readonly kind: 'done'; readonly results: readonly Result[] }
  | {
      readonly kind: 'violation' | 'deadlock' | 'lock conflict' | 'documented refusal' | 'error'
      readonly error: unknown
    }

/** Runs a single statement as it is, and several between BEGIN and COMMIT. */
export async function runLocally(
  pool: Pool,
  statements: readonly Statement[],
  warmUp: (session: Session, sql: string) => Promise<void>,
): Promise<Outcome> {
  using session = await pool.connect()
  if (statements.length === 1) {
    await warmUp(session, statements[0]!.sql)
    return await runStatements(session, statements)
  }
  await session.run('BEGIN')
  const outcome = await runStatements(session, statements, 'COMMIT')
  if (outcome.kind !== 'done') await session.run('ROLLBACK')
  return outcome
}

/** Stops at the first error. */
export async function runStatements(
  session: Session,
  statements: readonly Statement[],
  lastSql?: string,
): Promise<Outcome> {
  const results: Result[] = []
  try {
    for (const { sql } of statements) results.push(await session.run(sql))
    if (lastSql !== undefined) await session.run(lastSql)
    return { kind: 'done', results }
  } catch (error) {
    const { code = '', sqlState = code, message = '' } = error as Record<string, string>
    if (code === 'SETTEE_TX_LOCK_CONFLICT') return { kind: 'lock conflict', error }
    if (code === 'SETTEE_TX_UNSUPPORTED_SQL' && statements[results.length]?.refusal?.test(message))
      return { kind: 'documented refusal', error }
    if (sqlState.startsWith('23')) return { kind: 'violation', error }
    return { kind: sqlState.startsWith('40') ? 'deadlock' : 'error', error }
  }
}
