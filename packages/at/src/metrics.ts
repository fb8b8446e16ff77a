/** What AT mode measures, for each database. */
import type { Histogram, Meter } from '@settee/kit'

export type DatabaseMetrics = Readonly<
  Record<'statement' | 'driver' | 'lockWait' | 'write' | 'apply' | 'delete', Histogram>
>

/** All take seconds. */
export function measureDatabase(meter: Meter, database: string): DatabaseMetrics {
  const seconds = (name: string, summary: string, labels = {}): Histogram =>
    meter.histogram(name, { summary, unit: 'seconds', labels: { database, ...labels } })
  const undoLog = (step: string): Histogram =>
    seconds('settee_at_undo_log_seconds', 'Time to write, apply or delete an undo log.', { step })
  return {
    statement: seconds('settee_at_statement_seconds', 'Time of a statement, all in all.'),
    driver: seconds('settee_at_driver_seconds', 'Time of a statement in driver and database.'),
    lockWait: seconds('settee_at_lock_wait_seconds', 'Waits for rows of other transactions.'),
    write: undoLog('write'),
    apply: undoLog('apply'),
    delete: undoLog('delete'),
  }
}
