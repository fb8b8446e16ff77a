import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startTestMysql } from '@settee/test-support/mysql'
import { openSchemaCase, type SchemaCase } from '../../test/support/mysql/schema-case.ts'

const account = `
CREATE TABLE account (id INT PRIMARY KEY, money INT, version INT DEFAULT 0, at TIMESTAMP(6) NULL);
INSERT INTO account VALUES (1, 100, 0, '2020-01-01'), (2, -5, 0, '2020-01-01');
CREATE TABLE audit (id INT AUTO_INCREMENT PRIMARY KEY, note TEXT)`

const trigger = (event: string, body: string, table = 'account'): string =>
  `CREATE TRIGGER ${table}_${event.replace(' ', '_')} ${event} ON ${table} FOR EACH ROW ${body}`
const reject = "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'not allowed', MYSQL_ERRNO = 30001"
const touch = trigger(
  'BEFORE UPDATE',
  'SET NEW.at = NOW(6), NEW.version = OLD.version + 1, NEW.money = GREATEST(NEW.money, 0)',
)
const pay = 'UPDATE account SET money = money - 10 WHERE id = 1'

test('what a trigger sets in the undo is not taken for another writer', async (t) => {
  const db = await openSchemaCase(
    t,
    `${account}; ${touch}; ${trigger('BEFORE INSERT', 'SET NEW.at = NOW(6)')}`,
  )
  const statements = [
    pay,
    'INSERT INTO account (id, money) VALUES (3, 3)',
    pay,
    "INSERT INTO audit VALUES (1, 'x')",
    'UPDATE account SET money = 7 WHERE id <> 2',
    'DELETE FROM account WHERE id <> 2',
  ]
  for (const branches of [statements, ['BEGIN', ...statements, 'COMMIT']]) {
    await db.rollBack(await db.begin(...branches))
    assert.deepEqual(await db.rows("SELECT id, money, at > '2021-01-01' FROM account"), [
      [1, 100, 1],
      [2, -5, 0],
    ])
    assert.equal(await db.undoCount(), 0)
  }
})

test('another writer is reported, even in a column that a trigger sets', async (t) => {
  const db = await openSchemaCase(t, `${account}; ${touch}`)
  const last = await db.begin(pay)
  await db.plain.query('UPDATE account SET money = 500 WHERE id = 1')
  await db.assertDirty(last, /its rows were changed since/)
  db.coordinator.clear()

  const between = await db.begin(pay)
  await db.plain.query('UPDATE account SET money = 700 WHERE id = 1')
  await db.coordinator.within(between, () => db.pool.query(pay))
  await db.coordinator.rollback(between)
  assert.match(db.dirty[0]!.error.message, /its rows were changed since/)
  assert.deepEqual(await db.rows('SELECT money FROM account WHERE id = 1'), [[700]])
})

test('a deleted row gets back the values that an INSERT trigger overwrites', async (t) => {
  const db = await openSchemaCase(
    t,
    `${account}; ${trigger('BEFORE INSERT', 'SET NEW.at = NOW(6), NEW.money = NEW.money * 100')}`,
  )
  await db.assertUndone(pay, 'DELETE FROM account')
})

