/**
 * Every way of using `postgres` has the same result inside a global transaction as without AT mode.
 */
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { after, before, beforeEach, test, type TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import postgres from 'postgres'
import { currentContext, silentMeter, type Meter } from '@settee/kit'
import { createPostgresJsResource } from '../postgres-resource.ts'
import {
  createFixture,
  isRefused,
  waitingLocksSql,
  type Fixture,
} from '../../../test/support/postgres/fixture.ts'
import { shareTestPostgres, type TestPostgres } from '@settee/test-support/postgres'

const fill = "TRUNCATE t; INSERT INTO t VALUES (1, 1, '::1'), (2, 2, NULL), (3, 3, NULL)"
const change = 'UPDATE t SET my_value = my_value + 1 RETURNING *'

let server: TestPostgres
let fixture: Fixture
before(async () => {
  server = await shareTestPostgres()
  fixture = await createFixture(
    server,
    'CREATE TABLE t (id int PRIMARY KEY, my_value int, ip inet UNIQUE INITIALLY DEFERRED)',
  )
})
after(() => server.stop())
beforeEach(async () => {
  fixture.coordinator.clear()
  await fixture.plain.query(fill)
})

function open(context: TestContext, options: postgres.Options<{}> = {}): postgres.Sql {
  const sql = postgres({ ...(fixture.address as object), max: 1, onnotice: () => {}, ...options })
  context.after(() => sql.end({ timeout: 0 }))
  return sql
}

function wrap(context: TestContext, sql: postgres.Sql): postgres.Sql {
  const { resource } = createPostgresJsResource({ sql, port: fixture.coordinator })
  fixture.coordinator.add(resource)
  context.after(() => resource.close())
  return sql
}

const codeOf = (error: { code: string }): string => error.code

function summarize(result: postgres.RowList<postgres.Row[]>): unknown {
  return [[...result], result.command, result.count, result.columns?.map(({ name }) => name)]
}

async function changeAndRead(sql: postgres.Sql): Promise<unknown> {
  const changed = [await sql.unsafe(change), await sql`DELETE FROM t WHERE id = ${1}`]
  return [changed.map(summarize), await sql`SELECT * FROM t`, await sql.unsafe(change).raw()]
}

type Use = [name: string, use: (sql: postgres.Sql) => Promise<unknown>, postgres.Options<{}>?]

const uses: readonly Use[] = [
  ['no transform', changeAndRead],
  [
    'a value that cannot be parsed in begin',
    (sql) => sql.begin((scope) => scope`SELECT 'a'`).catch(String),
    { types: { text: { from: [25], to: 25, parse: JSON.parse, serialize: String } } },
  ],
  [
    'a socket of its own',
    changeAndRead,
    { port: 1, socket: () => connect(server.port, '127.0.0.1') } as {},
  ],
  [
    'a value that is undefined',
    (sql) => sql`DELETE FROM t WHERE id = ${undefined as never}`.catch(codeOf),
  ],
  [
    'describe of a change',
    async (sql) => (await sql`DELETE FROM t WHERE id = ${1}`.describe()).types,
  ],
  [
    'the stack of an error',
    (sql) =>
      sql`UPDATE t SET my_value = 1 / 0`.catch((error: Error) =>
        /\n +at .*like-the-package/.test(error.stack!),
      ),
  ],
  [
    'a read in begin that is cancelled',
    (sql) =>
      sql
        .begin(async (scope) => {
          const query = scope`SELECT pg_sleep(60)`.execute()
          await until(
            async () =>
              (
                await fixture.plain.query(
                  "SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = current_database()",
                )
              ).rowCount === 1,
          )
          query.cancel()
          await query
        })
        .catch(codeOf),
  ],
  [
    'a fragment',
    (sql) => sql`DELETE FROM t ${sql`WHERE id IN ${sql([1, 2])} AND ${true}`}`.then(summarize),
  ],
  [
    'an error at COMMIT',
    (sql) =>
      sql`UPDATE t SET ip = ${'::1'} WHERE id = ${'2'}`.catch((error: postgres.PostgresError) => [
        error.code,
        error.parameters,
      ]),
  ],
  ['names of columns in camel case', changeAndRead, { transform: postgres.camel }],
  [
    'names of columns in capitals',
    changeAndRead,
    { transform: { column: (name) => name.toUpperCase() } },
  ],
  [
    'rows that are transformed',
    changeAndRead,
    { transform: { row: (row) => ({ ...row, isSeen: true }) } },
  ],
  [
    'values that are transformed',
    changeAndRead,
    { transform: { value: (value) => String(value) } },
  ],
  ['a text without values', (sql) => sql.unsafe('DELETE FROM t').then(summarize)],
  [
    'a statement without rows after another',
    (sql) => sql.unsafe(`${change}; SET jit = off`).then(summarize),
  ],
  [
    'a list of fragments',
    (sql) => sql`DELETE FROM t ${[sql`WHERE id`, sql`IN (${1})`] as never}`.then(summarize),
  ],
  ['an array as a value', (sql) => sql`DELETE FROM t WHERE id = ANY (${[1, 2]})`.then(summarize)],
  [
    'forEach over a change',
    async (sql) => {
      const rows: unknown[] = []
      return [summarize((await sql.unsafe(change).forEach((row) => rows.push(row))) as never), rows]
    },
  ],
  [
    'cursors over a change, to its end and closed early',
    async (sql) => {
      const batches: unknown[] = []
      await sql.unsafe(change).cursor(2, (rows) => batches.push([...rows]))
      await sql.unsafe(change).cursor((rows) => batches.push([...rows]) && sql.CLOSE)
      return batches
    },
  ],
  [
    'files',
    async (sql) => {
      const folder = createTemporaryFolder(untilExit)
      const answers: unknown[] = [await sql.file(join(folder, 'none')).catch(codeOf)]
      const path = join(folder, 'query.sql')
      for (const text of [change, "SELECT 'ä' AS letter"]) {
        await writeFile(path, text)
        answers.push(
          await sql.file(path),
          await sql.begin((scope) => [scope.file(path), scope`SELECT 1`]),
        )
      }
      return answers
    },
  ],
  [
    'options, helpers, describe and cursors in begin',
    (sql) =>
      sql.begin('isolation level serializable', async (scope) => {
        const batches: unknown[] = []
        const { columns } = await scope`DELETE FROM ${scope('t')} RETURNING id`.describe()
        const reading = scope`SELECT id FROM t`.cursor(2, (rows) => batches.push([...rows]))
        await Promise.all([reading, scope.unsafe(change)])
        return [columns.length, batches, await scope`SHOW transaction_isolation`]
      }),
  ],
  [
    'a savepoint of one query',
    (sql) =>
      sql.begin((scope) =>
        (scope.savepoint as unknown as postgres.Sql)`DELETE FROM t`.then(summarize),
      ),
  ],
  [
    'a caught error fails its savepoint only',
    (sql) =>
      sql.begin(async (scope) => [
        await scope.savepoint((inner) => inner`SELECT 1 / 0`.catch(codeOf)).catch(String),
        await scope.unsafe(change),
      ]),
  ],
  [
    'the first error fails begin',
    (sql) =>
      sql
        .begin(async (scope) => {
          await scope`SELECT 1 / 0`.catch(codeOf)
          await scope.unsafe(change)
        })
        .catch(codeOf),
  ],
  ['invalid SQL in begin', (sql) => sql.begin((scope) => scope`UPDATE`).catch(codeOf)],
  [
    'a failed transaction on a reserved connection',
    async (sql) => {
      const reserved = await sql.reserve()
      const answers: unknown[] = []
      for (const text of ['BEGIN', change, 'SELECT 1 / 0', 'COMMIT', change]) {
        answers.push(await reserved.unsafe(text).then(({ command }) => command, codeOf))
      }
      reserved.release()
      return [answers, await sql`SELECT * FROM t`]
    },
  ],
  [
    'a query that is cancelled while it waits for a row',
    async (sql) => {
      const holder = await fixture.plain.connect()
      await holder.query(`BEGIN; ${change}`)
      const query = sql.unsafe(change)
      const answer = query.catch(codeOf)
      await until(async () => (await holder.query(waitingLocksSql)).rowCount === 1)
      query.cancel()
      return answer.finally(() => holder.release(true))
    },
  ],
  [
    'a query that is cancelled immediately',
    async (sql) => {
      await sql`SELECT 1`
      const query = sql.unsafe(change).execute()
      query.cancel()
      const code = await query.catch(codeOf)
      await sql.end({ timeout: 1 })
      return code
    },
  ],
]

for (const [name, use, options] of uses) {
  test(`as without AT mode, and undone: ${name}`, async (context) => {
    const earlier = await fixture.dump('t')
    const bare = [await use(open(context, options)), await fixture.dump('t')]
    await fixture.plain.query(fill)
    const sql = wrap(context, open(context, options))
    const { xid, result } = await fixture.coordinator.run(() => use(sql))
    const changed = await fixture.dump('t')
    await fixture.coordinator.rollback(xid)
    assert.deepEqual([result, changed], bare)
    assert.deepEqual(await fixture.dump('t'), earlier)
  })
}

test('connections and savepoints from outside work there, and are refused inside', async (context) => {
  const sql = wrap(context, open(context))
  const use = async (one: Pick<postgres.Sql, 'unsafe'>): Promise<number> => {
    const inside = fixture.coordinator.run(async () => one.unsafe(change))
    await assert.rejects(inside, isRefused(/opened outside of it/))
    return (await one.unsafe(change)).count
  }
  const reserved = await sql.reserve()
  assert.equal(await use(reserved), 3)
  assert.ok(!('savepoint' in reserved))
  reserved.release()
  await sql.begin(async (scope) => {
    assert.equal(await scope.savepoint('named', use), 3)
    assert.equal((await (scope.savepoint as unknown as postgres.Sql)`DELETE FROM t`).count, 3)
  })
  assert.throws(() => wrap(context, sql), /already under global transactions/)
})

test('nothing runs after the end of begin, and nothing stays open after a release', async (context) => {
  const sql = wrap(context, open(context))
  await fixture.coordinator.run(async () => {
    const { scope } = await sql.begin((one) => ({ scope: one }))
    await assert.rejects(scope.unsafe(change), /after its sql\.begin had ended/)
    await assert.rejects(
      sql.begin((one) => one.prepare('name')),
      isRefused(/^PREPARE TRANSACTION/),
    )
    const reserved = await sql.reserve()
    await reserved.unsafe('BEGIN; DELETE FROM t')
    reserved.release()
    assert.equal((await sql`SELECT FROM t`).count, 3)
    await assert.rejects(reserved`SELECT 1`, /not queryable/)
  })
})

test('rows come in the context of their query, notifications in none', async (context) => {
  const sql = wrap(context, open(context))
  const seen: unknown[] = []
  const note = (): void => void seen.push(currentContext().xid)
  const { xid } = await fixture.coordinator.run(async () => {
    await sql`SELECT 1`.forEach(note)
    await sql`SELECT 1`.cursor(note)
    await sql.listen('news', note)
    await sql.notify('news', 'hello')
  })
  await until(() => seen.length === 3)
  assert.deepEqual(seen, [xid, xid, undefined])
})

test('each query is measured once however it ends, but no cursor', async (context) => {
  const times: number[] = []
  const meter: Meter = {
    ...silentMeter,
    histogram: (name) => ({ record: (seconds) => name.includes('driver') && times.push(seconds) }),
  }
  const { sql } = createPostgresJsResource({ sql: open(context), port: fixture.coordinator, meter })
  await fixture.coordinator.run(async () => {
    const reserved = await sql.reserve()
    for (const one of [reserved, sql]) {
      await one`SELECT 1`
      await one`SELECT 1`.cursor(() => {})
      await assert.rejects(one`SELECT 1 / 0`, { code: '22012' })
      await assert.rejects(one`SELECT ${undefined as never}`, { code: 'UNDEFINED_VALUE' })
      reserved.release()
    }
  })
  assert.deepEqual(
    times.map((seconds) => seconds > 0),
    [true, true, false, true, true, false],
  )
})
