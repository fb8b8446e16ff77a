/** What the admin API, the incidents and the metrics read of a node, and the actions of operators. */
import type { Succession } from '../core/succession.ts'
import type { LeaseHolder, Status } from '../protocol/node-messages.ts'
import type { Databases, JournalPlace } from './database/databases.ts'
import type { Cause } from './database/health.ts'
import type { RiskWatch } from './database/risk-watch.ts'
import type { FitnessWatch } from './fitness-watch.ts'
import type { SharedJournal } from './journal/shared-journal.ts'
import type { Peer } from './peers.ts'
import type { RaftMember } from './raft/raft-member.ts'

export interface NodeView {
  readonly self: { readonly id: string; readonly address: string }
  readonly settings: { readonly single: boolean }
  readonly leader: LeaseHolder | undefined
  readonly epoch: number
  readonly isCurrent: boolean
  readonly peers: readonly Peer[]
  /** The address of the journal, without secrets. */
  readonly database: string
  /** Undefined if the journal is in a database. */
  readonly raft: RaftMember | undefined
  readonly databases: Databases
  /** Undefined with Raft. */
  readonly place: JournalPlace | undefined
  readonly databaseCauses: readonly Cause[]
  readonly succession: Succession | undefined
  readonly risks: RiskWatch
  readonly fitness: FitnessWatch
  readonly journals: SharedJournal
  status(): Omit<Status, 'forgotten' | 'heard' | 'isLeaving'>
  onChange(listener: () => void): void
  notifyChange(): void
  stepDown(): void
}
