import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isMariadb } from '@settee/test-support/mysql'
import { hasCode } from '../../test/support/mysql/fixture.ts'
import { openSchemaCase } from '../../test/support/mysql/schema-case.ts'

const text = (collation: string): string => `VARCHAR(20) COLLATE ${collation}`
const isConflict = hasCode('SETTEE_TX_LOCK_CONFLICT')

/** The column `v` and its key, two equal values, and another value unless all share one lock. */
type Key = readonly [definition: string, value: string, equal: string, other?: string]

const mysqlKeys: readonly Key[] = [
  [`${text('utf8mb4_0900_ai_ci')} UNIQUE`, 'Æsø', 'aeso', 'aeso '],
  [`${text('utf8mb4_0900_as_cs')} UNIQUE`, 'é', 'e\u0301', 'É'],
  [`${text('utf8mb4_bin')}, UNIQUE ((LOWER(v)))`, 'Ann', 'ANN', 'Bob'],
  [
    "VARCHAR(9), gone TIMESTAMP NULL, UNIQUE ((IF(gone IS NULL, CONCAT(v, '-'), NULL)))",
    'a',
    'A',
    'b',
  ],
  ['INT, UNIQUE ((ABS(v)))', '5', '-5', '6'],
  ['DATETIME, UNIQUE ((DATE(v)))', '2020-01-01 01:00', '2020-01-01 02:00', '2020-01-02'],
  ['VARCHAR(9), UNIQUE ((UNHEX(MD5(v))))', 'a', 'a', 'A'],
  ["JSON, UNIQUE ((CAST(v->>'$.a' AS CHAR(9))))", '{"a":1}', '{"a":1,"b":2}', '{"a":2}'],
  ['JSON, UNIQUE ((CAST(v AS UNSIGNED ARRAY)))', '[1,2]', '[2,3]'],
]
const mariadbKeys: readonly Key[] = [
  [`${text('utf8mb4_uca1400_as_cs')} UNIQUE`, 'é', 'e\u0301 ', 'É'],
  [`${text('utf8mb4_general_nopad_ci')} UNIQUE`, 'a', 'A', 'a '],
  ['TEXT UNIQUE', 'Ann', 'ANN', 'Bob'],
  ['INET6 UNIQUE', '::1', '0::1', '::2'],
]
const keys: readonly Key[] = [
  [`${text('utf8mb4_general_ci')} UNIQUE`, 'Straße', 'STRASE ', 'Strasse'],
  [`${text('utf8mb4_unicode_ci')} UNIQUE`, 'Straße', 'strasse\u00a0', 'Strase'],
  [`${text('utf8mb4_bin')} UNIQUE`, 'a', 'a  ', 'A'],
  [`${text('latin1_german2_ci')} UNIQUE`, 'Müller', 'mueller', 'Muller'],
  [`${text('utf16_general_ci')} UNIQUE`, '', ' ', 'a'],
  ['TEXT, UNIQUE (v(3))', 'äbcd', 'ABCx', 'abd'],
  ['BLOB, UNIQUE (v(2))', 'abc', 'abd', 'Abc'],
  ['DECIMAL(30, 2) UNIQUE', '9007199254740993', '9007199254740993.001', '9007199254740992'],
  ['INT, a INT AS (v % 10), b INT AS (a + 1) STORED, UNIQUE (b)', '1', '11', '2'],
  ['INT, shop INT DEFAULT 1, UNIQUE (shop, v)', '10', '10', '1'],
  ...(isMariadb ? mariadbKeys : mysqlKeys),
]

