/** UPDATE and DELETE. */
import {
  absent,
  everywhere,
  needsCapture,
  refused,
  undone,
  withoutMysql,
  type FormGroup,
} from './form.ts'

const multiTableLimitRefusal = [
  'LIMIT counts joined rows, so a second evaluation may select different rows',
  'select the keys with SELECT … FOR UPDATE first',
] as const
const keyChangeRefusal = [
  'a rollback cannot find the row once its primary key has changed',
  'insert a new row and delete the old one',
] as const
const richAccountsCte = 'WITH rich AS (SELECT id FROM account WHERE money > 150)'

export const updates: FormGroup = {
  title: 'UPDATE',
  forms: [
    everywhere('`UPDATE`', "UPDATE account SET money = money - 30, owner = 'new' WHERE id = 1"),
    everywhere('`UPDATE` of all rows', 'UPDATE account SET money = 0'),
    everywhere(
      '`UPDATE` of a column that its condition uses',
      'UPDATE account SET money = money + 100 WHERE money BETWEEN 150 AND 350',
    ),
    {
      name: '`UPDATE` with parameters',
      postgres: undone({
        text: 'UPDATE account SET money = money + $2 WHERE id = $1',
        values: [1, 5],
      }),
      mysql: undone({
        text: 'UPDATE account SET money = money + ? WHERE id = ?',
        values: [5, 1],
      }),
      sqlite: undone({
        text: 'UPDATE account SET money = money + ? WHERE id = ?',
        values: [5, 1],
      }),
    },
    {
      name: '`UPDATE … SET (a, b) = (…)`',
      postgres: undone("UPDATE account SET (owner, money) = ('new', 1) WHERE id = 1"),
      mysql: absent,
      sqlite: undone("UPDATE account SET (owner, money) = ('new', 1) WHERE id = 1"),
    },
    {
      name: '`UPDATE … ORDER BY … LIMIT`',
      postgres: absent,
      mysql: undone('UPDATE account SET money = 0 ORDER BY money DESC LIMIT 2'),
      sqlite: absent,
    },
    {
      name: '`UPDATE a JOIN b`',
      postgres: absent,
      mysql: undone(
        'UPDATE account JOIN transfer ON transfer.account = account.id ' +
          'SET account.money = account.money - transfer.amount WHERE transfer.amount > 10',
      ),
      sqlite: absent,
    },
    {
      name: '`UPDATE a LEFT JOIN b`',
      postgres: absent,
      mysql: undone(
        'UPDATE account a LEFT JOIN transfer t ON t.account = a.id SET a.money = 0 WHERE t.id ' +
          'IS NULL',
      ),
      sqlite: absent,
    },
    {
      name: '`UPDATE` of several tables',
      postgres: absent,
      mysql: undone(
        'UPDATE account a, transfer t SET a.money = 0, t.amount = 0 WHERE t.account = a.id',
      ),
      sqlite: absent,
    },
    {
      name: '`UPDATE` of several tables with `LIMIT`',
      postgres: absent,
      mysql: refused(
        'UPDATE account a JOIN transfer t ON t.account = a.id SET a.money = 0 LIMIT 1',
        'LIMIT in a multi-table UPDATE',
        ...multiTableLimitRefusal,
      ),
      sqlite: absent,
    },
    {
      name: '`UPDATE … FROM`',
      postgres: undone(
        'UPDATE account SET money = amount FROM transfer WHERE transfer.account = account.id',
      ),
      mysql: absent,
      sqlite: undone(
        'UPDATE account SET money = amount FROM transfer WHERE transfer.account = account.id',
      ),
    },
    everywhere(
      '`UPDATE` with a subquery as a value',
      'UPDATE account SET money = (SELECT COUNT(*) FROM transfer WHERE transfer.account = ' +
        'account.id)',
    ),
    everywhere(
      '`UPDATE` with a subquery in its condition',
      'UPDATE account SET money = 0 WHERE id IN (SELECT account FROM transfer WHERE amount > 10)',
    ),
    everywhere(
      '`UPDATE` with `EXISTS`',
      'UPDATE account SET money = 0 WHERE NOT EXISTS ' +
        '(SELECT 1 FROM transfer WHERE transfer.account = account.id)',
    ),
    {
      name: '`UPDATE` with a subquery that takes a row off a queue (`FOR UPDATE SKIP LOCKED`)',
      postgres: undone(
        'UPDATE account SET money = 0 WHERE id = ' +
          '(SELECT id FROM account ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id',
      ),
      mysql: refused(
        'UPDATE account SET money = 0 WHERE id = (SELECT id FROM transfer LIMIT 1 FOR UPDATE)',
        'FOR UPDATE in a subquery',
        'AT mode cannot determine which rows it locks',
        'send it as a separate statement',
      ),
      sqlite: absent,
    },
    {
      name: '`WITH … UPDATE`',
      postgres: undone(
        `${richAccountsCte} UPDATE account SET money = 0 WHERE id IN (SELECT id FROM rich)`,
      ),
      mysql: undone(
        `${richAccountsCte} UPDATE account SET money = 0 WHERE id IN (SELECT id FROM rich)`,
      ),
      mariadb: absent,
      sqlite: undone(
        `${richAccountsCte} UPDATE account SET money = 0 WHERE id IN (SELECT id FROM rich)`,
      ),
    },
    {
      name: '`UPDATE … RETURNING`',
      postgres: undone('UPDATE account SET money = money + 1 WHERE id < 3 RETURNING id, money'),
      mysql: absent,
      sqlite: undone('UPDATE account SET money = money + 1 WHERE id < 3 RETURNING id, money'),
    },
    {
      name: '`UPDATE … RETURNING old.…, new.…`',
      postgres: undone(
        'UPDATE account SET money = 0 WHERE id = 1 RETURNING old.money, new.money AS now',
      ),
      mysql: absent,
      sqlite: absent,
    },
    {
      name: '`UPDATE … WHERE CURRENT OF`',
      postgres: undone(
        'BEGIN',
        'DECLARE rows CURSOR FOR SELECT * FROM account WHERE id = 2',
        'FETCH 1 FROM rows',
        'UPDATE account SET money = 0 WHERE CURRENT OF rows',
        'COMMIT',
      ),
      mysql: absent,
      sqlite: absent,
    },
    {
      name: '`UPDATE IGNORE`, `UPDATE OR IGNORE`',
      postgres: absent,
      mysql: undone("UPDATE IGNORE account SET owner = 'bob', money = 1"),
      sqlite: undone("UPDATE OR IGNORE account SET owner = 'bob', money = 1"),
    },
    {
      name: '`UPDATE OR REPLACE`',
      postgres: absent,
      mysql: absent,
      sqlite: undone("UPDATE OR REPLACE account SET owner = 'bob' WHERE id = 1"),
    },
    {
      name: '`UPDATE ONLY`, `UPDATE LOW_PRIORITY`',
      postgres: undone('UPDATE ONLY account SET money = 0 WHERE id = 1'),
      mysql: undone('UPDATE LOW_PRIORITY account SET money = 0 WHERE id = 1'),
      sqlite: absent,
    },
    {
      name: '`UPDATE` of the same row by several rows of a join',
      postgres: undone(
        "UPDATE customer SET note = 'bought' FROM purchase WHERE purchase.customer = customer.id",
      ),
      mysql: undone(
        "UPDATE customer JOIN purchase ON purchase.customer = customer.id SET note = 'bought'",
      ),
      sqlite: undone(
        "UPDATE customer SET note = 'bought' FROM purchase WHERE purchase.customer = customer.id",
      ),
    },
    everywhere(
      '`UPDATE` that swaps unique values of two rows through `NULL`',
      'BEGIN',
      'UPDATE account SET owner = NULL WHERE id = 1',
      "UPDATE account SET owner = 'ann' WHERE id = 2",
      "UPDATE account SET owner = 'bob' WHERE id = 1",
      'COMMIT',
    ),
    everywhere(
      '`UPDATE` of a row whose key has several columns',
      "UPDATE composed SET note = 'new' WHERE shop = 'north'",
    ),
    everywhere(
      '`UPDATE` that sets the primary key to its current value',
      'UPDATE account SET id = 1, money = 5 WHERE id = 1',
    ),
    {
      name: '`UPDATE` of the primary key',
      postgres: needsCapture(
        'UPDATE account SET id = 10 WHERE id = 1',
        'an UPDATE of key column "id" of table "account"',
        ...keyChangeRefusal,
      ),
      mysql: refused(
        'UPDATE account SET id = 10 WHERE id = 1',
        'an UPDATE of key column "id" of table "account"',
        ...keyChangeRefusal,
      ),
      sqlite: undone('UPDATE account SET id = 10 WHERE id = 1'),
    },
    {
      name: '`UPDATE` of one column of a composite primary key',
      postgres: needsCapture(
        'UPDATE composed SET line = line + 10',
        'an UPDATE of key column "line" of table "composed"',
        ...keyChangeRefusal,
      ),
      mysql: refused(
        'UPDATE composed SET line = line + 1',
        'an UPDATE of key column "line" of table "composed"',
        ...keyChangeRefusal,
      ),
      sqlite: undone('UPDATE composed SET line = line + 5'),
    },
  ],
}

