/**
 * Table metadata from the catalog: columns, primary key, and anything that would prevent an undo.
 * It is cached, because reading it takes a round trip.
 *
 * A table name resolves through the session's search_path, so the name is only a hint. Every image
 * carries the oid of its table, and {@link TableCache.byOid} is authoritative.
 */
import { refuse } from '@settee/drivers/internal'
import {
  quoteIdentifier,
  rawText,
  type Connection,
  type PgField,
} from '@settee/drivers/internal/postgres'
import type { Clock } from '@settee/kit/internal'
import { jdbcTypeOf } from './column-values.ts'
import { shortVersionOf, versionSql } from './table-version.ts'
import { postgresUndoLogDdl, type UndoTable } from './undo-table.ts'

export interface Column {
  readonly name: string
  /** The type's oid in a result. 0 for a domain, for which the server reports the base type. */
  readonly typeOid: number
  /** The type as SQL, with its schema and without a length. */
  readonly typeSql: string
  /** The name of the base type if it is built in; otherwise `kind` and its letter in pg_type. */
  readonly typeName: string
  readonly jdbcType: number
  readonly isPrimaryKey: boolean
  /** A generated column cannot be written and is not part of any image. */
  readonly isGenerated: boolean
  /** GENERATED ALWAYS AS IDENTITY: an UPDATE can only set it to its next value. */
  readonly isAlwaysIdentity: boolean
  /** True if equal values may be printed differently, because the type has no length or scale. */
  readonly isLoose: boolean
}

/** A referencing foreign key with a cascading action: CASCADE, SET NULL or SET DEFAULT. */
export interface Cascade {
  /** The name of the foreign key. */
  readonly name: string
  /** The referencing table, as SQL. */
  readonly table: string
  readonly foreignColumns: readonly string[]
  /** The referenced columns of this table. */
  readonly columns: readonly string[]
  /** Whether the table references itself. */
  readonly isSelf: boolean
  readonly onDelete: boolean
  readonly onUpdate: boolean
}

export interface Table {
  readonly oid: number
  /** The qualified table name as SQL, for internal statements. */
  readonly sql: string
  /** The table's name in undo logs and lock keys. It is qualified unless the schema is `public`. */
  readonly name: string
  readonly columns: readonly Column[]
  /** In the order of the primary key's index. */
  readonly primaryKey: readonly Column[]
  readonly cascades: readonly Cascade[]
  /** The oids of the tables that its foreign keys reference. */
  readonly references: readonly number[]
  /** If set, every change to the table is refused with this error. */
  readonly refusal: Error | undefined
  /**
   * Changes when the table gets a trigger, a cascade, a rule, row security or similar; see
   * {@link versionSql}.
   */
  readonly version: string
  /** The version in the cheaper form that tables without triggers and foreign keys have. */
  readonly shortVersion: string | undefined
}

export interface TableCache {
  /** The table that the SQL name `reference` resolves to in the session of `client`. */
  byName(client: Connection, reference: string): Promise<Table | undefined>
  byOid(client: Connection, oid: number): Promise<Table>
  /** Clears the cache, after an error that shows a schema change. */
  clear(): void
}

export interface TableCacheOptions {
  /** How long table metadata is cached, in ms. */
  readonly ttlMs: number
  /** Maximum number of cached tables. */
  readonly maxTables: number
  readonly undoLogTable: string
  readonly undoTable: UndoTable
  readonly clock: Clock
}

