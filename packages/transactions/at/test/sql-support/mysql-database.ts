/** The tables of the forms in MySQL or MariaDB: under AT mode, and a twin without. */
import type { MysqlFlavour } from '@settee/databases/mysql-flavour'
import { runWithContext } from '@settee/kit'
import type { Resource } from '@settee/tx/internal/resource'
import * as mariadb from 'mariadb'
import mysql, { type Pool, type PoolConnection } from 'mysql2/promise'
import { MemoryCoordinator } from '../support/coordinator.ts'
import { createMysqlResource } from '../../src/mysql/mysql-resource.ts'
import { startTestMariadb } from '@settee/test-support/mariadb'
import { shareTestMysqlOnly, type TestMysql } from '@settee/test-support/mysql'
import { mysqlUndoLogDdl } from '../../src/mysql/undo-table.ts'
import type { Step } from '../../src/forms/form.ts'
import { plainOf, sortRows, type FormDatabase, type Side, type TableRows } from './form-database.ts'
import { schema, seed } from '../../src/forms/mysql-tables.ts'

/**
 * Tables that must be truncated to reset their counters. The other tables are emptied in a faster
 * way.
 */
const numberedTables: ReadonlySet<string> = new Set(['numbered', 'serials'])

const mariadbLines = /^.*\b(?:ticket|versioned)\b.*\n/gm

interface Pools {
  /** Under AT mode. */
  readonly pool: Pool
  readonly batches: mariadb.Pool
  /** The same database from outside. */
  readonly plain: Pool
  readonly twin: Pool
  readonly batchTwin: mariadb.Pool
}

export async function openMysqlDatabase(flavour: MysqlFlavour): Promise<FormDatabase> {
  const isMariadb = flavour === 'mariadb'
  const server = isMariadb
    ? await startTestMariadb({ args: ['--log-bin=log', '--log-bin-trust-function-creators'] })
    : await shareTestMysqlOnly()
  const forServer = (sql: string): string => (isMariadb ? sql : sql.replaceAll(mariadbLines, ''))
  const coordinator = new MemoryCoordinator()
  const resources: Resource[] = []
  const pools = await openPools(server, coordinator, forServer(schema), resources)
  const { plain, twin } = pools
  const tables = await tablesOf(twin)
  const startOf = (some: readonly string[], rows: string): string =>
    [
      'SET foreign_key_checks = 0',
      ...some.filter((name) => numberedTables.has(name)).map((name) => `TRUNCATE ${name}`),
      ...(isMariadb ? ['ALTER SEQUENCE ticket RESTART'] : []),
      'BEGIN',
      ...some.filter((name) => !numberedTables.has(name)).map((name) => `DELETE FROM ${name}`),
      'SET foreign_key_checks = 1',
      `${rows} COMMIT`,
    ].join(';\n')
  const whole = startOf(tables, forServer(seed))
  const quick = startOf(
    tables.filter((name) => !numberedTables.has(name)),
    forServer(seed).replace(/^INSERT INTO numbered .*/m, ''),
  )
  let areNumbersUsed = true
  return {
    coordinator,
    async reset() {
      const start = areNumbersUsed ? whole : quick
      areNumbersUsed = false
      await Promise.all([plain.query(`DELETE FROM undo_log; ${start}`), twin.query(start)])
    },
    run(side, steps) {
      areNumbersUsed ||= [...numberedTables].some((name) => JSON.stringify(steps).includes(name))
      return runSteps(pools, side, steps)
    },
    dump: (side) => dumpTables(side === 'twin' ? twin : plain, tables),
    async objects() {
      const [rows] = await plain.query('SHOW FULL TABLES')
      return rows
    },
    async undoCount() {
      const [rows] = await plain.query('SELECT COUNT(*) AS n FROM undo_log')
      return (rows as { n: number }[])[0]!.n
    },
    async stop() {
      await Promise.all(resources.map((resource) => resource.close()))
      await Promise.allSettled(Object.values(pools).map((pool: Pool | mariadb.Pool) => pool.end()))
      await server.stop()
    },
  }
}

