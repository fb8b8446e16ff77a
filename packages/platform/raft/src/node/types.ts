/** The API of a Raft node and its groups. */
import type { SetteeError } from '@settee/kit/internal'
import type { Connection, ConnectionHandler } from '@settee/wire/internal'
import type { ReadMode } from '../core/types.ts'

/** Converts commands to the bytes in the log, and back. */
export interface Codec<Value> {
  encode(value: Value): Uint8Array
  decode(bytes: Uint8Array): Value
}

/** The replicated state. The same commands must give the same state on every member. */
export interface StateMachine<Command, Result> {
  /**
   * Applies one committed command. Return a refusal as a result: an exception stops the group on
   * this node with SETTEE_RAFT_APPLY_FAILED, because the state may be half changed.
   */
  apply(command: Command, index: number): Result
  /**
   * Captures the current state. The chunks of an iterable are read later, while commands continue,
   * so they must come from a copy.
   */
  snapshot(): Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>
  /** Replaces the state. It is called at the start and on a follower, never on a leader. */
  restore(snapshot: Uint8Array): void
}

/** How a Raft group encodes its commands, and when it takes snapshots. */
export interface GroupOptions<Command> {
  /** Default: JSON, which refuses a value that would not survive. `bytesCodec` passes bytes. */
  readonly codec?: Codec<Command>
  /** Take a snapshot after this many bytes of entries, or the last snapshot's size if larger. */
  readonly snapshotAfterBytes?: number
}

/** The options of one request to a Raft group. */
export interface CallOptions {
  /** Default: the node's `requestTimeoutMs`. */
  readonly timeoutMs?: number
}

/** One member of a group, as this node sees it. */
export interface MemberStatus {
  readonly name: string
  readonly id: string
  readonly address: string
  readonly priority: number
  readonly isVoter: boolean
  readonly isReachable: boolean
  /** Known only on the leader. */
  readonly matchIndex: number | undefined
}

/** The role and the progress of this node in one group. */
export interface GroupStatus {
  readonly name: string
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner' | 'outside' | 'stopped'
  readonly term: number
  /** The leader's name. */
  readonly leader: string | undefined
  readonly commitIndex: number
  /** The highest commit index that a leader has sent. This node may still lack those entries. */
  readonly leaderCommitIndex?: number
  /** Whether this node lacks entries that only a snapshot can bring, or is still loading one. */
  readonly needsSnapshot?: boolean
  readonly appliedIndex: number
  readonly lastIndex: number
  readonly snapshotIndex: number
  readonly members: readonly MemberStatus[]
  /** Why the group has stopped or cannot write on this node. */
  readonly problem: string | undefined
}

/** A member to add or change. The node at `address` must be running. */
export interface MemberChange {
  readonly name: string
  readonly address?: string
  /** Default: `voter` if `address` is given, otherwise the current role. */
  readonly role?: 'voter' | 'learner'
  readonly priority?: number
}

/** One replicated state machine. Every method works on every member. */
export interface RaftGroup<Command, Result> {
  readonly name: string
  /** Whether this node leads and has applied all entries of earlier terms. */
  readonly isLeader: boolean
  readonly term: number
  readonly leader: { readonly name: string; readonly address: string } | undefined
  /**
   * Replicates a command, and resolves with the result of applying it on this node. It waits for a
   * leader, and never applies the command twice. After SETTEE_RAFT_OUTCOME_UNKNOWN or
   * SETTEE_RAFT_APPLY_FAILED the command may take effect; after any other error it does not.
   */
  submit(command: Command, options?: CallOptions): Promise<Result>
  /**
   * Like `submit`, for servers: it creates no promise, and fails with SETTEE_RAFT_NOT_LEADER instead
   * of forwarding. `done` is never called from within this call.
   */
  propose(command: Command, done: (error: SetteeError | undefined, result?: Result) => void): void
  /** Runs `query` when the local state includes every command that completed before this call. */
  read<Value>(query: () => Value, options?: CallOptions & { mode?: ReadMode }): Promise<Value>
  /** Adds, changes and removes members in one joint change. New voters catch up first. */
  changeMembers(
    change: { readonly set?: readonly MemberChange[]; readonly remove?: readonly string[] },
    options?: CallOptions,
  ): Promise<void>
  /** Resolves when the named voter leads; by default, the most up-to-date other voter. */
  transferLeadership(name?: string, options?: CallOptions): Promise<void>
  /** Takes a snapshot on this node, and resolves with its index. */
  takeSnapshot(): Promise<number>
  status(): GroupStatus
  /** Calls `listener` when `isLeader`, the leader, the members or the problem change. */
  onChange(listener: () => void): () => void
  close(): Promise<void>
}

/** One process of a cluster. Its groups share one folder, one port and one heartbeat. */
export interface RaftNode {
  readonly name: string
  readonly address: string
  /** Drawn when the cluster was founded. Nodes with different ids refuse each other. */
  readonly clusterId: string
  /** The limit of an encoded command. */
  readonly maxEntryBytes: number
  /** Opens a group, and resolves when the stored state has been restored. */
  openGroup<Command, Result>(
    name: string,
    machine: StateMachine<Command, Result>,
    options?: GroupOptions<Command>,
  ): Promise<RaftGroup<Command, Result>>
  readonly groups: readonly RaftGroup<never, unknown>[]
  /** Accepts the clients that call `dialService` with this name, on the node's port. */
  serve(service: string, accept: (connection: Connection) => ConnectionHandler): void
  /** Resolves when the node has stopped: with the cause, or with undefined after `close`. */
  readonly stopped: Promise<SetteeError | undefined>
  /** Transfers the leaderships of this node, and releases the port and the folder. */
  close(): Promise<void>
}
