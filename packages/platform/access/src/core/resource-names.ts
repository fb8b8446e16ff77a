/** The names by which users know the resources of branches. */

const databaseUrlPattern = /^jdbc:[\w:-]+:\/\/[^/?;]*\/([^?;]+)/
const sqliteUrlPattern = /^jdbc:sqlite:(?:.*[/\\])?([^/\\]+)$/

/**
 * Returns the database of a JDBC URL, or the file name for SQLite. A shard of the database proxy has
 * one name in both of its transaction modes. Any other resource id is its own name.
 */
export function shortNameOf(resourceId: string): string {
  const match = sqliteUrlPattern.exec(resourceId) ?? databaseUrlPattern.exec(resourceId)
  return match?.[1] ?? resourceId.replace(/^dbproxy-at:/, 'dbproxy:')
}
