/**
 * Reads and column types that the fast paths cannot handle. Compares four shards with one database.
 */
import assert from 'node:assert/strict'
import { after, before, suite, test } from 'node:test'
import { mysqlFlavour, startMysqlFamily } from '@settee/databases/mysql-flavour'
import type { DialectName } from '../../src/engine/ports.ts'
import { defineRules } from '../../src/index.ts'
import { openSqlClient, type SqlClient } from './differential.ts'
import { startTestCluster, type TestCluster } from './cluster.ts'
import { checkSums, sumsRule } from './sums.ts'

const shards = ['s0', 's1', 's2', 's3'] as const
const rules = defineRules({
  name: 'exact',
  shards,
  tables: {
    orders: { key: 'id', type: 'integer', list: { s0: [0, 4], s1: [1], s2: [2], s3: [3] } },
    person: { key: 'id', type: 'integer', list: { s0: [3], s1: [2], s2: [1] } },
    odd: { key: 'id', type: 'integer', list: { s0: [0], s1: [1], s2: [2] } },
    typed: { key: 'id', type: 'integer', hash: shards },
    event: { key: 'id', type: 'integer', list: { s0: [0], s1: [1], s2: [2], s3: [3, 4] } },
    sums: sumsRule,
    far: { shard: 's3' },
  },
})

const ofBoth = [
  'SELECT o.id, p.name FROM orders o JOIN person p ON p.id = o.buyer WHERE o.amount > 1 ORDER BY 1',
  'SELECT p.id FROM person p LEFT JOIN orders o ON o.buyer = p.id AND p.id > 1 WHERE o.city IS NULL ORDER BY 1',
  'SELECT x.id, y.id FROM orders x JOIN orders y ON x.amount < y.amount WHERE x.buyer = 1 AND y.buyer = 2 ORDER BY 1, 2',
  'SELECT p.id, p.name, sum(o.amount) FROM person p JOIN orders o ON o.buyer = p.id GROUP BY p.id ORDER BY 1',
  'SELECT name, count(*) FROM person p JOIN orders o ON o.buyer = p.id GROUP BY o.city',
  'SELECT id, (SELECT count(*) FROM orders x WHERE x.amount < orders.amount) FROM orders ORDER BY 1',
  'WITH orders AS (SELECT * FROM orders WHERE buyer = 1) SELECT count(*) FROM orders a, orders b',
  'SELECT id FROM orders WHERE city IS NULL OR buyer IN (SELECT id FROM orders WHERE id <= 1) ORDER BY 1',
  'SELECT buyer FROM orders UNION SELECT id FROM person ORDER BY 1',
  'SELECT o.id, f.note, p.name FROM far f, orders o, person p WHERE f.id = o.id AND p.id = o.buyer ORDER BY 1',
  'SELECT id, row_number() OVER (ORDER BY state, id) FROM orders ORDER BY 1',
  'SELECT id FROM orders ORDER BY state DESC, id LIMIT 2 OFFSET 1',
  'SELECT state, count(*) FROM orders GROUP BY state ORDER BY state',
  'SELECT city, sum(amount) AS amount FROM orders GROUP BY city HAVING amount > 60 ORDER BY 1',
  'SELECT sum(amount / 7) FROM orders',
  'SELECT (SELECT sum(o.amount)) FROM orders o',
  'SELECT 1 FROM orders WHERE 1 / id = 1 HAVING 1 < 2',
  'SELECT id, (SELECT count(*) FROM large) FROM larger ORDER BY id',
  'SELECT odd.*, row_number() OVER (ORDER BY id) FROM odd ORDER BY id',
]

