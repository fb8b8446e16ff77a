/** Reads the catalog's entry of a table in one query. */
import type { Connection } from '@settee/drivers/internal/postgres'
import { captureTrigger, hasCaptureSql } from '../capture/names.ts'
import { queryJson } from '../internal-query.ts'
import { routineJsonSql, type Routine } from './routines.ts'
import type { ForeignKeySide } from './table.ts'
import { fingerprintSql, versionSql } from './table-version.ts'

export interface ColumnEntry {
  readonly table: number
  readonly name: string
  readonly oid: number
  readonly typeSql: string
  readonly typeName: string
  readonly typeKind: string
  /** The type of a domain or else of the column, with its length or scale. */
  readonly declaredTypeSql: string
  readonly collation: string | null
  readonly isDeterministic: boolean
  readonly isNotNull: boolean
  readonly isGenerated: boolean
  readonly isAlwaysIdentity: boolean
  readonly isLoose: boolean
}

/** A unique index, or that of an exclusion constraint. */
export interface IndexEntry {
  readonly fromSql: string
  /** False if only a partition has it, or if it is not valid. */
  readonly coversTable: boolean
  readonly isPrimary: boolean
  readonly isDeferrable: boolean
  readonly areNullsEqual: boolean
  readonly predicate: string | null
  /** Whether its expressions use the whole row, or a function that not every role can name. */
  readonly isOpaque: boolean
  readonly parts: readonly {
    readonly column: string | null
    readonly sql: string
    readonly typeName: string
    /** Set only if it is not deterministic. */
    readonly collation: string | null
    /** Schema and name of the operator of an exclusion constraint. */
    readonly operator: readonly [string, string] | null
  }[]
}

export interface ForeignKeyEntry {
  readonly name: string
  readonly child: ForeignKeySide
  readonly parent: ForeignKeySide
  /** The qualified name of the table `parent.oid`. */
  readonly parentName: string
  readonly onDelete: string
  readonly onUpdate: string
  readonly isDeferrable: boolean
}

export interface TriggerEntry {
  readonly name: string
  readonly tables: readonly string[]
  /** The bits of pg_trigger.tgtype. */
  readonly type: number
  readonly mode: 'O' | 'R' | 'A'
  readonly columns: readonly string[]
  readonly isDeferrable: boolean
  readonly isOfChild: boolean
  /** Its WHEN clause, as SQL. */
  readonly condition: string | null
  readonly routine: Routine
}

export interface CatalogEntry {
  readonly oid: number
  readonly rootOid: number
  readonly schema: string
  readonly name: string
  readonly qualifiedName: string
  readonly kind: string
  readonly isTemporary: boolean
  readonly version: string
  readonly fingerprint: string
  readonly mayHaveTriggers: boolean
  readonly hasOwnTriggers: boolean
  /** Whether it has a BEFORE UPDATE trigger for each row, even a disabled one. */
  readonly hasUpdateTrigger: boolean
  readonly isReplicaSession: boolean
  readonly hasRowSecurity: boolean
  readonly hasForeignTable: boolean
  readonly hasUnvalidated: boolean
  /** The columns that its CHECK constraints read. */
  readonly checkedColumns: readonly string[]
  readonly inherits: boolean
  readonly isCaptured: boolean
  /** Its own columns, and those that its foreign keys reference. */
  readonly columns: readonly ColumnEntry[]
  /** The oldest first. */
  readonly indexes: readonly IndexEntry[]
  /** Those from the table and those to it. */
  readonly foreignKeys: readonly ForeignKeyEntry[]
  readonly triggers: readonly TriggerEntry[]
  readonly rules: readonly Pick<TriggerEntry, 'name' | 'mode'>[]
  /** Defaults, checks, policies and the conditions of triggers, as SQL. */
  readonly expressions: readonly (string | null)[]
}

const rootSql = (oid: string): string =>
  `COALESCE(pg_catalog.pg_partition_root(${oid})::oid, ${oid})`

