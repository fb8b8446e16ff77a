/** What the groups of one node share. */
import type { Counter, SetteeError } from '@settee/kit/internal'
import type { Configuration, Member, MemberId } from '../core/types.ts'
import type { RaftStorage } from '../storage/types.ts'
import type { Transport } from '../transport/types.ts'
import type { NodeSettings } from './options.ts'
import type { Peers } from './peers.ts'
import type { Scheduler } from './scheduler.ts'

/** What a group needs of the group directory. */
export interface GroupDirectory {
  /** From then on, a founder starts a new group only with the members that the directory gives it. */
  readonly isStarted: boolean
  /** False while the directory takes these voters first. Repeat the call until it returns true. */
  mayChangeVoters(group: object, voters: readonly Member[]): boolean
}

export interface NodeContext {
  readonly settings: NodeSettings
  readonly id: MemberId
  readonly storage: RaftStorage
  readonly transport: Transport
  readonly peers: Peers
  readonly scheduler: Scheduler
  readonly directory: GroupDirectory
  readonly appliedEntries: Counter
  readonly leaderChanges: Counter
  readonly downloadedBytes: Counter
  /** Settles when the snapshots that have been requested so far are saved. */
  snapshotsSaved: Promise<unknown>
  onConfiguration(group: string, configuration: Configuration): void
  /** The group has opened without a leader, or has lost it. */
  onLeaderless(group: string): void
  onFailed(error: SetteeError): void
  /** Stops the node, and prepares its folder for a repair at the next start. */
  onStateLost(error: SetteeError): void
}