const postgres = {
  functions: [
    "CREATE FUNCTION twice(n int) RETURNS int STABLE LANGUAGE sql AS 'SELECT n * 2'",
    "CREATE FUNCTION rated(n int) RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN n * (SELECT max(factor) FROM rate); END'",
    "CREATE FUNCTION indirect(n int) RETURNS int STABLE LANGUAGE sql AS 'SELECT rated(n)'",
  ],
  scalars: [
    'gcd(amount, 4), quote_nullable(city), array_to_json(ARRAY[id]), twice(amount)',
    "JSON_OBJECT('a': id), JSON_VALUE(to_jsonb(id), '$' RETURNING int), city IS JSON",
    "age(now(), now()), current_date > '2020-01-01'",
  ],
  schema: [
    "CREATE TYPE stage AS ENUM ('new', 'paid', 'done')",
    'CREATE DOMAIN word AS text NOT NULL',
    'CREATE TABLE orders (id int PRIMARY KEY, buyer int, city text, amount int, state stage)',
    `CREATE TABLE odd (id int, "ID" int, w word, s text COLLATE "sv-x-icu", c char(3), f float4, j json, a text[],
      b bytea, t timestamptz, i interval, g int GENERATED ALWAYS AS (id * 2) STORED)`,
    String.raw`INSERT INTO odd (id, "ID", w, s, c, f, j, a, b, t, i) VALUES
      (0, 2, '', 'ä', 'a', 0.1, '{"a": 1.10}', '{"x,\"y",NULL}', '\x00ff', '2026-10-25 00:30Z', '1 mon -1 sec'),
      (1, 1, 'a\ "b")', 'z', NULL, 'NaN', 'null', '{}', '', 'infinity', NULL),
      (2, 0, 'NULL', 'a', '', 16777216, NULL, NULL, NULL, NULL, NULL)`,
  ],
  reads: [
    'SELECT id, amount * -1 AS "Amount" FROM orders ORDER BY amount LIMIT 1',
    'SELECT id FROM odd WHERE "ID" = 0',
    'SELECT (SELECT max((SELECT i.amount FROM orders i WHERE i.id = o.id))) FROM orders o',
    'SELECT unnest(a), sum(id) OVER () FROM odd ORDER BY 1',
    'SELECT city, amount FROM orders GROUP BY (city, amount) ORDER BY amount',
    "SELECT lower(city) FROM orders GROUP BY lower(city) HAVING lower(city) <> '' AND count(*) > 1",
    'SELECT count(DISTINCT (city, buyer)), jsonb_agg(o.* ORDER BY id) FROM orders o',
    'SELECT id FROM orders ORDER BY (amount, id)',
    "SELECT string_agg(s, '' ORDER BY s), avg(f) FROM odd WHERE id <> 1 OR s = 'z'",
    'SELECT avg(f) FROM odd WHERE id <> 1',
    'SELECT p.to_jsonb, count(*) OVER () FROM person p ORDER BY p.id',
    'SELECT public.orders.id, rank() OVER (ORDER BY amount) FROM ONLY public.orders ORDER BY 1',
    'SELECT to_json(p), count(*) FROM person p JOIN orders ON buyer = p.id GROUP BY p.id ORDER BY p.id',
    'SELECT odd.*, note FROM odd FULL JOIN far USING (id) ORDER BY odd.id, note',
    'SELECT city, buyer, count(*) FROM orders GROUP BY ROLLUP (city, buyer) ORDER BY 1, 2, 3',
    'TABLE person EXCEPT SELECT * FROM person WHERE (id > 1 AND (name <> left(name, 1))) AND id BETWEEN 1 AND 2 ORDER BY 1',
  ],
}

