/** The scenarios of writes.ts. Users below 100 are on the first shard, the others on the second. */
import type { TableRule } from '../../src/core/rules.ts'
import type { DialectName } from '../../src/engine/ports.ts'

export interface Checked {
  readonly text: string
  readonly values?: readonly unknown[]
  /** The expected refusal. The single database does not get the statement. */
  readonly refused?: RegExp
  /** The single database also returns an error. */
  readonly fails?: boolean
}

export type Step = string | Checked
type Scenarios = Readonly<Record<string, readonly Step[]>>

const byUser = {
  key: 'user_id',
  type: 'integer',
  range: [{ below: 100, shard: 's0' }, { shard: 's1' }],
} as const
const numbered = { ...byUser, ids: { id: 'sequence' } } as const

export const tables: Readonly<Record<string, TableRule<'s0' | 's1'>>> = {
  orders: numbered,
  ticket: numbered,
  counted: numbered,
  member: byUser,
  priced: byUser,
  relaxed: { ...byUser, uniquePerShard: true },
  stamped: byUser,
  child: byUser,
  grown: byUser,
  device: { key: 'id', type: 'uuid', hash: ['s0', 's1'] },
  daily: { key: 'at', type: 'timestamp', time: { every: 'day', shards: ['s0', 's1'] } },
  rate: { everywhere: true },
  parent: { everywhere: true },
  middle: { everywhere: true },
  plans: { everywhere: true },
}

const refused = (text: string, words: RegExp): Step => ({ text, refused: words })
const fails = (text: string): Step => ({ text, fails: true })
const bound = (text: string, ...values: unknown[]): Step => ({ text, values })
const orders = 'SELECT * FROM orders ORDER BY id'

export function scenariosOf(kind: DialectName): Scenarios {
  return {
    ...rowChanges(kind),
    ...roundedValues(kind),
    ...schemaChanges(kind),
    ...(kind === 'postgres' ? postgres : mysql),
  }
}

function rowChanges(kind: DialectName): Scenarios {
  const isPostgres = kind === 'postgres'
  const [first, second, third] = isPostgres ? ['$1', '$2', '$3'] : ['?', '?', '?']
  const upsert = isPostgres ? 'ON CONFLICT (id) DO UPDATE SET' : 'ON DUPLICATE KEY UPDATE'
  return {
    'an UPDATE may set the shard key as long as no row has to move': [
      `CREATE TABLE orders (id ${isPostgres ? 'bigserial' : 'bigint AUTO_INCREMENT'} PRIMARY KEY, user_id int, amount int)`,
      'INSERT INTO orders (user_id, amount) VALUES (1, 10), (101, 20), (102, 30)',
      'UPDATE orders SET user_id = 101, amount = 5 WHERE id = 2',
      bound(
        `UPDATE orders o SET user_id = ${first}, amount = ${second} WHERE o.id = ${third}`,
        1,
        6,
        1,
      ),
      'UPDATE orders SET user_id = 103 WHERE id = 3',
      'UPDATE orders SET user_id = 1, amount = 0 WHERE id = 999',
      'UPDATE orders SET amount = CASE id WHEN 1 THEN 7 ELSE 8 END, user_id = CASE WHEN id = 1 THEN 1 WHEN id = 2 THEN 101 ELSE NULL END WHERE id IN (1, 2)',
      refused('UPDATE orders SET user_id = 1, amount = 0 WHERE id IN (1, 2)', /move a row/),
      refused('UPDATE orders SET user_id = user_id + 99', /move a row/),
      refused(`UPDATE orders SET user_id = ${isPostgres ? 'random' : 'rand'}()`, /move a row/),
      refused('UPDATE orders SET amount = (SELECT max(amount) FROM orders)', /several shards/),
      orders,
    ],
    'a shard key may be an expression': [
      bound(`INSERT INTO orders (user_id) VALUES (${first} + 100), (CAST('7' AS decimal(9)))`, 4),
      'SELECT id FROM orders WHERE user_id = 104',
      'SELECT id FROM orders WHERE user_id = 7',
      refused('INSERT INTO orders (user_id) VALUES (nullif(1, 1))', /cannot be routed/),
    ],
    'an upsert by the primary key finds its row, or is refused': [
      `INSERT INTO orders VALUES (2, 101, 50) ${upsert} user_id = 101, amount = 50`,
      `INSERT INTO orders VALUES (2, 1, 0) ${upsert} amount = 0`,
      refused(
        `INSERT INTO orders VALUES (2, 1, 0) ${upsert} user_id = 1`,
        /on another shard has the same "id"/,
      ),
      refused(`INSERT INTO orders VALUES (2, 101, 0) ${upsert} user_id = 1`, /move a row/),
      fails('INSERT INTO orders VALUES (2, 1, 0)'),
      orders,
    ],
    'a unique key without the shard key holds over all shards': [
      'CREATE TABLE member (user_id int PRIMARY KEY, email varchar(20) UNIQUE, a int, b int, UNIQUE (a, b))',
      "INSERT INTO member VALUES (1, 'ann', 1, 1), (101, 'bo', 1, 2), (102, NULL, 1, NULL), (2, NULL, 1, NULL)",
      {
        text: `INSERT INTO member (user_id, email) VALUES (103, ${first})`,
        values: ['ann'],
        fails: true,
      },
      fails("INSERT INTO member (user_id, email) VALUES (3, 'cy'), (103, 'cy')"),
      fails("INSERT INTO member (user_id, email) VALUES (3, lower('BO'))"),
      fails("UPDATE member SET email = 'bo' WHERE user_id = 1"),
      fails('UPDATE member SET b = b - 1 WHERE user_id = 101'),
      bound(`UPDATE member SET email = ${first}, b = ${second} WHERE user_id = 1`, 'ann', 5),
      "UPDATE member SET email = concat(email, '!') WHERE email IS NOT NULL",
      'SELECT * FROM member ORDER BY user_id',
    ],
  }
}