/** ONLY would hide all rows of a partitioned table. */
const fromSql = (oid: string): string =>
  `(SELECT pg_catalog.concat(CASE WHEN r.relkind <> 'p' THEN 'ONLY ' END, r.oid::regclass)
    FROM pg_catalog.pg_class r WHERE r.oid = ${oid})`

const namesSql = (oid: string, numbers: string): string =>
  `ARRAY(SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = ${oid}
    AND attnum = ANY (${numbers}) ORDER BY pg_catalog.array_position(${numbers}, attnum))`

const sideSql = (oid: string, numbers: string): string =>
  `pg_catalog.json_build_object('oid', ${rootSql(oid)}::int8, 'fromSql', ${fromSql(oid)},
    'columns', ${namesSql(oid, numbers)})`

const columnsSql = `SELECT pg_catalog.json_build_object(
  'table', a.attrelid::int8, 'name', a.attname, 'oid', a.atttypid::int8,
  'typeSql', pg_catalog.format('%s.%I', t.typnamespace::regnamespace, t.typname),
  'typeName', COALESCE((SELECT typname FROM pg_catalog.pg_type WHERE oid = t.typbasetype), t.typname),
  'declaredTypeSql', pg_catalog.format_type(COALESCE(NULLIF(t.typbasetype, 0), t.oid),
    GREATEST(a.atttypmod, t.typtypmod)),
  'typeKind', CASE WHEN t.typcategory = 'A' AND t.typtype <> 'd' THEN 'A' ELSE t.typtype END,
  'collation', (SELECT pg_catalog.format('%s.%I', collnamespace::regnamespace, collname)
    FROM pg_catalog.pg_collation WHERE oid = a.attcollation AND collname <> 'default'),
  'isDeterministic', (SELECT collisdeterministic FROM pg_catalog.pg_collation
    WHERE oid = a.attcollation) IS NOT FALSE,
  'isNotNull', a.attnotnull, 'isGenerated', a.attgenerated <> '',
  'isAlwaysIdentity', a.attidentity = 'a', 'isLoose', a.atttypmod = -1 AND t.typtypmod = -1)
FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
WHERE a.attnum > 0 AND NOT a.attisdropped AND a.attrelid = ANY (c.oid || ARRAY(
  SELECT ${rootSql('confrelid')} FROM foreign_key))
ORDER BY a.attnum`

// Servers before 15 have no column indnullsnotdistinct.
const indexesSql = `SELECT pg_catalog.json_build_object(
  'fromSql', ${fromSql('i.indrelid')}, 'coversTable', i.indrelid = c.oid AND i.indisvalid,
  'isPrimary', i.indisprimary, 'isDeferrable', NOT i.indimmediate,
  'areNullsEqual', (pg_catalog.to_json(i) ->> 'indnullsnotdistinct' = 'true') IS TRUE,
  'predicate', pg_catalog.pg_get_expr(i.indpred, i.indrelid),
  'isOpaque', pg_catalog.concat(i.indexprs, i.indpred) LIKE '%:varattno 0 %' OR EXISTS (
    SELECT FROM pg_catalog.pg_proc WHERE oid = ANY (ARRAY(SELECT refobjid FROM pg_catalog.pg_depend
      WHERE classid = 'pg_catalog.pg_class'::regclass AND objid = i.indexrelid))
    AND pronamespace <> c.relnamespace
    AND NOT pg_catalog.has_schema_privilege('public', pronamespace, 'USAGE')),
  'parts', ARRAY(SELECT pg_catalog.json_build_object(
      'column', (SELECT attname FROM pg_catalog.pg_attribute
        WHERE attrelid = i.indrelid AND attnum = i.indkey[a.attnum - 1]),
      'sql', pg_catalog.pg_get_indexdef(i.indexrelid, a.attnum, false),
      'typeName', (SELECT typname FROM pg_catalog.pg_type WHERE oid = a.atttypid),
      'collation', (SELECT pg_catalog.format('%s.%I', collnamespace::regnamespace, collname)
        FROM pg_catalog.pg_collation
        WHERE oid = i.indcollation[a.attnum - 1] AND NOT collisdeterministic),
      'operator', (SELECT ARRAY[oprnamespace::regnamespace::text, oprname::text]
        FROM pg_catalog.pg_operator WHERE oid = (SELECT conexclop[a.attnum]
          FROM pg_catalog.pg_constraint
          WHERE conrelid = i.indrelid AND conindid = i.indexrelid AND contype <> 'f')))
    FROM pg_catalog.pg_attribute a WHERE a.attrelid = i.indexrelid AND a.attnum <= i.indnkeyatts
    ORDER BY a.attnum))
FROM pg_catalog.pg_index i WHERE i.indrelid = ANY (c.family) AND (i.indisunique OR i.indisexclusion)
  AND ${rootSql('i.indexrelid')} = i.indexrelid
ORDER BY i.indexrelid`

