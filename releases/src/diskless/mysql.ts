/** The fixture's databases in MySQL. */
import { at, mysqlUndoLogDdl } from '@settee/at/mysql'
import mysql from 'mysql2/promise'
import { journalSchema, type Database, type Rows } from './database.ts'
import { rounds } from './fixture.ts'
import { tablesSql } from './transactions/tables.ts'

/** `due_day` depends on the session's time zone, and a new `code` changes the key of a detail. */
const loanSql = `CREATE TABLE loan (id VARCHAR(20) PRIMARY KEY, cents INT, code VARCHAR(20) UNIQUE,
  due_at TIMESTAMP NULL DEFAULT '2020-01-01 12:00:00', due_day DATE AS (DATE(due_at)) STORED);
CREATE TABLE loan_detail (code VARCHAR(20) PRIMARY KEY,
  FOREIGN KEY (code) REFERENCES loan (code) ON UPDATE CASCADE);`

const rowsSql = `UPDATE loan SET code = id;
INSERT INTO loan_detail SELECT code FROM loan;
SET foreign_key_checks = 0;
INSERT INTO invoice_line VALUES ${rounds.map((round) => `('${round}-orphan', 5, 'gone')`).join()};`

const triggerSql =
  'CREATE TRIGGER stamp BEFORE UPDATE ON card FOR EACH ROW SET NEW.changed_at = NOW(6);'

/** Creates the database `bank`. The journal stores that name, so the server must be a private one. */
export async function openMysql(serverUrl: string): Promise<Database> {
  await query(serverUrl, 'CREATE DATABASE bank')
  const url = new URL('/bank', serverUrl).href
  return {
    kind: 'mysql',
    journalUrl: `${url}?settee_schema=${journalSchema}`,
    query: (sql) => query(url, sql),
    async createBank() {
      await query(url, loanSql + tablesSql + rowsSql + triggerSql + mysqlUndoLogDdl())
      return triggerSql
    },
    dumpBank: () => dumpDatabase(url),
    async dumpJournal() {
      const dump = await dumpDatabase(new URL(`/${journalSchema}`, url).href)
      return `CREATE DATABASE ${journalSchema};\nUSE ${journalSchema};\n${dump}`
    },
    async connect(tx, options) {
      const pool = at(tx, mysql.createPool(url), options)
      const connection = await pool.getConnection()
      return {
        query: (sql, values) => connection.query(sql, values),
        [Symbol.asyncDispose]() {
          connection.release()
          return pool.end()
        },
      }
    },
    listWrites: (round) => [
      `UPDATE loan SET code = '${round}-new' WHERE id = '${round}'`,
      "SET time_zone = '+08:00'",
      `UPDATE loan SET due_at = '2021-01-01 01:00:00' WHERE id = '${round}'`,
      'SET time_zone = DEFAULT',
      `UPDATE invoice_line SET invoice_id = NULL WHERE id = '${round}-orphan'`,
    ],
    undoTexts: ['groupIndex', 'changesKey', 'timeZone', 'violatedKeys'],
  }
}

async function query(uri: string, sql: string): Promise<Rows> {
  const exactValues = { dateStrings: true, supportBigNumbers: true, jsonStrings: true }
  const connection = await mysql.createConnection({ uri, multipleStatements: true, ...exactValues })
  try {
    return (await connection.query<mysql.RowDataPacket[]>(sql))[0]
  } finally {
    await connection.end()
  }
}

/** All tables, rows and views as SQL, because the tests install only the server of MySQL. */
async function dumpDatabase(url: string): Promise<string> {
  const statements = ['SET foreign_key_checks = 0']
  const views: string[] = []
  for (const listed of await query(url, 'SHOW FULL TABLES')) {
    const [name, type] = Object.values(listed) as [string, string]
    const [shown] = await query(url, `SHOW CREATE TABLE ${name}`)
    const definition = Object.values(shown!)[1] as string
    if (type === 'VIEW') {
      views.push(definition.replace(/DEFINER=\S+ /, ''))
      continue
    }
    const writable = await query(
      url,
      `SHOW COLUMNS FROM ${name} WHERE Extra NOT LIKE '% GENERATED'`,
    )
    const columns = writable.map((column) => mysql.escapeId(column['Field'] as string)).join(', ')
    statements.push(definition)
    for (const row of await query(url, `SELECT ${columns} FROM ${name}`)) {
      const values = Object.values(row).map((value) => mysql.escape(value as string))
      statements.push(`INSERT INTO ${name} (${columns}) VALUES (${values.join(', ')})`)
    }
  }
  return `${[...statements, ...views].join(';\n')};\n`
}
