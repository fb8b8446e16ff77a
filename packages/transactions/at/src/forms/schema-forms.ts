/** Changes of the schema, functions and procedures. */
import {
  absent,
  failing,
  needsCapture,
  refused,
  refusedBySqlite,
  undone,
  type Form,
  type FormGroup,
} from './form.ts'

const schemaChangeReason = 'it changes the schema or attaches a database'
const unrecordedRefusal = [
  'a statement that also writes table "keyless"',
  'a trigger, function or cascade has changed rows that AT mode cannot see',
] as const
const runOutsideRemedy = 'run it outside of the global transaction'

function ddl(name: string, sql: string, [postgres, mysql]: readonly [string, string]): Form {
  return {
    name,
    postgres: refused(sql, postgres, 'a schema change cannot be undone', runOutsideRemedy),
    mysql: refused(
      sql,
      mysql,
      'a schema change commits implicitly and cannot be undone',
      runOutsideRemedy,
    ),
    sqlite: refusedBySqlite(
      sql,
      sql.startsWith('ALTER')
        ? schemaChangeReason
        : 'it changes the schema or the internal table sqlite_master',
    ),
  }
}

export const schemaChanges: FormGroup = {
  title: 'Schema changes',
  forms: [
    ddl('`CREATE TABLE`', 'CREATE TABLE fresh (id int PRIMARY KEY)', ['CREATE', 'CREATE TABLE']),
    ddl('`CREATE TABLE … AS SELECT`', 'CREATE TABLE fresh AS SELECT * FROM account', [
      'CREATE TABLE AS',
      'CREATE TABLE',
    ]),
    ddl('`ALTER TABLE`', 'ALTER TABLE archive ADD COLUMN extra int', [
      'ALTER TABLE',
      'ALTER TABLE',
    ]),
    ddl('`ALTER TABLE … RENAME`', 'ALTER TABLE archive RENAME TO attic', ['RENAME', 'ALTER TABLE']),
    ddl('`DROP TABLE`', 'DROP TABLE archive', ['DROP', 'DROP TABLE']),
    ddl('`CREATE INDEX`', 'CREATE INDEX by_money ON account (money)', ['INDEX', 'CREATE INDEX']),
    ddl('`CREATE VIEW`', 'CREATE VIEW mine AS SELECT * FROM account', ['VIEW', 'CREATE VIEW']),
    ddl('`DROP VIEW`', 'DROP VIEW seen', ['DROP', 'DROP VIEW']),
    {
      name: '`CREATE TRIGGER`',
      postgres: refused(
        'CREATE TRIGGER late AFTER INSERT ON account FOR EACH ROW EXECUTE FUNCTION copy_note()',
        'CREATE TRIG',
        'a schema change cannot be undone',
        runOutsideRemedy,
      ),
      mysql: refused(
        'CREATE TRIGGER late AFTER INSERT ON account FOR EACH ROW DELETE FROM archive',
        'CREATE TRIGGER',
        'a schema change commits implicitly and cannot be undone',
        runOutsideRemedy,
      ),
      sqlite: refusedBySqlite(
        'CREATE TRIGGER late AFTER INSERT ON account BEGIN DELETE FROM archive; END',
        'it changes the schema or attaches a database',
      ),
    },
    {
      name: '`GRANT`',
      postgres: refused(
        'GRANT SELECT ON account TO PUBLIC',
        'GRANT',
        'a schema change cannot be undone',
        runOutsideRemedy,
      ),
      mysql: refused(
        'GRANT SELECT ON account TO settee',
        'GRANT',
        'AT mode does not know whether it can be undone',
        runOutsideRemedy,
      ),
      sqlite: absent,
    },
    {
      name: '`SELECT … INTO` a table or a file',
      postgres: refused(
        'SELECT * INTO fresh FROM account',
        'SELECT INTO',
        'it creates a table',
        'create the table first and use INSERT … SELECT',
      ),
      mysql: refused(
        "SELECT * FROM account INTO OUTFILE '/nowhere/rows.csv'",
        'SELECT … INTO OUTFILE',
        'writing a file cannot be undone',
        'write the file in the application',
      ),
      sqlite: absent,
    },
    {
      name: '`VACUUM`, `ANALYZE`, `OPTIMIZE TABLE`',
      postgres: refused(
        'VACUUM account',
        'VACUUM',
        'AT mode does not know whether it can be undone',
        runOutsideRemedy,
      ),
      mysql: refused(
        'OPTIMIZE TABLE account',
        'OPTIMIZE',
        'AT mode does not know whether it can be undone',
        runOutsideRemedy,
      ),
      sqlite: refusedBySqlite('VACUUM', 'it is not a query'),
    },
    {
      name: '`PRAGMA` that sets something',
      postgres: absent,
      mysql: absent,
      sqlite: refusedBySqlite(
        'PRAGMA user_version = 3',
        'it is PRAGMA user_version, which may change the database',
      ),
    },
    {
      name: '`ATTACH`',
      postgres: absent,
      mysql: absent,
      sqlite: refusedBySqlite(
        "ATTACH ':memory:' AS third",
        'it changes the schema or attaches a database',
      ),
    },
  ],
}

