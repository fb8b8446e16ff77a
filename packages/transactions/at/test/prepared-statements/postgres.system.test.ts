/** Prepared statements must not change what an application sees, whatever happens to its tables. */
import assert from 'node:assert/strict'
import { after, before, test, type TestContext } from 'node:test'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'
import { createFixture, type Fixture } from '../support/postgres/fixture.ts'
import { triggerSql } from '../support/postgres/schemas.ts'
import { drivers, openService, urlOf, type Query, type Service } from './postgres-service.ts'

let server: TestPostgres
let fixture: Fixture
before(async () => {
  server = await shareTestPostgres()
  fixture = await createFixture(
    server,
    "CREATE TYPE mood AS ENUM ('1', 'glad'); CREATE TABLE note (id serial PRIMARY KEY)",
  )
})
after(() => server.stop())

const admin = (text: string) => fixture.plain.query(text)
const create = (type = 'int', name = 't') =>
  `CREATE TABLE ${name} (id int PRIMARY KEY, v ${type}, w_x int); INSERT INTO ${name} VALUES (1), (2), (3), (4);`
const reset = (type?: string) =>
  admin(
    `DROP SCHEMA IF EXISTS other CASCADE; DROP TABLE IF EXISTS t, u; DROP FUNCTION IF EXISTS touch; ${create(type)}`,
  )
const retype = (type: string) => `ALTER TABLE t ALTER v TYPE ${type} USING NULL`
const update = 'UPDATE t SET v = $1 WHERE id = $2 RETURNING *'
const addNote = 'INSERT INTO note DEFAULT VALUES'

function repeat(service: Service, text = update, values: unknown[] = [null, 1]): Promise<void> {
  return service.undo(async () => {
    for (let i = 0; i < 4; i++) await service.query(text, values)
  })
}

/** [the type of `v`, the migration, a value that is then written] */
const migrations = [
  ['int', 'ALTER TABLE t ADD z int DEFAULT 7', '1'],
  ['int', 'ALTER TABLE t DROP w_x', '1'],
  ['int', 'ALTER TABLE t RENAME w_x TO z', '1'],
  ['int', retype('bigint'), '9007199254740993'],
  ['real', retype('numeric'), '1234567.891'],
  ['timestamp', retype('timestamptz'), '2027-01-01T10:00:00+05:00'],
  ['timestamptz', retype('text'), 'no date'],
  ['text', retype('mood'), 'glad'],
  ['int', `DROP TABLE t; ${create()}`, '1'],
  ['int', `ALTER TABLE t RENAME TO u; ${create()}`, '1'],
] as const

