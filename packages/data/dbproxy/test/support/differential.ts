/** The same statements on one database and over four shards: equal rows, counts, errors and column names. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { createSeededRandom, messageOf } from '@settee/kit'
import mysql from 'mysql2/promise'
import pg from 'pg'
import type { EngineOptions } from '../../src/engine/options.ts'
import type { DialectName } from '../../src/engine/ports.ts'
import { sharded as shardedMysql } from '../../src/mysql.ts'
import { sharded as shardedPostgres } from '../../src/postgres.ts'
import { startTestCluster, type TestCluster } from './cluster.ts'
import { RandomReads } from './random-reads.ts'
import { RandomSql, type Drawn } from './random-sql.ts'

export interface QueryResult {
  readonly names?: readonly string[]
  /** The type of each column, with its scale in MySQL. Only with the option `hasTypes`. */
  readonly types?: readonly string[]
  readonly rows?: readonly (readonly unknown[])[]
  readonly count?: number | null
  readonly insertId?: unknown
  readonly error?: unknown
  readonly message?: string
}

/** A connection that returns errors as results, so that they can be compared. */
export interface SqlClient extends AsyncDisposable {
  runQuery(text: string, values?: readonly unknown[]): Promise<QueryResult>
}

type Options = Omit<EngineOptions<object>, 'pools'>

const asText = { getTypeParser: () => (text: string) => text }

/** @param options undefined for the single database at `url`. */
export async function openSqlClient(
  cluster: TestCluster,
  options: Options | undefined,
  url = '',
  hasTypes = false,
): Promise<SqlClient> {
  const poolsOf = <Pool>(open: (url: string) => Pool): Record<string, Pool> =>
    Object.fromEntries(options!.rules.shards.map((name) => [name, open(cluster.urls[name]!)]))
  const answer = (asking: Promise<QueryResult>): Promise<QueryResult> =>
    asking.catch((error: { errno?: number; code?: string }) => ({
      error: error.code,
      message: messageOf(error),
    }))
  if (cluster.kind === 'postgres') {
    // `end` resolves before the sockets have closed, so a server that stops next may send an error.
    const open = (connectionString: string): pg.Pool =>
      new pg.Pool({ connectionString, types: asText }).on('error', () => {})
    const pool = options ? shardedPostgres({ ...options, pools: poolsOf(open) }) : open(url)
    const client = await pool.connect()
    const runQuery = async (text: string, values: readonly unknown[]): Promise<QueryResult> => {
      const { rows, fields, rowCount } = await client.query({
        text,
        values: [...values],
        rowMode: 'array',
      })
      const types = hasTypes && { types: fields.map(({ dataTypeID }) => String(dataTypeID)) }
      return { rows, names: fields.map(({ name }) => name), count: rowCount, ...types }
    }
    return {
      runQuery: (text, values = []) => answer(runQuery(text, values)),
      [Symbol.asyncDispose]: () => (client.release(), pool.end()),
    }
  }
  const open = (uri: string): mysql.Pool =>
    mysql.createPool({ uri, dateStrings: true, supportBigNumbers: true, rowsAsArray: true })
  const pool = options ? shardedMysql({ ...options, pools: poolsOf(open) }) : open(url)
  const connection = await pool.getConnection()
  const runQuery = async (text: string, values: readonly unknown[]): Promise<QueryResult> => {
    const [rows, fields] = await (values.length === 0
      ? connection.query(text)
      : connection.execute(text, values as string[]))
    if (Array.isArray(rows)) {
      const types = hasTypes && { types: fields.map((one) => `${one.columnType}.${one.decimals}`) }
      return { rows: rows as unknown[][], names: fields.map(({ name }) => name), ...types }
    }
    return {
      count: (rows as mysql.ResultSetHeader).affectedRows,
      insertId: (rows as mysql.ResultSetHeader).insertId,
    }
  }
  return {
    runQuery: (text, values = []) => answer(runQuery(text, values)),
    [Symbol.asyncDispose]: () => (connection.release(), pool.end()),
  }
}

