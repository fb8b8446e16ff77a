/** The scenarios of logic.ts. Users below 100 are on the first shard, the others on the second. */
import type { TableRule } from '../../src/core/rules.ts'
import type { DialectName } from '../../src/engine/ports.ts'

/** `behind` runs on each shard directly. The single database gets no refused statement. */
export type Step =
  | string
  | { readonly text: string; readonly refused?: RegExp }
  | { readonly behind: string }
type Scenarios = Readonly<Record<string, readonly Step[]>>

const byUser = {
  key: 'user_id',
  type: 'integer',
  range: [{ below: 100, shard: 's0' }, { shard: 's1' }],
} as const
const noon = [{ below: '2026-01-01 12:00', shard: 's0' }, { shard: 's1' }] as const

export const tables: Readonly<Record<string, TableRule<'s0' | 's1'>>> = {
  ...Object.fromEntries(
    'account orders audit numbered watched doc member parent child bucket staff'
      .split(' ')
      .map((name) => [name, byUser]),
  ),
  counter: { ...byUser, ids: { id: 'sequence' } },
  daily: { key: 'day', type: 'timestamp', range: noon },
  voucher: { everywhere: true },
  rate: { everywhere: true },
  remote: { shard: 's1' },
}

const refused = (text: string, words: RegExp): Step => ({ text, refused: words })
const behind = (text: string): Step => ({ behind: text })
const accounts = 'SELECT * FROM account ORDER BY user_id'
const fee = 'UPDATE account SET money = money + 1 WHERE user_id = 1'

export function scenariosOf(kind: DialectName): Scenarios {
  const own = kind === 'postgres' ? postgres : { ...mysql, ...mysqlSession }
  return { ...triggers(kind), ...broadcast(kind), ...own }
}

let triggerCount = 0

/** The last statement creates the trigger. */
function triggerOf(
  kind: DialectName,
  head: string,
  body: string,
  name = `t${triggerCount++}`,
): string[] {
  const create = `CREATE TRIGGER ${name} ${head} FOR EACH ROW`
  if (kind === 'mysql') return [`${create} BEGIN ${body.replace(/^NEW/, 'SET NEW')}; END`]
  return [
    `CREATE FUNCTION ${name}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${body}; RETURN NEW; END $$`,
    `${create} EXECUTE FUNCTION ${name}()`,
  ]
}

/** The table, the body of its trigger, and the refusal. */
const unprovenTriggers = [
  ['watched', fee, /uses "account"/],
  ['watched', 'UPDATE account SET money = 0 WHERE user_id = NEW.n', /uses "account"/],
  ['watched', 'DELETE FROM account WHERE user_id = NEW.user_id OR money = 0', /uses "account"/],
  ['watched', 'DELETE FROM account WHERE user_id = NEW.user_id + 1', /uses "account"/],
  ['watched', 'UPDATE account SET user_id = NEW.n WHERE user_id = NEW.user_id', /uses "account"/],
  ['watched', 'INSERT INTO audit VALUES (NEW.n, NEW.user_id)', /uses "audit"/],
  ['watched', 'NEW.n := (SELECT sum(money) FROM account)', /uses "account"/],
  [
    'watched',
    'IF EXISTS (SELECT 1 FROM account) THEN DELETE FROM rate WHERE 0 = 1; END IF',
    /uses "account"/,
  ],
  ['watched', 'NEW.user_id := NEW.n', /sets "user_id"/],
  ['watched', 'UPDATE rate SET n = n + 1', /uses "rate"/],
  ['watched', 'INSERT INTO note VALUES (1)', /uses "note"/],
  ['watched', 'INSERT INTO numbered (user_id) VALUES (NEW.user_id)', /"numbered"/],
  ['watched', 'NEW.n := total()', /calls total/],
  ['note', 'DELETE FROM account', /uses "account"/],
  ['remote', 'INSERT INTO note VALUES (1)', /uses "note"/],
  ['rate', 'DELETE FROM account WHERE user_id = NEW.n', /account/],
  ['rate', 'NEW.n := (SELECT code FROM voucher LIMIT 1)', /copies/],
] as const

