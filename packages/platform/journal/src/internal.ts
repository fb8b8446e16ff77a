export { lockDir } from './dir-lock.ts'
export { diskStallMs, DiskWatch } from './disk-watch.ts'
export { JournalCut, unpack } from './cut.ts'
export { journalError, journalErrors } from './errors.ts'
export { refuseUnreadable } from './unreadable.ts'
export { createFileJournal } from './file-journal.ts'
export { createFileJournalGroup, type FileJournalGroupOptions } from './file-journal-group.ts'
export type { FileJournalOptions } from './file-journal-options.ts'
export { nodeFiles, readFully, writeFully, type JournalFile, type JournalFiles } from './files.ts'
export { checkStreamName, type JournalGroup } from './journal-group.ts'
export type {
  AppendOptions,
  ConvertLegacyLog,
  Journal,
  JournalOwner,
  JournalState,
  JournalStats,
  Leader,
  LegacyLog,
  MachineSource,
} from './journal.ts'
export type { LegacyJournal } from './legacy/into-stream.ts'
export {
  createMemoryJournal,
  type MemoryJournal,
  type MemoryJournalOptions,
} from './memory-journal.ts'
export { createMemoryJournalGroup, type MemoryJournalGroup } from './memory-journal-group.ts'
export { defaultLingerMs, Linger } from './linger.ts'
export { conditionOf } from './log-stream.ts'
export { observeFiles } from './observed-files.ts'
export { measureFlushes } from './metrics.ts'
export { parseSegmentName } from './segment.ts'
export { parseSnapshotName } from './snapshot-file.ts'
export { loadMachine, runBeside } from './snapshot-thread.ts'
export {
  createReplica,
  type Done,
  type InternalStateMachine,
  type ProposeOptions,
  type Replica,
  type ReplicaObserver,
  type ReplicaOptions,
  type ReplicaState,
  type ReplicaStats,
  type StateMachine,
} from './replica.ts'
export {
  createRetainingJournal,
  createRetainingMemoryJournal,
  type RecordPlace,
  type RetainingJournal,
} from './retaining-journal.ts'
export { isNoSpace } from './file-errors.ts'