/** The server may represent a group by any of the values that the collation treats as equal. */
function comparable(
  given: QueryResult,
  { text, isOrdered }: Drawn,
  kind: DialectName,
): QueryResult {
  const answer = { ...given, message: '' }
  const chooses = kind === 'mysql' && /GROUP BY|DISTINCT|min\(|max\(/i.test(text)
  const fold = (cell: unknown): unknown =>
    typeof cell !== 'string' || kind === 'postgres'
      ? cell
      : // The driver formats fractional seconds differently for the text and the binary protocol.
        (chooses
          ? cell.normalize('NFD').replaceAll(/\p{M}/gu, '').trimEnd().toLowerCase()
          : cell
        ).replace(/(:\d\d)\.000$/, '$1')
  const rows = answer.rows?.map((row) => [JSON.stringify(row.map(fold))])
  return rows === undefined
    ? answer
    : { ...answer, rows: isOrdered ? rows : rows.toSorted((a, b) => (a[0]! < b[0]! ? -1 : 1)) }
}

/** DIFFERENTIAL_SEEDS sets the number of random schemas, and DIFFERENTIAL_SEED the first seed. */
export function testDifferential(kind: DialectName): void {
  test(
    `${kind}: four shards return the same results as one database`,
    { timeout: 3_600_000 },
    async (t) => {
      await using cluster = await startTestCluster(kind, {
        shardCount: 4,
        startMysql: startMysqlFamily,
      })
      await using one = await openSqlClient(cluster, undefined, await cluster.createDatabase())
      const first = Number(process.env['DIFFERENTIAL_SEED'] ?? 1)
      const counts = { equal: 0, errors: 0, refused: 0 }
      const differences: string[] = []
      for (
        let seed = first;
        seed < first + Number(process.env['DIFFERENTIAL_SEEDS'] ?? 6);
        seed++
      ) {
        const sql = new RandomSql(kind, createSeededRandom(seed))
        const odd = new RandomReads(kind, createSeededRandom(seed))
        const rules = { ...sql.rules, tables: { ...sql.rules.tables, ...odd.tables } }
        // With a small memory limit, groups are merged in batches.
        const limits = seed % 3 === 0 ? { maxMergeBytes: 16_000 } : {}
        for (const url of Object.values(cluster.urls))
          await cluster.runQuery(url, 'DROP VIEW IF EXISTS v; DROP TABLE IF EXISTS a, b, m')
        await using many = await openSqlClient(cluster, { rules, tx: cluster.tx, ...limits })
        const compare = async (drawn: Drawn): Promise<void> => {
          const actual = await many.runQuery(drawn.text, drawn.values)
          const isBeyond = actual.error === 'SETTEE_DBPROXY_TOO_LARGE' && 'maxMergeBytes' in limits
          const isRefused = actual.error === 'SETTEE_DBPROXY_REFUSED' && drawn.mayBeRefused === true
          if (isBeyond || isRefused) {
            counts.refused++
            return
          }
          const expected = await one.runQuery(drawn.text, drawn.values)
          counts[expected.error === undefined ? 'equal' : 'errors']++
          try {
            assert.deepEqual(comparable(actual, drawn, kind), comparable(expected, drawn, kind))
          } catch (error) {
            const output = `${actual.message ?? ''} ${expected.message ?? ''}\n${messageOf(error).replaceAll(/\s+/g, ' ').slice(50, 400)}`
            differences.push(
              `seed ${seed}: ${drawn.text} ${JSON.stringify(drawn.values)} ${output}`,
            )
          }
        }
        const plain = (text: string): Drawn => ({ text, values: [], isOrdered: false })
        for (const text of [...sql.schema, ...odd.schema]) await compare(plain(text))
        for (const table of ['a', 'a', 'a', 'b', 'b', 'c', 'h'])
          await compare(sql.insert(table, 20))
        await compare(plain(odd.rows()))
        for (let count = 0; count < 64; count++)
          await compare(count % 8 === 7 ? sql.change() : sql.select())
        for (let count = 0; count < 36; count++) await compare(odd.select())
        for (const table of ['a', 'b', 'c']) await compare(plain(`SELECT * FROM ${table}`))
      }
      t.diagnostic(`${kind}: ${JSON.stringify(counts)}`)
      assert.equal(
        differences.length,
        0,
        `${differences.length} differ:\n${differences.slice(0, 12).join('\n\n')}`,
      )
      assert.ok(counts.equal > 5 * (counts.errors + counts.refused), JSON.stringify(counts))
    },
  )
}
