/** What the writers of release fixtures need to produce and inspect this package's stored data. */
export { decodeRecord } from '../../src/core/records.ts'
export { restoreSnapshot } from '../../src/core/snapshot.ts'
export { QueueState } from '../../src/core/state.ts'
export { DatabaseFiles } from '../../src/database/database-files.ts'
export { FileMachine } from '../../src/database/file-machine.ts'
export { InSyncSetMachine } from '../../src/replication/in-sync-set-machine.ts'
