/**
 * Records which of Settee's tables a SQLite database has had, so that a dropped one is not created
 * again without its rows. The marks are bits of `application_id` in the file's header, which
 * migration tools and VACUUM keep. A database whose application has set that field gets no marks.
 */

/** "Set" in ASCII, and a byte for the marks. @format */
const baseId = 0x53657400
/** @format */
const bits = { settee_barrier: 1, tcc_fence_log: 2, undo_log: 4 }

export const readMarksSql = 'SELECT application_id FROM pragma_application_id'

export type Mark =
  | { readonly state: 'set'; readonly removeSql: string }
  | { readonly state: 'missing'; readonly addSql: string }
  | { readonly state: 'unavailable' }

/** @param row the result of {@link readMarksSql}. */
export function markOf(table: keyof typeof bits, row: unknown): Mark {
  const id = Number(Object.values(Object(row) as object)[0])
  if (id !== 0 && (id & ~0xff) !== baseId) return { state: 'unavailable' }
  const bit = bits[table]
  return (id & bit) === 0
    ? { state: 'missing', addSql: `PRAGMA application_id = ${baseId | id | bit}` }
    : { state: 'set', removeSql: `PRAGMA application_id = ${id & ~bit}` }
}

/** @param harm what the loss of the rows would cause. */
export function describeDroppedTable(table: string, harm: string, removeSql: string): string {
  return (
    `the table ${table} has been dropped, perhaps by a migration tool whose schema does not declare ` +
    `it; restore it from a backup, because otherwise ${harm}. To accept that and start with an ` +
    `empty table, run: ${removeSql}`
  )
}
