/** How the undo logs of PostgreSQL are read for writes outside (../open-branches.ts). */
import type { Connection } from '@settee/drivers/internal/postgres'
import { loadUndo } from '../load-undo.ts'
import type { LoggedConstraint, LoggedTable, UndoSource } from '../open-branches.ts'
import type { TableCache } from './catalog/table-cache.ts'
import type { Table, ValueKey } from './catalog/table.ts'
import { keyText, lockMethods, needsServer, toKeyValue } from './catalog/value-keys.ts'
import { queryRows } from './internal-query.ts'
import type { UndoTable } from './undo-table.ts'

interface SourceParts {
  readonly tables: TableCache
  readonly undoTable: UndoTable
  readonly maxUndoLength: number
  /** Returns undefined once the resource has been closed. */
  readonly ownConnection: () => Connection | undefined
}

export function createUndoSource(parts: SourceParts): UndoSource<Connection> {
  const { tables, undoTable, maxUndoLength, ownConnection } = parts
  return {
    connect: (caller, work) => work(ownConnection() ?? caller),
    async list(client, limit) {
      // On the application's connection, a dropped table must not abort the transaction.
      if (ownConnection() === undefined) {
        const name = await undoTable.find(client)
        const [row] = await queryRows(client, 'SELECT pg_catalog.to_regclass($1)', [name])
        if (row![0] === null) return []
      }
      return undoTable.list(client, limit)
    },
    async read(client, branch) {
      const row = await undoTable.select(client, branch, { isLocking: false })
      return (await loadUndo()).readRecords(row, branch, maxUndoLength)
    },
    async findTable(client, name) {
      const table = await tables.byLoggedName(client, name)
      return table && describe(table)
    },
  }
}

function describe(table: Table): LoggedTable {
  const key = table.columns.filter(({ isPrimaryKey }) => isPrimaryKey)
  const constraints = table.valueKeys.map((one) => describeKey(table, one))
  if (key.length === 0) {
    const columns = table.columns.map(({ name }) => name)
    constraints.push({ method: 'changeKeylessRow', key: table.name, columns })
  }
  return {
    name: table.name,
    keyColumns: key.map(({ name }) => name),
    lockTextsOf: (values) => [values.map((value, i) => keyText(key[i]!, value?.text ?? ''))],
    constraints,
  }
}

function describeKey(table: Table, key: ValueKey): LoggedConstraint {
  const constraint = { method: lockMethods[key.kind], key: key.name }
  const namesAt = (indexes: readonly number[]): string[] =>
    indexes.map((i) => table.columns[i]!.name)
  // An image lacks generated columns, which may depend on any other.
  if (key.columns.some((i) => table.columns[i]!.isGenerated))
    return { ...constraint, columns: table.columns.map(({ name }) => name) }
  if (needsServer(key) || key.parts.length < key.columns.length)
    return { ...constraint, columns: namesAt(key.columns) }
  return {
    ...constraint,
    columns: namesAt(key.parts.map(({ source }) => source as number)),
    keyValueOf: (values) =>
      toKeyValue(
        key,
        values.map((value) => value?.text ?? null),
      ),
  }
}