test('a freed unique value is locked in every form that the key finds equal', async (t) => {
  const db = await openSchemaCase(t, 'DO 0', { respectGlobalLocks: true })
  for (const [i, [definition, value, equal, other]] of keys.entries()) {
    await t.test(definition, async () => {
      const insert = (v: string): string => `INSERT INTO t${i} (v) VALUES ('${v}')`
      await db.plain.query(`CREATE TABLE t${i} (id INT AUTO_INCREMENT PRIMARY KEY, v ${definition});
        INSERT INTO t${i} (id, v) VALUES (1, '${value}'), (2, NULL)`)
      await assert.rejects(db.plain.query(insert(equal)), { errno: 1062 })
      const upsert = `${insert(equal)} ON DUPLICATE KEY UPDATE v = VALUES(v)`
      for (const free of [
        `DELETE FROM t${i} WHERE id = 1`,
        `UPDATE t${i} SET v = NULL WHERE id = 1`,
      ]) {
        const xid = await db.begin(free)
        const update = `UPDATE t${i} a JOIN t${i} b USING (id) SET a.v = '${equal}' WHERE id = 2`
        for (const take of [insert(equal), update]) {
          await assert.rejects(db.begin(take), isConflict)
          await assert.rejects(db.pool.query(take), isConflict)
        }
        await assert.rejects(db.pool.query(upsert), isConflict)
        if (other !== undefined) await db.rollBack(await db.begin(insert(other)))
        await db.rollBack(xid)
      }
      // MySQL itself fails if an upsert conflicts on only some values of an array.
      if (other === undefined) await assert.rejects(db.plain.query(upsert), { errno: 1032 })
      else await db.pool.query(upsert)
      assert.deepEqual(await db.rows(`SELECT COUNT(*) FROM t${i}`), [[2]])
    })
  }
})

test('parents and children share their locks, although their columns differ', async (t) => {
  const db = await openSchemaCase(t, 'DO 0')
  for (const [i, [parentType, childType, value, equal]] of [
    ['CHAR(4)', 'VARCHAR(200)', 'Änne', 'anne'],
    ['VARCHAR(2)', 'VARCHAR(200)', '㍿ﷺ', '㍿ﷺ'],
    ['CHAR(9) COLLATE utf8mb4_general_ci', text('utf8mb4_general_ci'), 'ß', 's '],
    ['INT(8) ZEROFILL', 'INT UNSIGNED', '70', '70'],
    ['BINARY(2)', 'VARBINARY(9)', 'ab', 'ab'],
  ].entries()) {
    await db.plain.query(`CREATE TABLE p${i} (ID ${parentType} PRIMARY KEY, n INT);
      CREATE TABLE c${i} (id INT PRIMARY KEY, p ${childType}, FOREIGN KEY (p) REFERENCES p${i} (id))`)
    const addChild = `INSERT INTO c${i} VALUES (1, '${equal}')`
    for (const [first, second] of [
      [`INSERT INTO p${i} VALUES ('${value}', 0)`, addChild],
      [`${addChild}; DELETE FROM c${i}`, `DELETE FROM p${i}`],
      [`DELETE FROM p${i}`, `INSERT INTO p${i} VALUES ('${equal}', 0)`],
    ] as const) {
      const xid = await db.begin(first)
      await assert.rejects(db.begin(second), isConflict, second)
      await db.coordinator.commit(xid)
    }
  }
})

test('the locks of constraints take no further statement', async (t) => {
  const db = await openSchemaCase(
    t,
    `
    CREATE TABLE parent (id INT PRIMARY KEY); INSERT INTO parent VALUES (1), (2);
    CREATE TABLE plain (id INT PRIMARY KEY, mail VARCHAR(9), p INT);
    CREATE TABLE keyed (id INT PRIMARY KEY, mail VARCHAR(9) UNIQUE, p INT, FOREIGN KEY (p) REFERENCES parent (id))`,
  )
  const client = await db.pool.getConnection()
  const readCount = async (): Promise<number> =>
    Number(
      ((await client.query("SHOW SESSION STATUS LIKE 'Questions'"))[0] as { Value: string }[])[0]!
        .Value,
    )
  const counts = new Map<string, number>()
  // The first round loads the metadata.
  for (const table of ['plain', 'keyed', 'plain', 'keyed']) {
    const start = await readCount()
    const { xid } = await db.coordinator.run(() =>
      client.query(
        `INSERT INTO ${table} VALUES (1, 'a', 1); UPDATE ${table} SET p = 2; DELETE FROM ${table}`,
      ),
    )
    counts.set(table, (await readCount()) - start)
    await db.coordinator.commit(xid)
  }
  assert.equal(counts.get('keyed'), counts.get('plain'))
})
