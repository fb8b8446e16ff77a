/** Which statements take the global lock first, and that nobody can tell from their results or logs. */
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { at } from '@settee/at/postgres'
import { onCleanUp } from '@settee/test-support/owner'
import { startRelay, type RelayOptions } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { runWithXid } from '@settee/tx'
import * as fc from 'fast-check'
import pg from 'pg'
import { types, userTypesSql } from '../../support/postgres/type-samples.ts'
import {
  accounts,
  add,
  drivers,
  missed,
  startCoordinator,
  useDatabase,
  type Fixture,
} from './fixture.ts'

const uuid = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'
const schema = `${accounts}; ${userTypesSql} CREATE SCHEMA other;
  CREATE TABLE other."Line" (n bigint, "Order" uuid, v int DEFAULT 7, m mood, at timestamptz,
    twice int GENERATED ALWAYS AS (v * 2) STORED, PRIMARY KEY ("Order", n));
  INSERT INTO other."Line" VALUES (9007199254740993, '${uuid}', 1);
  CREATE TABLE member (name varchar(5) PRIMARY KEY, mail text UNIQUE, v int, tags text[]);
  INSERT INTO member VALUES ('é,;', 'a', 1), ('', 'b', 1);
  CREATE TABLE post (id int PRIMARY KEY, author text REFERENCES member ON DELETE CASCADE, v int);
  INSERT INTO post VALUES (0, '', 1), (-1, '', 1); CREATE TABLE tag (name varchar(2) PRIMARY KEY);
  CREATE TABLE "5%" ("%s" text, id int PRIMARY KEY); INSERT INTO "5%" VALUES ('%1$s', 1)`

type Case = readonly [text: string, ...values: unknown[]]

const keyed: readonly Case[] = [
  [add, 5, 1],
  ['UPDATE account a SET money = $2, note = DEFAULT WHERE $1 = a.id RETURNING *, id * 2', 1, 3],
  ['/* é */ UPDATE ONLY account SET money = abs(-1) -- x\nWHERE id = 2 AND money > 0 -- y\n;'],
  // Prisma, Drizzle, Knex, TypeORM and Sequelize
  [
    'UPDATE "public"."account" SET "money" = ("public"."account"."money" - $1) WHERE ("public"."account"."id" = $2 AND 1=1) RETURNING "public"."account"."id", "public"."account"."money"',
    '1',
    '1',
  ],
  ['update "account" set "money" = "account"."money" - $1 where "account"."id" = $2', 1, 1],
  ['update "account" set "money" = "money" + $1 where "id" = $2 returning *', 1, 1],
  ['UPDATE "account" SET "note" = $1 WHERE "id" IN ($2) RETURNING "note"', 'x', 1],
  [`UPDATE "account" SET "money"="money"+ 1 WHERE "id" = '1' RETURNING *`],
  [
    'UPDATE other."Line" SET m = CAST($1::text AS mood), v = 4 WHERE "Order" = $2::uuid AND n = $3',
    'sad',
    uuid.toUpperCase(),
    9007199254740993n,
  ],
  ['UPDATE member SET v = 2 WHERE name = $1', 'é,;'],
  ["UPDATE member SET v = 2 WHERE name = ''"],
  ['UPDATE "5%" SET "%s" = $1 WHERE id = 1', '%%'],
  ['UPDATE post SET v = 2 WHERE id = 0'],
  ['UPDATE post SET v = 2 WHERE id = -1'],
  ['INSERT INTO account VALUES ($1, $2)', 99, 1],
  ["INSERT INTO account AS a (note, id) VALUES (concat('a', 'b'), 99) RETURNING a.*"],
  [
    `insert into other."Line" ("Order", v, n, m, at) values ($1, default, $2, 'sad', NULL) returning *`,
    uuid,
    1,
  ],
  ['DELETE FROM account WHERE id = $1 RETURNING *', 1],
  ['DELETE FROM other."Line" WHERE n = 9007199254740993 AND "Order" = $1', uuid],
]

const others: readonly Case[] = [
  ['UPDATE account SET (money, note) = (1, DEFAULT) WHERE id = 1'],
  ['UPDATE account SET money = 1 WHERE id = 1 OR id = 2'],
  ['UPDATE account SET money = 1 WHERE id IN (1, 2)'],
  ['UPDATE account SET money = 1 WHERE id NOT IN (1)'],
  ['UPDATE account SET money = 1 WHERE NOT id = 1'],
  ['UPDATE account SET money = 1 WHERE id IS DISTINCT FROM 1'],
  ['UPDATE account SET money = 1 WHERE id = 1::float8'],
  ['UPDATE account SET money = 1 WHERE id = $1', ' 01'],
  ['UPDATE account SET note = pg_try_advisory_xact_lock(1) WHERE id = 1'],
  ['UPDATE account SET money = (SELECT max(v) FROM post) WHERE id = 1'],
  ['UPDATE account SET id = 1, money = 2 WHERE id = 1'],
  ['UPDATE other."Line" SET v = 2 WHERE "Order" = $1', uuid],
  ["UPDATE member SET mail = 'c' WHERE name = ''"],
  ["UPDATE member SET tags = '{a}' WHERE name = ''"],
  ['UPDATE post SET author = NULL WHERE id = 0'],
  ["DELETE FROM member WHERE name = ''"],
  ["INSERT INTO post VALUES (5, '')"],
  ['INSERT INTO account VALUES (98), (99)'],
  ['INSERT INTO account VALUES (99, DEFAULT, 5)'],
  ['INSERT INTO account VALUES (99) ON CONFLICT DO NOTHING'],
]

