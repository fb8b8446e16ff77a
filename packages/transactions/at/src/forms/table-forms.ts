/**
 * Forms that depend on the kind of table, and on foreign keys and triggers that change other rows.
 */
import {
  absent,
  everywhere,
  needsCapture,
  refused,
  refusedBySqlite,
  refusedTable,
  undone,
  type Cell,
  type FormGroup,
} from './form.ts'

const insertInto = (table: string): string => `INSERT INTO ${table} VALUES (5, 'five')`

export const dependents: FormGroup = {
  title: 'Foreign keys and triggers',
  forms: [
    everywhere(
      'a foreign key without a referential action: parent and child rows',
      'BEGIN',
      'DELETE FROM city',
      'DELETE FROM country WHERE id = 1',
      "INSERT INTO country VALUES (3, 'three')",
      'INSERT INTO city VALUES (3, 3)',
      'COMMIT',
    ),
    everywhere('`ON DELETE CASCADE`', 'DELETE FROM customer WHERE id = 1'),
    everywhere('`ON DELETE SET NULL`', 'DELETE FROM team WHERE id = 1'),
    everywhere(
      '`ON UPDATE CASCADE`, when the column changes',
      'UPDATE product SET code = 11 WHERE id = 1',
    ),
    everywhere(
      '`ON UPDATE SET NULL`, when the column changes',
      'UPDATE product SET code = 21 WHERE id = 2',
    ),
    everywhere(
      'a cascade over several levels, with a self-reference',
      'DELETE FROM customer WHERE id = 2',
    ),
    everywhere('`ON UPDATE CASCADE` of a primary key', 'UPDATE purchase SET id = 9 WHERE id = 3'),
    everywhere(
      'a parent row whose other columns change',
      "UPDATE customer SET note = 'new' WHERE id = 1",
    ),
    everywhere(
      'a child row with such a foreign key',
      'UPDATE purchase SET customer = 2 WHERE id = 1',
    ),
    everywhere('a trigger that changes only its own row', 'UPDATE doubled SET n = 5'),
    {
      name: 'a trigger that writes another table',
      postgres: needsCapture(
        insertInto('watched'),
        'a change to table "public.watched"',
        'its trigger "copies" may write other rows',
      ),
      mysql: refused(
        insertInto('watched'),
        'INSERT on table "watched"',
        'its trigger "copies" writes another table',
        'move the logic of the trigger into the application',
      ),
      sqlite: undone(insertInto('noted')),
    },
    {
      name: 'a trigger that writes a table without primary key',
      postgres: absent,
      mysql: absent,
      sqlite: refusedTable(
        insertInto('watched'),
        'table "keyless" has no primary key, which a rollback needs to find the rows',
      ),
    },
    {
      name: 'a rule',
      postgres: needsCapture(
        'DELETE FROM ruled',
        'a change to table "public.ruled"',
        'its rule "also" may write other rows',
      ),
      mysql: absent,
      sqlite: absent,
    },
  ],
}