export function createTableCache(options: TableCacheOptions): TableCache {
  const tables = new Map<number, { table: Table; expiresMs: number }>()
  const oids = new Map<string, number>()

  /** A cached refusal is not reused, because the user may have fixed its cause. */
  function getCached(oid: number): Table | undefined {
    const entry = tables.get(oid)
    const isFresh = entry !== undefined && entry.expiresMs > options.clock.monotonic()
    return isFresh && entry.table.refusal === undefined ? entry.table : undefined
  }

  async function load(client: Connection, where: string, value: string | number) {
    const hasUndoLog = (await options.undoTable.find(client)) !== undefined
    const missingUndoLog = hasUndoLog ? undefined : options.undoLogTable
    const table = await loadTable(client, where, value, missingUndoLog)
    if (table !== undefined) {
      if (tables.size >= options.maxTables) tables.clear()
      tables.set(table.oid, { table, expiresMs: options.clock.monotonic() + options.ttlMs })
    }
    return table
  }

  return {
    async byName(client, reference) {
      const cachedTable = getCached(oids.get(reference) ?? 0)
      if (cachedTable !== undefined) return cachedTable
      const table = await load(client, 'pg_catalog.to_regclass($1)::oid', reference)
      if (oids.size >= options.maxTables) oids.clear()
      if (table !== undefined) oids.set(reference, table.oid)
      return table
    },
    async byOid(client, oid) {
      const table = getCached(oid) ?? (await load(client, '$1::oid', oid))
      if (table === undefined) throw refuse(`table ${oid}`, 'it was dropped', 'try again')
      return table
    },
    clear() {
      tables.clear()
      oids.clear()
    },
  }
}

/** Whether the fields of an image match the cached columns of the table. */
export function matchesFields(table: Table, fields: readonly PgField[]): boolean {
  return (
    fields.length === table.columns.length &&
    fields.every(
      (field, i) =>
        field.tableID === table.oid &&
        field.name === table.columns[i]!.name &&
        (table.columns[i]!.typeOid === 0 || field.dataTypeID === table.columns[i]!.typeOid),
    )
  )
}

/** One row of {@link catalogSql}, as JSON. */
interface CatalogEntry {
  readonly oid: number
  readonly schema: string
  readonly name: string
  readonly kind: string
  readonly persistence: string
  readonly version: string
  readonly mayHaveTriggers: boolean
  readonly hasRowSecurity: boolean
  readonly inherits: boolean
  readonly triggers: readonly string[]
  readonly rules: readonly string[]
  readonly primaryKey: readonly number[]
  readonly columns: readonly {
    readonly number: number
    readonly name: string
    readonly oid: number
    readonly typeSchema: string
    readonly typeSqlName: string
    readonly typeName: string
    readonly typeKind: string
    readonly isGenerated: boolean
    readonly isAlwaysIdentity: boolean
    readonly isLoose: boolean
    readonly isDeterministic: boolean
  }[]
  readonly cascades: readonly Cascade[]
  readonly references: readonly number[]
}

const catalogSql = (where: string): string => `
SELECT pg_catalog.json_build_object(
  'oid', c.oid::int8, 'schema', n.nspname, 'name', c.relname, 'kind', c.relkind,
  'persistence', c.relpersistence,
  'version', ${versionSql('c.oid')},
  'mayHaveTriggers', c.relhastriggers,
  'hasRowSecurity', pg_catalog.row_security_active(c.oid),
  'inherits', EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE c.oid IN (inhparent, inhrelid)),
  'triggers', ARRAY(SELECT tgname FROM pg_catalog.pg_trigger
    WHERE tgrelid = c.oid AND NOT tgisinternal AND (tgenabled IN ('O', 'A') OR tgenabled = 'R'
      AND pg_catalog.current_setting('session_replication_role') = 'replica') ORDER BY 1),
  'rules', ARRAY(SELECT rulename FROM pg_catalog.pg_rewrite
    WHERE ev_class = c.oid AND rulename <> '_RETURN' ORDER BY 1),
  'primaryKey', COALESCE((SELECT pg_catalog.to_json(conkey) FROM pg_catalog.pg_constraint
    WHERE conrelid = c.oid AND contype = 'p'), '[]'),
  'columns', (SELECT pg_catalog.json_agg(pg_catalog.json_build_object(
      'number', a.attnum, 'name', a.attname, 'oid', a.atttypid::int8,
      'typeSchema', tn.nspname, 'typeSqlName', t.typname,
      'typeName', COALESCE(base.typname, t.typname), 'typeKind',
      CASE WHEN t.typcategory = 'A' AND t.typtype <> 'd' THEN 'A' ELSE t.typtype END,
      'isGenerated', a.attgenerated <> '', 'isAlwaysIdentity', a.attidentity = 'a',
      'isLoose', a.atttypmod = -1 AND t.typtypmod = -1,
      'isDeterministic', COALESCE(l.collisdeterministic, true)) ORDER BY a.attnum)
    FROM pg_catalog.pg_attribute a
    JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
    JOIN pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace
    LEFT JOIN pg_catalog.pg_type base ON base.oid = t.typbasetype
    LEFT JOIN pg_catalog.pg_collation l ON l.oid = a.attcollation
    WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped),
  'cascades', COALESCE((SELECT pg_catalog.json_agg(pg_catalog.json_build_object(
      'name', k.conname,
      'table', pg_catalog.quote_ident(fn.nspname) || '.' || pg_catalog.quote_ident(f.relname),
      'foreignColumns', ARRAY(SELECT attname FROM pg_catalog.unnest(k.conkey)
        WITH ORDINALITY AS u (number, place) JOIN pg_catalog.pg_attribute
        ON attrelid = k.conrelid AND attnum = u.number ORDER BY u.place),
      'columns', ARRAY(SELECT attname FROM pg_catalog.unnest(k.confkey)
        WITH ORDINALITY AS u (number, place) JOIN pg_catalog.pg_attribute
        ON attrelid = k.confrelid AND attnum = u.number ORDER BY u.place),
      'isSelf', k.conrelid = k.confrelid,
      'onDelete', k.confdeltype IN ('c', 'n', 'd'),
      'onUpdate', k.confupdtype IN ('c', 'n', 'd')))
    FROM pg_catalog.pg_constraint k
    JOIN pg_catalog.pg_class f ON f.oid = k.conrelid
    JOIN pg_catalog.pg_namespace fn ON fn.oid = f.relnamespace
    WHERE k.confrelid = c.oid AND k.contype = 'f'
      AND (k.confdeltype IN ('c', 'n', 'd') OR k.confupdtype IN ('c', 'n', 'd'))), '[]'),
  'references', ARRAY(SELECT confrelid::int8 FROM pg_catalog.pg_constraint
    WHERE conrelid = c.oid AND contype = 'f'))::text
FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
WHERE c.oid = ${where}`

