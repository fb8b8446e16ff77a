/** The dependencies that all connections of one PostgreSQL resource share. */
import type { Connection, SqlMode } from '@settee/drivers/internal/postgres'
import type { BranchEnvironment } from '../branch.ts'
import type { OutsideLocks } from '../outside-locks.ts'
import type { ReadTracker } from '../reads/read-tracker.ts'
import type { BranchKey } from '../undo/undo-log.ts'
import type { TableCache } from './catalog/table-cache.ts'
import type { Plan } from './plan.ts'
import type { Roles } from './roles.ts'
import type { UndoTable } from './undo-table.ts'

export interface AtEnvironment extends BranchEnvironment, Omit<SqlMode, 'watch' | 'outsideWrites'> {
  readonly tables: TableCache
  readonly reads: ReadTracker<Connection>
  readonly roles: Roles
  readonly outsideLocks: OutsideLocks<Connection>
  readonly undoTable: UndoTable
  /** Commits a branch's rollback marker on a connection of phase two. */
  readonly fence: (branch: BranchKey) => Promise<void>
  /** Plans a statement; throws SETTEE_TX_UNSUPPORTED_SQL. */
  readonly planOf: (client: Connection, text: string) => Plan | Promise<Plan>
}
