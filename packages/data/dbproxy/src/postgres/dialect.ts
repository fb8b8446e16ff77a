/** The SQL dialect of PostgreSQL. */
import { loadPostgresGrammar } from '@settee/sql/internal/postgres'
import { readLogic } from '../core/logic.ts'
import type { Comparable, Dialect, ExposedValue } from '../engine/dialect.ts'
import { constraintsSql } from './constraints-sql.ts'
import { logicSql } from './logic-sql.ts'
import { parsePostgres } from './outline.ts'
import { transferPostgres } from './transfer.ts'
import { uniqueKeysSql } from './unique-keys-sql.ts'

const Oid = { bool: 16, int8: 20, int2: 21, int4: 23, float4: 700, float8: 701, numeric: 1700 }
const numericTypes = new Set([Oid.int8, Oid.int2, Oid.int4, Oid.numeric])
const [bytea, date, time, timestamp, timestamptz, uuid] = [17, 1082, 1083, 1114, 1184, 2950]
const isoInstant = /^(\d{4,})-(\d\d)-(\d\d)(?: ([\d:]+)(?:\.(\d+))?(?:([+-])([\d:]+))?)?( BC)?$/

const aggregates = `any_value array_agg avg bit_and bit_or bit_xor bool_and bool_or corr count covar_pop
  covar_samp cume_dist dense_rank every json_agg json_agg_strict json_arrayagg json_object_agg
  json_object_agg_strict json_object_agg_unique json_object_agg_unique_strict json_objectagg jsonb_agg
  jsonb_agg_strict jsonb_object_agg jsonb_object_agg_strict jsonb_object_agg_unique
  jsonb_object_agg_unique_strict max min mode percent_rank percentile_cont percentile_disc range_agg
  range_intersect_agg rank regr_avgx regr_avgy regr_count regr_intercept regr_r2 regr_slope regr_sxx regr_sxy
  regr_syy stddev stddev_pop stddev_samp string_agg sum var_pop var_samp variance xmlagg`
const volatile = 'now|random\\w*|\\w*uuid\\w*|\\w+_timestamp|current_\\w+|localtime\\w*|timeofday'
const isUserSchema = "nspname NOT IN ('pg_catalog', 'information_schema')"
const isScalar = "prokind = 'f' AND NOT proretset AND provolatile <> 'v'"
/**
 * Selects the STABLE built-ins that do not depend on the server, its catalog, its tables or the
 * time.
 */
const dependsOnlyOnArguments = `pronargs > 0 AND NOT 'oid'::regtype = ANY (proargtypes)
  AND proname !~ '^(_?pg_|has_|txid_|mxid_|acl|age$|current_|row_security|(to_)?reg(?!exp))|_to_xml'`

/** Selects the columns whose default may call `nextval`, which has the OID 1574. */
const serialColumns = `SELECT attrelid, lower(attname) AS name, (SELECT count(*) FROM pg_catalog.pg_attribute b
    WHERE b.attrelid = a.attrelid AND b.attnum BETWEEN 1 AND a.attnum - 1 AND NOT b.attisdropped) AS position
  FROM pg_catalog.pg_attribute a WHERE attidentity <> ''
    OR (attrelid, attnum) IN (SELECT adrelid, adnum FROM pg_catalog.pg_attrdef WHERE adbin::text LIKE '%:funcid 1574 %')`

/**
 * Builds SQL for the names of the tables and functions that an object uses. It reads pg_depend,
 * because printing the object's definition would wait for any transaction that alters a table.
 */
function namesUsedBy(oid: string, catalog: string): string {
  return `(SELECT ' ' || coalesce(string_agg(concat_ws(' ', t.relname, f.proname, o.oprcode), ' '), '')
    FROM pg_catalog.pg_depend d
      LEFT JOIN pg_catalog.pg_class t ON t.oid = refobjid AND refclassid = 'pg_class'::regclass
      LEFT JOIN pg_catalog.pg_proc f ON f.oid = refobjid AND refclassid = 'pg_proc'::regclass
      LEFT JOIN pg_catalog.pg_operator o ON o.oid = refobjid AND refclassid = 'pg_operator'::regclass
    WHERE objid = ${oid} AND classid = '${catalog}'::regclass)`
}