const mysql = {
  functions: [
    'CREATE FUNCTION twice(n int) RETURNS int DETERMINISTIC RETURN n * 2',
    'CREATE FUNCTION rated(n int) RETURNS int DETERMINISTIC RETURN n * (SELECT max(factor) FROM rate)',
    'CREATE FUNCTION indirect(n int) RETURNS int DETERMINISTIC RETURN rated(n)',
  ],
  scalars: [
    "JSON_SET('{}', '$.a', id), ST_AsText(POINT(id, 1)), SOUNDEX(city), state",
    'twice(amount)',
    'TIMESTAMPDIFF(DAY, NOW(), NOW())',
  ],
  schema: [
    `CREATE TABLE orders (id int PRIMARY KEY, buyer int, city varchar(9), amount int,
      state ENUM('new', 'paid', 'done'), KEY by_buyer (buyer))`,
    `CREATE TABLE odd (id int, paid BIT(1), tags SET('z', 'a'), s varchar(9) CHARACTER SET latin1, e text, f float,
      u bigint unsigned, d decimal(36, 18), j json, b varbinary(4), t timestamp(3) NULL, y year, p point)`,
    String.raw`INSERT INTO odd VALUES
      (0, 1, 'a', 'ä ', '😀"\\', 0.1, 18446744073709551615, 1000.1, '{"a": [1.5, "x"]}', x'00ff', '2024-03-01 23:30:00.5', 0, POINT(1, 2)),
      (1, 1, 'z', 'A', '', 16777216, 9007199254740993, 1000.1, 'null', '', '2024-03-01 01:00:00', 2024, NULL),
      (2, 0, NULL, NULL, NULL, 16777218, NULL, NULL, NULL, NULL, NULL, NULL, NULL)`,
  ],
  reads: [
    'SELECT 1 FROM odd GROUP BY y IS NULL HAVING MAX(paid) = 1',
    'SELECT SUM(IF(paid, id, 0)), GROUP_CONCAT(tags ORDER BY tags), GROUP_CONCAT(f + 0e0 ORDER BY id) FROM odd',
    'SELECT id FROM odd ORDER BY f DESC LIMIT 2',
    "SELECT /*+ SET_VAR(time_zone = '+08:00') */ DATE(t) day, COUNT(*) FROM odd WHERE t > '2024-03-01 05:00' GROUP BY 1 ORDER BY 1",
    'SELECT city, SUM(amount) AS amount FROM orders GROUP BY city ORDER BY amount / 2 DESC',
    'SELECT o.id FROM orders o FORCE INDEX (by_buyer) JOIN person p ON p.id = o.buyer ORDER BY 1',
    'SELECT + buyer, (2), + count(*) FROM orders GROUP BY + 1 ORDER BY + 1',
    'SELECT city, count(*) FROM orders GROUP BY city WITH ROLLUP',
  ],
}

let cluster: TestCluster
let one: SqlClient
let many: SqlClient

async function compare(
  text: string,
  values: readonly unknown[] = [],
  sqlClient = many,
): Promise<void> {
  const { message: _, ...expected } = await one.runQuery(text, values)
  const { message, ...actual } = await sqlClient.runQuery(text, values)
  assert.equal(actual.error, expected.error, `${text}: ${message}`)
  assert.deepEqual(actual, expected)
}