export const tables: FormGroup = {
  title: 'Kinds of tables and columns',
  forms: [
    {
      name: 'a generated column',
      postgres: undone(
        'BEGIN',
        'UPDATE computed SET price = 5 WHERE id = 1',
        'DELETE FROM computed WHERE id = 2',
        'INSERT INTO computed (id, price) VALUES (3, 7)',
        'COMMIT',
      ),
      mysql: undone(
        'BEGIN',
        'UPDATE computed SET price = 5 WHERE id = 1',
        'DELETE FROM computed WHERE id = 2',
        'INSERT INTO computed (id, price) VALUES (3, 7)',
        'COMMIT',
      ),
      sqlite: undone(
        'BEGIN',
        'UPDATE computed SET price = 5 WHERE id = 1',
        'DELETE FROM computed WHERE id = 2',
        'INSERT INTO computed (id, price) VALUES (3, 7)',
        'COMMIT',
      ),
    },
    {
      name: 'JSON, changed in place',
      postgres: undone(`UPDATE documents SET body = jsonb_set(body, '{a}', '2'), tags[1] = 'z'`),
      mysql: undone(`UPDATE documents SET body = JSON_SET(body, '$.a', 2)`),
      sqlite: undone(`UPDATE documents SET body = json_set(body, '$.a', 2)`),
    },
    {
      name: 'a unique key without nulls in place of a primary key',
      postgres: undone('DELETE FROM by_unique'),
      mysql: undone('DELETE FROM by_unique'),
      sqlite: refusedTable(
        'DELETE FROM by_unique',
        'table "by_unique" has no primary key, which a rollback needs to find the rows',
      ),
    },
    {
      name: 'no primary key',
      postgres: needsCapture(
        "UPDATE keyless SET note = 'two'",
        'a change to table "public.keyless"',
        'it has no primary key, which a rollback needs to find the rows',
        'add a primary key or a unique key without nulls',
      ),
      mysql: refused(
        "UPDATE keyless SET note = 'two'",
        'a change to table "forms.keyless"',
        'it has no primary key, which a rollback needs to find the rows',
        'add a primary key',
      ),
      sqlite: refusedTable(
        "UPDATE keyless SET note = 'two'",
        'table "keyless" has no primary key, which a rollback needs to find the rows',
      ),
    },
    {
      name: 'a view',
      postgres: needsCapture(
        'UPDATE seen SET money = 0 WHERE id = 1',
        'a change to table "public.seen"',
        'it is a view',
        'change the underlying tables',
      ),
      mysql: refused(
        'UPDATE seen SET money = 0 WHERE id = 1',
        'a change to table "forms.seen"',
        'it is a view',
        'change the underlying tables',
      ),
      sqlite: undone('UPDATE seen SET money = 0 WHERE id = 1'),
    },
    {
      name: 'partitions',
      postgres: undone(insertInto('parted')),
      mysql: undone(insertInto('parted')),
      sqlite: absent,
    },
    {
      name: 'one partition',
      postgres: undone('DELETE FROM parted_1'),
      mysql: undone("UPDATE parted PARTITION (p1) SET note = 'new'"),
      sqlite: absent,
    },
    {
      name: 'inheritance',
      postgres: needsCapture(
        "UPDATE ancestor SET note = 'x'",
        'a change to table "public.ancestor"',
        'it uses inheritance',
      ),
      mysql: absent,
      sqlite: absent,
    },
    {
      name: 'an unlogged table',
      postgres: undone('DELETE FROM unlogged'),
      mysql: absent,
      sqlite: absent,
    },
    {
      name: 'an engine without transactions (MyISAM)',
      postgres: absent,
      mysql: refused(
        insertInto('isam'),
        'a change to table "forms.isam"',
        'its engine MyISAM does not support transactions',
        'convert it to InnoDB',
      ),
      sqlite: absent,
    },
    {
      name: 'a table in memory',
      postgres: absent,
      mysql: refused(
        insertInto('in_memory'),
        'a change to table "forms.in_memory"',
        'its engine MEMORY does not support transactions',
        'convert it to InnoDB',
      ),
      sqlite: absent,
    },
    {
      name: '`WITH SYSTEM VERSIONING`',
      postgres: absent,
      mysql: absent,
      mariadb: refused(
        insertInto('versioned'),
        'a change to table "forms.versioned"',
        'its history would keep the undone changes',
        'use a table without system versioning',
      ),
      sqlite: absent,
    },
    {
      name: 'a virtual table (FTS5)',
      postgres: absent,
      mysql: absent,
      sqlite: refusedTable("INSERT INTO search VALUES ('x')", 'table "search" is a virtual table'),
    },
    {
      name: 'an attached database',
      postgres: absent,
      mysql: absent,
      sqlite: refusedBySqlite(
        'INSERT INTO other.away VALUES (1)',
        'it writes table "away" of database "other", but only "main" is supported',
      ),
    },
    {
      name: '`CREATE TEMPORARY TABLE`',
      postgres: refused(
        'CREATE TEMP TABLE x (id int)',
        'CREATE',
        'a schema change cannot be undone',
        'run it outside of the global transaction',
      ),
      mysql: refused(
        'CREATE TEMPORARY TABLE x (id int)',
        'CREATE TABLE',
        'a temporary table is visible to only one session',
        'run it outside of the global transaction',
      ),
      sqlite: refusedBySqlite(
        'INSERT INTO scratch VALUES (1)',
        'it writes table "scratch" of database "temp", but only "main" is supported',
      ),
    },
    {
      name: 'a temporary table created outside of the global transaction',
      postgres: refusedTemporary('a change to table "pg_temp.draft"'),
      mysql: refusedTemporary('a change to table "forms.draft"'),
      sqlite: refusedBySqlite(
        'INSERT INTO scratch VALUES (1)',
        'it writes table "scratch" of database "temp", but only "main" is supported',
      ),
    },
  ],
}

function refusedTemporary(subject: string): Cell {
  return refused(
    [
      { text: 'CREATE TEMPORARY TABLE draft (id int, note varchar(9))', way: 'outside' },
      insertInto('draft'),
    ],
    subject,
    'a temporary table is visible to only one session',
    'use a permanent table',
  )
}