function quote(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

function literal(text: string): string {
  return `E'${text.replaceAll(/['\\]/g, '$&$&')}'`
}

export const postgresDialect: Dialect = {
  name: 'postgres',
  aggregates: new Set(aggregates.split(/\s+/)),
  volatile: new RegExp(`^(?!to_|make_)(?:${volatile})$`),
  stateful:
    /^(?:nextval|setval|currval|lastval|set_config|lo_\w+|txid_\w+|pg_(?!typeof|sleep)\w+)$/,
  quote,
  expose: [
    ['', ''],
    // The cast to text preserves a collation, and avoids an error for types that have no collation.
    ['pg_catalog.pg_collation_for(', '::text)'],
  ],
  totalCount: (column) => `coalesce(sum(${column}), 0)::int8`,
  totalSum: (column, type) => `sum(${column})${type?.type === Oid.int8 ? '::int8' : ''}`,

  async loadParser() {
    const grammar = await loadPostgresGrammar()
    return (text) => parsePostgres(grammar, text)
  },
  mode: undefined,
  definitionsSql: `
    SELECT CASE WHEN prokind = 'a' THEN 'aggregate' WHEN provolatile = 'v' THEN 'volatile'
        WHEN provolatile = 'i' AND prokind = 'f' AND NOT proretset THEN 'immutable' ELSE 'routine' END,
      proname, prosrc || ${namesUsedBy('p.oid', 'pg_proc')}
    FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = pronamespace WHERE ${isUserSchema}
    UNION ALL SELECT 'set', proname, ' ' FROM pg_catalog.pg_proc p
      JOIN pg_catalog.pg_namespace n ON n.oid = pronamespace WHERE proretset AND ${isUserSchema}
    UNION ALL SELECT 'view', relname, ${namesUsedBy('r.oid', 'pg_rewrite')}
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
      JOIN pg_catalog.pg_rewrite r ON ev_class = c.oid
    WHERE relkind IN ('v', 'm') AND ${isUserSchema}
    UNION ALL SELECT 'scalar', proname, '' FROM pg_catalog.pg_proc p
      JOIN pg_catalog.pg_namespace n ON n.oid = pronamespace WHERE ${isUserSchema}
      GROUP BY proname HAVING bool_and(${isScalar})
    UNION ALL SELECT 'builtins', '', string_agg(proname, ' ') FROM (SELECT proname FROM pg_catalog.pg_proc
      WHERE pronamespace = 'pg_catalog'::regnamespace
      GROUP BY proname HAVING bool_and(${isScalar} AND (provolatile = 'i' OR ${dependsOnlyOnArguments}))) b
    UNION ALL SELECT 'relations', '', string_agg(DISTINCT relname::text, ' ') FROM pg_catalog.pg_class
      WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND relnamespace <> 'information_schema'::regnamespace
    UNION ALL SELECT 'database', current_database(), ''
    UNION ALL SELECT 'serial', relname, coalesce(json_agg(s) FILTER (WHERE attrelid = oid), '[]')::text
      FROM pg_catalog.pg_class LEFT JOIN (${serialColumns}) s ON attrelid = oid
      WHERE oid >= 16384 AND relkind IN ('r', 'p', 'v') GROUP BY relname
      HAVING NOT bool_or(relkind = 'v' OR oid IN (SELECT tgrelid FROM pg_catalog.pg_trigger WHERE NOT tgisinternal))
    UNION ALL SELECT 'operator', oprname, proname::text FROM pg_catalog.pg_operator o
      JOIN pg_catalog.pg_proc p ON p.oid = oprcode WHERE oprnamespace <> 'pg_catalog'::regnamespace
    UNION ALL SELECT 'trigger', proname, min(prosrc) FROM pg_catalog.pg_proc JOIN pg_catalog.pg_language l ON l.oid = prolang
      WHERE prorettype = 'trigger'::regtype AND lanname = 'plpgsql' GROUP BY proname HAVING count(*) = 1`,
  readLogic: async (run) => readLogic(await run(logicSql)),
  columnsSql: (table) => `
    WITH named AS (SELECT c.oid FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
      WHERE lower(relname) = ${literal(table.toLowerCase())} AND relkind IN ('r', 'p', 'v', 'm', 'f') AND ${isUserSchema})
    SELECT attname, CASE WHEN b.typname IN ('int2', 'int4', 'int8', 'numeric') THEN 'integer'
        WHEN b.typname = 'date' THEN 'timestamp' WHEN b.typcategory IN ('S', 'E') THEN 'text' ELSE b.typname::text END,
      CASE WHEN b.typname = 'date' THEN 86400e6 WHEN typmod < 0 THEN 1 WHEN b.typname LIKE 'timestamp%' THEN 10 ^ (6 - typmod)
        WHEN b.typname = 'numeric' AND (typmod - 4) & 1024 > 0 THEN 10 ^ least(2048 - ((typmod - 4) & 2047), 22) END,
      (b.typname = 'citext' OR NOT coalesce(collisdeterministic, true))::int,
      (attidentity <> '' OR coalesce(pg_get_expr(adbin, adrelid) ~ 'nextval', false))::int,
      CASE WHEN attgenerated = '' THEN coalesce(pg_get_expr(adbin, adrelid), pg_get_expr(t.typdefaultbin, 0)) END, 0,
      (SELECT (count(DISTINCT ARRAY(SELECT attname FROM pg_catalog.pg_attribute
        WHERE attrelid = named.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum)) = 1)::int FROM named),
      CASE b.typname WHEN 'name' THEN 0 END, CASE b.typname WHEN 'name' THEN 63 WHEN 'int2' THEN 32767 WHEN 'int4' THEN 2147483647 END, 0,
      CASE WHEN b.typname ~ '^(int[248]|numeric|float4|date|time(stamp)?(tz)?|varchar)$'
        THEN 'CAST(%s AS ' || format_type(b.oid, typmod) || ')' END, attnotnull::int
    FROM pg_catalog.pg_attribute JOIN pg_catalog.pg_type t ON t.oid = atttypid
      JOIN pg_catalog.pg_type b ON b.oid = coalesce(nullif(t.typbasetype, 0), t.oid)
      CROSS JOIN greatest(atttypmod, t.typtypmod) typmod
      LEFT JOIN pg_catalog.pg_collation c ON c.oid = attcollation
      LEFT JOIN pg_catalog.pg_attrdef ON adrelid = attrelid AND adnum = attnum
    WHERE attnum > 0 AND NOT attisdropped AND 
      attrelid = (SELECT oid FROM named ORDER BY pg_table_is_visible(oid) DESC LIMIT 1)
    ORDER BY attnum`,
  constraintsSql,
  uniqueKeysSql: (table) => uniqueKeysSql(literal(table.toLowerCase())),
  existsSql: (name) =>
    `SELECT relname FROM pg_catalog.pg_class WHERE lower(relname) = ${literal(name)}`,
  // A view with `security_barrier` is wrapped in OFFSET 0, which has the same effect. Another
  // user's view over tables with row security is not expanded, because the policies must apply to
  // the view's owner, not to its reader.
  viewSql: ({ schema, name, spelled = name }) => `
    SELECT format(CASE WHEN reloptions::text ~ 'security_barrier' THEN 'SELECT * FROM (%s) settee_v OFFSET 0' ELSE '%s' END,
      rtrim(pg_catalog.pg_get_viewdef(oid), ';'))
    FROM pg_catalog.pg_class v
    WHERE oid = pg_catalog.to_regclass(${literal([schema, spelled].flatMap((part) => (part ? quote(part) : [])).join('.'))})
      AND relkind = 'v' AND pg_catalog.has_table_privilege(oid, 'SELECT')
      AND (pg_catalog.pg_get_userbyid(relowner) = current_user OR NOT EXISTS (
        SELECT FROM pg_catalog.pg_rewrite r JOIN pg_catalog.pg_depend ON objid = r.oid
          JOIN pg_catalog.pg_class t ON t.oid = refobjid WHERE ev_class = v.oid AND t.relrowsecurity))`,
  lockWait: (ms) => ({
    sql: `SELECT pg_catalog.pg_backend_pid(), CASE WHEN pg_catalog.current_setting('lock_timeout') = '0'
      THEN pg_catalog.set_config('lock_timeout', '${Math.ceil(ms)}', true) END`,
    outlivesTransaction: false,
  }),

  literalOf: ({ cells: [text] }) => (typeof text === 'string' ? literal(text) : 'NULL'),
  isNull: ({ cells }) => cells[0] === null,
  comparableOf,
  transfer: transferPostgres,
  async rank(values, runQuery) {
    const { column, cells } = values[0]!
    const [typeRow] = await runQuery(`SELECT pg_catalog.format_type(${column.type}, -1)`)
    const texts = values.map((value) => literal(value.cells[0]!)).join()
    // The collation is explicit so that it survives the cast. A type without collation ignores it.
    const key = `(v COLLATE ${cells[1] ?? '"default"'})::${typeRow![0]}`
    const rows = await runQuery(`SELECT dense_rank() OVER (ORDER BY ${key})
      FROM unnest(ARRAY[${texts}]::text[]) WITH ORDINALITY t (v, i) ORDER BY i`)
    return rows.map(([rank]) => Number(rank))
  },
}

function comparableOf({ column: { type }, cells }: ExposedValue): Comparable | undefined {
  const text = cells[0]!
  if (type === uuid || type === Oid.bool || type === time) return text
  if (type === bytea) return text.startsWith('\\x') ? text : undefined
  if (type === Oid.float4 || type === Oid.float8) return text === 'NaN' ? undefined : Number(text)
  if (numericTypes.has(type)) {
    // A double distinguishes all decimals of up to 15 digits.
    if (/^-?[\d.]{1,15}$/.test(text)) return Number(text)
    return /^-?\d+$/.test(text) ? BigInt(text) : undefined
  }
  return type === date || type === timestamp || type === timestamptz
    ? parseInstant(text)
    : undefined
}

/** Returns microseconds since a fixed instant, or undefined unless DateStyle is ISO. */
function parseInstant(text: string): Comparable | undefined {
  if (text.endsWith('infinity')) return text === 'infinity' ? Infinity : -Infinity
  const [, digits, month, day, clock = '', fraction = '', sign, offset = '', era] =
    isoInstant.exec(text) ?? []
  if (digits === undefined) return undefined
  const year = era === undefined ? Number(digits) : 1 - Number(digits)
  // A Date cannot hold all years, but the calendar repeats after 400 years of 146,097 days.
  const days =
    Math.trunc(year / 400) * 146_097 +
    Date.UTC(2000 + (year % 400), Number(month) - 1, Number(day)) / 86_400_000
  const seconds = days * 86_400 + secondsOf(clock) + (sign === '-' ? 1 : -1) * secondsOf(offset)
  return BigInt(seconds) * 1_000_000n + BigInt(fraction.padEnd(6, '0'))
}

function secondsOf(clock: string): number {
  return clock.split(':').reduce((sum, part, at) => sum + Number(part) * 60 ** (2 - at), 0)
}
