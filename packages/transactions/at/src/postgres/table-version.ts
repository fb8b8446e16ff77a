/**
 * A version string that changes when a table changes in a way that its column names and types do
 * not show. Every image carries this string, so that stale cached metadata is detected. A new
 * foreign key of another table appears as an internal trigger.
 *
 * The server plans this with every statement. A prepared statement would avoid that, but it would
 * abort the application's transaction after a column is added, and it would fail behind some poolers.
 */

/** It has no aggregate, and lists the triggers in the order of their unique index. */
const triggerListSql =
  "ARRAY(SELECT pg_catalog.concat(g.oid, '-', g.xmin) " +
  'FROM pg_catalog.pg_trigger g WHERE g.tgrelid = v.oid ORDER BY g.tgname)'
const emptyList = '{}'

/** @param oid the table's oid, as SQL. */
export function versionSql(oid: string): string {
  return (
    '(SELECT pg_catalog.concat(v.xmin, pg_catalog.row_security_active(v.oid), ' +
    `pg_catalog.current_setting('session_replication_role'), ${triggerListSql}) ` +
    `FROM pg_catalog.pg_class v WHERE v.oid = ${oid})`
  )
}

/**
 * Replaces the list of triggers in the last {@link versionSql} of a statement with the flag that the
 * first trigger sets, which halves the cost. If that flag is set, the result matches no cached version.
 */
export function withShortVersion(statement: string): string {
  const start = statement.lastIndexOf(triggerListSql)
  if (start === -1) return statement
  return `${statement.slice(0, start)}v.relhastriggers${statement.slice(start + triggerListSql.length)}`
}

/** What {@link withShortVersion} gives for a table without triggers that has this version. */
export function shortVersionOf(version: string): string {
  return `${version.slice(0, -emptyList.length)}f`
}