function roundedValues(kind: DialectName): Scenarios {
  const isPostgres = kind === 'postgres'
  const first = isPostgres ? '$1' : '?'
  return {
    'a unique value is looked up as its column would store it': [
      'CREATE TABLE priced (user_id int PRIMARY KEY, price decimal(5,1) UNIQUE, day date UNIQUE, ' +
        `at ${isPostgres ? 'timestamp(0)' : 'datetime'} UNIQUE, code char(3) UNIQUE, name varchar(3) UNIQUE, n int UNIQUE)`,
      "INSERT INTO priced VALUES (1, 1.3, '2026-01-01', '2026-01-01 10:00:00', 'a', 'abc', -2)",
      'INSERT INTO priced (user_id, n) VALUES (101, 7.2)',
      ...Object.entries({
        price: '1.26',
        day: "'2026-01-01 10:00:00'",
        at: "'2026-01-01 10:00:00.2'",
        code: "'a '",
        name: "'abc  '",
        n: '-2.2',
      }).flatMap(([column, value]) => [
        fails(`INSERT INTO priced (user_id, ${column}) VALUES (102, ${value})`),
        fails(`UPDATE priced SET ${column} = ${value} WHERE user_id = 101`),
      ]),
      {
        text: `INSERT INTO priced (user_id, price) VALUES (102, ${first})`,
        values: ['1.26'],
        fails: true,
      },
      'UPDATE priced SET n = n * 1.1, price = 1.24 WHERE user_id = 101',
      'SELECT user_id, price, n FROM priced ORDER BY user_id',
    ],
  }
}

function schemaChanges(kind: DialectName): Scenarios {
  const isPostgres = kind === 'postgres'
  const token = isPostgres ? 'uuid DEFAULT gen_random_uuid()' : 'varchar(36) DEFAULT (uuid())'
  const serial = isPostgres ? 'bigserial' : 'bigint AUTO_INCREMENT'
  return {
    'a foreign key does not change a shard key, also by way of another': [
      'CREATE TABLE parent (id int PRIMARY KEY, n int)',
      'CREATE TABLE middle (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES parent (id) ON UPDATE CASCADE ON DELETE CASCADE)',
      'CREATE TABLE child (user_id int, FOREIGN KEY (user_id) REFERENCES middle (id) ON UPDATE CASCADE ON DELETE CASCADE)',
      ...['parent (id)', 'middle', 'child'].map((name) => `INSERT INTO ${name} VALUES (1), (102)`),
      refused('UPDATE middle SET id = 101 WHERE id = 1', /change "child.user_id"/),
      refused('UPDATE parent SET id = 101 WHERE id = 1', /change "child.user_id"/),
      'UPDATE parent SET n = 5',
      'DELETE FROM parent WHERE id = 102',
      'SELECT * FROM child',
    ],
    'a new column is not filled by each shard independently': [
      'CREATE TABLE plans (name varchar(9), n int)',
      'CREATE TABLE grown (user_id int)',
      `ALTER TABLE grown ADD id ${serial} PRIMARY KEY`,
      'ALTER TABLE grown DROP COLUMN id',
      "INSERT INTO plans VALUES ('gold', 1)",
      'INSERT INTO grown VALUES (1), (101)',
      refused(`ALTER TABLE plans ADD a int, ADD COLUMN token ${token}`, /each copy of "plans"/),
      refused(
        'ALTER TABLE plans ADD at timestamp DEFAULT CURRENT_TIMESTAMP',
        /each copy of "plans"/,
      ),
      refused(`ALTER TABLE grown ADD id ${serial} PRIMARY KEY`, /number its rows/),
      `ALTER TABLE parent ADD token ${token.split(' ')[0]}`,
      `ALTER TABLE parent ALTER token SET ${token.slice(token.indexOf('DEFAULT'))}`,
      refused('INSERT INTO parent (id) VALUES (7)', /the default of "token"/),
      "ALTER TABLE plans ADD serial varchar(9) DEFAULT 'now()'",
      'ALTER TABLE grown ADD at timestamp DEFAULT CURRENT_TIMESTAMP',
    ],
  }
}

