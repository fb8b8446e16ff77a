/**
 * Strings that change when a table changes, so that stale cached metadata is detected.
 *
 * Every image carries the version, which covers triggers, rules and row-level security. A new
 * foreign key appears as an internal trigger.
 *
 * The fingerprint also covers columns and indexes. It costs too much for a plain statement.
 */

/** It has no aggregate, and lists the triggers in the order of their unique index. */
const triggerListSql =
  'ARRAY(SELECT CASE WHEN g.tgisinternal THEN pg_catalog.concat(g.oid, g.xmin) ELSE ' +
  'pg_catalog.concat(g.oid, g.tgenabled, g.tgtype, ' +
  'pg_catalog.hashtext(pg_catalog.pg_get_functiondef(g.tgfoid))) END ' +
  'FROM pg_catalog.pg_trigger g WHERE g.tgrelid = v.oid ORDER BY g.tgname)'

/**
 * Cheaper replacements for the list, by the triggers that a table has. If the table gets another
 * kind of trigger, the result matches no cached version.
 */
const triggerSqlByForm = {
  none: 'v.relhastriggers',
  internal:
    'ARRAY(SELECT pg_catalog.concat(g.oid, g.xmin) ' +
    'FROM pg_catalog.pg_trigger g WHERE g.tgrelid = v.oid ORDER BY g.tgname)',
  any: triggerListSql,
}

export type VersionForm = keyof typeof triggerSqlByForm

const partsSql = `v.xmin, pg_catalog.current_setting('session_replication_role'), ${triggerListSql}`

function concatSql(oid: string, parts: string): string {
  return `(SELECT pg_catalog.concat(${parts}) FROM pg_catalog.pg_class v WHERE v.oid = ${oid})`
}

/** @param oid the table's oid, as SQL. */
export function versionSql(oid: string): string {
  return concatSql(oid, partsSql)
}

const isFirstInPathSql =
  'v.relnamespace::pg_catalog.regnamespace::pg_catalog.text = pg_catalog.quote_ident(' +
  "(pg_catalog.array_remove(pg_catalog.current_schemas(true), 'pg_catalog'))[1])"

/** The text of a {@link Marker}. */
export function markerSql(oid: string): string {
  const parts = [partsSql, 'v.oid', isFirstInPathSql, "pg_catalog.current_setting('role')"]
  return concatSql(oid, parts.join(", ':', "))
}

export interface Marker {
  readonly version: string
  readonly oid: number
  /** Whether the session searches the table's schema before all others but pg_catalog. */
  readonly isFirstInPath: boolean
  /** Undefined unless the session has used SET ROLE. */
  readonly role: string | undefined
}

export function parseMarker(text: string): Marker {
  const [version = '', oid, isFirst, ...rest] = text.split(':')
  const role = rest.join(':')
  return {
    version,
    oid: Number(oid),
    isFirstInPath: isFirst === 't',
    role: role === 'none' ? undefined : role,
  }
}

export function fingerprintSql(oid: string): string {
  return concatSql(
    oid,
    `${partsSql}, ARRAY(SELECT xmin FROM pg_catalog.pg_attribute ` +
      'WHERE attrelid = v.oid AND attnum > 0 ORDER BY attnum), ' +
      'ARRAY(SELECT indexrelid FROM pg_catalog.pg_index WHERE indrelid = v.oid ORDER BY 1)',
  )
}

/** Gives the last {@link markerSql} of a statement the cheapest form that suits its table. */
export function withVersionForm(statement: string, form: VersionForm): string {
  const start = statement.lastIndexOf(triggerListSql)
  if (start === -1) return statement
  const rest = statement.slice(start + triggerListSql.length)
  return `${statement.slice(0, start)}${triggerSqlByForm[form]}${rest}`
}

/** What {@link withVersionForm} gives for a table that has this version. */
export function versionInForm(version: string, form: VersionForm): string {
  return form === 'none' ? `${version.slice(0, -'{}'.length)}f` : version
}
