/** The scenarios of unique.ts. Users below 100 are on the first shard, the others on the second. */
import type { Step } from './write-scenarios.ts'

export type Server = 'postgres' | 'mysql' | 'mariadb'
/** Each scenario creates the table `t`. */
type Scenarios = Readonly<Record<string, readonly Step[]>>

const refused = (text: string, words: RegExp): Step => ({ text, refused: words })
const fails = (text: string, ...values: unknown[]): Step => ({ text, values, fails: true })
const bound = (text: string, ...values: unknown[]): Step => ({ text, values })
const create = (columns: string): string => `CREATE TABLE t (user_id int, ${columns})`

/** Two spellings of one value conflict, in one INSERT and in two. A third value is free. */
function conflicts(
  column: string,
  [one, same, other]: readonly string[],
  ...indexes: string[]
): Step[] {
  return [
    create(`v ${column}`),
    ...indexes,
    fails(`INSERT INTO t (user_id, v) VALUES (1, ${one}), (101, ${same})`),
    `INSERT INTO t (user_id, v) VALUES (1, ${one}), (101, ${other})`,
    fails(`INSERT INTO t (user_id, v) VALUES (102, ${same})`),
    fails(`UPDATE t SET v = ${same} WHERE user_id = 101`),
    `UPDATE t SET v = ${same} WHERE user_id = 1`,
    'DELETE FROM t WHERE user_id = 1',
    `UPDATE t SET v = ${one} WHERE user_id = 101`,
    'SELECT user_id FROM t',
  ]
}

export function scenariosOf(server: Server): Scenarios {
  const own = server === 'postgres' ? postgres : { ...mysql, ...(server === 'mysql' && functional) }
  return { ...kindsOfKeys, ...sourcesOfValues(server), ...transactions(server), ...own }
}

const kindsOfKeys: Scenarios = {
  'a primary key': conflicts('bigint PRIMARY KEY', [
    '9007199254740993',
    "'9007199254740993'",
    '9007199254740992',
  ]),
  'a decimal': conflicts('decimal(5, 2) UNIQUE', ['1.3', '1.30', '1.31']),
  'a float': conflicts('float(10) UNIQUE', ['0.1', '0.10', '0.2']),
  'a timestamp': conflicts('timestamp(0) NULL UNIQUE', [
    "'2026-01-01 10:00:00'",
    "'2026-01-01 10:00:00.2'",
    "'2026-01-02'",
  ]),
  'a generated column': conflicts(
    'varchar(9), low varchar(9) GENERATED ALWAYS AS (lower(v)) STORED UNIQUE',
    ["'It''s'", "'it''s'", "'é'"],
  ),
}

function upserts(isPostgres: boolean): Scenarios {
  const [first, second] = isPostgres ? ['$1', '$2'] : ['?', '?']
  const byValue = isPostgres ? 'ON CONFLICT (v) DO UPDATE SET' : 'ON DUPLICATE KEY UPDATE'
  const copy = (column: string): string =>
    `${column} = ${isPostgres ? `excluded.${column}` : `VALUES(${column})`}`
  const ignoring = (rows: string): string =>
    isPostgres
      ? `INSERT INTO t VALUES ${rows} ON CONFLICT DO NOTHING`
      : `INSERT IGNORE INTO t VALUES ${rows}`
  return {
    'an upsert finds its row on another shard': [
      create('v varchar(9) UNIQUE, n int'),
      "INSERT INTO t VALUES (1, 'a', 0), (101, 'b', 0)",
      bound(`INSERT INTO t VALUES (102, ${first}, ${second}) ${byValue} ${copy('n')}`, 'a', 1),
      ignoring("(2, 'b', 2), (3, 'b', 2), (4, 'c', 2), (104, NULL, 2)"),
      'BEGIN',
      "INSERT INTO t VALUES (5, 'd', 3)",
      `INSERT INTO t VALUES (105, 'd', 4), (6, 'b', 5), (106, 'e', 6) ${byValue} ${copy('v')}, ${copy('n')}`,
      ignoring("(107, 'a', 7)"),
      'COMMIT',
      refused(`INSERT INTO t VALUES (108, 'a', 8) ${byValue} ${copy('user_id')}`, /another shard/),
      'SELECT * FROM t ORDER BY user_id',
      'SELECT * FROM t WHERE user_id < 100 ORDER BY user_id',
      'SELECT * FROM t WHERE user_id >= 100 ORDER BY user_id',
    ],
  }
}

