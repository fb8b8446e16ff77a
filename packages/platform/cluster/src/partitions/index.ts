/** Further journals inside the nodes of a cluster, each with its own lease and leader. */
export { balance, type Assignment } from '../core/balance.ts'
export { countLosses, nameLossFlag } from './accepted-loss.ts'
export { describeJournal, locateJournals } from './addresses.ts'
export type { ReportingNode } from './directory.ts'
export { PartitionHost } from './host.ts'
export type { PartitionReplica } from './replica.ts'