async function loadTable(
  client: Connection,
  where: string,
  value: string | number,
  missingUndoLog: string | undefined,
): Promise<Table | undefined> {
  const { rows } = await client.query({
    text: catalogSql(where),
    values: [value],
    rowMode: 'array',
    types: rawText,
  })
  const json = (rows as (readonly [string])[])[0]?.[0]
  if (json === undefined) return undefined
  return describeTable(JSON.parse(json) as CatalogEntry, missingUndoLog)
}

function describeTable(entry: CatalogEntry, missingUndoLog: string | undefined): Table {
  const columns = entry.columns.map((column) => {
    const hasOwnTypeName =
      'bdrm'.includes(column.typeKind) || (column.typeKind === 'A' && column.typeName[0] === '_')
    const typeName = hasOwnTypeName ? column.typeName : `kind ${column.typeKind}`
    return {
      name: column.name,
      typeOid: column.typeKind === 'd' ? 0 : column.oid,
      typeSql: `${quoteIdentifier(column.typeSchema)}.${quoteIdentifier(column.typeSqlName)}`,
      typeName,
      jdbcType: jdbcTypeOf(typeName),
      isPrimaryKey: entry.primaryKey.includes(column.number),
      isGenerated: column.isGenerated,
      isAlwaysIdentity: column.isAlwaysIdentity,
      isLoose: column.isLoose,
    }
  })
  const byNumber = new Map(entry.columns.map((column, i) => [column.number, columns[i]!]))
  const name = quoteIfNeeded(entry.name)
  const primaryKey = entry.primaryKey.map((number) => byNumber.get(number)!)
  return {
    oid: entry.oid,
    sql: `${quoteIdentifier(entry.schema)}.${quoteIdentifier(entry.name)}`,
    name: entry.schema === 'public' ? name : `${quoteIfNeeded(entry.schema)}.${name}`,
    columns,
    primaryKey,
    cascades: entry.cascades,
    references: entry.references,
    refusal: refusalOf(entry, missingUndoLog) ?? refusalOfKey(entry, primaryKey),
    version: entry.version,
    shortVersion: entry.mayHaveTriggers ? undefined : shortVersionOf(entry.version),
  }
}

/** An identifier that is quoted only when necessary. */
function quoteIfNeeded(name: string): string {
  return /^[a-z_][a-z\d_$]*$/.test(name) ? name : quoteIdentifier(name)
}

