/** The fixture's database in PostgreSQL. */
import { at, postgresUndoLogDdl } from '@settee/at/postgres'
import pg from 'pg'
import { dumpDatabase, withPool } from '../data/postgres.ts'
import { runSettee } from '../processes.ts'
import { journalSchema, type Database, type Rows } from './database.ts'
import { tablesSql } from './transactions/tables.ts'

/** Only these get the capture triggers, because no statement on such a table locks first. */
const capturedTablesSql = `CREATE TABLE loan (id TEXT PRIMARY KEY, cents INT);
CREATE TABLE loan_audit (id TEXT, cents INT);`

const triggersSql = `
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql
  AS $$ BEGIN NEW.changed_at = now(); RETURN NEW; END $$;
CREATE TRIGGER stamp BEFORE UPDATE ON card FOR EACH ROW EXECUTE FUNCTION stamp();
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql
  AS $$ BEGIN INSERT INTO loan_audit VALUES (OLD.id, OLD.cents); RETURN NULL; END $$;
CREATE TRIGGER audit AFTER UPDATE ON loan FOR EACH ROW EXECUTE FUNCTION audit();
`

export function openPostgres(url: string): Database {
  const query = async (sql: string): Promise<Rows> =>
    (await withPool(url, (pool) => pool.query<Rows[number]>(sql))).rows
  return {
    kind: 'postgres',
    journalUrl: `${url}?settee_schema=${journalSchema}`,
    query,
    async createBank() {
      await query(capturedTablesSql + postgresUndoLogDdl())
      const laterSql = triggersSql + (await runSettee(['tx', 'capture', url]))
      await query(tablesSql + laterSql)
      return laterSql
    },
    dumpBank: () => withPool(url, dumpDatabase),
    async dumpJournal() {
      const dump = await withPool(`${url}?options=-csearch_path%3D${journalSchema}`, dumpDatabase)
      // The definition of an index names its schema, and all other statements do not.
      return `CREATE SCHEMA ${journalSchema};\nSET search_path = ${journalSchema};\n${dump}`
    },
    async connect(tx, options) {
      // Release 0.3.0 ignores `?host=`, so the pool has a former resource id.
      const connectionString = `${url.replace('127.0.0.1', 'localhost')}?host=127.0.0.1`
      const pool = at(tx, new pg.Pool({ connectionString }), options)
      const client = await pool.connect()
      return {
        query: (sql, values) =>
          client.query(
            sql.replace('?', () => '$1'),
            values,
          ),
        [Symbol.asyncDispose]() {
          client.release()
          return pool.end()
        },
      }
    },
    listWrites: (round) => [
      `UPDATE loan SET id = '${round}-moved', cents = 1 WHERE id = '${round}'`,
    ],
    undoTexts: ['continues', 'loan_audit', 'settee=trigger-values-1'],
  }
}