export function testExactReads(kind: DialectName): void {
  const own = kind === 'postgres' ? postgres : mysql
  const marked = (text: string): string => {
    let count = 0
    return kind === 'mysql' ? text : text.replaceAll('?', () => `$${++count}`)
  }
  suite(`${kind}: a read over shards returns the same result as one database`, () => {
    before(async () => {
      cluster = await startTestCluster(kind, { shardCount: 4, startMysql: startMysqlFamily })
      one = await openSqlClient(cluster, undefined, await cluster.createDatabase())
      many = await openSqlClient(cluster, { rules, tx: cluster.tx })
      for (const text of [
        ...own.schema,
        'CREATE TABLE rate (factor int)',
        'INSERT INTO rate VALUES (3)',
        ...own.functions,
        'CREATE TABLE person (id int PRIMARY KEY, name varchar(9))',
        'CREATE TABLE far (id int, note varchar(9))',
        'CREATE VIEW large AS SELECT id, amount FROM orders WHERE amount > 10',
        'CREATE VIEW larger (id) AS SELECT id FROM large WHERE amount > 60',
        `INSERT INTO orders VALUES (0, 1, 'Oslo', 60, 'done'), (1, 1, 'Oslo', 70, 'paid'),
          (2, 2, 'Bern', 50, 'new'), (3, 2, NULL, 1, 'new')`,
        "INSERT INTO person VALUES (1, 'Ann'), (2, 'Bo'), (3, 'Cy')",
        "INSERT INTO far VALUES (1, 'one'), (7, 'seven')",
      ]) {
        for (const sqlClient of [one, many])
          assert.equal((await sqlClient.runQuery(text)).message, undefined)
      }
    })
    after(async () => {
      for (const open of [one, many, cluster]) await open?.[Symbol.asyncDispose]()
    })
    for (const text of [...ofBoth, ...own.reads]) test(text, () => compare(text))
    testSessions(marked)
    testFunctions(own.scalars)
    test('sums and averages of every numeric type gather no rows', async () => {
      await using whole = await openSqlClient(
        cluster,
        undefined,
        await cluster.createDatabase(),
        true,
      )
      await using few = await openSqlClient(
        cluster,
        { rules, tx: cluster.tx, maxGatherRows: 1 },
        '',
        true,
      )
      await checkSums(kind, whole, few)
    })
    if (kind === 'mysql') testMysql()
    if (kind === 'mysql') testLossyValues()
  })
}

function testSessions(marked: (text: string) => string): void {
  const join = 'SELECT o.id, name FROM orders o JOIN person p ON p.id = buyer'

  test('parameters keep their types on every path', async () => {
    await compare(marked(`${join} WHERE amount > ? AND name <> ? ORDER BY 1`), [55, 'Bo'])
    await compare(marked('SELECT id, amount + ? FROM orders ORDER BY amount - ?, id'), ['2', '1'])
    await compare(marked('SELECT sum(amount + ?), sum(amount + ?) FROM orders'), ['1', '2'])
    const keyed = 'SELECT p.id, name, count(*) FROM person p, orders WHERE amount > ? GROUP BY p.id'
    await compare(marked(`${keyed} ORDER BY 1`), [1])
  })

  test('a transaction sees its own writes, and a read-only one reads', async () => {
    for (const text of ['BEGIN', "INSERT INTO orders VALUES (4, 3, 'Rome', 5, 'new')"]) {
      await Promise.all([one.runQuery(text), many.runQuery(text)])
    }
    await compare("UPDATE person SET name = 'Al' WHERE id = 1")
    await compare(`${join} ORDER BY 1`)
    for (const text of ['ROLLBACK', 'START TRANSACTION READ ONLY']) await compare(text)
    await compare(`${join} ORDER BY 1`)
    await compare('ROLLBACK')
  })

  test('only the rows that pass the conditions count against the limits', async () => {
    await using few = await openSqlClient(cluster, { rules, tx: cluster.tx, maxGatherRows: 4 })
    const { error, message } = await few.runQuery(join)
    assert.equal(error, 'SETTEE_DBPROXY_TOO_LARGE')
    assert.match(message!, /maxGatherRows \(4\).*add a condition/)
    await compare(`${join} WHERE amount > 55 AND name <> 'Bo' ORDER BY 1`, [], few)
    // Each shard sends only its first rows.
    await using first = await openSqlClient(cluster, { rules, tx: cluster.tx, maxGatherRows: 3 })
    await compare('SELECT id, now() > now() FROM orders ORDER BY id LIMIT 0', [], first)
    await compare('SELECT id FROM orders ORDER BY state LIMIT 0', [], first)
    await using small = await openSqlClient(cluster, { rules, tx: cluster.tx, maxGatherBytes: 20 })
    assert.match((await small.runQuery(join)).message!, /maxGatherBytes \(20\)/)
  })

  test('a lock on gathered rows is refused with a remedy', async () => {
    const { error, message } = await many.runQuery(`${join} FOR UPDATE`)
    assert.equal(error, 'SETTEE_DBPROXY_REFUSED')
    assert.match(message!, /a locking clause .* select the keys first/)
  })
}

