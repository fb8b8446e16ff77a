/**
 * Opens a service's SQLite file in AT mode: a global rollback undoes its changes from an undo log.
 */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { at, type SqlitePool } from 'settee/at/sqlite'
import { transactions, type AppContext } from 'settee'

const { DATA_DIR = 'data' } = process.env

/** @param schema SQL that creates the service's tables if they do not exist. */
export function openDatabase(ctx: AppContext, name: string, schema: string): SqlitePool {
  mkdirSync(DATA_DIR, { recursive: true })
  const file = new DatabaseSync(join(DATA_DIR, `${name}.sqlite`))
  file.exec(schema)
  // Writes outside a global transaction wait for global row locks, so a rollback stays possible.
  return at(transactions(ctx), file)
}
