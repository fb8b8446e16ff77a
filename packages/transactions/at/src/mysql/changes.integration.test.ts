/** Changes of tables with unusual keys and relations: as without AT mode, and undone or refused. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type { ResultSetHeader } from 'mysql2/promise'
import { BranchStatus, removeConstraintLocks } from '@settee/tx/internal/resource'
import { createFixture, isRefused, type Fixture } from '../../test/support/mysql/fixture.ts'
import { shareTestMariadb } from '@settee/test-support/mariadb'
import { isMariadb, shareTestMysql, type TestMysql } from '@settee/test-support/mysql'

const schema = `
CREATE TABLE t (id INT PRIMARY KEY, v INT, code INT UNIQUE, doc JSON);
CREATE TABLE u (id INT PRIMARY KEY, v INT, FOREIGN KEY (id) REFERENCES t (id));
CREATE TABLE line (id INT AUTO_INCREMENT, shop INT, v INT, PRIMARY KEY (id, shop));
CREATE TABLE word (id VARCHAR(9) PRIMARY KEY, v INT);
CREATE TABLE raw (id VARBINARY(9) PRIMARY KEY, v INT);
CREATE TABLE flag (id BIT(8) PRIMARY KEY, tags SET('a', 'b') UNIQUE);
CREATE TABLE tree (id INT PRIMARY KEY, up INT, FOREIGN KEY (up) REFERENCES tree (id));
CREATE TABLE twig (id INT PRIMARY KEY, up INT,
  FOREIGN KEY (up) REFERENCES twig (id) ON DELETE CASCADE);
CREATE TABLE pair (id INT PRIMARY KEY, a INT, b INT, c INT UNIQUE, UNIQUE (a, b));
CREATE TABLE follower (id INT PRIMARY KEY, a INT, b INT,
  FOREIGN KEY (a, b) REFERENCES pair (a, b) ON UPDATE CASCADE);
CREATE TABLE odd (id INT PRIMARY KEY, kind ENUM('', 'a'));
CREATE TABLE coded (id INT PRIMARY KEY DEFAULT 5, hidden INT INVISIBLE, a INT, b INT AS (a + 1) STORED UNIQUE);
SET sql_mode = 'STRICT_TRANS_TABLES';
CREATE TABLE stamp (id INT, at TIMESTAMP DEFAULT 0, PRIMARY KEY (id, at));
CREATE DATABASE far; CREATE TABLE far.\`a \`\`b\` (id INT PRIMARY KEY, v INT);
INSERT INTO t (id, v, code) VALUES (1, 1, 1), (2, 2, 2), (3, 3, 3); INSERT INTO u VALUES (1, 1);
INSERT INTO word VALUES ('1', 1), ('01', 1), ('a', 1); INSERT INTO raw VALUES (X'FF', 1), ('ä', 1);
INSERT INTO flag VALUES (1, 'a'); INSERT INTO tree VALUES (1, NULL), (2, 1), (3, 2);
INSERT INTO pair VALUES (1, 1, 1, 1); INSERT IGNORE INTO odd VALUES (1, 'none')`
const mariadbSchema = `${schema};
CREATE SEQUENCE counter; CREATE TABLE big (id INT PRIMARY KEY, body LONGTEXT);
INSERT INTO big VALUES (1, REPEAT('x', 8 * 1024 * 1024 - 1000))`
const tables = 't, u, line, word, raw, flag, tree, twig, pair, odd, coded, stamp, far.`a ``b`'

const servers: TestMysql[] = []
/** Checksums of the tables at the start; the last database is on MariaDB. */
const earlier = new Map<Fixture, unknown>()

async function open(server: TestMysql, sql: string): Promise<void> {
  servers.push(server)
  const fixture = await createFixture(server, sql, { maxRows: 3 })
  earlier.set(fixture, await fixture.rows(`CHECKSUM TABLE ${tables}`))
}