function sourcesOfValues(server: Server): Scenarios {
  const isPostgres = server === 'postgres'
  const upsert = isPostgres ? 'ON CONFLICT (user_id) DO UPDATE SET' : 'ON DUPLICATE KEY UPDATE'
  const trigger = (event: string): string =>
    `CREATE TRIGGER t_${event} BEFORE ${event} ON t FOR EACH ROW ${isPostgres ? 'EXECUTE FUNCTION set_v()' : 'SET NEW.v = NEW.n % 10'}`
  const [first, second] = isPostgres ? ['$1', '$2'] : ['?', '?']
  return {
    ...upserts(isPostgres),
    'defaults, subqueries and parameters': [
      create('v int DEFAULT 7 UNIQUE, n int'),
      'INSERT INTO t (user_id) VALUES (1)',
      fails('INSERT INTO t (user_id) VALUES (101)'),
      fails('INSERT INTO t VALUES (101, (SELECT 3 + 4), 0)'),
      fails(`INSERT INTO t VALUES (${first}, ${second}, 0) -- a comment`, 101, 7),
      bound(`INSERT INTO t VALUES (${first}, ${second}, 0), (2, NULL, 0), (102, NULL, 0);`, 101, 8),
      fails('UPDATE t SET v = DEFAULT WHERE user_id = 101'),
      fails('UPDATE t SET n = 7, v = n + 7 * (1 - n / 7) WHERE user_id = 101'),
      fails('UPDATE t SET v = 9 WHERE v IS NULL'),
      'UPDATE t SET v = v + 10',
      'SELECT * FROM t ORDER BY user_id',
    ],
    triggers: [
      create('v int UNIQUE, n int'),
      ...(isPostgres
        ? [
            'CREATE FUNCTION set_v() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.v := NEW.n % 10; RETURN NEW; END $$',
          ]
        : []),
      trigger('insert'),
      trigger('update'),
      'INSERT INTO t VALUES (1, 0, 11), (101, 0, 12)',
      fails('INSERT INTO t VALUES (102, 5, 21)'),
      fails('UPDATE t SET n = 31 WHERE user_id = 101'),
      'UPDATE t SET n = n + 10',
      'SELECT * FROM t ORDER BY user_id',
    ],
    'the SET clause of an upsert': [
      create('v int UNIQUE, PRIMARY KEY (user_id)'),
      'INSERT INTO t VALUES (1, 1), (101, 2)',
      isPostgres
        ? fails(`INSERT INTO t VALUES (101, 9) ${upsert} v = t.v - 1`)
        : refused(`INSERT INTO t VALUES (101, 9) ${upsert} v = v - 1`, /has the same "v"/),
      `INSERT INTO t VALUES (101, 9) ${upsert} v = t.v + 1`,
      fails('INSERT INTO t VALUES (2, 3)'),
      'SELECT * FROM t ORDER BY user_id',
    ],
    'INSERT … SELECT': [
      create('id int PRIMARY KEY, v int UNIQUE'),
      'INSERT INTO t VALUES (1, 1, 1), (101, 2, 2)',
      fails('INSERT INTO t SELECT user_id, id + 1, NULL FROM t WHERE user_id = 1'),
      fails('INSERT INTO t SELECT user_id, id + 10, 5 FROM t'),
      'INSERT INTO t SELECT user_id, id + 10, v + 10 FROM t',
      'SELECT * FROM t ORDER BY id',
    ],
    'a key that is added over duplicates': [
      create('v int, w int'),
      'INSERT INTO t VALUES (1, 7, 1), (101, 7, 2), (2, NULL, 3), (102, NULL, 4)',
      fails('ALTER TABLE t ADD UNIQUE (v)'),
      fails('CREATE UNIQUE INDEX t_v ON t (v)'),
      'INSERT INTO t VALUES (1, 7, 5)',
      'DELETE FROM t WHERE w IN (2, 5)',
      'CREATE UNIQUE INDEX t_v ON t (v)',
      fails('INSERT INTO t VALUES (101, 7, 6)'),
    ],
  }
}

