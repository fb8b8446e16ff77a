/** Sorts, groups and aggregates over four shards, compared with one database. */
import assert from 'node:assert/strict'
import { after, before, suite, test } from 'node:test'
import { startMariadb } from '@settee/databases/mariadb'
import { startMysql } from '@settee/databases/mysql'
import pg from 'pg'
import type { DialectName } from '../../src/engine/ports.ts'
import { openSqlClient, type SqlClient } from './differential.ts'
import { samplesOf, type Sample } from './merged-values.ts'
import { startWatchedProxy, type WatchedProxy } from './watched-proxy.ts'

const shards = ['s0', 's1', 's2', 's3'] as const
const rules = {
  name: 'merged',
  shards,
  tables: { t: { key: 'id', type: 'integer', hash: shards } },
} as const
const levels = ['nothing', 'equality', 'order', 'sum'] as const

/** An output named `v` may be any of the values that the database treats as equal. */
const reads: readonly (readonly [Sample['local'], string])[] = [
  ['order', 'SELECT id, x FROM t WHERE id >= ? ORDER BY x, id'],
  ['order', 'SELECT DISTINCT x v FROM t WHERE id >= ? ORDER BY 1 DESC'],
  ['order', 'SELECT min(x) v, g, max(x) v, count(x) FROM t WHERE id >= ? GROUP BY g ORDER BY g'],
  [
    'equality',
    'SELECT x v, count(*), sum(id) FROM t WHERE id >= ? GROUP BY x HAVING count(*) > 1 ORDER BY 2 DESC, min(id) LIMIT 30 OFFSET 1',
  ],
  ['equality', 'SELECT count(DISTINCT x), count(*) FROM t WHERE id >= ?'],
  [
    'sum',
    'SELECT sum(x), avg(x), g, coalesce(sum(x), 0) FROM t WHERE id >= ? GROUP BY g ORDER BY 1, g',
  ],
  ['sum', 'SELECT avg(DISTINCT x), sum(DISTINCT x), avg(x) FROM t WHERE id >= ?'],
  ['sum', 'SELECT avg(x), coalesce(sum(x), 0), count(DISTINCT x), min(x) FROM t WHERE g < ?'],
]

let proxy: WatchedProxy
let urls: readonly [single: string, proxy: string]
let one: SqlClient
/** A sharded pool, a client of the proxy, and a pool that must merge groups in batches. */
let forms: readonly SqlClient[]

async function runOn(clients: readonly SqlClient[], ...texts: string[]): Promise<void> {
  for (const text of texts)
    for (const client of clients)
      assert.equal((await client.runQuery(text)).message, undefined, text)
}

/** Replaces the table. Returns for each value a number that is the same for equal values. */
async function fill({
  type,
  values,
}: Pick<Sample, 'type' | 'values'>): Promise<Map<string, unknown>> {
  const rows = [...values, 'NULL', ...values, 'NULL', ...values].map(
    (value, id) => `(${id}, ${id % 7}, ${value})`,
  )
  await runOn(
    [one, forms[0]!],
    'DROP TABLE IF EXISTS t',
    `CREATE TABLE t (id int PRIMARY KEY, g int, x ${type})`,
    `INSERT INTO t VALUES ${rows.join()}`,
  )
  const classes = await one.runQuery(
    'SELECT a.x, min(b.id) FROM t a, t b WHERE a.x = b.x GROUP BY a.id, a.x',
  )
  return new Map(classes.rows!.map(([value, id]) => [JSON.stringify(value), id]))
}

async function compare(
  read: string,
  isLocal: boolean,
  classes = new Map<string, unknown>(),
  clients = forms,
): Promise<void> {
  for (const values of [[], [0]]) {
    const marker = proxy.cluster.kind === 'mysql' ? '?' : '$1'
    const text = read.replace('?', values.length === 0 ? '0' : marker)
    const run = async (client: SqlClient): Promise<string> => {
      const { rows, names, types, error, message } = await client.runQuery(text, values)
      const cells = rows?.map((row) =>
        row.map((cell, at) =>
          names![at] === 'v' ? (classes.get(JSON.stringify(cell)) ?? cell) : cell,
        ),
      )
      // PostgreSQL has no minimum of some types.
      assert.ok(error === undefined || error === '42883', `${text}: ${message}`)
      const numberTypes = types?.filter((_, at) => isLocal && names![at] !== 'v')
      return JSON.stringify({ text, names, numberTypes, error, cells })
    }
    const expected = await run(one)
    proxy.sent.length = 0
    for (const client of clients) assert.equal(await run(client), expected)
    if (isLocal) assert.doesNotMatch(proxy.sent.join(''), /dense_rank|settee_m\b|JSON_TABLE/i, text)
  }
}

