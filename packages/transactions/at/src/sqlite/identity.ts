/** Identifies a SQLite database by its file, because other machines have files with the same path. */
import { statSync } from 'node:fs'
import { DatabaseIdentity } from '@settee/drivers/internal'
import type { Clock } from '@settee/kit/internal'
import { checkOpen, type Connection } from './connection.ts'

/** Returns undefined for a database in memory, whose branches end with its process. */
export function createSqliteIdentity(
  connection: Connection,
  clock: Clock,
): DatabaseIdentity<Connection> | undefined {
  const path = connection.database.location()
  if (path === null) return undefined
  // The number of the device is left out, because it changes when a volume is mounted again.
  const { ino, birthtimeNs } = statSync(path, { bigint: true })
  const id = `${ino} ${birthtimeNs}`
  const ids = { instance: id, files: id, place: id, source: id }
  const reader = {
    async readFacts() {
      checkOpen(connection)
      return { ...ids, scope: '', login: '', nowMs: 0, isReadOnly: false }
    },
    readHistory: async () => ({ startedAtMs: 0, sources: [] }),
    isDenied: () => !connection.database.isOpen,
  }
  return new DatabaseIdentity<Connection>(reader, (work) => work(connection), clock)
}