function testFunctions(scalars: readonly string[]): void {
  test('rows with scalar functions are not limited, and can be locked', async () => {
    await using few = await openSqlClient(cluster, { rules, tx: cluster.tx, maxGatherRows: 1 })
    for (const outputs of scalars) {
      const text = `SELECT id, ${outputs} FROM orders ORDER BY id`
      assert.equal((await one.runQuery(text)).message, undefined)
      for (const lock of ['', ' FOR UPDATE']) await compare(text + lock, [], few)
    }
  })

  test('a function that reads a table of the first shard runs there', async () => {
    await compare('SELECT rated(amount) FROM orders ORDER BY id')
    await compare('SELECT indirect(amount) FROM orders ORDER BY id')
  })
}

/** A type, and values of it. */
const mysqlTypes = [
  ['bit(9)', '0', '300'],
  ['bit(64)', '18446744073709551614', '1'],
  ['bigint', '-9223372036854775808', '9223372036854775807'],
  ['mediumint unsigned', '16777215', '0'],
  ['decimal(65, 30)', '-0.000000000000000000000000000001', '1e30'],
  ['double', '1.7976931348623157e308', '0.1e0 + 0.2e0'],
  ['double(10, 2)', '0.1', '-12345678.99'],
  ['float(7, 3)', '0.1', '-1234.567'],
  ['date', "'0001-01-01'", "'9999-12-31'"],
  ['time(6)', "'-838:59:59'", "'00:00:00.000001'"],
  ['datetime(6)', "'2026-03-29 02:30:00.123456'", "'1000-01-01'"],
  ['year', '1901', '2155'],
  ['char(4)', "' a '", "''"],
  ['varchar(5) COLLATE utf8mb4_bin', "'null'", "x'00090a1f'"],
  ['varchar(5) CHARACTER SET latin1', "x'81809d'", "'1'"],
  ['varchar(5) CHARACTER SET utf16', "'ä😀'", "'Z'"],
  ['binary(3)', "x'ff'", "''"],
  ['mediumblob', "x'5c2200'", "''"],
  ["enum('2', '1', 'it''s', '')", "'1'", "''"],
  ["set('b', 'a')", "'a,b'", "''"],
  ['json', `'"text"'`, `'[1e0, 18446744073709551615, null]'`],
] as const

async function checkRefused(text: string, reason: RegExp): Promise<void> {
  const { error, message } = await many.runQuery(text)
  assert.equal(error, 'SETTEE_DBPROXY_REFUSED', text)
  assert.match(message!, reason)
}

/** A zone whose clocks go back from 03:00 to 02:00 at 2024-10-27 01:00 UTC. */
const autumnZone = `INSERT INTO mysql.time_zone VALUES (9000, 'N');
  INSERT INTO mysql.time_zone_name VALUES ('Autumn', 9000);
  INSERT INTO mysql.time_zone_transition_type VALUES (9000, 0, 7200, 1, 'S'), (9000, 1, 3600, 0, 'W');
  INSERT INTO mysql.time_zone_transition VALUES (9000, 1711846800, 0), (9000, 1729990800, 1)`

