/** How the undo logs of SQLite are read for writes outside (../open-branches.ts). */
import type { UndoSource } from '../open-branches.ts'
import { describeLoggedKeys } from './changed-keys.ts'
import type { Connection } from './connection.ts'
import { readTableSchema } from './table-schema.ts'
import { readLog } from './undo.ts'

/** The only writer sees all commits. */
export function createUndoSource(maxUndoLength: number): UndoSource<Connection> {
  return {
    connect: (connection, work) => work(connection),
    list: async ({ undoLogs }, limit) => undoLogs.list(limit),
    async read({ undoLogs }, branch) {
      const log = undoLogs.find(branch)
      return log ? readLog(log, maxUndoLength).statements : []
    },
    async findTable({ database }, name) {
      const table = readTableSchema(database, name)
      if (table === undefined) return undefined
      return {
        name,
        keyColumns: table.columns.filter((column) => table.keyColumns.includes(column)),
        lockTextsOf: (values) => [values.map((value) => value?.text ?? 'null')],
        constraints: describeLoggedKeys(database, table),
      }
    },
  }
}