const updateCalling = (name: string): string => `UPDATE account SET money = ${name}() WHERE id = 1`

export const routines: FormGroup = {
  title: 'Functions and procedures',
  forms: [
    {
      name: 'a built-in function',
      postgres: undone('UPDATE account SET owner = upper(owner), money = abs(-money)'),
      mysql: undone('UPDATE account SET owner = upper(owner), money = abs(-money)'),
      sqlite: undone('UPDATE account SET owner = upper(owner), money = abs(-money)'),
    },
    {
      name: 'a function that writes nothing',
      postgres: undone(updateCalling('reads')),
      mysql: undone(updateCalling('reads_seven')),
      sqlite: absent,
    },
    {
      name: 'a function that may write',
      postgres: needsCapture(
        updateCalling('writes'),
        'a call of the volatile function "public.writes"',
        'its writes cannot be undone',
        'declare it STABLE if it writes nothing',
      ),
      mysql: refused(
        updateCalling('writes'),
        'a call of the function "forms.writes"',
        'it writes a table, which cannot be undone',
        'send its statements one by one',
      ),
      sqlite: absent,
    },
    {
      name: 'such a function in a `SELECT`',
      postgres: needsCapture(
        'SELECT writes()',
        'a call of the volatile function "public.writes"',
        'its writes cannot be undone',
        'declare it STABLE if it writes nothing',
      ),
      mysql: refused(
        'SELECT writes()',
        'a call of the function "forms.writes"',
        'it writes a table, which cannot be undone',
        'send its statements one by one',
      ),
      sqlite: absent,
    },
    {
      name: 'such a function as the default of a column',
      postgres: needsCapture('INSERT INTO defaulted (id) VALUES (1)', ...unrecordedRefusal),
      mysql: absent,
      sqlite: absent,
    },
    {
      name: 'such a function in a view',
      postgres: needsCapture('SELECT * FROM writing', ...unrecordedRefusal),
      mysql: refused(
        'SELECT * FROM writing',
        'a read of the view "forms.writing"',
        'the function "forms.writes" writes a table, which cannot be undone',
        'send its statements one by one',
      ),
      sqlite: absent,
    },
    {
      name: '`CALL`',
      postgres: needsCapture(
        'CALL work()',
        'CALL',
        'AT mode cannot see what the procedure does',
        'send its statements one by one',
      ),
      mysql: refused(
        'CALL work()',
        'CALL',
        'AT mode cannot see what the procedure does',
        'send its statements one by one',
      ),
      sqlite: absent,
    },
    {
      name: '`DO`',
      postgres: needsCapture(
        'DO $$ BEGIN DELETE FROM account; END $$',
        'DO',
        'AT mode cannot see what the block does',
        'send its statements one by one',
      ),
      mysql: refused('DO writes()', 'DO', 'AT mode cannot see what its functions do', 'use SELECT'),
      sqlite: absent,
    },
    {
      name: 'a statement that cannot be parsed',
      postgres: failing('DELETE FORM account'),
      mysql: refused(
        'DELETE FORM account',
        'a statement',
        'it cannot be parsed (expected FROM, but found "account" at line 1, column 13 (offset 12))',
        'correct the syntax',
      ),
      sqlite: absent,
    },
  ],
}