const postgres: Scenarios = {
  'the bulk writes of ORMs run, and return their rows in order': [
    'CREATE TABLE counted (id bigserial PRIMARY KEY, user_id int, doc jsonb, code char(3), f float8)',
    `INSERT INTO counted (user_id, doc, code, f) SELECT * FROM UNNEST(('{101,1,102}'::int2[])::integer[],
      ARRAY['{"a": "it''s \\\\"}', NULL, '1.10']::jsonb[], '{abc,de,f}'::char(3)[], '{0.1,1e300,NaN}'::float8[]) RETURNING *`,
    bound(
      `INSERT INTO counted (user_id, code) SELECT p0::INTEGER, p1::VARCHAR FROM (VALUES ($1::INTEGER, $2, 0), ($3::INTEGER, $4, 1))
        AS imp_sen(p0, p1, sen_counter) ORDER BY sen_counter RETURNING counted.id, counted.id AS id__1`,
      105,
      'x',
      5,
      'y',
    ),
    bound(
      "WITH u AS (SELECT unnest($1::int[]) AS n) INSERT INTO counted (user_id, doc) SELECT n, '[]' FROM u",
      [6, 106],
    ),
    'INSERT INTO counted (user_id) SELECT 1 WHERE false RETURNING id',
    'INSERT INTO counted (user_id, f) SELECT user_id + 100, 1.5 FROM counted WHERE user_id = 1 RETURNING id',
    `INSERT INTO counted (id, user_id, f) SELECT * FROM UNNEST('{1,2}'::int[], '{101,1}'::int[], '{7,8}'::int[])
      ON CONFLICT (id) DO UPDATE SET user_id = EXCLUDED.user_id, f = EXCLUDED.f`,
    bound(
      'UPDATE counted c SET user_id = v.u, f = 0 FROM (VALUES (3, $1::int), (5, 5)) v (id, u) WHERE c.id = v.id',
      102,
    ),
    bound('INSERT INTO counted (user_id) VALUES (CAST($1::text AS numeric(9)))', '107'),
    'SELECT * FROM counted ORDER BY id',
    'SELECT id FROM counted WHERE user_id = 101 ORDER BY id',
  ],
  'the functions of a sequence know the generated ids': [
    'INSERT INTO counted (user_id) VALUES (101), (1)',
    "SELECT lastval(), currval('counted_id_seq'), currval(pg_get_serial_sequence('counted', 'id'))",
    "SELECT nextval('public.counted_id_seq')",
    "INSERT INTO counted (id, user_id) VALUES (nextval('counted_id_seq'), 101) RETURNING id",
    'INSERT INTO counted (user_id) VALUES (1) RETURNING id',
    "SELECT setval('counted_id_seq', 9000)",
    'ALTER SEQUENCE counted_id_seq INCREMENT 50',
    "SELECT nextval('counted_id_seq'), nextval('counted_id_seq') AS next",
    'CREATE TABLE own (id serial, n int)',
    'INSERT INTO own (n) VALUES (1)',
    'SELECT lastval()',
  ],
  'a DO block changes the schema where its statements belong': [
    "DO $$ BEGIN CREATE TYPE state AS ENUM ('new; EXECUTE'); EXCEPTION WHEN duplicate_object THEN NULL; END $$",
    `DO $a$ BEGIN IF NOT EXISTS (SELECT 1 FROM information_schema.columns WHERE table_name = 'grown' AND column_name = 'state')
      THEN ALTER TABLE grown ADD state state; END IF; END $a$`,
    'SELECT state FROM grown WHERE user_id = 101',
    'DO $$ BEGIN UPDATE own SET n = 2; END $$',
    "DO 'BEGIN ALTER TABLE grown ADD word text DEFAULT ''a''; END'",
    'SELECT word FROM grown WHERE user_id = 101',
    "CREATE FUNCTION today() RETURNS date STABLE LANGUAGE sql AS 'SELECT current_date'",
    refused('DELETE FROM middle WHERE today() IS NULL', /copies/),
    refused("DO $$ BEGIN EXECUTE 'DELETE FROM gr' || 'own'; END $$", /EXECUTE/),
    refused('DO $$ BEGIN DELETE FROM grown; END $$', /one shard only/),
    refused(
      "DO $$ BEGIN CREATE TYPE t AS ENUM ('a'); INSERT INTO own (n) VALUES (1); END $$",
      /split the statement/,
    ),
    refused(
      'DO $$ BEGIN IF EXISTS (SELECT FROM grown) THEN CREATE SCHEMA s; END IF; END $$',
      /one shard only/,
    ),
    "CREATE PROCEDURE wipe(t text) LANGUAGE plpgsql AS $$ BEGIN EXECUTE format('DELETE FROM %I', t); END $$",
    refused("CALL wipe('gr' || 'own')", /one shard only/),
    'ALTER TABLE grown ALTER user_id TYPE bigint USING user_id::bigint',
    refused('ALTER TABLE grown ALTER user_id TYPE bigint USING user_id + 100', /move rows/),
  ],
}