function triggers(kind: DialectName): Scenarios {
  const isPostgres = kind === 'postgres'
  const trigger = (head: string, body: string, name?: string): string[] =>
    triggerOf(kind, head, body, name)
  const refusedTrigger = (table: string, body: string, words: RegExp): Step[] => {
    const steps = trigger(`BEFORE INSERT ON ${table}`, body)
    return [...steps.slice(0, -1), refused(steps.at(-1)!, words)]
  }
  return {
    'a trigger that stays with the key of its row works': [
      'CREATE TABLE account (user_id int PRIMARY KEY, money int)',
      ...['orders', 'audit', 'watched'].map((name) => `CREATE TABLE ${name} (user_id int, n int)`),
      ...['note', 'remote', 'rate'].map((name) => `CREATE TABLE ${name} (n int)`),
      'CREATE TABLE voucher (code int PRIMARY KEY, owner int, price float)',
      `CREATE TABLE numbered (id ${isPostgres ? 'serial' : 'int AUTO_INCREMENT'} PRIMARY KEY, user_id int)`,
      'INSERT INTO account VALUES (1, 0), (101, 0)',
      'INSERT INTO rate VALUES (2)',
      ...trigger('BEFORE INSERT ON orders', 'NEW.n := NEW.n * (SELECT max(n) FROM rate)'),
      ...trigger(
        'AFTER INSERT ON orders',
        `-- It's for the account.
        IF (SELECT money FROM account a WHERE a.user_id = NEW.user_id) < 100 THEN
          UPDATE account SET money = money + length('it''s; DELETE FROM account') WHERE user_id = NEW.user_id;
        END IF;
        INSERT INTO audit VALUES (NEW.user_id, NEW.n)`,
      ),
      ...trigger(
        'AFTER DELETE ON orders',
        'INSERT INTO audit SELECT user_id, money FROM account WHERE user_id = OLD.user_id',
      ),
      'INSERT INTO orders VALUES (1, 5), (101, 7)',
      'DELETE FROM orders',
      accounts,
      'SELECT * FROM audit ORDER BY user_id, n',
    ],
    'any other trigger is refused when it is created': [
      `CREATE FUNCTION total() RETURNS int ${isPostgres ? "STABLE LANGUAGE sql AS 'SELECT sum(money) FROM account'" : 'READS SQL DATA RETURN (SELECT sum(money) FROM account)'}`,
      ...unprovenTriggers.flatMap(([table, body, words]) => refusedTrigger(table, body, words)),
      ...refusedTrigger('rate', `NEW.n := ${isPostgres ? 'random' : 'rand'}()`, /copies/),
      'INSERT INTO watched VALUES (1, 1), (101, 1)',
    ],
    'an existing trigger refuses the writes that fire it, also indirectly': [
      'INSERT INTO orders VALUES (101, 1)',
      ...trigger('BEFORE INSERT ON audit', fee, 'old_fee').map(behind),
      refused('INSERT INTO audit VALUES (101, 1)', /"old_fee" of "audit" uses "account"/),
      refused('INSERT INTO orders VALUES (101, 1)', /"old_fee"/),
      'UPDATE audit SET n = 0',
      behind(`DROP TRIGGER old_fee${isPostgres ? ' ON audit' : ''}`),
      'INSERT INTO orders VALUES (101, 1)',
      'CREATE TABLE inbox (n int)',
      'CREATE VIEW letters AS SELECT n FROM inbox',
      `CREATE PROCEDURE post() ${isPostgres ? "LANGUAGE plpgsql AS 'BEGIN INSERT INTO inbox VALUES (1); END'" : 'INSERT INTO inbox VALUES (1)'}`,
      behind('CREATE TABLE IF NOT EXISTS inbox (n int)'),
      ...trigger('BEFORE INSERT ON inbox', fee, 'inbox_fee').map(behind),
      ...['INSERT INTO inbox VALUES (1)', 'INSERT INTO letters VALUES (1)', 'CALL post()'].map(
        (text) => refused(text, /"inbox_fee"/),
      ),
      'SELECT * FROM letters',
      accounts,
    ],
  }
}

