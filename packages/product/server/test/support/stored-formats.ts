/** What the writers of release fixtures need to produce and inspect this package's stored data. */
export { readJournalCut } from '../../src/backup/format.ts'