const uuid = (last: number): string => `3f06af63a93c11e4979700505690770${last}`
const lastId = 'SELECT LAST_INSERT_ID()'

const mysql: Scenarios = {
  'a shard key does not change by ON UPDATE': [
    'CREATE TABLE daily (at datetime ON UPDATE CURRENT_TIMESTAMP, n int)',
    "INSERT INTO daily VALUES ('2026-01-01', 1), ('2026-01-02', 1)",
    refused('UPDATE daily SET n = 2', /ON UPDATE clause of "at"/),
    'UPDATE daily SET n = 2, at = at',
  ],
  'ids behave as AUTO_INCREMENT does': [
    'CREATE TABLE counted (id int AUTO_INCREMENT PRIMARY KEY, user_id int, code int, UNIQUE (user_id, code))',
    'INSERT INTO counted VALUES (NULL, 101, 1), (0, 1, 1), (DEFAULT, 101, 2)',
    lastId,
    'INSERT INTO counted VALUES (10, 1, 2)',
    lastId,
    'INSERT INTO counted SET user_id = 101, code = 3',
    'INSERT INTO counted VALUES (5000, 1, 3)',
    fails('INSERT INTO counted VALUES (99999999999, 1, 9)'),
    'INSERT INTO counted VALUES (nullif(1, 1), 101, 4)',
    'INSERT INTO counted (user_id) VALUES (LAST_INSERT_ID())',
    'INSERT INTO counted (user_id, code) VALUES (1, 5), (101, 5), (101, 6) ON DUPLICATE KEY UPDATE code = 0',
    lastId,
    'INSERT IGNORE INTO counted (user_id, code) VALUES (101, 5)',
    lastId,
    'INSERT INTO counted (user_id, code) VALUES (101, 5) ON DUPLICATE KEY UPDATE code = 50',
    lastId,
    "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'",
    'INSERT INTO counted VALUES (0, 101, 7)',
    'SET sql_mode = DEFAULT',
    'SELECT * FROM counted ORDER BY id',
    refused('REPLACE INTO counted VALUES (10, 101, 8)', /on another shard/),
    refused('DELETE FROM counted ORDER BY id LIMIT 1', /apply the LIMIT separately/),
  ],
  'a UUID in 16 bytes is a shard key': [
    'CREATE TABLE device (id binary(16) PRIMARY KEY)',
    ...[0, 1, 2].flatMap((at) => [
      bound('INSERT INTO device VALUES (?)', Buffer.from(uuid(at), 'hex')),
      `INSERT INTO device VALUES (x'${uuid(at + 3)}')`,
      bound("INSERT INTO device VALUES (UNHEX(REPLACE(?, '-', '')))", `${uuid(at + 6)}-`),
    ]),
    ...[0, 1, 2, 3, 4, 5, 6, 7, 8].flatMap((at) => [
      bound('SELECT hex(id) FROM device WHERE id = UNHEX(?)', uuid(at)),
      `SELECT hex(id) FROM device WHERE id = x'${uuid(at)}'`,
    ]),
    refused(`INSERT IGNORE INTO device VALUES ('${uuid(9)}')`, /stores 16 bytes/),
  ],
}