before(async () => {
  if (!isMariadb) await open(await shareTestMysql(), schema)
  await open(await shareTestMariadb(), mariadbSchema)
})
after(async () => {
  for (const fixture of earlier.keys()) await fixture.close()
  for (const server of servers) await server.stop()
})

/** MySQL has no RETURNING and no sequences, refuses dates of zeros, and has larger packets. */
function fixtureFor(sql: string): Fixture {
  return [...earlier.keys()].at(/RETURNING|counter|stamp|big/.test(sql) ? -1 : 0)!
}

/** The result of a statement without AT mode. Its changes are not kept. */
async function runWithDryRun(
  fixture: Fixture,
  sql: string,
  values: unknown[] = [],
): Promise<ResultSetHeader> {
  const connection = await fixture.plain.getConnection()
  await connection.beginTransaction()
  try {
    return (await connection.execute<ResultSetHeader>(sql, values as never))[0]
  } finally {
    await connection.rollback()
    connection.release()
  }
}

async function assertUntouched(fixture: Fixture): Promise<void> {
  assert.deepEqual(await fixture.rows(`CHECKSUM TABLE ${tables}`), earlier.get(fixture))
}

const upsert = 'ON DUPLICATE KEY UPDATE v = 9'
const list = "JSON_TABLE('[2]', '$[*]' COLUMNS (id INT PATH '$')) AS list"
const undone: readonly [sql: string, locks: RegExp, values?: unknown[]][] = [
  ['UPDATE t SET v = 9', /^t:1,2,3$/],
  ['UPDATE t SET doc = ? WHERE id = ?', /^t:1$/, [{ a: 1 }, true]],
  ['UPDATE (t, u) SET u.v = 9 WHERE t.id = u.id', /^u:1$/],
  ['UPDATE t LEFT JOIN u USING (id) SET t.v = 9, u.v = 9', /^t:1,2,3;u:1$/],
  ['UPDATE t LEFT JOIN u USING (id) SET t.v = 9, u.v = 9 WHERE t.id = 2', /^t:2$/],
  ['UPDATE t a JOIN t b ON b.id = a.id + 2 SET a.v = 9, b.v = 8', /^t:1,3$/],
  ['UPDATE t JOIN (SELECT 2 AS n) d ON n = id SET v = 9', /^t:2$/],
  ['UPDATE pair SET B = 2', /^pair:1$/],
  ['REPLACE INTO twig VALUES (1, NULL)', /^twig:1$/],
  ['INSERT INTO tree VALUES (4, 4)', /^tree:4$/],
  ['UPDATE pair SET c = 2', /^pair:1$/],
  ['INSERT INTO coded VALUES (DEFAULT, 1, DEFAULT)', /^coded:5$/],
  ['INSERT INTO coded (a) SELECT RAND()', /^coded:5$/],
  ['UPDATE t SET v = 9 WHERE FALSE', /^$/],
  ['UPDATE t SET id = ?, v = 9 WHERE id = ?', /^t:2$/, ['2', 2]],
  ['UPDATE t SET id = id, v = 9 ORDER BY code DESC LIMIT 2', /^t:3,2$/],
  ['UPDATE t LEFT JOIN u USING (id) SET u.id = t.id, u.v = 9', /^u:1$/],
  ["UPDATE raw SET id = UNHEX('FF'), v = 9 WHERE id = X'FF'", /^raw:ff$/],
  [
    'INSERT INTO t (id) VALUES (1), (7) ON DUPLICATE KEY UPDATE id = VALUES(id), v = 9',
    /^t:1;t:7$|^t:1,7$/,
  ],
  ['INSERT INTO t (id) VALUES (?) ON DUPLICATE KEY UPDATE id = ?, v = 9', /^t:1$/, [1, 1]],
  [`UPDATE t JOIN ${list} USING (id) SET v = 9`, /^t:2$/],
  [`DELETE FROM t WHERE id IN (SELECT id FROM ${list})`, /^t:2$/],
  [`INSERT INTO tree SELECT id + 5, NULL FROM t JOIN ${list} USING (id)`, /^tree:7$/],
  ['DELETE FROM t WHERE FALSE RETURNING id', /^$/],
  ['DELETE FROM t WHERE id > ? ORDER BY id DESC LIMIT ?', /^t:3$/, [1, '1']],
  ['SELECT 1 FOR UPDATE', /^$/],
  ['SELECT id FROM (SELECT 1) d, t ORDER BY id LIMIT ? FOR UPDATE', /^$/, ['1']],
  ['INSERT INTO stamp (id) VALUES (1)', /^stamp:1_0000-/],
  ['DELETE FROM pair', /^pair:1$/],
  ['DELETE IGNORE FROM t', /^t:2,3$/],
  ['DELETE FROM t WHERE id = 3 RETURNING v', /^t:3$/],
  ['DELETE t, u FROM t LEFT JOIN u USING (id) WHERE t.id = 2', /^t:2$/],
  ['DELETE FROM tree ORDER BY id DESC', /^tree:3,2,1$/],
  ['INSERT INTO tree VALUES (4, 3), (5, 4), (6, 5)', /^tree:4,5,6$/],
  ['INSERT INTO twig VALUES (1, NULL), (2, 1)', /^twig:1,2$/],
  ['INSERT INTO far.`a ``b` VALUES (1, 1)', /^far.`a ``b`:1$/],
  ['INSERT INTO line (shop) VALUES (7), (8)', /^line:\d+_7,\d+_8$/],
  ['INSERT INTO line (id, shop) VALUES (?, 7), (NULLIF(1, 1), 8)', /^line:\d+_7,\d+_8$/, [null]],
  ['INSERT INTO line (shop) VALUES (7) RETURNING id', /^line:\d+_7$/],
  ['INSERT INTO line (id, shop) SELECT NULL, 7 UNION SELECT 0, 8', /^line:\d+_7,\d+_8$/],
  ['INSERT INTO line (shop) SELECT id FROM t WHERE FALSE', /^$/],
  ['INSERT IGNORE INTO t (id) VALUES (1), (4)', /^t:4$/],
  ['INSERT IGNORE INTO t (id) VALUES (1)', /^$/],
  [`INSERT INTO t (id, code) VALUES (?, ?) ${upsert}`, /^t:1$/, [true, null]],
  [`INSERT INTO t (code, id) VALUES (1 + 1, 3 + 4) ${upsert}`, /^t:2$/],
  [`INSERT INTO t (id) VALUES (7), (7) ${upsert}`, /^t:7$/],
  ['INSERT INTO t (id) VALUES (1) ON DUPLICATE KEY UPDATE t.id = ID, t.v = 9', /^t:1$/],
  [`INSERT INTO word VALUES (1, 2) ${upsert}`, /^word:1$/],
  [`INSERT INTO word VALUES (CONCAT('0', 1), 2) ${upsert}`, /^word:01$/],
  [`INSERT INTO raw VALUES (?, 2), (?, 2) ${upsert}`, /^raw:c3a4,ff$/, [Buffer.of(255), 'ä']],
  [`INSERT INTO raw VALUES (UNHEX('FF'), 2) ${upsert}`, /^raw:ff$/],
  ["REPLACE INTO flag VALUES (1 + 1, 'a')", /^flag:01,02$/],
  ["REPLACE INTO flag SELECT id, 'b' FROM flag", /^flag:01$/],
  ['REPLACE INTO word VALUES (2, 1), (2, 2)', /^word:2$/],
  ['REPLACE INTO word SELECT id, v FROM t WHERE FALSE', /^$/],
]

