import { fromContext, resourceOf, schedule } from 'settee'
import { database } from './database.ts'

// The day ends an hour before the job fires, so its last payments have committed.
const insertReport = `
  INSERT INTO reports
  SELECT $1::timestamptz, coalesce(sum(cents), 0) FROM payments
  WHERE paid_at >= $1::timestamptz - interval '24 hours' AND paid_at < $1::timestamptz`

/** With `catchUp: 'all'`, a night in which no instance was running gets its report later. */
export const dailyReport = schedule(
  'daily-report',
  { cron: '0 1 * * *', timeZone: 'UTC', catchUp: 'all' },
  fromContext((ctx) => {
    const { once } = resourceOf(ctx, database)
    return async (run) => {
      const midnight = new Date(run.scheduledAt.getTime() - 3_600_000)
      await once(run, (db) => db.query(insertReport, [midnight]))
    }
  }),
)