async function openPools(
  server: TestMysql,
  coordinator: MemoryCoordinator,
  tablesSql: string,
  resources: Resource[],
): Promise<Pools> {
  const { host, port, user, password } = server
  const optionsOf = (database: string) => ({
    host,
    port,
    user,
    password,
    database,
    multipleStatements: true,
  })
  for (const name of ['forms', 'twin']) await server.createDatabase(name)
  const plain = mysql.createPool(optionsOf('forms'))
  const twin = mysql.createPool(optionsOf('twin'))
  await plain.query(mysqlUndoLogDdl())
  for (const pool of [plain, twin]) await pool.query(tablesSql)
  const pool = createMysqlResource({
    pool: mysql.createPool(optionsOf('forms')),
    port: coordinator,
    register(resource) {
      resources.push(resource)
      coordinator.add(resource)
    },
    lockWaitMs: 20,
  })
  const batches = createMysqlResource({
    pool: mariadb.createPool({ ...optionsOf('forms'), connectionLimit: 1 }),
    port: coordinator,
    // The same database: what it changes is undone by the resource of the other pool.
    register: (resource) => void resources.push(resource),
  })
  const batchTwin = mariadb.createPool({ ...optionsOf('twin'), connectionLimit: 1 })
  return { pool, batches, plain, twin, batchTwin }
}

async function runSteps(
  { pool, batches, twin, batchTwin }: Pools,
  side: Side,
  steps: readonly Step[],
): Promise<readonly unknown[]> {
  const [first] = steps
  if (typeof first === 'object' && 'batch' in first) {
    const rows = first.batch.map((row) => [...row])
    const result: unknown = await (side === 'twin' ? batchTwin : batches).batch(first.text, rows)
    return [JSON.stringify(result, (_key, value: unknown) => plainOf(value))]
  }
  const target = side === 'twin' ? twin : pool
  if (steps.length === 1) return [await answer(target, first!)]
  const client = await target.getConnection()
  try {
    const answers = []
    for (const step of steps) answers.push(await answer(client, step))
    return answers
  } finally {
    await client.query('ROLLBACK').catch(() => {})
    client.destroy()
  }
}

async function tablesOf(pool: Pool): Promise<readonly string[]> {
  const [rows] = await pool.query(
    `SELECT TABLE_NAME AS name FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE()
      AND TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') ORDER BY 1`,
  )
  return (rows as { name: string }[]).map(({ name }) => name)
}

async function dumpTables(pool: Pool, tables: readonly string[]): Promise<TableRows> {
  const sql = tables.map((name) => `SELECT * FROM ${name}`).join(';')
  // Buffers are the bytes as they are stored, whatever the type.
  const [results] = await pool.query({
    sql,
    rowsAsArray: true,
    typeCast: (field: mysql.TypeCastField) => field.buffer()?.toString('hex') ?? null,
  })
  return (results as unknown[][][]).flatMap((rows, i) =>
    rows
      .map((row) => JSON.stringify(row))
      .toSorted()
      .map((row): TableRows[number] => [tables[i]!, row]),
  )
}

async function answer(target: Pool | PoolConnection, step: Step): Promise<unknown> {
  if (typeof step === 'string') return plainAnswer((await target.query(step))[0])
  if ('batch' in step) throw new Error('a batch goes alone')
  if ('way' in step) return runWithContext({}, () => answer(target, step.text))
  return plainAnswer((await target.execute(step.text, [...step.values] as string[]))[0])
}

/** Sorts the rows, and keeps the server's change counts but not its details on matching. */
function plainAnswer(result: unknown): unknown {
  if (Array.isArray(result)) {
    return result.some(isHeader) ? result.map(plainAnswer) : sortRows(result)
  }
  if (!isHeader(result)) return result
  const { serverStatus: _, ...rest } = result
  return rest
}

function isHeader(result: unknown): result is { readonly serverStatus: number } {
  return typeof result === 'object' && result !== null && 'serverStatus' in result
}
