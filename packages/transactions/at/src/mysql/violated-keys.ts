/**
 * Finds the foreign keys that the rows of a statement violated before it ran. Its undo must bring
 * these violations back. It cannot find them itself, because they look like those that another
 * writer has caused since.
 */
import { errnoOf, withSession, type MysqlSession } from '@settee/drivers/internal/mysql'
import type { Row } from '../undo/undo-log.ts'
import type { AffectedRows } from './dependent-rows.ts'
import type { Execution, TableChange } from './execution.ts'
import { idOfKey, joinChildren, type ForeignKey } from './foreign-keys.ts'
import { inChunks, keyCondition } from './images.ts'
import { accessErrors } from './privileges.ts'
import { affects } from './row-effects.ts'
import { readSettings } from './session-settings.ts'
import type { Table } from './table.ts'
import { buildOrphanQuery, rowsThatChange } from './undo-references.ts'

/** Returns the ids of the keys. Call it after the statement. */
export type FindViolatedKeys = (changes: readonly TableChange[]) => Promise<readonly string[]>

/** A query that finds a row if the key was violated. */
interface Probe {
  readonly key: ForeignKey
  readonly sql: string
}

/** The local transactions that have written with `foreign_key_checks = 0`, by their set of tables. */
const uncheckedTransactions = new WeakSet<Execution['checkedTables']>()

export function affectsForeignKey({ table, effect }: AffectedRows): boolean {
  return (
    table.foreignKeys.some(({ child }) => affects(table, effect, child.columns)) ||
    table.references.some(({ parent }) => affects(table, effect, parent.columns))
  )
}

/** Call this before the statement. */
export async function watchForeignKeys(
  execution: Execution,
  affected: readonly AffectedRows[],
): Promise<FindViolatedKeys> {
  const { checkedTables, session } = execution
  if (!(await readSettings(execution)).checksForeignKeys) uncheckedTransactions.add(checkedTables)
  if (!uncheckedTransactions.has(checkedTables))
    return (changes) => findRepairedKeys(execution, changes)
  const orphanProbes = affected.flatMap(({ table, effect, rows }) =>
    table.foreignKeys
      .filter(({ child }) => affects(table, effect, child.columns))
      .flatMap((key) => probeOrphans(table, key, rows)),
  )
  const keys = await runProbes(session, orphanProbes)
  return async (changes) => [...keys, ...(await runProbes(session, changes.flatMap(probeChildren)))]
}

/**
 * Checks the former parents of the rows that an UPDATE has moved. A second connection still sees
 * the earlier values, and neither locks parents nor starts a snapshot.
 */
async function findRepairedKeys(
  { environment }: Execution,
  changes: readonly TableChange[],
): Promise<readonly string[]> {
  const probes = changes.flatMap(({ table, before, after }) => {
    if (before.length === 0 || after.length === 0) return []
    const reversed = before.map((to, i) => ({ from: after[i], to }))
    return table.foreignKeys.flatMap((key) => {
      const { columns } = key.child
      const moved = rowsThatChange(table, reversed, columns, 'to').filter(({ fields }) =>
        fields.every(({ name, value }) => value !== null || !columns.includes(name.toLowerCase())),
      )
      return probeOrphans(table, key, moved, '')
    })
  })
  if (probes.length === 0) return []
  try {
    return await withSession(environment.lookAhead!, (session) => runProbes(session, probes))
  } catch (error) {
    // Orphans are rare, so a limit on connections or a lock timeout must not fail the statement.
    if (errnoOf(error) === undefined) throw error
    return []
  }
}

function probeOrphans(table: Table, key: ForeignKey, rows: readonly Row[], lock?: string): Probe[] {
  return Array.from(inChunks(rows), (chunk) => ({
    key,
    sql: buildOrphanQuery(key, keyCondition(table, chunk, 'c'), lock),
  }))
}

/** Looks for children that were written before their parents. */
function probeChildren({ table, before, after }: TableChange): Probe[] {
  const reversed = after.map((from, i) => ({ from, to: before[i] }))
  return table.references.flatMap((key) =>
    Array.from(inChunks(rowsThatChange(table, reversed, key.parent.columns, 'from')), (chunk) => ({
      key,
      sql: `SELECT 1 FROM ${joinChildren(key)} WHERE ${keyCondition(table, chunk, 'p')} LIMIT 1 LOCK IN SHARE MODE`,
    })),
  )
}

/** A key counts as intact if the user may not read its other table. */
async function runProbes(session: MysqlSession, probes: readonly Probe[]): Promise<string[]> {
  const ids = new Set<string>()
  for (const { key, sql } of probes) {
    try {
      if (!ids.has(idOfKey(key)) && (await session.run(sql)).rows.length > 0) ids.add(idOfKey(key))
    } catch (error) {
      const errno = errnoOf(error) ?? 0
      if (!accessErrors.has(errno) && errno !== noSuchTableErrno) throw error
    }
  }
  return [...ids]
}

/** With `foreign_key_checks = 0`, a key can reference a table that does not exist. */
const noSuchTableErrno = 1146