/** @param step 1 tests all samples, and a larger step only some. */
export function testMergedReads(flavour: DialectName | 'mariadb', step = 1): void {
  const kind = flavour === 'postgres' ? flavour : 'mysql'
  const stack = new AsyncDisposableStack()
  suite(`${flavour}: merged values are those of one database`, () => {
    before(async () => {
      proxy = await startWatchedProxy(
        stack,
        kind,
        rules,
        flavour === 'mariadb' ? startMariadb : startMysql,
      )
      const { cluster, relayed } = proxy
      urls = [await cluster.createDatabase(), await proxy.listen()]
      one = stack.use(await openSqlClient(cluster, undefined, urls[0], true))
      forms = [
        stack.use(await openSqlClient(relayed, { rules, tx: cluster.tx }, '', true)),
        stack.use(await openSqlClient(cluster, undefined, urls[1], true)),
        stack.use(
          await openSqlClient(
            relayed,
            { rules, tx: proxy.cluster.tx, maxMergeBytes: 64_000 },
            '',
            true,
          ),
        ),
      ]
      await runOn(
        [one, ...forms],
        kind === 'mysql' ? "SET sql_mode = 'ONLY_FULL_GROUP_BY'" : "SET TimeZone = 'Europe/Oslo'",
      )
      for (const url of kind === 'postgres' ? [urls[0], ...Object.values(cluster.urls)] : [])
        await cluster.runQuery(
          url,
          "CREATE COLLATION ignoring_case (provider = icu, locale = '@colStrength=secondary', deterministic = false)",
        )
    })
    after(() => stack.disposeAsync())
    for (const sample of samplesOf(flavour).filter((_, at) => at % step === 0)) {
      test(sample.type, async () => {
        const classes = await fill(sample)
        for (const [level, read] of reads) {
          if (level === 'sum' && sample.local !== 'sum') continue
          // Batches need the order of the groups, even if the statement does not.
          const isLocal = levels.indexOf(level) <= levels.indexOf(sample.local)
          await compare(
            read,
            isLocal,
            classes,
            isLocal && sample.local === 'equality' ? forms.slice(0, 2) : forms,
          )
          if (kind === 'postgres' && level === 'sum') await compareBinary(read)
        }
      })
    }
    testChanges(kind)
    if (kind === 'mysql') testMysqlSettings()
    if (kind === 'mysql') testWeightLimit()
    if (kind === 'mysql' && step === 1) testWeightLimitInBatches()
  })
}

/** Compares the DataRow messages themselves, because the driver decodes binary cells as UTF-8. */
async function compareBinary(read: string): Promise<void> {
  const results = urls.map(async (url) => {
    const client = new pg.Client(url)
    await client.connect()
    let bytes = Buffer.of()
    client.connection.stream.prependListener(
      'data',
      (chunk: Buffer) => (bytes = Buffer.concat([bytes, chunk])),
    )
    const query = {
      text: read.replace('?', '$1'),
      values: [0],
      binary: true,
      types: { getTypeParser: () => String },
    }
    await client.query(query).finally(() => client.end())
    const rows: string[] = []
    for (let at = 0, end = 0; at < bytes.length; at = end) {
      end = at + 1 + bytes.readInt32BE(at + 1)
      if (bytes[at] === 0x44) rows.push(bytes.toString('hex', at, end))
    }
    return rows
  })
  const [expected, actual] = await Promise.all(results)
  assert.deepEqual(actual, expected)
}