test('a trigger that writes prevents only the statements whose run or undo fires it', async (t) => {
  const db = await openSchemaCase(
    t,
    `${account};
    CREATE TABLE card (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES account (id) ON DELETE CASCADE);
    INSERT INTO card VALUES (1);
    CREATE PROCEDURE note() INSERT INTO audit (note) VALUES ('x');
    CREATE FUNCTION noted() RETURNS INT READS SQL DATA BEGIN CALL note; RETURN 1; END;
    ${trigger('BEFORE UPDATE', 'SET NEW.version = noted()')};
    ${trigger('AFTER DELETE', String.raw`BEGIN SET @a = 'it\'s'; DELETE FROM audit; SET @a = ''''; END`, 'card')}`,
  )
  await db.assertRefused(pay, /its trigger "account_BEFORE_UPDATE" writes another table/)
  await db.assertRefused(
    'INSERT INTO account (id) VALUES (1) ON DUPLICATE KEY UPDATE money = 1',
    /writes another table/,
  )
  await db.assertRefused(
    'INSERT INTO card VALUES (2)',
    /would fire during the undo, and writes another table/,
  )
  await db.assertRefused('DELETE FROM card', /writes another table/)
  // A cascade fires no trigger.
  await db.assertUndone('INSERT INTO account (id) VALUES (3)', 'DELETE FROM account')
  await db.plain.query(trigger('AFTER INSERT', 'CALL note()', 'card'))
  await db.assertRefused(
    'DELETE FROM account',
    /\.card", but its trigger .* would fire during the undo/,
  )
  await db.plain.query('DROP TRIGGER card_AFTER_INSERT')
  await db.assertUndone('DELETE FROM account')
})

test('a trigger may read tables, and call routines that write nothing', async (t) => {
  const db = await openSchemaCase(
    t,
    `${account};
    CREATE PROCEDURE count_notes(OUT n INT) SELECT COUNT(*) INTO n FROM audit FOR UPDATE;
    /*!50003 CREATE*/ /*!50003 TRIGGER dumped BEFORE UPDATE ON account FOR EACH ROW BEGIN
      DECLARE moment DATETIME(6) DEFAULT IFNULL(NEW.at, NOW()); -- UPDATE nothing
      CALL count_notes(NEW.version);
      SET @text = REPLACE(CAST(CONCAT('DELETE', UUID()) AS CHAR(9)), 'a', 'b');
    END */`,
  )
  await db.assertUndone(pay, pay)
})

test('a statement is refused if a trigger would reject its undo', async (t) => {
  const db = await openSchemaCase(
    t,
    `${account};
    ${trigger('BEFORE UPDATE', `IF NEW.money < 0 OR NEW.version < OLD.version THEN ${reject}; END IF`)};
    ${trigger('BEFORE INSERT', `IF NEW.money < 0 OR @closed THEN ${reject}; END IF`)};
    ${trigger('BEFORE DELETE', reject, 'audit')}`,
  )
  await db.assertUndone(pay, 'DELETE FROM account WHERE id = 1')
  for (const sql of [
    'UPDATE account SET version = 1 WHERE id = 1',
    'UPDATE account SET money = 5',
    'DELETE FROM account',
  ])
    await db.assertRefused(sql, /a trigger would make its undo fail \(not allowed\)/)
  await db.assertRefused("INSERT INTO audit VALUES (1, 'x')", /rejects every row/)
  await assert.rejects(db.begin('UPDATE account SET money = -1'), { errno: 30001 })

  const client = await db.pool.getConnection()
  await client.query("SET time_zone = '+05:00', sql_mode = 'ANSI', foreign_key_checks = 0")
  const settings = 'SELECT @@time_zone, @@sql_mode, @@foreign_key_checks'
  const [before] = await client.query(settings)
  const { xid } = await db.coordinator.run(() => client.query('DELETE FROM account WHERE id = 1'))
  assert.deepEqual((await client.query(settings))[0], before)
  await db.plain.query(trigger('AFTER INSERT', reject))
  await db.assertDirty(xid, /not allowed/)
})

test('a trigger may set the key only if the rows are found again', async (t) => {
  const db = await openSchemaCase(
    t,
    `${account};
    ${trigger('BEFORE INSERT', 'IF NEW.id IS NULL OR NEW.money < 0 THEN SET NEW.id = 50; END IF')};
    ${trigger('BEFORE UPDATE', 'IF NEW.money = 0 THEN SET NEW.id = 60; END IF')};
    ${trigger('BEFORE INSERT', 'SET NEW.id = 1', 'audit')}`,
  )
  await db.assertUndone(
    'INSERT INTO account (id) VALUES (3)',
    pay,
    'DELETE FROM account WHERE id <> 2',
  )
  await db.assertRefused('INSERT INTO account (money) VALUES (3)', /key column "id" is not known/)
  await db.assertRefused("INSERT INTO audit (note) VALUES ('x')", /key column "id" is not known/)
  await db.assertRefused(
    'INSERT INTO account (id, money) VALUES (1, -1)',
    /cannot find all of its rows/,
  )
  await db.assertRefused(
    'REPLACE INTO account (id) VALUES (1)',
    /a trigger sets the unique column "id"/,
  )
  await db.assertRefused('DELETE FROM account', /a trigger changes the key of a restored row/)
  await db.assertRefused(
    'UPDATE account SET money = 0 WHERE id = 1',
    /once its primary key has changed/,
  )
})

test('a trigger may normalise a unique column that is referenced', async (t) => {
  const normalize = 'SET NEW.mail = LOWER(TRIM(NEW.mail))'
  const db = await openSchemaCase(
    t,
    `
    CREATE TABLE user (id INT PRIMARY KEY, mail VARCHAR(9) COLLATE utf8mb4_bin UNIQUE, n INT);
    CREATE TABLE post (id INT PRIMARY KEY, mail VARCHAR(9) COLLATE utf8mb4_bin,
      FOREIGN KEY (mail) REFERENCES user (mail) ON UPDATE CASCADE ON DELETE CASCADE);
    INSERT INTO user VALUES (1, 'ann', 0), (2, 'OLD', 0); INSERT INTO post VALUES (1, 'ann'), (2, 'OLD');
    ${trigger('BEFORE INSERT', normalize, 'user')}; ${trigger('BEFORE UPDATE', normalize, 'user')}`,
  )
  await db.assertUndone(
    "INSERT INTO user VALUES (7, ' ANN', 0), (8, 'Bob', 0) ON DUPLICATE KEY UPDATE n = 5",
  )
  await db.assertUndone("REPLACE INTO user VALUES (7, 'Ann', 1)")
  await db.assertUndone("UPDATE user SET mail = 'Eve' WHERE id = 1")
  await db.assertRefused('UPDATE user SET n = 1 WHERE id = 2', /a trigger would make its undo fail/)
})

test('a statement is refused if a trigger would overwrite a restored value', async (t) => {
  const db = await openSchemaCase(t, account, { tableTtlMs: 0 })
  await db.begin('SET @amount = 100')
  await db.plain.query(trigger('BEFORE INSERT', 'SET NEW.money = 0'))
  for (const [body, sql] of [
    ['SET NEW.money = OLD.money + NEW.money', pay],
    ['SET NEW.money = LEAST(OLD.money, NEW.money)', pay],
    ['IF NEW.money > OLD.money THEN SET NEW.money = 0; END IF', pay],
    ['SET NEW.money = @amount, NEW.version = OLD.version + 1', pay],
    ['SET NEW.money = OLD.money', 'DELETE FROM account'],
    ['DELETE FROM audit', 'DELETE FROM account'],
  ] as const) {
    await db.plain.query(trigger('BEFORE UPDATE', body))
    await db.assertRefused(sql, /overwrites the restored value of money/)
    await db.plain.query('DROP TRIGGER account_BEFORE_UPDATE')
  }
  await db.assertUndone('DELETE FROM account')
  await db.begin('INSERT INTO audit VALUES (1, @amount)')
  assert.deepEqual(await db.rows('SELECT note FROM audit'), [['100']])
})

test("in a rollback, a trigger has the server's time zone and finds the parent row", async (t) => {
  const derive =
    'SET NEW.hour = HOUR(NEW.at), NEW.owner = (SELECT owner FROM card WHERE id = NEW.id)'
  const db = await openSchemaCase(
    t,
    `${account};
    CREATE TABLE card (id INT PRIMARY KEY, owner INT, FOREIGN KEY (owner) REFERENCES account (id) ON DELETE CASCADE);
    CREATE TABLE charge (id INT PRIMARY KEY, at TIMESTAMP(6) NULL, hour INT, owner INT NOT NULL DEFAULT 0,
      FOREIGN KEY (id) REFERENCES card (id) ON DELETE CASCADE);
    ${trigger('BEFORE INSERT', derive, 'charge')}; ${trigger('BEFORE UPDATE', derive, 'charge')};
    INSERT INTO card VALUES (1, 1); INSERT INTO charge (id, at) VALUES (1, '2020-01-01 01:02:03.000004')`,
    {},
    () => startTestMysql({ args: ['--default-time-zone=-03:30'] }),
  )
  await db.assertUndone('UPDATE charge SET at = at + INTERVAL 1 HOUR', 'DELETE FROM account')
})

const order = `
CREATE TABLE orders (id INT PRIMARY KEY, state CHAR(4), note INT, at DATETIME, n INT);
INSERT INTO orders VALUES (1, 'open', 0, NULL, 0), (2, 'paid', 0, '2020-01-01', 1)`
const becomesPaid = "NEW.state = 'paid' AND OLD.state <> 'paid'"
const flip = "UPDATE orders SET state = IF(state = 'paid', 'open', 'paid')"

async function replaceTrigger(db: SchemaCase, body: string): Promise<void> {
  await db.plain.query(
    `DROP TRIGGER IF EXISTS orders_BEFORE_UPDATE; ${trigger('BEFORE UPDATE', body, 'orders')}`,
  )
}

test('a time or a count that is business data gets its earlier value', async (t) => {
  const db = await openSchemaCase(t, order, { tableTtlMs: 0 })
  const before = await db.dump()
  for (const body of [
    `IF ${becomesPaid} THEN SET NEW.at = NOW(), NEW.n = OLD.n + 1; END IF`,
    'IF NEW.state <> OLD.state THEN SET NEW.at = NOW(); END IF',
    `SET NEW.at = IF(${becomesPaid}, NOW(), NEW.at)`,
    'body: BEGIN IF NEW.state = OLD.state THEN LEAVE body; END IF; SET NEW.at = NOW(); END',
    'IF NEW.state = OLD.state THEN DO 0; ELSE SET NEW.n = OLD.n + 1; END IF',
  ]) {
    await replaceTrigger(db, body)
    await db.rollBack(await db.begin(flip, flip, flip))
    assert.deepEqual(await db.dump(), before, body)
  }
})

test('a statement is refused if a trigger would keep business data from being restored', async (t) => {
  const db = await openSchemaCase(t, order, { tableTtlMs: 0 })
  for (const body of [
    `SET NEW.at = CASE WHEN ${becomesPaid} THEN NOW() ELSE OLD.at END`,
    'SET NEW.at = IF(NEW.state <> OLD.state, NOW(), OLD.at)',
    "SET NEW.n = OLD.n + DATEDIFF(NOW(), '2020-01-01')",
    "IF NEW.state = 'paid' THEN SET NEW.n = OLD.n + 1; END IF",
    'SET NEW.n = NEW.note + 7',
    'SET NEW.at = (NOW() + INTERVAL 30 DAY)',
  ]) {
    await replaceTrigger(db, body)
    await db.assertRefused(flip, /overwrites the restored value of (?:at|n)\)/)
  }
  // The deadline is the one that the trigger would set in the same second.
  await db.begin('SET timestamp = 1700000000')
  await db.plain.query(
    'SET timestamp = 1700000000; UPDATE orders SET n = 1; SET timestamp = DEFAULT',
  )
  await db.assertRefused(flip, /overwrites the restored value of at/)
  await db.begin(
    'INSERT INTO orders (id, n) VALUES (3, UNIX_TIMESTAMP())',
    'SET timestamp = DEFAULT',
  )
  await db.assertRefused(flip, /overwrites the restored value of at/)
  await db.begin('SET @time = NOW(6)', 'INSERT INTO orders (id, n) VALUES (4, NOW(6) > @time)')
  assert.deepEqual(await db.rows('SELECT n FROM orders WHERE id > 2'), [[1_700_000_000], [1]])
})

test('the usual forms of updated_at and version are accepted', async (t) => {
  const db = await openSchemaCase(t, order, { tableTtlMs: 0 })
  const rowChanges = 'NOT (NEW.state <=> OLD.state) OR NEW.note <> OLD.note'
  for (const body of [
    'SET NEW.`at` = CURRENT_TIMESTAMP, NEW.n = IFNULL(OLD.n, 0) + 1',
    "SET NEW.at := CONVERT_TZ(NOW(), '+00:00', '+08:00'), NEW.n = UNIX_TIMESTAMP()",
    'IF NEW.at = OLD.at THEN SET NEW.at = NOW(); END IF',
    'IF (NEW.n IS NULL OR NEW.n <= OLD.n) THEN SET NEW.n = OLD.n + 1; END IF',
    'SET NEW.at = UTC_TIMESTAMP()',
    `SET NEW.at = IF(${rowChanges}, NOW(6), OLD.at), NEW.n = (OLD.n + 1)`,
    `IF ${rowChanges} THEN SET NEW.at = NOW(), NEW.n = OLD.n + 1; ELSE SET NEW.at = OLD.at; END IF`,
    `BEGIN
      IF NEW.note < 0 THEN SET @a = CASE WHEN NEW.n THEN IF(NEW.n, 1, 2) ELSE 3 END; END IF;
      CASE NEW.note WHEN 1 THEN DO 1; ELSE BEGIN END; END CASE;
      again: LOOP LEAVE again; END LOOP;
      SET NEW.at = NOW();
    END`,
  ]) {
    await t.test(body, async () => {
      await replaceTrigger(db, body)
      await db.rollBack(await db.begin(flip, 'UPDATE orders SET note = 5'))
      assert.deepEqual(await db.rows('SELECT state, note FROM orders'), [
        ['open', 0],
        ['paid', 0],
      ])
    })
  }
})

test('a constraint on updated_at or version does not stop a rollback', async (t) => {
  const count = 'SET NEW.version = OLD.version + 1'
  const db = await openSchemaCase(
    t,
    `
    CREATE TABLE ticket (id INT PRIMARY KEY, n INT, version INT CHECK (version > 0),
      updated_at DATETIME, closed_at DATETIME, CHECK (updated_at <= closed_at));
    CREATE TABLE doc (id INT PRIMARY KEY, n INT, version INT, UNIQUE (id, version));
    CREATE TABLE quote (id INT PRIMARY KEY, version INT, FOREIGN KEY (id, version) REFERENCES doc (id, version));
    CREATE TABLE draft (id INT PRIMARY KEY, n INT, version INT, CHECK (version < 5));
    INSERT INTO ticket VALUES (1, 0, 1, '2020-01-01', '2020-01-01'), (2, 0, 1, '2020-01-01', NULL),
      (3, 0, 1, NOW(), NOW() + INTERVAL 30 SECOND);
    INSERT INTO doc VALUES (1, 0, 1); INSERT INTO quote VALUES (1, 1); INSERT INTO draft VALUES (1, 0, 1);
    ${trigger('BEFORE UPDATE', `${count}, NEW.updated_at = NOW()`, 'ticket')};
    ${trigger('BEFORE UPDATE', count, 'doc')}; ${trigger('BEFORE UPDATE', count, 'draft')}`,
  )
  for (const id of [1, 3])
    await db.assertRefused(`UPDATE ticket SET closed_at = NULL WHERE id = ${id}`, /undo fail/)
  await db.rollBack(await db.begin('UPDATE ticket SET n = 1 WHERE id = 2'))
  assert.deepEqual(await db.rows('SELECT n FROM ticket WHERE id = 2'), [[0]])
  await db.assertRefused('UPDATE draft SET n = 1', /restored value of version/)

  const before = await db.dump()
  const xid = await db.begin('DELETE FROM quote')
  await assert.rejects(
    db.coordinator.within(xid, () => db.pool.query('UPDATE doc SET n = 1')),
    /restored value of version/,
  )
  await db.rollBack(xid)
  assert.deepEqual(await db.dump(), before)
})