function broadcast(kind: DialectName): Scenarios {
  const isPostgres = kind === 'postgres'
  const claim = (query: string): string =>
    `UPDATE voucher SET owner = 7 WHERE code = (SELECT c FROM (${query}) chosen)`
  const fill = (query: string): string => `INSERT INTO rate ${query}`
  const join = (on: string): string =>
    isPostgres
      ? `UPDATE rate SET n = v.code FROM voucher v WHERE ${on} = rate.n`
      : `UPDATE rate JOIN voucher v ON ${on} = rate.n SET rate.n = v.code`
  const open = [
    claim('SELECT code AS c FROM voucher WHERE owner IS NULL LIMIT 1'),
    claim('SELECT code AS c FROM voucher ORDER BY owner LIMIT 1'),
    fill('SELECT row_number() OVER () FROM voucher'),
    fill('SELECT sum(price) FROM voucher'),
    join('v.owner'),
    ...(isPostgres
      ? [
          fill('SELECT DISTINCT ON (owner) code FROM voucher'),
          fill('SELECT (array_agg(code))[1] FROM voucher'),
          "DELETE FROM voucher WHERE ctid = '(0,1)'",
          'INSERT INTO voucher SELECT owner, code FROM voucher ON CONFLICT DO NOTHING',
        ]
      : [
          fill('SELECT code FROM voucher GROUP BY owner'),
          'UPDATE IGNORE voucher SET code = 9',
          'INSERT IGNORE INTO voucher (code, owner) SELECT owner, code FROM voucher',
        ]),
  ]
  return {
    'a broadcast write runs only if SQL defines its result': [
      'INSERT INTO voucher (code) VALUES (3), (1), (2)',
      ...open.map((text) => refused(text, /copies/)),
      claim('SELECT code AS c FROM voucher WHERE owner IS NULL ORDER BY price, code LIMIT 1'),
      fill('VALUES ((SELECT owner FROM voucher WHERE owner > 0 ORDER BY owner LIMIT 1))'),
      fill('SELECT count(*) FROM voucher GROUP BY owner'),
      join('v.code'),
      'DELETE FROM rate WHERE n = 7 AND EXISTS (SELECT 1 FROM voucher LIMIT 1)',
      'SELECT * FROM voucher ORDER BY code',
      'SELECT * FROM rate ORDER BY n',
    ],
    'a key is refused if its column would store a value of another shard': [
      'CREATE TABLE daily (day date)',
      refused("INSERT INTO daily VALUES ('2026-01-01 18:00:00')", /rounding/),
      "INSERT INTO daily VALUES ('2026-01-01'), ('2026-01-02')",
      ...(isPostgres
        ? []
        : [refused("INSERT IGNORE INTO daily VALUES ('2026-02-30')", /cannot be determined/)]),
      `CREATE TABLE bucket (user_id ${isPostgres ? 'numeric(5, -1)' : 'decimal(2)'})`,
      isPostgres
        ? refused('INSERT INTO bucket VALUES (96)', /rounding/)
        : refused('INSERT IGNORE INTO bucket VALUES (150)', /does not fit/),
      'INSERT INTO bucket VALUES (94), (-15)',
      'SELECT * FROM bucket ORDER BY 1',
    ],
  }
}