/** Everything that the application, the coordinator and the database get from a statement. */
function observe(f: Fixture, [text, ...values]: Case, isOffered: boolean) {
  const { port } = f.tx.resources
  return f.undo(async () => {
    const registerBranch = port.registerBranch.bind(port)
    let branch: unknown
    port.registerBranch = (one) => {
      branch = [one.lockKeys, one.statement, one.isExtended, typeof one.stamp]
      return registerBranch(one)
    }
    // The process that calls tx.begin does not hold the commit.
    const xid = isOffered ? f.tx.currentXid()! : await f.tx.begin({ name: 'ordinary' })
    const result = await runWithXid(xid, () => f.query(text, values))
    port.registerBranch = registerBranch
    const { rows: logs } = await f.plain.query(
      `SELECT context, replace(replace(convert_from(rollback_info, 'UTF8'), xid, ''),
        '"branchId":' || branch_id, '') FROM undo_log WHERE xid = $1`,
      [xid],
    )
    if (!isOffered) await f.tx.rollback(xid)
    const { command, count, rowCount, oid, fields, columns, statement, rows = [...result] } = result
    return { command, count, rowCount, oid, fields, columns, statement, rows, logs, branch }
  })
}

async function compare(f: Fixture, one: Case, steps = ['lock first']): Promise<void> {
  const expected = await observe(f, one, false)
  assert.deepEqual(f.steps, ['ordinary'])
  await f.warmUp(one[0], one.slice(1))
  assert.deepEqual(await observe(f, one, true), expected)
  assert.deepEqual(f.steps, steps, one[0])
}