function testLossyValues(): void {
  const isMariadb = mysqlFlavour() === 'mariadb'

  test('a TIMESTAMP in the repeated hour keeps its place and its group', async (t) => {
    await cluster.runQuery(cluster.urls['s0']!, autumnZone)
    await compare('CREATE TABLE event (id int, t timestamp(3) NULL, j json)')
    await compare(`INSERT INTO event (id, t) VALUES (0, '2024-10-27 01:10'), (1, '2024-10-27 00:50'),
      (2, '2024-10-27 00:10'), (3, NULL), (4, '2024-10-27 00:50:00.001')`)
    await compare("SET time_zone = 'Autumn'")
    t.after(() => compare('SET time_zone = DEFAULT'))
    await compare('SELECT id FROM event ORDER BY t')
    await compare('SELECT id, t u FROM event e ORDER BY u DESC LIMIT 2 FOR UPDATE')
    await compare('SELECT id FROM event ORDER BY DATE(t), id')
    await compare('SELECT t, count(t) FROM event WHERE id > 0 GROUP BY t ORDER BY t')
    const grouped = 'SELECT min(id) FROM event GROUP BY t ORDER BY 1'
    await (isMariadb ? checkRefused(grouped, /event\.t/) : compare(grouped))
    await checkRefused(
      'SELECT id FROM (SELECT id, t u FROM event) e ORDER BY u',
      /daylight saving time/,
    )
  })

  test('a grouped BIT and the type of a JSON number are right or refused', async () => {
    await compare('SELECT paid + 0, count(*) FROM odd GROUP BY paid ORDER BY 1')
    for (const text of [
      'SELECT paid, count(*) FROM odd GROUP BY 1 ORDER BY 2',
      'SELECT DISTINCT p FROM (SELECT paid p FROM odd) o ORDER BY p',
    ]) {
      await (isMariadb ? checkRefused(text, /BIT column "paid"/) : compare(text))
    }
    const types = "SELECT JSON_TYPE(JSON_EXTRACT(j, '$.a[0]')), rank() OVER (ORDER BY id) FROM"
    await compare(`${types} odd ORDER BY id`)
    for (const value of ['1.5', 'CAST(1 AS UNSIGNED)']) {
      await compare(`UPDATE event SET j = JSON_OBJECT('a', JSON_ARRAY(${value})) WHERE id = 1`)
      const text = `${types} event ORDER BY id`
      await (isMariadb ? compare(text) : checkRefused(text, /event\.j/))
    }
  })
}

function testMysql(): void {
  test('each type is gathered without a change', async () => {
    const names = mysqlTypes.map((_, at) => `c${at}`)
    await compare(
      `CREATE TABLE typed (id int, ${mysqlTypes.map(([type], at) => `c${at} ${type}`).join()})`,
    )
    const rows = [1, 2, 3].map(
      (id) => `(${id}, ${mysqlTypes.map((type) => type[id] ?? 'NULL').join()})`,
    )
    assert.equal((await one.runQuery(`INSERT INTO typed VALUES ${rows.join()}`)).count, 3)
    await many.runQuery(`INSERT INTO typed VALUES ${rows.join()}`)
    const gathered = 'FROM typed WHERE id <= (SELECT max(id) FROM typed) ORDER BY id'
    await compare(`SELECT * ${gathered}`)
    await compare(
      `SELECT ${names.map((name) => `HEX(CONCAT(${name})), ${name} = 1`).join()} ${gathered}`,
    )
  })

  test('a sum of more than 65 digits on one shard keeps its digits', async () => {
    for (const text of ['BEGIN', 'INSERT INTO orders (id) VALUES (4)']) await compare(text)
    await compare(`SELECT SUM(${'9'.repeat(65)} - id), AVG(${'9'.repeat(65)} - id) FROM orders`)
    await compare('ROLLBACK')
  })

  test('a write to several shards adds a text parameter as a decimal', async () => {
    await compare('UPDATE odd SET d = d + ?, u = u - ? WHERE id IN (?, ?)', ['0.2', '2', 0, 1])
    await compare('SELECT d, u FROM odd ORDER BY id')
  })

  test('FOUND_ROWS() counts the rows of all shards', async () => {
    await compare('SELECT SQL_CALC_FOUND_ROWS id FROM orders ORDER BY id LIMIT 1')
    await compare('SELECT FOUND_ROWS()')
  })

  test('binary rows lose their hidden columns, however many are NULL', async () => {
    await compare('SELECT * FROM odd WHERE id >= ? ORDER BY t, s, d, id', [0])
    await compare('SELECT y, f FROM odd WHERE id >= ? ORDER BY t, s, d, id', [0])
    await compare('SELECT nothing FROM odd WHERE id >= ?', [0])
  })
}