for (const driver of drivers) {
  const open = async (t: TestContext, options?: Parameters<typeof openService>[3]) => {
    await reset()
    return openService(t, driver, urlOf(fixture.address), options)
  }

  for (const isLocal of [false, true]) {
    test(`${driver}: a table may change ${isLocal ? 'during a local transaction' : 'between statements'}`, async (t) => {
      const service = await open(t, { preparedStatements: isLocal || 'auto' })
      for (const [type, migration, value] of migrations) {
        await reset(type)
        await repeat(service)
        assert.notDeepEqual(await service.listPrepared('UPDATE t'), [], migration)
        let [earlier, rows]: unknown[] = []
        const work = async (query: Query) => {
          await query(addNote)
          await admin(migration)
          earlier = await fixture.dump('t')
          if (isLocal) assert.deepEqual(await query(update, [value, 0]), [])
          rows = await query(update, [value, 1])
        }
        await service.undo(async () => {
          await (isLocal ? service.transaction(work) : work(service.query))
          assert.equal((await fixture.dump('note')).length, 1)
        })
        assert.deepEqual(await fixture.dump('t'), earlier, migration)
        assert.deepEqual(rows, await service.query(update, [value, 1]), migration)
      }
    })
  }

  test(`${driver}: a new cascade and a new trigger are noticed`, async (t) => {
    const service = await open(t)
    const remove = 'DELETE FROM t WHERE id = $1'
    await repeat(service)
    await repeat(service, remove, [1])
    await admin(
      'CREATE TABLE u (id int PRIMARY KEY REFERENCES t ON DELETE CASCADE); INSERT INTO u VALUES (1)',
    )
    await repeat(service, remove, [1])
    assert.equal((await fixture.dump('u')).length, 1)
    await admin(triggerSql('touch', 'AFTER UPDATE ON t', `${addNote}; RETURN NEW;`))
    await assert.rejects(repeat(service), { code: 'SETTEE_TX_UNSUPPORTED_SQL' })
    assert.deepEqual(await fixture.dump('note'), [])
  })

  test(`${driver}: the application may drop the statements, and fail with a value`, async (t) => {
    const service = await open(t, {
      preparedStatements: true,
      js: { transform: { column: { from: (name) => name.replace('_', '') } } },
    })
    for (const drop of ['DISCARD ALL', 'DEALLOCATE ALL', "DO 'BEGIN DEALLOCATE ALL; END'", '']) {
      await repeat(service)
      const [name] = await service.listPrepared('INSERT INTO public.undo_log')
      await service.query(drop || `DEALLOCATE "${name}"`)
      await service.undo(() =>
        service.transaction(async (query) => {
          await query('SELECT 1')
          await query(update, [5, 1])
        }),
      )
    }
    await repeat(service)
    await service.undo(() =>
      assert.rejects(
        service.transaction((query) => query(update, ['x', 1])),
        { code: '22P02' },
      ),
    )
    await service.undo(() => assert.rejects(service.query(update, ['x', 1]), { code: '22P02' }))
    await repeat(service)
    assert.equal(await fixture.undoCount(), 0)
  })

  test(`${driver}: a statement follows the search_path and the role`, async (t) => {
    const service = await open(t)
    const earlier = await fixture.dump('t')
    const expectWritten = async (table: string) => {
      await service.undo(async () => {
        await service.query(update, [5, 1])
        assert.notDeepEqual(await fixture.dump(table), earlier)
      })
      assert.deepEqual(await fixture.dump(table), earlier)
    }
    await admin(`CREATE SCHEMA other; ${create('int', 'other.t')}`)
    await repeat(service)
    await service.undo(() =>
      assert.rejects(
        service.transaction(async (query) => {
          await query('SET LOCAL ROLE pg_read_all_data')
          await query(update, [5, 1])
        }),
        { code: '42501' },
      ),
    )
    await service.query('SET search_path = other, public')
    await expectWritten('other.t')
    await admin('DROP TABLE other.t')
    await repeat(service)
    await admin(create('int', 'other.t'))
    await expectWritten('other.t')
  })

  test(`${driver}: a statement is prepared only if its plan and literals cannot go out of date`, async (t) => {
    const service = await open(t)
    await reset('timestamptz')
    for (const text of [
      'UPDATE t SET v = NULL WHERE w_x = $1',
      'UPDATE t SET v = NULL WHERE id = $1 OR w_x = 1',
      "UPDATE t SET v = 'now' WHERE id = $1",
      "UPDATE t SET v = '2027-01-01 10:00' WHERE id = $1",
      'UPDATE t SET w_x = (SELECT id FROM note WHERE id = $1) WHERE id = 1',
    ])
      await repeat(service, text, [1])
    await service.undo(async () => {
      for (let i = 0; i < 4; i++) await service.query(`UPDATE t SET w_x = ${i} WHERE id = 1`)
    })
    assert.deepEqual(await service.listPrepared('UPDATE'), [])
    await repeat(service, 'SELECT v FROM t WHERE id = $1 FOR UPDATE', [1])
    assert.equal((await service.listPrepared('SELECT v')).length, 1)
    await service.undo(async () => {
      for (let i = 0; i < 141; i++) await service.query(`UPDATE t SET w_x = ${i >> 1} WHERE id = 0`)
    })
    assert.equal((await service.listPrepared('')).length, 64)
  })

  test(`${driver}: preparation can be turned off`, async (t) => {
    const service = await open(
      t,
      driver === 'pg' ? { preparedStatements: false } : { js: { prepare: false } },
    )
    await repeat(service)
    assert.deepEqual(await service.listPrepared(''), [])
  })

  test(`${driver}: migrations under load lose no write`, async (t) => {
    const { coordinator, transaction } = await open(t, { max: 4, preparedStatements: true })
    const changes = [
      'ADD z int',
      'ALTER v TYPE bigint',
      'RENAME z TO y',
      'ALTER v TYPE numeric',
      'DROP y',
    ]
    await Promise.all(
      [1, 2, 3, 4].map((id) =>
        coordinator.run(async () => {
          for (let i = 0; i < 25; i++) {
            if (id === 1 && i % 5 === 4) await admin(`ALTER TABLE t ${changes.shift()}`)
            await transaction(async (query) => {
              await query('SELECT 1')
              await query('UPDATE t SET v = coalesce(v, 0) + $1 WHERE id = $2', [1, id])
            })
          }
        }),
      ),
    )
    assert.deepEqual((await admin('SELECT DISTINCT v FROM t')).rows, [{ v: '25' }])
    assert.equal((await admin('DELETE FROM undo_log')).rowCount, 100)
  })
}