export function begin(server: Server, level: string): string[] {
  if (server === 'postgres') return [`BEGIN ISOLATION LEVEL ${level}`]
  return [`SET TRANSACTION ISOLATION LEVEL ${level}`, 'BEGIN']
}

function transactions(server: Server): Scenarios {
  const moveRow = (level: string): Step[] => [
    create('v int UNIQUE'),
    'INSERT INTO t VALUES (1, 1)',
    ...begin(server, level),
    'INSERT INTO t VALUES (2, 2)',
    'SAVEPOINT a',
    fails('INSERT INTO t VALUES (102, 2)'),
    'ROLLBACK TO SAVEPOINT a',
    'DELETE FROM t WHERE user_id = 2',
    'INSERT INTO t VALUES (102, 2), (103, 3)',
    'ROLLBACK TO SAVEPOINT a',
    'INSERT INTO t VALUES (3, 3)',
    'COMMIT',
    'SELECT * FROM t ORDER BY user_id',
  ]
  return {
    'own rows and savepoints in READ COMMITTED': moveRow('READ COMMITTED'),
    'own rows and savepoints in REPEATABLE READ': moveRow('REPEATABLE READ'),
    'a row moves to another shard': [
      create('v int UNIQUE'),
      'INSERT INTO t VALUES (1, 1)',
      'BEGIN',
      'DELETE FROM t WHERE v = 1',
      'INSERT INTO t VALUES (101, 1)',
      'COMMIT',
      'SELECT * FROM t WHERE v = 1',
    ],
  }
}

const postgres: Scenarios = {
  'a numeric without a scale': conflicts('numeric UNIQUE', ['1.3', '1.30', '13']),
  'an interval': conflicts('interval UNIQUE', ["'1 day'", "'24 hours'", "'1 hour'"]),
  'a JSON value': conflicts('jsonb UNIQUE', [`'{"a": 1.0}'`, `'{"a":1}'`, `'{"a": "\\\\"}'`]),
  'an array': conflicts('numeric[] UNIQUE', ["'{1.0}'", "'{1}'", "'{1,2}'"]),
  'an enum': [
    "CREATE TYPE mood AS ENUM ('up', 'down')",
    ...conflicts('mood UNIQUE', ["'up'", "'up'", "'down'"]),
  ],
  'a collation that ignores case': [
    "CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
    ...conflicts('text', ["'Abc'", "'abc'", "'abd'"], 'CREATE UNIQUE INDEX ON t (v COLLATE loose)'),
  ],
  'an expression': [
    ...conflicts('text', ["'Ada'", "'ADA'", "'bo'"], 'CREATE UNIQUE INDEX ON t (lower(v))'),
    refused("INSERT INTO t VALUES (1, 'ada') ON CONFLICT (lower(v)) DO NOTHING", /another shard/),
    "INSERT INTO t AS x VALUES (101, 'ada') ON CONFLICT (lower(v)) DO UPDATE SET v = 'cy' RETURNING x.*",
    "UPDATE t AS x SET v = o.v FROM (VALUES ('CY')) o (v) RETURNING x.v",
  ],
  'NULLS NOT DISTINCT': conflicts('numeric UNIQUE NULLS NOT DISTINCT', ['NULL', 'NULL', '1']),
  'a partial index': [
    create('v text, "Gone" date'),
    'CREATE UNIQUE INDEX ON t (v) WHERE "Gone" IS NULL',
    "INSERT INTO t VALUES (1, 'a', NULL), (101, 'a', '2026-01-01')",
    fails("INSERT INTO t VALUES (102, 'a')"),
    fails('UPDATE t SET "Gone" = NULL WHERE user_id = 101'),
    `UPDATE t SET "Gone" = '2026-01-02' WHERE user_id = 1`,
    'UPDATE t SET "Gone" = NULL WHERE user_id = 101 RETURNING *',
  ],
  'a trigger that updates the new row': [
    create('v int UNIQUE, n int'),
    `CREATE FUNCTION copy_n() RETURNS trigger LANGUAGE plpgsql AS
      $$ BEGIN UPDATE t SET n = v WHERE user_id = NEW.user_id; RETURN NULL; END $$`,
    'CREATE TRIGGER copy_n AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION copy_n()',
    'INSERT INTO t VALUES (1, 1, 0)',
    fails('INSERT INTO t VALUES (101, 1, 0)'),
  ],
  'a row that a policy hides': [
    create('v int UNIQUE'),
    'INSERT INTO t VALUES (1, 41), (2, 42)',
    'DELETE FROM t WHERE user_id = 2',
    'GRANT ALL ON t TO pg_monitor',
    'ALTER TABLE t ENABLE ROW LEVEL SECURITY',
    'CREATE POLICY own ON t USING (user_id = 101)',
    'BEGIN',
    'SET LOCAL ROLE pg_monitor',
    'INSERT INTO t VALUES (101, 42)',
    fails('INSERT INTO t VALUES (101, 41)'),
  ],
  'a table that the transaction has created': [
    'BEGIN',
    create('v int UNIQUE'),
    'INSERT INTO t VALUES (1, 1)',
    'SAVEPOINT a',
    fails('INSERT INTO t VALUES (101, 1)'),
    'ROLLBACK TO a',
    'COMMIT',
  ],
  'a constraint that cannot be kept is refused': [
    refused(create('v int4range, EXCLUDE USING gist (v WITH &&)'), /uniquePerShard: true/),
    create('v int, EXCLUDE (user_id WITH =, v WITH =), UNIQUE (user_id, v) DEFERRABLE'),
    refused('ALTER TABLE t ADD UNIQUE (v) DEFERRABLE', /a deferrable key/),
    'INSERT INTO t VALUES (1, 1), (101, 1)',
    refused('CREATE TABLE u (LIKE t, EXCLUDE (v WITH =))', /an exclusion constraint/),
    fails('CREATE UNIQUE INDEX CONCURRENTLY ON t (v)'),
    fails('DO $$ BEGIN ALTER TABLE t ADD PRIMARY KEY (v); END $$'),
  ],
}

