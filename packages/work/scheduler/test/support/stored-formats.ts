/** What the writers of release fixtures need to produce and inspect this package's stored data. */
export { journalRecord } from '../../src/core/commands.ts'
export { listUsedSections } from '../../src/core/snapshot-sections.ts'
export { readSnapshot } from '../../src/core/snapshot.ts'
export { State } from '../../src/core/state.ts'