const isMember = 'EXISTS (SELECT 1 FROM member m WHERE m.name = current_user'
const postgres: Scenarios = {
  'the usual forms of PL/pgSQL are understood': [
    `CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$
      DECLARE old_money account.money%TYPE; entry record; at timestamp with time zone := now();
      BEGIN
        SELECT money INTO STRICT old_money FROM account WHERE user_id = coalesce(NEW.user_id, OLD.user_id) FOR UPDATE;
        FOR entry IN SELECT * FROM audit WHERE user_id = OLD.user_id LOOP PERFORM entry.n; END LOOP;
        IF NEW IS DISTINCT FROM OLD THEN INSERT INTO audit SELECT NEW.*; END IF;
        IF old_money < 0 THEN RAISE EXCEPTION 'account % is empty', NEW.user_id; END IF;
        RETURN coalesce(NEW, OLD);
      END $$`,
    'CREATE TRIGGER keep BEFORE UPDATE ON watched FOR EACH ROW EXECUTE FUNCTION keep()',
    'UPDATE watched SET n = 4',
    'SELECT * FROM audit WHERE n = 4 ORDER BY 1',
    ...(
      [
        ["EXECUTE 'DELETE FROM acc' || 'ount'", /EXECUTE/],
        ['NEW.n := count(*) FROM account', /FROM/],
        ['SELECT 1, 2 INTO NEW.n, NEW.user_id', /sets "user_id"/],
        ['NEW := ROW(1, 1)', /replace the row/],
        ["PERFORM pg_notify('c', '')", /notification/],
        ["NEW.n := nextval('numbered_id_seq')", /nextval/],
      ] as const
    ).flatMap(([body, words]) => {
      const [routine, create] = triggerOf('postgres', 'BEFORE INSERT ON watched', body)
      return [routine!, refused(create!, words)]
    }),
    'BEGIN',
    `CREATE OR REPLACE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN ${fee}; RETURN NEW; END'`,
    refused('UPDATE watched SET n = 5', /"keep"/),
    'ROLLBACK',
  ],
  'a policy may read only rows with the key of its own row': [
    'CREATE TABLE doc (user_id int, n int)',
    'CREATE TABLE member (user_id int, name text)',
    'ALTER TABLE doc ENABLE ROW LEVEL SECURITY',
    "CREATE POLICY plain ON doc USING (user_id = current_setting('app.user', true)::int)",
    `CREATE POLICY own ON doc USING (${isMember} AND m.user_id = doc.user_id))`,
    'CREATE POLICY listed ON doc USING (user_id IN (SELECT user_id FROM member))',
    'SELECT * FROM doc WHERE user_id = 1',
    refused(`CREATE POLICY other ON doc USING (${isMember}))`, /uses "member"/),
    refused('ALTER POLICY plain ON doc WITH CHECK (n < total())', /calls total/),
    behind(`CREATE POLICY other ON doc FOR SELECT USING (${isMember}))`),
    refused('SELECT * FROM doc WHERE user_id = 1', /policy "other" of "doc" uses "member"/),
    behind('ALTER POLICY other ON doc USING (n < total())'),
    refused('SELECT count(*) FROM account JOIN doc USING (user_id)', /calls total/),
    behind('DROP POLICY other ON doc'),
  ],
  'a rule is checked like a trigger': [
    refused(
      'CREATE RULE r AS ON INSERT TO member DO ALSO INSERT INTO audit VALUES (1, 1)',
      /uses "audit"/,
    ),
    'CREATE RULE r AS ON INSERT TO member DO ALSO INSERT INTO audit VALUES (NEW.user_id, 9)',
    "INSERT INTO member VALUES (1, 'a'), (101, 'b')",
    'SELECT * FROM audit WHERE n = 9 ORDER BY 1',
    behind(`CREATE RULE d AS ON DELETE TO member DO ALSO ${fee}`),
    refused('DELETE FROM member', /rule "d"/),
  ],
  'a function is found behind defaults, checks, operators, cascades and partitions': [
    refused('ALTER TABLE doc ALTER n SET DEFAULT total()', /calls total/),
    "CREATE FUNCTION next_number() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN nextval('s'); END $$",
    refused('ALTER TABLE doc ALTER n SET DEFAULT next_number()', /calls nextval/),
    refused('ALTER TABLE doc ADD CHECK (n < total())', /calls total/),
    behind('ALTER TABLE doc ADD CONSTRAINT small CHECK (n < total())'),
    refused('INSERT INTO doc VALUES (1, 1)', /constraint "small"/),
    "CREATE FUNCTION share(a int, b int) RETURNS int LANGUAGE sql AS 'SELECT a * b / total()'",
    refused('CREATE OPERATOR %% (FUNCTION = share, LEFTARG = int, RIGHTARG = int)', /calls share/),
    behind('CREATE OPERATOR %% (FUNCTION = share, LEFTARG = int, RIGHTARG = int)'),
    refused('SELECT 1 %% 2', /operator %%/),
    refused("SELECT query_to_xml('TABLE account', true, true, '')", /dynamic SQL/),
    'CREATE TABLE parent (user_id int PRIMARY KEY)',
    'CREATE TABLE child (user_id int REFERENCES parent ON DELETE CASCADE) PARTITION BY LIST (user_id)',
    behind('CREATE TABLE child_rest PARTITION OF child DEFAULT'),
    ...triggerOf('postgres', 'BEFORE DELETE ON child_rest', fee, 'deep').map(behind),
    refused('DELETE FROM parent', /"deep" of "child_rest"/),
    behind('CREATE TRIGGER wipe AFTER TRUNCATE ON orders EXECUTE FUNCTION deep()'),
    refused('TRUNCATE orders', /"wipe"/),
  ],
  'lastval() and currval() are those of the session': [
    'CREATE TABLE counter (id serial PRIMARY KEY, user_id int)',
    'ALTER TABLE remote ADD id serial',
    'INSERT INTO counter (user_id) VALUES (1), (101)',
    'INSERT INTO note VALUES (1)',
    "SELECT lastval(), currval('counter_id_seq') FROM account WHERE user_id = 101",
    'INSERT INTO remote (n) VALUES (1), (2), (3)',
    'SELECT lastval()',
    'ALTER TABLE note ADD id serial',
    ...[
      '(id, n) VALUES (70, 1)',
      'VALUES (1, 71)',
      'VALUES (1, 72), (1, DEFAULT)',
      'VALUES (1)',
      '(n) VALUES (1)',
      'DEFAULT VALUES',
    ].flatMap((rows) => [
      'INSERT INTO counter (user_id) VALUES (1), (1), (1)',
      `INSERT INTO note ${rows}`,
      'SELECT lastval()',
    ]),
    'INSERT INTO counter (user_id) VALUES (1)',
    'WITH new AS (INSERT INTO note (n) VALUES (1) RETURNING n) SELECT n FROM new',
    'SELECT lastval()',
  ],
}

