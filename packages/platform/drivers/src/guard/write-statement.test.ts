import assert from 'node:assert/strict'
import { test } from 'node:test'
import { endsTransaction, isWrite, type SqlDialect } from './write-statement.ts'

const cases: Record<SqlDialect, { reads: string[]; writes: string[] }> = {
  postgres: {
    reads: [
      '',
      'BEGIN; SET LOCAL x = 1; SELECT 1 FOR NO KEY UPDATE; COMMIT',
      `SELECT 'a; DELETE FROM t', "into", $x$; DROP$x$, E'\\'; UPDATE' -- ; DELETE`,
      'WITH a AS (SELECT replace(x, y, z) FROM t) SELECT * FROM a WHERE (true) FOR UPDATE',
      '/* UPDATE */ (SELECT 1) UNION (SELECT 2)',
      'EXPLAIN UPDATE t SET n = 1',
      'COPY (SELECT * FROM t) TO STDOUT',
      'COPY t (a, b) TO STDOUT',
    ],
    writes: [
      '-- note\n update t SET n = 1',
      "SELECT '\\'; DELETE FROM t",
      'WITH a AS (DELETE FROM t RETURNING *) SELECT * FROM a',
      'WITH a AS (SELECT 1) INSERT INTO t SELECT * FROM a',
      'SELECT * INTO copy FROM t',
      'EXPLAIN (ANALYZE) UPDATE t SET n = 1',
      'COPY t (a, b) FROM STDIN',
      'DO $$ BEGIN END $$',
      'CALL pay(1)',
      'EXECUTE pay',
      'TRUNCATE t',
    ],
  },
  mysql: {
    reads: ["SELECT 'a\\'; DELETE', `;x` INTO @a # ; DELETE", 'START TRANSACTION', 'SHOW TABLES'],
    writes: [
      'REPLACE t VALUES (1)',
      '/*!50000 DELETE FROM t */',
      'SELECT 1--1; DELETE FROM t',
      'SET STATEMENT max_statement_time = 1 FOR UPDATE t SET n = 1',
      'LOAD DATA INFILE "a" INTO TABLE t',
    ],
  },
  sqlite: {
    reads: ['PRAGMA table_info(t)', 'SELECT [a; DELETE] FROM t'],
    writes: ['WITH a AS (SELECT 1) REPLACE INTO t SELECT * FROM a', 'CREATE TABLE t (n)'],
  },
}

for (const [dialect, { reads, writes }] of Object.entries(cases)) {
  test(`tells the writes of ${dialect} from its reads`, () => {
    const found = [...reads, ...writes].filter((text) => isWrite(text, dialect as SqlDialect))
    assert.deepEqual(found, writes)
  })
}

const controls: Record<SqlDialect, { ends: string[]; keeps: string[] }> = {
  postgres: {
    ends: ['/* a */ begin', 'UPDATE t SET n = 1; COMMIT', 'END', 'ABORT', 'ROLLBACK AND CHAIN'],
    keeps: ['ROLLBACK WORK TO a', "SELECT '; COMMIT'", 'DO $$ BEGIN NULL; END $$', 'TRUNCATE t'],
  },
  mysql: {
    ends: ['START TRANSACTION', 'SET @@autocommit=1', 'TRUNCATE t', 'CREATE TABLE t (n INT)'],
    keeps: ['SAVEPOINT a', 'CREATE TEMPORARY TABLE t (n INT)', 'BEGIN NOT ATOMIC DO 1; END'],
  },
  sqlite: {
    ends: ['BEGIN IMMEDIATE', 'END'],
    keeps: ['ROLLBACK TO a', 'CREATE TRIGGER a AFTER INSERT ON t BEGIN DELETE FROM u; END'],
  },
}

for (const [dialect, { ends, keeps }] of Object.entries(controls)) {
  test(`finds the statements of ${dialect} that begin or end a transaction`, () => {
    const found = [...keeps, ...ends].filter((text) => endsTransaction(text, dialect as SqlDialect))
    assert.deepEqual(found, ends)
  })
}