describe('statements that lock first on PostgreSQL', () => {
  const open = useDatabase()

  for (const driver of drivers) {
    test(`${driver}: the result, lock and undo log equal those of the ordinary path`, async (t) => {
      const f = await open(t, { driver, schema })
      for (const one of keyed) await compare(f, one)
      await compare(f, ['INSERT INTO tag VALUES ($1)', 'ab  '], missed)
    })

    test(`${driver}: a statement locks first only when it recurs, and is then prepared`, async (t) => {
      const f = await open(t, { driver })
      await f.undo(async () => {
        for (const money of [1, 2, 3, 1, 1])
          await f.query(`UPDATE account SET money = ${money} WHERE id = $1`, [1])
      })
      assert.deepEqual(f.steps, ['ordinary', 'ordinary', 'ordinary', 'lock first', 'lock first'])
      const result = await f.query(
        "SELECT generic_plans + custom_plans AS runs FROM pg_prepared_statements WHERE statement ~ 'settee:changed'",
      )
      assert.deepEqual([...(result.rows ?? result)], [{ runs: '2' }])
    })

    test(`${driver}: errors are those of the ordinary path`, async (t) => {
      const f = await open(t, { driver })
      for (const [text, ...values] of [
        [add, -101, 1],
        [add, 'many', 2],
        [add, 1, 2 ** 40],
        ['UPDATE account SET money = gold WHERE id = 3'],
        ['INSERT INTO account VALUES ($1)', 4],
      ] as Case[]) {
        const fail = () =>
          f.query(text, values).then(assert.fail, (error) => ({ ...error, text: error.message }))
        const expected = await f.tx.globalLock(fail)
        await f.warmUp(text, values)
        assert.deepEqual(await f.undo(fail), expected)
        assert.deepEqual(f.steps, ['lock first', 'withdrawal'])
      }
    })
  }

  test('a transaction with one UPDATE takes three round trips in series', async (t) => {
    let [trips, hasResponse] = [0, true]
    const counter: RelayOptions = {
      filterRequest(bytes) {
        if (hasResponse) trips++
        hasResponse = false
        return bytes
      },
      filterResponse(bytes) {
        hasResponse = true
        return bytes
      },
    }
    const { address } = await startRelay(t, await startCoordinator(t, 1000), counter)
    const { tx, url, wire } = await open(t, { address })
    const { port } = await startRelay(t, wire.port, counter)
    const connectionString = Object.assign(new URL(url), { port }).href
    const pool = at(
      tx,
      new pg.Pool({ connectionString }).on('error', () => {}),
    )
    onCleanUp(t, () => pool.end())
    // The first transactions and the deletion of undo logs can only add to the count.
    await until(async () => {
      ;[trips, hasResponse] = [0, true]
      await tx.run({ name: 'counted' }, () => pool.query(add, [1, 1]))
      return trips === 3
    })
  })

  test('a tagged template of postgres.js locks first', async (t) => {
    const f = await open(t, { driver: 'postgres.js' })
    const write = async () =>
      f.sql`UPDATE account SET ${f.sql({ money: 5 })} WHERE id = ${1n} RETURNING money`
    await f.dryRun(write)
    const rows = await f.undo(write)
    assert.deepEqual([[...rows], f.steps, await f.money()], [[{ money: 5 }], ['lock first'], 100])
  })

  test('a session without prepared statements takes the ordinary path', async (t) => {
    const f = await open(t, { preparedStatements: false })
    await f.undo(() => f.query(add, [1, 1]))
    assert.deepEqual(f.steps, ['ordinary'])
  })

  test('other statements take the ordinary path', async (t) => {
    const f = await open(t, { schema })
    for (const [text, ...values] of others) {
      await f.warmUp(text, values)
      await f.undo(() => f.query(text, values))
      assert.deepEqual(f.steps, ['ordinary'], text)
    }
  })

  // One statement for all types would be too long to be prepared.
  for (const half of [0, 1]) {
    test(`the log of every type equals that of the ordinary path, part ${half + 1}`, async (t) => {
      const covered = types.filter(
        ([type, value], i) => i % 2 === half && !/\[]|BC|294276/.test(type + value),
      )
      const list = (format: (sample: string[], i: number) => string) => covered.map(format).join()
      const f = await open(t, {
        schema: `${userTypesSql} CREATE TABLE every (id int PRIMARY KEY, ${list(([type], i) => `c${i} ${type}`)});
        INSERT INTO every VALUES (1, ${list(([, value]) => value!)}); INSERT INTO every VALUES (2)`,
      })
      await f.query("SET TimeZone = 'Asia/Kathmandu'; SET bytea_output = escape")
      // A statement with a date in a literal is not prepared, so the new values are the defaults.
      const defaults = list(
        ([type, , other], i) => `ALTER c${i} SET DEFAULT (${type === 'uuid' ? 'NULL' : other})`,
      )
      await f.plain.query(`ALTER TABLE every ${defaults}`)
      const set = list((_, i) => `c${i} = DEFAULT`)
      for (const id of [1, 2]) {
        await compare(f, [`UPDATE every SET ${set} WHERE id = $1`, id])
        await compare(f, ['DELETE FROM every WHERE id = $1', id])
      }
    })
  }

  test('the log of random values equals that of the ordinary path', async (t) => {
    const f = await open(t, {
      schema: `CREATE TABLE v (id int PRIMARY KEY, a text, b int8, c numeric, d float8, e float4,
        f bytea, g date, h timestamp, i timestamptz, "j\\""'" json)`,
    })
    await f.query("SET TimeZone = 'America/St_Johns'")
    const range = { min: new Date('0002-01-02'), max: new Date('9999-12-31'), noInvalidDate: true }
    const time = fc
      .tuple(fc.date(range), fc.nat(999))
      .map(([date, micros]) => date.toISOString().replace('Z', `${micros}Z`))
    const text = fc.oneof(fc.string({ unit: 'binary' }), fc.string({ unit: 'binary-ascii' }))
    const columns = [
      text.map((one) => one.replaceAll('\0', '')),
      fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
      fc.double(),
      fc.double(),
      fc.float(),
      fc.uint8Array({ maxLength: 200, size: 'max' }).map((bytes) => Buffer.from(bytes)),
      time,
      time,
      time,
      fc.json(),
    ]
    const insert = `INSERT INTO v VALUES (1, ${columns.map((_, i) => `$${i + 1}`).join()})`
    const rows = fc.tuple(...columns.map((column) => fc.option(column)))
    const property = fc.property(rows, (row) => compare(f, [insert, ...row]))
    await fc.assert(property, { seed: 1, numRuns: 25, endOnFailure: true })
    await compare(f, ['INSERT INTO v (id, g) VALUES (1, $1)', '0044-03-15 BC'], missed)
  })

  test('maxUndoLength holds', async (t) => {
    const f = await open(t, { maxUndoLength: 5000 })
    const text = 'UPDATE account SET note = $1 WHERE id = 1'
    const write = () => f.query(text, ['😀'.repeat(2000)])
    await f.warmUp(text, [''])
    await assert.rejects(f.undo(write), { code: 'SETTEE_TX_UNSUPPORTED_SQL' })
    assert.deepEqual(f.steps, missed)
  })
})