export const deletes: FormGroup = {
  title: 'DELETE',
  forms: [
    everywhere('`DELETE`', 'DELETE FROM account WHERE id = 1'),
    everywhere('`DELETE` of all rows', 'DELETE FROM account'),
    {
      name: '`DELETE` with parameters',
      postgres: undone({ text: 'DELETE FROM account WHERE id = $1', values: [2] }),
      mysql: undone({ text: 'DELETE FROM account WHERE id = ?', values: [2] }),
      sqlite: undone({ text: 'DELETE FROM account WHERE id = ?', values: [2] }),
    },
    {
      name: '`DELETE … ORDER BY … LIMIT`',
      postgres: absent,
      mysql: undone('DELETE FROM account ORDER BY money DESC LIMIT 2'),
      sqlite: absent,
    },
    {
      name: '`DELETE a FROM a JOIN b`',
      postgres: absent,
      mysql: undone('DELETE a FROM account a JOIN transfer t ON t.account = a.id'),
      sqlite: absent,
    },
    {
      name: '`DELETE a, b FROM a JOIN b`',
      postgres: absent,
      mysql: undone('DELETE a, t FROM account a JOIN transfer t ON t.account = a.id'),
      sqlite: absent,
    },
    {
      name: '`DELETE … USING`',
      postgres: undone('DELETE FROM account USING transfer WHERE transfer.account = account.id'),
      mysql: undone(
        'DELETE FROM account USING account JOIN transfer ON transfer.account = account.id',
      ),
      sqlite: absent,
    },
    everywhere(
      '`DELETE` with a subquery',
      'DELETE FROM account WHERE id IN (SELECT account FROM transfer WHERE amount > 10)',
    ),
    everywhere(
      '`DELETE` with a subquery on the same table',
      'DELETE FROM account WHERE money > (SELECT m FROM (SELECT AVG(money) AS m FROM account) ' +
        'AS x)',
    ),
    {
      name: '`WITH … DELETE`',
      postgres: undone(`${richAccountsCte} DELETE FROM account WHERE id IN (SELECT id FROM rich)`),
      mysql: undone(`${richAccountsCte} DELETE FROM account WHERE id IN (SELECT id FROM rich)`),
      mariadb: absent,
      sqlite: undone(`${richAccountsCte} DELETE FROM account WHERE id IN (SELECT id FROM rich)`),
    },
    withoutMysql(
      everywhere(
        '`DELETE … RETURNING`',
        'DELETE FROM account WHERE money > 150 RETURNING id, owner',
      ),
    ),
    everywhere(
      '`DELETE` and `INSERT` of the same key',
      'BEGIN',
      'DELETE FROM account WHERE id = 1',
      "INSERT INTO account VALUES (1, 'again', 1)",
      'COMMIT',
    ),
    everywhere('`DELETE` of rows with a `NULL`', 'DELETE FROM account WHERE owner IS NULL'),
    {
      name: '`TRUNCATE`',
      postgres: refused(
        'TRUNCATE transfer',
        'TRUNCATE',
        'AT mode cannot record the rows that it removes',
        'use DELETE',
      ),
      mysql: refused(
        'TRUNCATE transfer',
        'TRUNCATE',
        'AT mode cannot record the rows that it removes',
        'use DELETE',
      ),
      sqlite: absent,
    },
  ],
}

