/** What all steps of recording one statement share. */
import type { PgQuery, PgSession } from '@settee/drivers/internal/postgres'
import type { RecordedStatement } from '../../branch.ts'
import type { AtEnvironment } from '../environment.ts'

export interface Recording {
  readonly environment: AtEnvironment
  readonly client: PgSession
  readonly query: PgQuery
  /**
   * True for a write outside of global transactions. It is recorded only to find the global locks
   * that it must wait for, so it need not be undoable.
   */
  readonly isOutside?: boolean
  /** Called if such a write has changed rows that cannot be found. */
  readonly onUnknownRows?: ((reason: unknown) => void) | undefined
  /** The undo records of the local transaction so far. */
  readonly earlierRecords?: readonly RecordedStatement[]
  /** Runs a COPY whose data the driver streams. It can be called only once. */
  readonly send?: (() => Promise<void>) | undefined
}