for (const [sql, locks, values = []] of undone) {
  test(`its rows are locked and undone: ${sql}`, async () => {
    const fixture = fixtureFor(sql)
    const { coordinator, pool } = fixture
    const bare = await runWithDryRun(fixture, sql, values)
    coordinator.registrations.length = 0
    const { xid, result } = await coordinator.run(() =>
      pool.execute<ResultSetHeader>(sql, values as never),
    )
    const statuses = await coordinator.rollback(xid)
    assert.ok(statuses.every((one) => one === BranchStatus.PhaseTwo_Rollbacked))
    assert.equal(result[0].affectedRows, bare.affectedRows)
    assert.match(
      coordinator.registrations.map((one) => removeConstraintLocks(one.lockKeys) || 'none').join(),
      locks,
    )
    await assertUntouched(fixture)
  })
}

const refused: readonly [sql: string, reason: RegExp][] = [
  ['UPDATE t, word SET t.v = 9', /^UPDATE of more than 3 rows/],
  [
    'UPDATE t SET nothing = 1',
    /^UPDATE … SET nothing .* no table of the statement has this column/,
  ],
  ['UPDATE t SET x.v = 1', /^UPDATE … SET x\.v /],
  [
    'UPDATE t SET id = 3 WHERE id > 1',
    /^an UPDATE of key column "id" of table "t" .* primary key has changed/,
  ],
  [
    "UPDATE word SET id = 'A' WHERE id = 'a'",
    /^an UPDATE of key column "id" of table "word" .* primary key has changed/,
  ],
  [
    'INSERT INTO t (id, code) VALUES (7, 2) ON DUPLICATE KEY UPDATE id = VALUES(id)',
    /^an UPDATE of key column "id" of table "t" /,
  ],
  [
    'INSERT INTO t (id) VALUES (2) ON DUPLICATE KEY UPDATE id = 7',
    /^an UPDATE of key column "id" of table "t" /,
  ],
  ['INSERT INTO counter VALUES (1, 1, 9, 1, 1, 0, 0, 0)', /it is a sequence/],
  ['DELETE FROM big', /too long to be restored by a single statement/],
  ['REPLACE INTO coded (a) VALUES (1)', /the unique key "b" is on a column prefix/],
  ['INSERT INTO word SELECT a.id * 10 + b.id, 1 FROM t a, t b', /^INSERT of more than 3 rows/],
  ['DELETE FROM odd', /column "kind" has no exact and unambiguous form in UTF-8/],
  ["REPLACE INTO flag VALUES (2, 'b,a')", /key column "tags" is not known/],
  ['REPLACE INTO flag VALUES (2, 1)', /key column "tags" is not known/],
  ['INSERT INTO t (v, id) VALUES (7, v + 1)', /key column "id" is not known/],
  ['INSERT IGNORE INTO t (v) VALUES (7)', /key column "id" is not known/],
  ['INSERT IGNORE INTO t (id) VALUES (NULL)', /key column "id" is not known/],
  ['INSERT INTO line (v, shop) VALUES (7, v)', /key column "shop" is not known/],
  ['INSERT INTO t (id) VALUES (7.4)', /cannot find all of its rows/],
  ['INSERT IGNORE INTO t (id) VALUES (7.4)', /cannot find all of its rows/],
  ['INSERT IGNORE INTO t (id) VALUES (7.4) RETURNING id', /does not report how many rows/],
]

for (const [sql, reason] of refused) {
  test(`it is refused and leaves nothing: ${sql}`, async () => {
    const fixture = fixtureFor(sql)
    const running = fixture.coordinator.run(() => fixture.pool.query(sql))
    await assert.rejects(running, isRefused(reason))
    await assertUntouched(fixture)
  })
}

for (const sql of [
  'INSERT INTO missing VALUES (1)',
  'UPDATE missing SET v = 1',
  'DELETE FROM missing',
  'DELETE missing FROM missing JOIN t',
]) {
  test(`the server reports the missing table: ${sql}`, async () => {
    const fixture = fixtureFor(sql)
    const running = fixture.coordinator.run(() => fixture.pool.query(sql))
    await assert.rejects(running, { code: 'ER_NO_SUCH_TABLE' })
  })
}
