import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { loadPostgresGrammar } from '@settee/sql/internal/postgres'
import { analyzeSql } from './analyze-sql.ts'
import type { Plan } from './plan.ts'
import type { Analysis } from './write-target.ts'

const mark = /\(CASE WHEN pg_catalog\.current_setting.*? AS "settee:image"/g

let older: Analysis
let newer: Analysis

/** The plan with the mark shortened, for reading. */
function planOf(analysis: Analysis, sql: string): Plan {
  const plan = analyzeSql(analysis, sql)
  const short = (_key: string, value: unknown): unknown =>
    typeof value === 'string' ? value.replaceAll(mark, 'MARK').replaceAll(/\s+/g, ' ') : value
  return JSON.parse(JSON.stringify(plan, short)) as Plan
}

const cases: [sql: string, plan: Partial<Record<string, unknown>>][] = [
  [
    "INSERT INTO a.t VALUES ('é😀') ;",
    { text: `INSERT INTO a.t VALUES ('é😀') RETURNING MARK, "t".*` },
  ],
  [
    'INSERT INTO t AS x VALUES (1) RETURNING *',
    { text: `INSERT INTO t AS x VALUES (1) RETURNING *, MARK, "x".*` },
  ],
  ['DELETE FROM t -- all;', { text: 'DELETE FROM t RETURNING MARK, "t".*' }],
  [
    'UPDATE t SET a = $1 WHERE b = $3 OR c = $2 OR b = $3',
    {
      columns: ['a'],
      pin: {
        imageText: 'SELECT MARK, "t".*, "t".ctid FROM t WHERE b = $1 OR c = $2 OR b = $1',
        imageParameters: [3, 2],
        parameter: 4,
        lock: 'FOR NO KEY UPDATE OF "t"',
      },
      text:
        'UPDATE t SET a = $1 WHERE (b = $3 OR c = $2 OR b = $3 ) ' +
        'AND "t".ctid = ANY ($4::pg_catalog.tid[]) RETURNING MARK, "t".*',
    },
  ],
  [
    `UPDATE ONLY "a b"."T" AS "x" SET a = '$9 WHERE', (b, c) = (1, 2) RETURNING "x".a`,
    {
      relation: { schema: 'a b', name: 'T' },
      columns: ['a', 'b', 'c'],
      pin: {
        imageText: `SELECT MARK, "x".*, "x".ctid FROM ONLY "a b"."T" AS "x"`,
        imageParameters: [],
        parameter: 1,
        lock: 'FOR NO KEY UPDATE OF "x"',
      },
      text:
        `UPDATE ONLY "a b"."T" AS "x" SET a = '$9 WHERE', (b, c) = (1, 2) ` +
        'WHERE "x".ctid = ANY ($1::pg_catalog.tid[]) RETURNING "x".a, MARK, "x".*',
    },
  ],
  [
    'SELECT a IS DISTINCT FROM b, extract(year FROM c) FROM ONLY t x JOIN u ON true ' +
      'FOR UPDATE OF x',
    {
      relations: [{ name: 't' }],
      text:
        'SELECT a IS DISTINCT FROM b, extract(year FROM c) , MARK, "x".* ' +
        'FROM ONLY t x JOIN u ON true FOR UPDATE OF x',
    },
  ],
]

/** From PostgreSQL 18 on. */
const newerCases: typeof cases = [
  [
    'UPDATE t SET a = b WHERE random() < 1 RETURNING a',
    { text: 'UPDATE t SET a = b WHERE random() < 1 RETURNING a, MARK, "old".*, "new".*' },
  ],
  [
    'UPDATE t SET a = old.b FROM old RETURNING old.b',
    {
      text:
        'UPDATE t SET a = old.b FROM old RETURNING WITH (OLD AS "settee:old", ' +
        'NEW AS "settee:new") old.b, MARK, "settee:old".*, "settee:new".*',
    },
  ],
  [
    'UPDATE t SET a = 1 RETURNING WITH (OLD AS o) o.b, new.b',
    {
      text: 'UPDATE t SET a = 1 RETURNING WITH (OLD AS o) o.b, new.b, MARK, "o".*, "new".*',
    },
  ],
  [
    'INSERT INTO t VALUES (1) ON CONFLICT (a) DO UPDATE SET a = excluded.a, b = t.b + 1',
    {
      verb: 'UPSERT',
      columns: ['a', 'b'],
      possiblyUnchanged: ['a'],
      text:
        'INSERT INTO t VALUES (1) ON CONFLICT (a) DO UPDATE SET a = excluded.a, b = t.b + 1 ' +
        'RETURNING MARK, "old".*, "new".*',
    },
  ],
]

const olderCases: typeof cases = [
  [
    'UPDATE t x SET a = u.b IS DISTINCT FROM c FROM u JOIN v ON true WHERE u.id = $2 AND x.a = $1',
    {
      text:
        'UPDATE t x SET a = u.b IS DISTINCT FROM c FROM u JOIN v ON true WHERE ' +
        '(u.id = $2 AND x.a = $1 ) AND "x".ctid = ANY ($3::pg_catalog.tid[]) RETURNING MARK, "x".*',
      pin: {
        imageText:
          'SELECT MARK, "x".*, "x".ctid FROM t x WHERE EXISTS ' +
          '(SELECT FROM u JOIN v ON true WHERE u.id = $1 AND x.a = $2 )',
        imageParameters: [2, 1],
        parameter: 3,
        lock: 'FOR NO KEY UPDATE OF "x"',
      },
    },
  ],
  [
    'INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET b = 1 RETURNING *',
    {
      image: 'touched',
      text:
        'INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET b = 1 ' +
        'RETURNING *, MARK, ("t".xmax <> 0), "t".*',
    },
  ],
]

describe('splicing of statements', () => {
  before(async () => {
    const grammar = await loadPostgresGrammar()
    older = { grammar, features: { hasReturningOld: false } }
    newer = { grammar, features: { hasReturningOld: true } }
  })

  function check(analysis: Analysis, [sql, expected]: (typeof cases)[number]): void {
    const plan = planOf(analysis, sql)
    for (const [key, value] of Object.entries(expected)) {
      assert.deepEqual(plan[key as keyof Plan], value)
    }
  }

  for (const one of [...cases, ...olderCases]) test(one[0], () => check(older, one))
  for (const one of newerCases) test(`${one[0]}, PostgreSQL 18`, () => check(newer, one))

  test('a string is split into its statements', () => {
    const plan = planOf(newer, "SELECT ';' ;; -- ;\n DELETE FROM t; BEGIN;")
    assert.ok(plan.kind === 'MANY')
    assert.deepEqual(
      plan.statements.map(({ text }) => text),
      ["SELECT ';'", 'DELETE FROM t', 'BEGIN'],
    )
  })

  test('a keyword used as a name leads to a refusal, never to a wrong splice', () => {
    for (const sql of [
      'UPDATE t AS set SET a = 1 WHERE b = 2',
      'WITH update AS (SELECT 1) UPDATE t SET a = 1 WHERE b = 2',
    ]) {
      assert.throws(() => planOf(older, sql), /was refused inside a global transaction/)
    }
  })

  test('what a statement may do to its table is known', () => {
    const merge = 'MERGE INTO t USING u ON true WHEN MATCHED AND x THEN UPDATE SET a = 1 WHEN'
    const upsert =
      'INSERT INTO t VALUES (1) ON CONFLICT (a) DO UPDATE SET a = excluded.a, b = excluded.a, c = t.c, d = excluded.d.e, e = 1'
    for (const [sql, expected] of Object.entries({
      'INSERT INTO t VALUES (1)': ['INSERT', '', '', false],
      'UPDATE t SET a = 1': ['UPDATE', 'a', 'a', false],
      'UPDATE t SET a = a + 1, b = $1::int, c = d': ['UPDATE', 'abc', 'b', false],
      'DELETE FROM t WHERE CURRENT OF c': ['DELETE', '', '', true],
      [upsert]: ['UPSERT', 'abcde', 'ae', false],
      [`${merge} MATCHED THEN DELETE`]: ['MERGE', 'a', '', true],
      [`${merge} NOT MATCHED THEN INSERT (b) VALUES (1)`]: ['MERGE', 'a', '', false],
    })) {
      const plan = analyzeSql(newer, sql)
      assert.ok(plan.kind === 'WRITE')
      assert.deepEqual(
        [plan.verb, plan.columns.join(''), plan.possiblyUnchanged.join(''), plan.deletes],
        expected,
      )
    }
  })

  test('only the tables that a SELECT locks are checked', () => {
    for (const [sql, expected] of Object.entries({
      'SELECT 1 FROM t a, u, (SELECT 1) s, (SELECT 2), f() FOR UPDATE OF a': 't',
      'SELECT 1 FROM t JOIN u ON true FOR UPDATE OF t NOWAIT FOR SHARE': 't,u NOWAIT',
      'WITH t AS (SELECT 1) SELECT 1 FROM t, s.t x, u FOR UPDATE': 't,u',
      'SELECT 1 FOR UPDATE': 'PASS',
    })) {
      const plan = analyzeSql(newer, sql)
      const message =
        plan.kind === 'LOCK'
          ? plan.relations.map(({ name }) => name).join() + (plan.isNoWait ? ' NOWAIT' : '')
          : plan.kind
      assert.equal(message, expected)
    }
  })

  test('what changes no rows passes', () => {
    const texts =
      '-- nothing|FETCH c|CLOSE c|SHOW a|SET CONSTRAINTS ALL DEFERRED|LISTEN a|UNLISTEN a|NOTIFY a|LOCK t|DISCARD ALL|DEALLOCATE a|COPY t TO STDOUT|DECLARE c CURSOR FOR TABLE t'
    for (const sql of texts.split('|')) assert.equal(analyzeSql(newer, sql).kind, 'PASS')
  })

  test('locks and changes are refused wherever they hide', () => {
    for (const sql of [
      'SELECT 1 FROM t, (TABLE u) s FOR UPDATE OF s',
      'SELECT (WITH d AS (DELETE FROM t) SELECT 1)',
      'COPY (SELECT (TABLE t FOR UPDATE)) TO STDOUT',
      'COPY (DELETE FROM t RETURNING a) TO STDOUT',
      "COPY t TO '/file'",
      'INSERT INTO t VALUES ((TABLE t FOR UPDATE))',
      ...['', 'FROM u', 'FROM s.t', 'FROM t, u', 'FROM f()'].map(
        (from) => `DELETE FROM t WHERE (SELECT a ${from} FOR UPDATE)`,
      ),
    ]) {
      assert.throws(() => analyzeSql(newer, sql), { code: 'SETTEE_TX_UNSUPPORTED_SQL' }, sql)
    }
  })

  test('the old and new rows get other aliases only if their names are taken', () => {
    const isRenamed = (sql: string): boolean =>
      JSON.stringify(planOf(newer, sql)).includes('OLD AS \\"settee:old')
    for (const sql of [
      'UPDATE old SET a = 1',
      'UPDATE t new SET a = 1',
      'WITH old AS (SELECT) UPDATE t SET a = 1',
    ])
      assert.ok(isRenamed(sql), sql)
    for (const sql of [
      'DELETE FROM old',
      'UPDATE t SET old = 1',
      'UPDATE old SET a = 1 RETURNING WITH (OLD AS o) 1',
    ])
      assert.ok(!isRenamed(sql), sql)
  })

  test('before PostgreSQL 18 the functions of a condition are known to run twice', () => {
    const calls = [
      { schema: 's', name: 'g', isRepeated: true },
      { name: 'f', isRepeated: false },
    ]
    assert.partialDeepStrictEqual(planOf(older, 'UPDATE t SET a = f() WHERE s.g()'), { calls })
  })
})
