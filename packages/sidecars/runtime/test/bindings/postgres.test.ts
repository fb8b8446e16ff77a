import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { defaultLimits } from '../../src/config/model.ts'
import { component, startEnvironment } from '../support/runtime.ts'

test('the PostgreSQL binding', async (t) => {
  const { url, ...database } = await sharePostgres()
  const { startRuntime } = await startEnvironment(t)
  t.after(() => database.stop())
  const { hostname: host, port, username: user, password, pathname } = new URL(url)
  const { request } = await startRuntime('shop', {
    limits: { ...defaultLimits, maxBodyBytes: 50_000 },
    components: [
      component('db', 'bindings.postgresql', { connectionString: url, maxConns: '1' }),
      component('parts', 'bindings.postgres', {
        host,
        port,
        user,
        password,
        database: pathname.slice(1),
      }),
      component('hasty', 'bindings.postgres', { url, queryTimeout: '20ms' }),
    ],
  })
  const invoke = (operation: string, sql: string, params = '', name = 'db', headers = {}) =>
    request('POST', `/v1.0/bindings/${name}`, { operation, metadata: { sql, params } }, headers)
  const query = async (sql: string, params = '', name = 'db', headers = {}) =>
    (await invoke('query', sql, params, name, headers)).text()
  const exec = async (sql: string, params = '') => {
    const response = await invoke('exec', sql, params)
    return response.headers.get('metadata.rows-affected') ?? (await response.text())
  }

  await t.test('exec counts rows, and takes several statements and long ones', async () => {
    assert.equal(
      await exec('CREATE TABLE t (id int PRIMARY KEY);\nINSERT INTO t VALUES (1), (2) -- 茶'),
      '2',
    )
    assert.equal(await exec(`DELETE FROM t WHERE id = $1 -- ${'x'.repeat(20_000)}`, '[2]'), '1')
    assert.equal(await query('SELECT id FROM t', '', 'parts'), '[[1]]')
    assert.equal(await query('SELECT id FROM t WHERE false'), '[]')
  })

  await t.test('values keep every digit, in both directions', async () => {
    await exec("SET TIME ZONE 'Asia/Kathmandu'")
    for (const [type, parameter, expected = parameter] of [
      ['bigint', '9223372036854775807'],
      ['numeric', '12345678901234567890.123456789012345678900'],
      ['numeric', '10.00'],
      ['numeric', '"NaN"'],
      ['int', '1.0', '1'],
      ['float8', '0.1'],
      ['bool', 'false'],
      ['text', 'null'],
      ['text', String.raw`"a'\"\\茶"`],
      ['bytea', String.raw`"\\x00ff"`, '"AP8="'],
      ['json', '{"b": 9007199254740993, "a": 1.10}'],
      ['jsonb', '[1.10, "a"]'],
      ['timestamptz', '"2027-01-04T23:30:00.123456Z"'],
      ['timestamp', '"2027-01-04 08:00:00.000001"', '"2027-01-04T08:00:00.000001Z"'],
      ['timestamp', '"infinity"'],
      ['date', '"2027-01-04"', '"2027-01-04T00:00:00Z"'],
      ['time', '"00:00:01.5"', '{"Microseconds":1500000,"Valid":true}'],
      [
        'interval',
        '"1 year 2 mons -3 days -00:00:01"',
        '{"Microseconds":-1000000,"Days":-3,"Months":14,"Valid":true}',
      ],
      ['uuid', '"ff000000-0000-0000-0000-000000000001"', `[255,${'0,'.repeat(14)}1]`],
      ['bigint[]', '[[9007199254740993,null],[1,2]]'],
      ['text[]', String.raw`["NULL",null,"a,\"b\\}",""]`],
    ])
      assert.equal(await query(`SELECT $1::${type}`, `[${parameter}]`), `[[${expected}]]`)
  })

  await t.test('a failure names its cause, and changes nothing', async () => {
    const xid = { 'tx-xid': '127.0.0.1:8091:1' }
    assert.match(await exec('INSERT INTO t VALUES (1)'), /SQLSTATE 23505/)
    assert.match(await exec('BEGIN; INSERT INTO t VALUES (3)'), /left a transaction open/)
    assert.match(await exec('SELECT $1::nothing', '[[1]]'), /SQLSTATE 42704/)
    assert.match(await exec('SELECT 1', '{}'), /must be a JSON array/)
    assert.match(await query('DELETE FROM t RETURNING id', '', 'db', xid), /read-only/)
    assert.equal((await invoke('exec', 'DELETE FROM t', '', 'db', xid)).status, 400)
    assert.match(await query('SELECT generate_series(1, 20000)'), /--max-body-size/)
    assert.match(await query('SELECT pg_sleep(2)', '', 'hasty'), /queryTimeout.*may have executed/)
    assert.equal(await query('SELECT id FROM t', '', 'db', xid), '[[1]]')
  })

  await t.test('close can be repeated, and refuses later statements', async () => {
    for (const _ of [1, 2]) assert.equal((await invoke('close', '')).status, 204)
    assert.match(await query('SELECT 1'), /closed/)
  })
})