const foreignKeysSql = `SELECT pg_catalog.json_build_object('name', k.conname,
  'child', ${sideSql('k.conrelid', 'k.conkey')}, 'parent', ${sideSql('k.confrelid', 'k.confkey')},
  'parentName', ${rootSql('k.confrelid')}::regclass::text,
  'onDelete', k.confdeltype, 'onUpdate', k.confupdtype, 'isDeferrable', k.condeferrable)
FROM foreign_key k ORDER BY k.oid`

const conditionSql =
  "pg_catalog.substring(pg_catalog.pg_get_triggerdef(oid), ' WHEN (.*) EXECUTE ')"

const triggersSql = `SELECT pg_catalog.json_build_object('name', tgname, 'type', tgtype,
  'mode', tgenabled, 'isDeferrable', tgdeferrable, 'isOfChild', is_of_child, 'columns', columns,
  'tables', pg_catalog.array_agg(tgrelid::regclass::text), 'condition', condition,
  'routine', (SELECT ${routineJsonSql} FROM pg_catalog.pg_proc p WHERE p.oid = tgfoid))
FROM (SELECT *, tgrelid <> ALL (c.family) AS is_of_child, ${conditionSql} AS condition,
    ${namesSql('tgrelid', 'tgattr::int2[]')} AS columns
  FROM pg_catalog.pg_trigger WHERE tgrelid = ANY (c.family || ARRAY(SELECT conrelid FROM foreign_key
    WHERE confdeltype IN ('c', 'n', 'd') OR confupdtype IN ('c', 'n', 'd')))) g
WHERE NOT tgisinternal AND tgenabled <> 'D' AND tgname <> '${captureTrigger}'
  AND NOT (is_of_child AND tgtype & 1 = 1)
GROUP BY tgname, tgtype, tgenabled, tgdeferrable, is_of_child, columns, condition, tgfoid
ORDER BY tgname`

const expressionsSql = `
SELECT pg_catalog.pg_get_expr(adbin, adrelid) FROM pg_catalog.pg_attrdef WHERE adrelid = ANY (c.family)
UNION SELECT pg_catalog.pg_get_expr(conbin, conrelid) FROM pg_catalog.pg_constraint
  WHERE conrelid = ANY (c.family) OR contypid = ANY (c.types)
UNION SELECT typdefault FROM pg_catalog.pg_type WHERE oid = ANY (c.types)
UNION SELECT pg_catalog.concat_ws(' ', pg_catalog.pg_get_expr(polqual, polrelid),
  pg_catalog.pg_get_expr(polwithcheck, polrelid)) FROM pg_catalog.pg_policy
  WHERE polrelid = ANY (c.family)
UNION SELECT ${conditionSql} FROM pg_catalog.pg_trigger
  WHERE tgrelid = ANY (c.family) AND tgqual IS NOT NULL AND tgname <> '${captureTrigger}'`