const mysql: Scenarios = {
  'a collation': conflicts('varchar(9) COLLATE utf8mb4_unicode_ci UNIQUE', [
    "'Straße'",
    "'strasse '",
    "'strase'",
  ]),
  'another character set': conflicts('varchar(9) CHARSET latin1 UNIQUE', ["'Äb'", "'äB'", "'c'"]),
  bytes: conflicts('varbinary(9) UNIQUE', ["x'ff00'", "x'FF00'", "x'ff'"]),
  'an enum': conflicts("enum('up', 'down') UNIQUE", ["'up'", '1', "'down'"]),
  'a prefix': conflicts('text, UNIQUE (v(3))', ["'a%cX'", "'A%Cy'", "'abcX'"]),
  'a failed statement leaves its transaction as it was': [
    create('v int UNIQUE'),
    'SET autocommit = 0',
    'INSERT INTO t VALUES (1, 1)',
    fails('INSERT INTO t VALUES (101, 2), (101, 1)'),
    'INSERT IGNORE INTO t VALUES (101, 1)',
    refused('REPLACE INTO t VALUES (101, 1)', /another shard/),
    refused('UPDATE t SET v = 5 WHERE rand() < 2', /rand\(\) chooses the rows/),
    'SET autocommit = 1',
    'SELECT * FROM t',
  ],
}

const functional: Scenarios = {
  'an expression': conflicts(
    'varchar(9) COLLATE utf8mb4_bin',
    ["'Ada'", "'ADA'", "'bo'"],
    "CREATE UNIQUE INDEX low ON t ((concat(lower(v), '''')))",
  ),
  'a numeric expression': conflicts('int, UNIQUE ((abs(v)))', ['-1', '1', '2']),
  'a multi-valued key is refused': [
    create('v json'),
    refused('ALTER TABLE t ADD UNIQUE ((CAST(v AS UNSIGNED ARRAY)))', /a multi-valued key/),
    "INSERT INTO t VALUES (1, '[1]'), (1, '[1]')",
  ],
}
