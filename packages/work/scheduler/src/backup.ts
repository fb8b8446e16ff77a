/** What a backup needs from the scheduler. */
export { whilePaused } from './partitions/pause-all.ts'
export { checkRows, readJournalIds } from './server/eviction/backup-check.ts'