const mysql: Scenarios = {
  'an event, and a variable that hides the key, are refused': [
    refused(`CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO ${fee}`, /"account"/),
    refused(
      'CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO INSERT INTO inbox VALUES (1)',
      /"inbox_fee"/,
    ),
    refused(
      triggerOf(
        'mysql',
        'AFTER INSERT ON watched',
        'DECLARE user_id int DEFAULT NEW.user_id; DELETE FROM account WHERE user_id = NEW.user_id',
      )[0]!,
      /variable/,
    ),
  ],
  'columns are named as the statement spells them, on every path': [
    'CREATE TABLE staff (user_id int PRIMARY KEY, NAME varchar(20), Boss int)',
    "INSERT INTO staff VALUES (1, 'ada', 101), (101, 'bo', NULL)",
    ...['s.name, b.Name, s.NAME, (s.boss), s.BOSS + 1', 's.*, b.name', 'DISTINCT s.name'].map(
      (items) => `SELECT ${items} FROM staff s JOIN staff b ON b.user_id = s.boss`,
    ),
    'SELECT * FROM (SELECT s.name FROM staff s JOIN staff b ON b.user_id = s.boss) d',
    'SELECT name FROM staff WHERE user_id IN (SELECT boss FROM staff)',
    'SELECT name FROM staff UNION SELECT boss FROM staff WHERE boss = 0 ORDER BY name',
    'SELECT name, BOSS FROM staff ORDER BY name',
    'SELECT name, Count(*), max( boss ) FROM staff GROUP BY name ORDER BY name',
    'SELECT DISTINCT name FROM staff ORDER BY 1',
    'SELECT name, rank() OVER (ORDER BY name) FROM staff ORDER BY 1',
  ],
}

const values = 'SELECT ROW_COUNT(), LAST_INSERT_ID()'
const mysqlSession: Scenarios = {
  'ROW_COUNT(), FOUND_ROWS() and LAST_INSERT_ID() are those of the session': [
    'CREATE TABLE counter (id int AUTO_INCREMENT PRIMARY KEY, user_id int, n int)',
    ...[
      'INSERT INTO counter (user_id, n) VALUES (1, 40)',
      'INSERT INTO counter (user_id, n) VALUES (101, 70)',
      'UPDATE counter SET n = LAST_INSERT_ID(n + 1) WHERE id = 1',
      'UPDATE counter SET n = LAST_INSERT_ID(n + 1) WHERE id = 2',
      'UPDATE counter SET n = LAST_INSERT_ID(n + 1) WHERE id = 99',
      'UPDATE counter SET n = LAST_INSERT_ID(n + 1) WHERE user_id = 101',
      'UPDATE counter SET n = n + 1',
      'SELECT n FROM counter ORDER BY n',
      'SELECT LAST_INSERT_ID(n) FROM counter WHERE id = 2',
      'UPDATE counter SET n = n + 1 WHERE user_id = 1',
      'BEGIN',
      'UPDATE rate SET n = n + 1',
      'COMMIT',
    ].flatMap((text) => [text, values]),
    'SELECT n FROM counter ORDER BY n',
    'SELECT FOUND_ROWS()',
    'SELECT count(*) FROM counter',
    'SELECT FOUND_ROWS()',
    'UPDATE counter SET n = n + 1',
    'SET @changed = ROW_COUNT(), @id = LAST_INSERT_ID()',
    'SELECT @changed, @id',
    refused('SELECT @id, n FROM counter', /only the first shard has/),
    'UPDATE counter SET n = n + 1',
    'INSERT INTO audit VALUES (101, ROW_COUNT() + 1000)',
    'SELECT * FROM audit WHERE n > 1000',
  ],
}
