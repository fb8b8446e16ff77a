/** The parts of the simulation of partitions on which the simulation of workflow features builds. */
export { Client } from '../../sim/partitions/client.ts'
export { Cluster } from '../../sim/partitions/cluster.ts'
export type { Leader } from '../../sim/partitions/leader.ts'
export type { JournalChecker } from '../../sim/partitions/storage.ts'
export { Transport } from '../../sim/partitions/transport.ts'
export { forever, log, World } from '../../sim/partitions/world.ts'
