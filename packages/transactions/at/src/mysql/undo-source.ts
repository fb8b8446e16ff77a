/** How the undo logs of MySQL and MariaDB are read for writes outside (../open-branches.ts). */
import { withSession, type MysqlSession, type OwnConnections } from '@settee/drivers/internal/mysql'
import { loadUndo } from '../load-undo.ts'
import type { LoggedConstraint, LoggedTable, UndoSource } from '../open-branches.ts'
import { lockTextsOf } from './lock-keys.ts'
import { findLoggedTable, type TableCache } from './table-meta.ts'
import type { Constraint, Table } from './table.ts'
import type { UndoTable } from './undo-table.ts'

interface SourceParts {
  readonly tables: TableCache
  readonly undoTable: UndoTable
  readonly maxUndoLength: number
  /** Returns undefined if the resource has no connections, or has been closed. */
  readonly ownConnections: () => OwnConnections | undefined
}

export function createUndoSource(parts: SourceParts): UndoSource<MysqlSession> {
  const { tables, undoTable, maxUndoLength, ownConnections } = parts
  return {
    connect(caller, work) {
      const connections = ownConnections()
      return connections === undefined ? work(caller) : withSession(connections, work)
    },
    list: (session, limit) => undoTable.list(session, limit),
    async read(session, branch) {
      const row = await undoTable.select(session, branch, { isLocking: false })
      return (await loadUndo()).readRecords(row, branch, maxUndoLength)
    },
    async findTable(session, name) {
      const table = await findLoggedTable(session, tables, name)
      return table && describe(table)
    },
  }
}

function describe(table: Table): LoggedTable {
  const keyColumns = table.primaryKey.map(({ name }) => name)
  return {
    name: table.name,
    keyColumns,
    lockTextsOf: (values) =>
      lockTextsOf(
        table,
        values.map((value, i) => ({ name: keyColumns[i]!, value })),
      ),
    constraints: table.constraints.map(describeConstraint),
  }
}

/** Of other types than integers, only the server knows the text that its locks use. */
function describeConstraint({ method, key, parts, sources }: Constraint): LoggedConstraint {
  const isPlain = parts.every(({ integerColumn }) => integerColumn !== undefined)
  if (!isPlain) return { method, key, columns: sources.map(({ name }) => name) }
  return {
    method,
    key,
    columns: parts.map(({ integerColumn }) => integerColumn!),
    keyValueOf: (values) =>
      values.includes(null) ? undefined : values.map((value) => value!.text),
  }
}