/** The error that refuses every change to the table, if there is one. */
function refusalOf(entry: CatalogEntry, missingUndoLog: string | undefined): Error | undefined {
  const subject = `a change to table "${entry.schema}.${entry.name}"`
  if (missingUndoLog !== undefined) {
    const ddl = postgresUndoLogDdl(missingUndoLog)
    return refuse(
      subject,
      `the table "${missingUndoLog}" does not exist`,
      `create it with:\n${ddl}`,
    )
  }
  const changeOutsideRemedy = 'change the table outside of the global transaction'
  if (entry.kind === 'p' || (entry.kind === 'r' && entry.inherits)) {
    return refuse(subject, 'it is partitioned or uses inheritance', changeOutsideRemedy)
  }
  if (entry.kind !== 'r') {
    return refuse(subject, 'it is a view or a foreign table', 'change the underlying tables')
  }
  if (entry.persistence === 't') {
    const temporaryReason = 'a temporary table is visible to only one session'
    return refuse(
      `a change to table "pg_temp.${entry.name}"`,
      temporaryReason,
      'use a permanent table',
    )
  }
  if (entry.hasRowSecurity) {
    const reason = 'its row-level security may hide rows from the connection that rolls back'
    return refuse(
      subject,
      reason,
      'connect as the owner of the table, or with a role that has BYPASSRLS',
    )
  }
  if (entry.primaryKey.length === 0) {
    return refuse(
      subject,
      'it has no primary key, which a rollback needs to find the rows',
      'add a primary key',
    )
  }
  if (entry.triggers.length > 0) {
    const reason = `its trigger "${entry.triggers[0]}" would also fire during the undo`
    return refuse(subject, reason, 'move the logic of the trigger into the application')
  }
  if (entry.rules.length > 0) {
    const reason = `its rule "${entry.rules[0]}" may change other tables`
    return refuse(subject, reason, 'move the logic of the rule into the application')
  }
  return undefined
}

/**
 * Types whose text is the same in all sessions, after {@link keyText} and the undo log have
 * normalised it. Other types are refused as keys, because one row could have two lock keys.
 */
const keyTypes: ReadonlySet<string> = new Set([
  'int2',
  'int4',
  'int8',
  'oid',
  'numeric',
  'float4',
  'float8',
  'bool',
  'bytea',
  'uuid',
  'text',
  'varchar',
  'bpchar',
  'char',
  'name',
  'bit',
  'varbit',
  'kind e',
  'pg_lsn',
  'date',
  'time',
  'timetz',
  'timestamp',
  'timestamptz',
  'inet',
  'cidr',
  'macaddr',
  'macaddr8',
])

function refusalOfKey(entry: CatalogEntry, primaryKey: readonly Column[]): Error | undefined {
  const subject = `a change to table "${entry.schema}.${entry.name}"`
  const generatedColumn = primaryKey.find(({ isGenerated }) => isGenerated)
  if (generatedColumn !== undefined) {
    const reason = `its primary key column "${generatedColumn.name}" is a generated column`
    return refuse(subject, reason, 'use an ordinary column as the primary key')
  }
  const nondeterministicColumn = entry.columns.find(
    ({ number, isDeterministic }) => !isDeterministic && entry.primaryKey.includes(number),
  )
  const ambiguousColumn =
    primaryKey.find(({ typeName }) => !keyTypes.has(typeName))?.name ?? nondeterministicColumn?.name
  if (ambiguousColumn === undefined) return undefined
  const reason = `equal values of its primary key column "${ambiguousColumn}" may have different text forms`
  return refuse(subject, reason, 'use a simple type and a deterministic collation for the key')
}

/**
 * Normalises a primary key value, so that values that the database considers equal have one text.
 */
export function keyText(column: Column, text: string): string {
  switch (column.typeName) {
    case 'numeric':
      return column.isLoose && text.includes('.') ? text.replace(/\.?0+$/, '') : text
    case 'bpchar':
      return column.isLoose ? text.replace(/ +$/, '') : text
    case 'float4':
    case 'float8':
      return text === '-0' ? '0' : text
    default:
      return text
  }
}
