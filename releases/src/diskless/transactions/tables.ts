/** The application's tables. A parent's name sorts before its child's, as a dump needs it. */
import type { Database } from '../database.ts'
import { rounds } from '../fixture.ts'

/** A trigger sets `card.changed_at`. Each round has its own rows. */
export const tablesSql: string = `
CREATE TABLE account (id VARCHAR(20) PRIMARY KEY, cents INT);
CREATE TABLE card (id VARCHAR(20) PRIMARY KEY, cents INT, changed_at TIMESTAMP(6) NULL);
CREATE TABLE coupon (id VARCHAR(20) NOT NULL UNIQUE, cents INT);
CREATE TABLE invoice (id VARCHAR(20) PRIMARY KEY, cents INT);
CREATE TABLE invoice_line (id VARCHAR(20) PRIMARY KEY, cents INT, invoice_id VARCHAR(20),
  FOREIGN KEY (invoice_id) REFERENCES invoice (id) ON DELETE CASCADE);
${rounds.map(insertRows).join('')}`

function insertRows(round: string): string {
  return `
INSERT INTO account VALUES ('${round}', 100), ('${round}-stopped', 100);
INSERT INTO card VALUES ('${round}', 100, NULL);
INSERT INTO coupon VALUES ('${round}', 5);
INSERT INTO invoice VALUES ('${round}', 30);
INSERT INTO invoice_line VALUES ('${round}-1', 10, '${round}'), ('${round}-2', 20, '${round}');
INSERT INTO loan (id, cents) VALUES ('${round}', 500);`
}

export async function readRows(database: Database): Promise<Record<string, string[]>> {
  const tables = ['account', 'card', 'coupon', 'invoice', 'invoice_line', 'loan']
  tables.push(
    ...(database.kind === 'postgres' ? ['loan_audit', 'posting', 'wallet'] : ['loan_detail']),
  )
  const rows: Record<string, string[]> = {}
  for (const table of tables) {
    // A rollback fires the trigger of a card too.
    const found = await database.query(
      `SELECT ${table === 'card' ? 'id, cents' : '*'} FROM ${table}`,
    )
    rows[table] = found.map((row) => JSON.stringify(row)).toSorted()
  }
  return rows
}
