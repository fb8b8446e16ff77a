/** The files of a single server's tables, in its `--data` folder. */
import { join } from 'node:path'

export const tablesDirName = 'tables'
/**
 * An empty file that exists once the database has been created. It is outside the database's
 * folder, so that a lost folder is not taken for one that was never needed.
 */
export const tablesMarkName = 'tables.created'

export interface SqliteFiles {
  readonly database: string
  readonly mark: string
}

export function sqliteFilesOf(dataDir: string): SqliteFiles {
  return {
    database: join(dataDir, tablesDirName, 'tables.db'),
    mark: join(dataDir, tablesMarkName),
  }
}