const entrySql = `pg_catalog.json_build_object(
  'oid', c.oid::int8, 'rootOid', ${rootSql('c.oid')}::int8, 'name', c.relname, 'kind', c.relkind,
  'schema', (SELECT nspname FROM pg_catalog.pg_namespace WHERE oid = c.relnamespace),
  'qualifiedName', c.oid::regclass::text, 'isTemporary', c.relpersistence = 't',
  'version', ${versionSql('c.oid')}, 'fingerprint', ${fingerprintSql('c.oid')},
  'mayHaveTriggers', c.relhastriggers,
  'hasOwnTriggers', EXISTS (SELECT FROM pg_catalog.pg_trigger
    WHERE tgrelid = c.oid AND NOT tgisinternal),
  'hasUpdateTrigger', EXISTS (SELECT FROM pg_catalog.pg_trigger
    WHERE tgrelid = c.oid AND tgtype & 19 = 19),
  'isReplicaSession', pg_catalog.current_setting('session_replication_role') = 'replica',
  'hasRowSecurity', EXISTS (SELECT FROM pg_catalog.pg_class
    WHERE oid = ANY (c.family) AND relrowsecurity),
  'hasForeignTable', EXISTS (SELECT FROM pg_catalog.pg_foreign_table WHERE ftrelid = ANY (c.family)),
  'hasUnvalidated', EXISTS (SELECT FROM pg_catalog.pg_constraint
    WHERE conrelid = ANY (c.family) AND NOT convalidated),
  'checkedColumns', ARRAY(SELECT DISTINCT pg_catalog.unnest(${namesSql('conrelid', 'conkey')})
    FROM pg_catalog.pg_constraint WHERE conrelid = ANY (c.family) AND contype = 'c'),
  'inherits', c.relkind = 'r' AND NOT c.relispartition
    AND EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE c.oid IN (inhparent, inhrelid)),
  'isCaptured', ${hasCaptureSql} AND (c.relkind = 'v' OR EXISTS (SELECT FROM pg_catalog.pg_trigger
    WHERE tgrelid = c.oid AND tgname = '${captureTrigger}' AND (tgenabled = 'A' OR tgenabled = 'O'
      AND pg_catalog.current_setting('session_replication_role') <> 'replica'))),
  'columns', ARRAY(${columnsSql}), 'indexes', ARRAY(${indexesSql}),
  'foreignKeys', ARRAY(${foreignKeysSql}), 'triggers', ARRAY(${triggersSql}),
  'rules', ARRAY(SELECT pg_catalog.json_build_object('name', rulename, 'mode', ev_enabled)
    FROM pg_catalog.pg_rewrite WHERE ev_class = c.oid AND rulename <> '_RETURN'
    AND ev_enabled <> 'D' ORDER BY rulename),
  'expressions', ARRAY(${expressionsSql}))::text`

/**
 * The search_path is empty while the entry is built, so that the server qualifies every name. The
 * entry is then valid in all sessions. The server evaluates the elements of an array in order.
 */
const catalogSql = (oid: string): string => `
WITH c AS MATERIALIZED (
  SELECT r.*, pg_catalog.current_setting('search_path') AS path,
    r.oid || ARRAY(SELECT relid::oid FROM pg_catalog.pg_partition_tree(r.oid)) AS family,
    ARRAY(SELECT atttypid FROM pg_catalog.pg_attribute WHERE attrelid = r.oid) AS types
  FROM pg_catalog.pg_class r WHERE r.oid = ${oid}),
foreign_key AS MATERIALIZED (
  SELECT k.* FROM c, pg_catalog.pg_constraint k WHERE k.contype = 'f' AND k.conparentid = 0
    AND (k.conrelid = ANY (c.family) OR k.confrelid = ANY (c.family)))
SELECT (ARRAY[pg_catalog.set_config('search_path', '', true), ${entrySql},
  pg_catalog.set_config('search_path', c.path, true)])[2] FROM c`

const byOidSql = catalogSql('$1::oid')
const byNameSql = catalogSql('(SELECT pg_catalog.to_regclass($1)::oid)')

/** @param table an oid, or a name as SQL. */
export function readCatalogEntry(
  client: Connection,
  table: number | string,
): Promise<CatalogEntry | undefined> {
  return queryJson(client, typeof table === 'number' ? byOidSql : byNameSql, [table])
}
