/** A service in AT mode on either driver of PostgreSQL. */
import type { TestContext } from 'node:test'
import pg from 'pg'
import postgres from 'postgres'
import {
  createPostgresJsResource,
  createPostgresResource,
  type PostgresOptions,
} from '../../src/postgres/postgres-resource.ts'
import { MemoryCoordinator } from '../support/coordinator.ts'

export const drivers = ['pg', 'postgres'] as const
export type Query = (text: string, values?: unknown[]) => Promise<Record<string, unknown>[]>
export type Service = ReturnType<typeof openService>

interface Options extends Partial<PostgresOptions> {
  readonly max?: number
  readonly js?: postgres.Options<{}>
}

export function urlOf({ user, password, host, port, database }: pg.ClientConfig): string {
  return `postgres://${user}:${password as string}@${host}:${port}/${database}`
}

export function openService(
  t: TestContext,
  driver: (typeof drivers)[number],
  url: string,
  options: Options = {},
) {
  const coordinator = new MemoryCoordinator()
  const open = driver === 'pg' ? openPg : openJs
  const { resource, end, query, transaction } = open(url, {
    max: 1,
    respectGlobalLocks: false,
    ...options,
    port: coordinator,
  })
  coordinator.add(resource)
  t.after(async () => {
    await resource.close?.()
    await end()
  })
  return {
    coordinator,
    query,
    transaction,
    /** Runs the work in a global transaction, and rolls that back. */
    async undo(work: () => Promise<unknown>) {
      await coordinator.rollback((await coordinator.run(work)).xid)
    },
    /** The names of the connection's prepared statements that start with `prefix`. */
    async listPrepared(prefix: string) {
      const rows = await query(
        'SELECT name FROM pg_prepared_statements WHERE starts_with(statement, $1)',
        [prefix],
      )
      return rows.map(({ name }) => name as string)
    },
  }
}

function openPg(connectionString: string, options: Options & PostgresOptions) {
  const own = new pg.Pool({ connectionString, max: options.max }).on('error', () => {})
  const { pool, resource } = createPostgresResource({ ...options, pool: own })
  const queryOn =
    (client: Pick<pg.Pool, 'query'>): Query =>
    async (text, values) =>
      (await client.query(text, values)).rows
  const transaction = (work: (query: Query) => Promise<unknown>): Promise<unknown> =>
    pool.transaction((client) => work(queryOn(client)))
  return { resource, end: () => own.end(), query: queryOn(pool), transaction }
}

function openJs(url: string, options: Options & PostgresOptions) {
  // The driver's own query for the array types is a prepared statement.
  const own = postgres(url, { max: options.max!, fetch_types: false, onnotice() {}, ...options.js })
  const { sql, resource } = createPostgresJsResource({ ...options, sql: own })
  const queryOn =
    (scope: Pick<postgres.Sql, 'unsafe'>): Query =>
    async (text, values) => [...(await scope.unsafe(text, values as never))]
  const transaction = (work: (query: Query) => Promise<unknown>): Promise<unknown> =>
    sql.begin((scope) => work(queryOn(scope)))
  return { resource, end: () => own.end({ timeout: 1 }), query: queryOn(sql), transaction }
}
