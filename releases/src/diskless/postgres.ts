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

const ownTablesSql = ['posting_rest', 'wallet']
  .map(
    (name) =>
      `CREATE TABLE ${name} (LIKE invoice INCLUDING ALL); INSERT INTO ${name} TABLE invoice;`,
  )
  .join('')

const triggersSql = `
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql
  AS $$ BEGIN NEW.changed_at = now(); RETURN NEW; END $$;
CREATE TRIGGER stamp BEFORE UPDATE ON card FOR EACH ROW EXECUTE FUNCTION stamp();
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql
  AS $$ BEGIN INSERT INTO loan_audit VALUES (OLD.id, OLD.cents); RETURN NULL; END $$;
CREATE TRIGGER audit AFTER UPDATE ON loan FOR EACH ROW EXECUTE FUNCTION audit();
`

/** A dump has the partition as an ordinary table. */
const partitionSql = `CREATE TABLE posting (LIKE posting_rest INCLUDING ALL) PARTITION BY LIST (id);
ALTER TABLE posting ATTACH PARTITION posting_rest DEFAULT;
`

/** The login `clerk` can undo a change of a wallet only with the stored role and setting. */
const rolesSql = `CREATE ROLE tenant;
CREATE ROLE clerk LOGIN PASSWORD 'clerk' NOINHERIT IN ROLE tenant;
GRANT SET ON PARAMETER session_replication_role TO clerk;
GRANT ALL ON ALL TABLES IN SCHEMA public TO clerk;
GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO clerk;
REVOKE ALL ON wallet FROM clerk;
GRANT ALL ON wallet TO tenant;
ALTER TABLE wallet ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON wallet USING (id = current_setting('bank.tenant'));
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
      const laterSql =
        triggersSql + partitionSql + rolesSql + (await runSettee(['tx', 'capture', url]))
      await query(tablesSql + ownTablesSql + laterSql)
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
      const connectionString = `${url.replace('127.0.0.1', 'localhost')}?host=127.0.0.1&user=clerk&password=clerk`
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
      `UPDATE posting SET cents = 1 WHERE id = '${round}'`,
      'BEGIN',
      'SET LOCAL ROLE tenant',
      `SET LOCAL bank.tenant = '${round}'`,
      `UPDATE wallet SET cents = 1 WHERE id = '${round}'`,
      'COMMIT',
    ],
    undoTexts: [
      'continues',
      'loan_audit',
      'posting',
      'session',
      'role',
      'bank.tenant',
      'settee=trigger-values-1',
    ],
  }
}
