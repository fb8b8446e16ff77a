/** The SQL that adds the triggers that capture changes, and the SQL that removes them. */
import type { Connection } from '@settee/drivers/internal/postgres'
import { txError } from '@settee/tx/internal/resource'
import { queryRows, quoteLiteral } from '../internal-query.ts'
import { checkUndoLogTable, createUndoTable, postgresUndoLogDdl } from '../undo-table.ts'
import { captureSchema, captureSetting, captureTrigger } from './names.ts'

export interface ApplicationTable {
  readonly oid: number
  readonly sql: string
  /** Whether the connected role has the rights of its owner. */
  readonly isOwned: boolean
}

/** Lists the tables, without partitions and without those of Settee, Seata and extensions. */
export async function listApplicationTables(
  client: Connection,
  undoLogTable: string,
): Promise<readonly ApplicationTable[]> {
  const text = `
SELECT c.oid, pg_catalog.format('%I.%I', n.nspname, c.relname), pg_catalog.pg_has_role(c.relowner, 'USAGE')
FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition
  AND n.nspname !~ '^(pg_|information_schema$|${captureSchema}$)'
  AND c.relname <> $1 AND c.relname !~ '^(settee_|undo_log$|tcc_fence_log$)'
  AND NOT EXISTS (SELECT FROM pg_catalog.pg_depend
    WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')
ORDER BY n.nspname, c.relname`
  const rows = await queryRows(client, text, [undoLogTable.split('.').at(-1)])
  return rows.map(([oid, sql, owned]) => ({ oid: Number(oid), sql: sql!, isOwned: owned === 't' }))
}

const header = `-- Triggers with which Settee's AT mode records changes that it cannot read from a statement.
-- They record nothing unless AT mode turns them on for a statement.
-- This migration can run again. After you have created tables, print and apply it once more.
--
-- Rights to apply it: CREATE on the database, and ownership of the tables.
-- Rights of the application's login: SELECT, INSERT, UPDATE and DELETE on the undo table and on all
-- tables that its triggers and functions write. A rollback must also keep your own triggers from
-- firing again, so let an administrator run:
--
--   GRANT SET ON PARAMETER session_replication_role TO the_login;
--
-- Without this right the login must own the tables. A rollback then disables their triggers inside
-- its transaction, and other writers of those tables wait for it.`

/**
 * The functions run with their owner's rights, so they fix the search_path. Rows are printed with
 * format(), because a table's owner could define a cast to text. The table's row-level security
 * has no policy, so that default privileges cannot open it to other roles.
 */
const objectsSql = (undoTable: string): string => `
CREATE SCHEMA IF NOT EXISTS ${captureSchema};
GRANT USAGE ON SCHEMA ${captureSchema} TO PUBLIC;

-- A row stays here only until the end of the statement's processing, and is never committed.
CREATE UNLOGGED TABLE IF NOT EXISTS ${captureSchema}.change_v1 (
  transaction_id xid8 NOT NULL DEFAULT pg_catalog.pg_current_xact_id(),
  id bigint GENERATED ALWAYS AS IDENTITY,
  table_id oid NOT NULL,
  old_row text,
  new_row text,
  PRIMARY KEY (transaction_id, id)
);
ALTER TABLE ${captureSchema}.change_v1 ENABLE ROW LEVEL SECURITY;

CREATE OR REPLACE FUNCTION ${captureSchema}.record_change_v1() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET TimeZone = 'UTC'
SET DateStyle = 'ISO' SET IntervalStyle = 'postgres' SET extra_float_digits = 1 SET bytea_output = 'hex'
AS $settee$
BEGIN
  INSERT INTO ${captureSchema}.change_v1 (table_id, old_row, new_row) VALUES (TG_RELID,
    CASE WHEN TG_OP <> 'INSERT' THEN format('%s', OLD) END,
    CASE WHEN TG_OP <> 'DELETE' THEN format('%s', NEW) END);
  RETURN NULL;
END
$settee$;

-- Returns the changes of the caller's own transaction, if the caller's role may read undo logs.
CREATE OR REPLACE FUNCTION ${captureSchema}.take_changes_v1(max_changes bigint) RETURNS text
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
AS $settee$
DECLARE
  caller name := coalesce(nullif(current_setting('role'), 'none'), session_user);
  changes text;
BEGIN
  IF NOT has_table_privilege(caller, ${quoteLiteral(undoTable)}, 'SELECT') THEN
    RAISE insufficient_privilege USING MESSAGE = format('role %I may not read undo logs', caller);
  END IF;
  WITH taken AS (
    DELETE FROM ${captureSchema}.change_v1 WHERE transaction_id = pg_current_xact_id() RETURNING *)
  SELECT to_json(ARRAY(SELECT json_build_array(table_id::bigint, old_row, new_row)
    FROM taken ORDER BY id LIMIT max_changes)) INTO changes;
  RETURN changes;
END
$settee$;
GRANT EXECUTE ON FUNCTION ${captureSchema}.take_changes_v1(bigint) TO PUBLIC;
`

const triggerSql = ({ sql }: ApplicationTable): string => `
CREATE OR REPLACE TRIGGER ${captureTrigger} AFTER INSERT OR UPDATE OR DELETE ON ${sql}
  FOR EACH ROW WHEN (pg_catalog.current_setting('${captureSetting}', true) = 'on')
  EXECUTE FUNCTION ${captureSchema}.record_change_v1();
ALTER TABLE ${sql} ENABLE ALWAYS TRIGGER ${captureTrigger};
`

/**
 * Builds the migration for the database's current tables. If the connected role owns some of them,
 * the others are left out, since they usually belong to the database's provider.
 * @throws SETTEE_TX_BAD_OPTION if the undo table does not exist.
 */
export async function buildCaptureSql(
  client: Connection,
  { undoLogTable = 'undo_log' }: { readonly undoLogTable?: string } = {},
): Promise<string> {
  checkUndoLogTable(undoLogTable)
  const undoTable = await createUndoTable(undoLogTable).find(client)
  if (undoTable === undefined) {
    throw txError(
      'SETTEE_TX_BAD_OPTION',
      `the table "${undoLogTable}" does not exist; create it first with:\n${postgresUndoLogDdl(undoLogTable)}`,
    )
  }
  const tables = await listApplicationTables(client, undoLogTable)
  const ownsAny = tables.some(({ isOwned }) => isOwned)
  const triggers = tables.map((table) =>
    table.isOwned || !ownsAny
      ? triggerSql(table)
      : `\n-- Left out, because another role owns it: ${JSON.stringify(table.sql)}\n`,
  )
  return `${header}\n${objectsSql(undoTable)}${triggers.join('')}`
}

export const removeCaptureSql: string = `-- Removes Settee's capture triggers from all tables. Pending branches can still be rolled back.
-- Rights to apply it: ownership of the schema.
DROP SCHEMA IF EXISTS ${captureSchema} CASCADE;
`