const doubleWriteRefusal = [
  'a WITH clause that writes table "account" twice',
  'the order of its changes is undefined',
  'send the statements one by one',
] as const

export const writableWith: FormGroup = {
  title: 'WITH clauses that write',
  forms: [
    {
      name: 'rows that move from one table to another',
      postgres: undone(
        'WITH moved AS (DELETE FROM account WHERE money > 150 RETURNING id, owner, money) ' +
          'INSERT INTO archive SELECT * FROM moved RETURNING id',
      ),
      mysql: absent,
      sqlite: absent,
    },
    {
      name: 'a change in the `WITH` clause of a `SELECT`',
      postgres: undone(
        'WITH up AS (UPDATE account SET money = 0 WHERE id < 3 RETURNING id) SELECT COUNT(*) ' +
          'FROM up',
      ),
      mysql: absent,
      sqlite: absent,
    },
    {
      name: 'changes to several tables',
      postgres: undone(
        'WITH one AS (DELETE FROM transfer WHERE id = 1), ' +
          "two AS (INSERT INTO archive VALUES (1, 'x', 1)) UPDATE account SET money = 0 WHERE " +
          'id = 1',
      ),
      mysql: absent,
      sqlite: absent,
    },
    {
      name: 'two changes to the same table',
      postgres: needsCapture(
        'WITH one AS (DELETE FROM account WHERE id = 1) UPDATE account SET money = 0 WHERE id = 2',
        ...doubleWriteRefusal,
      ),
      mysql: absent,
      sqlite: absent,
    },
    {
      name: 'a `RETURNING` whose columns have no names',
      postgres: needsCapture(
        'WITH gone AS (DELETE FROM transfer RETURNING id + 1) SELECT * FROM gone',
        'RETURNING in a WITH clause',
        'AT mode cannot determine the names of its columns',
        'list the columns, and name each expression with AS',
      ),
      mysql: absent,
      sqlite: absent,
    },
    {
      name: '`FOR UPDATE` after a change',
      postgres: refused(
        'WITH gone AS (DELETE FROM transfer RETURNING id) SELECT * FROM gone FOR UPDATE',
        'FOR UPDATE after a WITH clause that writes',
        'AT mode cannot determine which rows it locks',
        'send the statements one by one',
      ),
      mysql: absent,
      sqlite: absent,
    },
  ],
}
