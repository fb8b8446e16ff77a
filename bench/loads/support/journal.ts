/** Derives a workload whose server has its journal, and so its archives, in PostgreSQL. */
import type { Workload } from '../../src/against/load.ts'

export function inPostgres(workload: Workload): Workload {
  const title = `${workload.title}, journal in PostgreSQL`
  return { ...workload, title, database: 'postgres', hasJournalInDatabase: true }
}
