// CI repeats this file without a locale and in a time zone far from UTC.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { createFixture, isRefused, type Fixture } from '../../test/support/postgres/fixture.ts'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { types, userTypesSql } from '../../test/support/postgres/type-samples.ts'

const columns = types.map(([type], i) => `c${i} ${type}`).join(', ')
const values = types.map(([, value]) => value).join(', ')
const nulls = types.map(() => 'NULL').join(', ')
const others = types.map(([, , other], i) => `c${i} = ${other}`).join(', ')

const schema = `
${userTypesSql}
CREATE TABLE every (id int PRIMARY KEY, ${columns});
INSERT INTO every VALUES (1, ${values}), (2, ${nulls});
CREATE TABLE keyed_by_time
  (at timestamptz, tag char(4), n numeric, v int, PRIMARY KEY (at, tag, n));
INSERT INTO keyed_by_time VALUES ('2024-01-01 00:00+03', 'a,b', 1.0, 1), ('2024-01-02', 'x', 2, 2);
`

describe('column types', () => {
  let server: TestPostgres
  let fixture: Fixture
  before(async () => {
    server = await shareTestPostgres()
    fixture = await createFixture(server, schema)
  })
  after(() => server.stop())

  const names = types.map((_, i) => `c${i}`).join(', ')
  const statements = {
    UPDATE: `UPDATE every SET ${others}`,
    DELETE: 'DELETE FROM every',
    INSERT: `INSERT INTO every SELECT id + 2, ${names} FROM every`,
  }

  for (const [name, statement] of Object.entries(statements)) {
    test(`${types.length} columns survive the undo of ${name}, as values and as NULL`, async () => {
      const { coordinator, pool, dirty } = fixture
      const earlier = await fixture.dump('every')
      const { xid } = await coordinator.run(() => pool.query(statement))
      assert.notDeepEqual(await fixture.dump('every'), earlier)
      assert.deepEqual([await coordinator.rollback(xid), dirty], [[8], []])
      assert.deepEqual(await fixture.dump('every'), earlier)
    })
  }

  test('an untouched row counts as untouched whatever its types are', async () => {
    const { coordinator, pool, dirty } = fixture
    const { xid } = await coordinator.run(() => pool.query('DELETE FROM every WHERE id = 1'))
    await coordinator.rollback(xid)
    const again = await coordinator.run(() => pool.query(`UPDATE every SET ${others} WHERE id = 2`))
    assert.deepEqual(await coordinator.rollback(again.xid), [8])
    assert.deepEqual(dirty, [])
  })

  test('sessions with different settings agree about a row', async () => {
    const { coordinator, pool, dirty } = fixture
    const earlier = await fixture.dump('every')
    const client = await pool.connect()
    await client.query("SET TimeZone = 'Asia/Kathmandu'; SET bytea_output = 'escape'")
    const { xid } = await coordinator.run(() => client.query(statements.INSERT))
    await client.query('RESET ALL')
    client.release()
    assert.deepEqual([await coordinator.rollback(xid), dirty], [[8], []])
    assert.deepEqual(await fixture.dump('every'), earlier)
  })

  test('keys of awkward types find their rows again', async () => {
    const { coordinator, pool } = fixture
    const earlier = await fixture.dump('keyed_by_time')
    const { xid } = await coordinator.run(async () => {
      await pool.query("UPDATE keyed_by_time SET v = 5 WHERE tag = 'a,b'")
      await pool.query('DELETE FROM keyed_by_time')
    })
    const keys = coordinator.registrations.at(-1)!.lockKeys.slice('keyed_by_time:'.length)
    assert.deepEqual(keys.split(',').toSorted(), [
      '2023-12-31 21:00:00_a%2Cb _1',
      '2024-01-02 00:00:00_x   _2',
    ])
    assert.deepEqual(await coordinator.rollback(xid), [8, 8])
    assert.deepEqual(await fixture.dump('keyed_by_time'), earlier)
  })

  test('each type whose text is the same in all sessions can be a key', async () => {
    const { coordinator, plain, pool } = fixture
    const keyTypes =
      'int2 int4 int8 oid numeric float4 float8 bool bytea uuid text varchar bpchar "char" name bit ' +
      'varbit mood pg_lsn date time timetz timestamp timestamptz inet cidr macaddr macaddr8'
    for (const type of keyTypes.split(' ')) {
      await plain.query(`DROP TABLE IF EXISTS keyed; CREATE TABLE keyed (k ${type} PRIMARY KEY)`)
      await coordinator.run(() => pool.query('DELETE FROM keyed'))
      if (!type.startsWith('float')) continue
      const { xid } = await coordinator.run(() => pool.query(`INSERT INTO keyed VALUES ('-0')`))
      await coordinator.commit(xid)
      assert.equal(coordinator.registrations.at(-1)!.lockKeys, 'keyed:0')
    }
  })

  const lossy = [
    "DateStyle = 'SQL, DMY'",
    'extra_float_digits = 0',
    "IntervalStyle = 'sql_standard'",
  ]
  for (const setting of lossy) {
    test(`a session with ${setting} is refused: its texts lose digits or order`, async () => {
      const { coordinator, pool } = fixture
      const client = await pool.connect()
      await client.query(`SET ${setting}`)
      const earlier = await fixture.dump('every')
      const xid = coordinator.begin()
      await coordinator.within(xid, async () => {
        await assert.rejects(client.query('DELETE FROM every'), isRefused(/in a lossy format/))
      })
      assert.deepEqual(coordinator.branchesOf(xid), [])
      await client.query('RESET ALL')
      client.release()
      assert.deepEqual(await fixture.dump('every'), earlier)
    })
  }
})
