/** The tables that a statement outside of global transactions may concern, if its rows are unknown. */
import type { MysqlSession } from '@settee/drivers/internal/mysql'
import { allTables, type Reach } from '../open-branches.ts'
import { bareName, firstWordOf, tablesNamedIn, writtenTableOf } from '../outside-writes.ts'
import { findLoggedTable, type TableCache } from './table-meta.ts'
import type { Table } from './table.ts'

/** Whether a change of the table may concern other tables, in ways that its images do not show. */
export function concernsUnseenRows(table: Table): boolean {
  const { isView, foreignKeys, references, refusal, triggers } = table
  if (refusal !== undefined && foreignKeys.length + references.length > 0) return true
  return isView || triggers.some(({ obstacle }) => obstacle !== undefined)
}

export interface Written {
  readonly tables: readonly Table[]
  /** True if the statement only adds rows, so that it starts no cascade. */
  readonly isInsert: boolean
  /** True if the rows of the tables that AT mode supports are checked one by one. */
  readonly hasImages?: boolean
  /** Names the further tables of a statement that was not analysed. */
  readonly text?: string
}

export function reachOf({ tables, isInsert, hasImages, text = '' }: Written): Reach {
  const unchecked = tables.filter(({ refusal }) => hasImages !== true || refusal !== undefined)
  const writers = tables.flatMap(({ triggers }) => triggers.filter(({ obstacle }) => obstacle))
  const mayCascade = ({ references }: Table): boolean =>
    !isInsert && references.some(({ onDelete, onUpdate }) => onDelete ?? onUpdate)
  if (unchecked.some((table) => table.isView || mayCascade(table))) return allTables
  if (writers.some(({ names }) => names === undefined)) return allTables
  const named = [...unchecked.map(({ name }) => name), ...writers.flatMap(({ names }) => names!)]
  const related = unchecked.flatMap(({ foreignKeys, references }) => [
    ...foreignKeys.map(({ parent }) => bareName(parent.table)),
    ...references.map(({ child }) => bareName(child.table)),
  ])
  return {
    changes: tablesNamedIn([text, ...named].join(' ')).changes,
    isRelated: (tableName) => related.includes(bareName(tableName)),
  }
}

/** For a text that AT mode cannot analyse. */
export async function reachOfText(
  session: MysqlSession,
  cache: TableCache,
  text: string,
): Promise<Reach> {
  if (/;\s*(?:call|execute)\b/i.test(text) || /^(?:call|execute)$/i.test(firstWordOf(text)))
    return allTables
  const name = writtenTableOf(text)
  const table = name === undefined ? undefined : await findLoggedTable(session, cache, name)
  return table === undefined
    ? tablesNamedIn(text)
    : reachOf({ tables: [table], isInsert: false, text })
}
