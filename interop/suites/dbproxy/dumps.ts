/** A dump through the proxy restores to the same rows: into one database, and into other shards. */
import assert from 'node:assert/strict'
import { mkdtempDisposable, readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Report } from '@settee/interop/report'
import type { DialectName } from '../../../packages/data/dbproxy/src/engine/ports.ts'
import type { Cluster } from './cluster.ts'
import { releases } from './install.ts'
import { runProgram, timeoutMs } from './programs.ts'

export interface DumpSetup {
  readonly dialect: DialectName
  readonly cluster: Cluster
  /** The folder with the programs. */
  readonly tools: string
  readonly proxyUrl: string
  /** Whether to test only the dump without options. */
  readonly short: boolean
}

const tables = ['dump_item', 'dump_country', 'dump_note']
const rowCount = 3000

const schemas = {
  postgres: [
    "CREATE TYPE dump_state AS ENUM ('new', 'paid')",
    `CREATE TABLE dump_item (id bigint GENERATED ALWAYS AS IDENTITY, user_id int, price numeric(30, 8),
      note text, data bytea, state dump_state, doc jsonb, at timestamptz, ratio float8,
      twice numeric GENERATED ALWAYS AS (price * 2) STORED, PRIMARY KEY (user_id, id))`,
    'CREATE INDEX ON dump_item (state)',
  ],
  mysql: [
    `CREATE TABLE dump_item (id bigint AUTO_INCREMENT PRIMARY KEY, user_id int, price decimal(30, 8),
      note text, data blob, state enum('new', 'paid'), doc json, at timestamp(6), ratio double,
      twice decimal(31, 8) AS (price * 2) STORED, KEY (state))`,
  ],
}

/** The options that differ between the dumps of one program. */
const variants = {
  postgres: [[], ['--rows-per-insert=500']],
  mysql: [[], ['--single-transaction', '--hex-blob']],
}

export async function checkDumps(report: Report, setup: DumpSetup): Promise<void> {
  const { dialect, cluster, proxyUrl } = setup
  const program = dialect === 'postgres' ? 'pg_dump' : 'mysqldump'
  const group = report.group(`${dialect}, ${program} ${releases[dialect].split('=')[1]}`)
  await using folder = await mkdtempDisposable(join(tmpdir(), 'settee-dump-'))
  const file = join(folder.path, 'dump.sql')
  const rowsAt = (url: string): Promise<unknown[][]> =>
    Promise.all(tables.map((table) => cluster.runQuery(url, `SELECT * FROM ${table} ORDER BY id`)))
  await fill(setup)
  const rows = await rowsAt(proxyUrl)
  assert.equal(rows[0]!.length, rowCount)
  for (const options of variants[dialect].slice(0, setup.short ? 1 : undefined)) {
    const check = async (): Promise<void> => {
      await dump(setup, options, file)
      const [plainUrl, proxy] = [await cluster.createDatabase(), await cluster.createProxy()]
      for (const url of [plainUrl, proxy.url]) {
        await restore(setup, url, file)
        assert.deepEqual(await rowsAt(url), rows)
      }
      for (const url of proxy.shardUrls) {
        const { length } = await cluster.runQuery(url, 'SELECT id FROM dump_item')
        assert.ok(length > 0 && length < rowCount, `a shard has ${length} rows`)
      }
      const insert = 'INSERT INTO dump_item (user_id) VALUES (1)'
      await cluster.runQuery(proxy.url, insert)
      const ids = await cluster.runQuery(proxy.url, 'SELECT DISTINCT id FROM dump_item')
      assert.equal(ids.length, rowCount + 1)
    }
    await group.check(`${options.join(' ') || 'without options'} restores`, check, timeoutMs)
  }
}

async function fill({ dialect, cluster, proxyUrl }: DumpSetup): Promise<void> {
  const isPostgres = dialect === 'postgres'
  const rows = Array.from({ length: rowCount }, (_, at) => {
    const note = at % 7 === 0 ? 'NULL' : `'é😀 ''${at}'' \t\n \\\\N; /*! */'`
    const data = isPostgres ? "'\\x00ff5c27'" : "x'00ff5c27'"
    const state = at % 2 === 0 ? 'new' : 'paid'
    const time = `'2026-01-02 03:04:05.${at}'`
    return `(${at % 50}, 1234567890123456789.${at}, ${note}, ${data}, '${state}', '{"n": ${at}}', ${time}, ${at / 7})`
  })
  for (const sql of [
    ...schemas[dialect],
    'CREATE TABLE dump_country (id int PRIMARY KEY, name varchar(20))',
    'CREATE TABLE dump_note (id int PRIMARY KEY, name varchar(20))',
    `INSERT INTO dump_item (user_id, price, note, data, state, doc, at, ratio) VALUES ${rows.join()}`,
    "INSERT INTO dump_country VALUES (1, 'de'), (2, 'cn')",
    "INSERT INTO dump_note VALUES (1, '')",
  ]) {
    await cluster.runQuery(proxyUrl, sql)
  }
}

/**
 * Dumps the whole database, including the tables of the other clients.
 */
async function dump(setup: DumpSetup, options: readonly string[], file: string): Promise<void> {
  const { dialect, tools, proxyUrl } = setup
  if (dialect === 'postgres') {
    const words = [...options, `--file=${file}`, proxyUrl]
    await runProgram(join(tools, 'pg_dump'), words)
    return
  }
  await runMysql(tools, 'mysqldump', proxyUrl, [...options, `--result-file=${file}`])
}

async function restore({ dialect, tools }: DumpSetup, url: string, file: string): Promise<void> {
  if (dialect === 'mysql') await runMysql(tools, 'mysql', url, [], await readFile(file))
  else await runProgram(join(tools, 'psql'), ['-X', '-v', 'ON_ERROR_STOP=1', '-f', file, url])
}

function runMysql(
  tools: string,
  program: string,
  url: string,
  options: readonly string[],
  input?: Buffer,
): Promise<string> {
  const { hostname, port, username, password, pathname } = new URL(url)
  const login = [`--host=${hostname}`, `--port=${port}`, `--user=${username}`]
  const words = ['--no-defaults', ...login, ...options, pathname.slice(1)]
  return runProgram(join(tools, program), words, {
    env: { MYSQL_PWD: password },
    ...(input && { input }),
  })
}
