import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openSchemaCase } from '../../test/support/mysql/schema-case.ts'

const account = `CREATE TABLE account (id INT PRIMARY KEY, cents INT, expires_at DATETIME);
  INSERT INTO account VALUES (1, 100, '2020-03-01');`

test('a function that writes is refused, however it is declared or reached', async (t) => {
  const db = await openSchemaCase(
    t,
    `${account}
    CREATE PROCEDURE debit () UPDATE account SET cents = cents - 30;
    CREATE FUNCTION take_fee () RETURNS INT READS SQL DATA BEGIN CALL debit(); RETURN 30; END;
    CREATE VIEW fee AS SELECT take_fee() AS cents;
    CREATE VIEW fees AS SELECT SUM(cents) AS cents FROM fee;
    CREATE FUNCTION total () RETURNS INT NO SQL RETURN (SELECT cents FROM fees);
    CREATE FUNCTION doubled (n INT) RETURNS INT DETERMINISTIC RETURN 2 * ABS(n);
    CREATE VIEW summary AS SELECT id, doubled(cents) AS twice, CONCAT('#', id) AS label,
      CAST(cents AS DECIMAL(9, 2)) AS exact, IF(cents IN (1, 2), 1, COUNT(*)) AS n,
      DATE_ADD(NOW(), INTERVAL 1 DAY) AS tomorrow FROM account GROUP BY id, cents;
    CREATE TABLE note (id INT PRIMARY KEY, cents INT)`,
  )
  for (const sql of [
    'SELECT take_fee()',
    'SELECT cents FROM fee',
    'SELECT 1 FROM account WHERE EXISTS (SELECT * FROM fees)',
    'SET @fee = total()',
    'INSERT INTO note SELECT 1, cents FROM fees',
  ])
    await db.assertRefused(sql, /the procedure "\w+\.debit" writes a table/)
  await db.assertUndone('INSERT INTO note SELECT id, doubled(twice) FROM summary')
})

test('a time that a trigger sets stays only if it is the plain time of the change', async (t) => {
  const db = await openSchemaCase(t, account)
  for (const body of [
    'SET NEW.expires_at = DATE_ADD(NOW(), INTERVAL 30 DAY)',
    'SET NEW.expires_at = LAST_DAY(NOW())',
    'SET NEW.expires_at = CURDATE()',
    'SET NEW.expires_at = CAST(NOW() AS DATE)',
    'IF @is_import IS NULL THEN SET NEW.expires_at = NOW(); END IF',
  ]) {
    await db.plain.query(`CREATE TRIGGER extend BEFORE UPDATE ON account FOR EACH ROW ${body}`)
    const topUp = () => db.assertRefused('UPDATE account SET cents = 600', /a trigger would make/)
    // The first attempt finds the cached table outdated.
    await db.begin('UPDATE account SET cents = 600').then(assert.fail, () => {})
    await topUp()
    await db.plain.query('DROP TRIGGER extend')
  }
})
