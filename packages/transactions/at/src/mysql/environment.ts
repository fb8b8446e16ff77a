/** The dependencies that all connections of one MySQL resource share. */
import type { MysqlSession, OwnConnections } from '@settee/drivers/internal/mysql'
import type { MysqlMode } from '@settee/sql/internal/mysql'
import type { BranchEnvironment } from '../branch.ts'
import type { OutsideLocks } from '../outside-locks.ts'
import type { ReadTracker } from '../reads/read-tracker.ts'
import type { Plan } from './plan.ts'
import type { RoutineCache } from './routines.ts'
import type { TableCache } from './table-meta.ts'
import type { UndoTable } from './undo-table.ts'

export interface AtEnvironment extends BranchEnvironment {
  readonly tables: TableCache
  readonly outsideLocks: OutsideLocks<MysqlSession>
  readonly routines: RoutineCache
  readonly reads: ReadTracker<MysqlSession>
  readonly undoTable: UndoTable
  /**
   * Connections that read keys for outside-write.ts and generated-numbers.ts. Undefined if AT mode
   * refuses all changes on this resource.
   */
  readonly lookAhead?: OwnConnections
  readonly preparedStatements?: boolean | 'auto'
  /** Plans the statements of a text; throws SETTEE_TX_UNSUPPORTED_SQL. */
  readonly planOf: (text: string, mode: MysqlMode) => readonly Plan[]
}