function testChanges(kind: DialectName): void {
  const [exact, loose] =
    kind === 'mysql' ? ['utf8mb4_bin', 'utf8mb4_unicode_ci'] : ['"C"', 'ignoring_case']
  const grouped = 'SELECT min(id), count(*) FROM t WHERE id >= ? GROUP BY x ORDER BY x'

  test('COLLATE and an ALTER TABLE that bypasses the engine apply at once', async () => {
    await fill({ type: `varchar(9) COLLATE ${exact}`, values: ["'a'", "'B'", "'A'", "'b'", "'ä'"] })
    await compare(grouped, true)
    const change = kind === 'mysql' ? 'MODIFY x' : 'ALTER x TYPE'
    for (const url of [urls[0], ...Object.values(proxy.cluster.urls)])
      await proxy.cluster.runQuery(url, `ALTER TABLE t ${change} varchar(9) COLLATE ${loose}`)
    for (const read of [grouped, reads[0]![1]]) await compare(read, kind === 'mysql')
    await compare(`SELECT id FROM t WHERE id >= ? ORDER BY x COLLATE ${exact} DESC, id`, true)
    await compare(
      `SELECT max(x COLLATE ${exact}) v, count(DISTINCT x COLLATE ${exact}) n FROM t WHERE id >= ?`,
      true,
    )
  })

  test('groups that fill several batches keep their totals and their order', async () => {
    const values = Array.from({ length: 2000 }, (_, at) => `'${at % 1900}'`)
    await fill({ type: `varchar(9) COLLATE ${exact}, UNIQUE (x, id)`, values })
    await using small = await openSqlClient(
      proxy.relayed,
      { rules, tx: proxy.cluster.tx, maxMergeBytes: 200_000 },
      '',
      true,
    )
    const top =
      'SELECT x v, avg(id) FROM t WHERE id >= ? GROUP BY x ORDER BY sum(g) DESC, x LIMIT 50 OFFSET 3'
    for (const read of [grouped, top]) await compare(read, true, undefined, [small])
  })

  test('a database computes other expressions', async () => {
    await fill({ type: 'int', values: ['1', '2'] })
    await compare('SELECT sum(x) + 1 n FROM t WHERE id >= ?', false)
    assert.match(proxy.sent.join(''), /settee_m\b/)
  })
}

function testWeightLimit(): void {
  test('a database compares texts whose weight strings exceed maxMergeBytes', async () => {
    // This ligature has three bytes, and at least eight weights.
    const values = Array.from({ length: 40 }, (_, at) => `'${at}${'\ufdfa'.repeat(50)}'`)
    await fill({ type: 'varchar(60) COLLATE utf8mb4_unicode_520_ci', values })
    await using small = await openSqlClient(
      proxy.relayed,
      { rules, tx: proxy.cluster.tx, maxMergeBytes: 120_000 },
      '',
      true,
    )
    const read = 'SELECT x v FROM t WHERE id >= ? GROUP BY x ORDER BY min(id)'
    await compare(read, true, undefined, forms.slice(0, 2))
    await compare(read, false, undefined, [small])
    assert.match(proxy.sent.join(''), /settee_m\b/)
  })
}

function testWeightLimitInBatches(): void {
  test('a large group and the groups up to a LIMIT lose their weight strings too', async () => {
    const values = Array.from({ length: 2000 }, (_, at) => `'${at}${'\ufdfa'.repeat(20)}'`)
    await fill({ type: 'varchar(30) COLLATE utf8mb4_unicode_520_ci, UNIQUE (x, id)', values })
    for (const [maxMergeBytes, read] of [
      [3_000_000, 'SELECT count(DISTINCT x) FROM t WHERE id >= ? GROUP BY g < 9'],
      [500_000, 'SELECT x v FROM t WHERE id >= ? GROUP BY x ORDER BY sum(g), x LIMIT 900'],
    ] as const) {
      await using small = await openSqlClient(
        proxy.relayed,
        { rules, tx: proxy.cluster.tx, maxMergeBytes },
        '',
        true,
      )
      await compare(read, false, undefined, [small])
      assert.ok(proxy.sent.join('').includes('DENSE_RANK'), read)
    }
  })
}

function testMysqlSettings(): void {
  test('an average follows div_precision_increment', async () => {
    await fill({ type: 'int', values: ['2', '0', '0', '-7', '1', '9', '3', '1', '-14'] })
    for (const digits of [0, 1, 9, 30, 4]) {
      await runOn([one, ...forms], `SET div_precision_increment = ${digits}`)
      await compare(`SELECT avg(x) a${digits} FROM t WHERE id >= ? GROUP BY g ORDER BY g`, true)
    }
  })

  test('texts that differ only after max_sort_length are separate groups', async () => {
    const values = ['c', 'a', 'B', 'b'].map((last) => `'${'x'.repeat(300)}${last}'`)
    await fill({ type: 'varchar(400) COLLATE utf8mb4_general_ci', values })
    await runOn([one, ...forms], 'SET max_sort_length = 4096')
    await compare(reads[0]![1], true)
    await runOn([one, ...forms], 'SET max_sort_length = 64')
    await compare('SELECT count(DISTINCT x) FROM t WHERE id >= ?', true)
    await compare(
      'SELECT min(id), count(*) FROM t WHERE id >= ? GROUP BY x ORDER BY 1 LIMIT 9',
      true,
    )
  })
}
