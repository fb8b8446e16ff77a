/**
 * The in-sync set: the replicas that have all messages, and the rules that follow from it. The set
 * is stored in the cluster's journal, so only the leader that the database recognizes can change
 * it.
 *
 * The invariant is that every member has every write that was ever confirmed to a client. A write
 * is therefore confirmed only after each member has it or has been removed. A leader starts from a
 * member's directory. From then on that member rejects older leaders, so they can confirm no more
 * writes.
 */

/** An in-sync replica, and the address of the node that last held it. */
export interface Member {
  readonly id: string
  readonly address: string
}

export interface InSyncSet {
  /**
   * `CLUSTER:N`, which changes after a restore or an accepted loss. Empty for a standalone process.
   */
  readonly history: string
  /** The leader's replica is first. */
  readonly members: readonly Member[]
  /**
   * The index of a log record that every member has. This detects a replica that was restored from
   * an older disk image, which has a member's id but lacks this record.
   */
  readonly index: number
  /** The log of the only member is empty. No record is confirmed while the set says so. */
  readonly isUnused?: true
}

/**
 * The identity of a replica. It is stored in the replica's directory, so an emptied disk is not a
 * member.
 */
export interface Label {
  readonly id: string
  /** Empty until the replica has been a member. */
  readonly history: string
  /**
   * Segments before this one are sealed: they are identical in every replica of this history that
   * has them.
   */
  readonly openSegment: number
}

/** The current contents of a replica's directory. Sent between nodes as JSON. */
export interface DirectoryState extends Label {
  /** The file names of its segments and snapshots, including staged ones. */
  readonly names: readonly string[]
  /** 0 if it has no log. */
  readonly lastSegment: number
  /**
   * The files in which the node's scrubber has found damage. A node that sends this field supports
   * the `patch` request.
   */
  readonly damaged?: readonly string[]
}

/**
 * Whether the segment with this name is sealed, which means that the log has moved on to a later
 * segment.
 */
export function isFinal(name: string, { openSegment }: Label): boolean {
  return Number(/^segment-(\d+)\.log$/.exec(name)?.[1] ?? Infinity) < openSegment
}

/**
 * The in-sync set that is valid in `cluster`. A set restored from a backup names another cluster's
 * replicas and is ignored.
 */
export function inSyncSetFor(cluster: string, recorded: InSyncSet | undefined): InSyncSet {
  return recorded?.history.startsWith(`${cluster}:`)
    ? recorded
    : { history: `${cluster}:0`, members: [], index: 0 }
}

export function includes(members: readonly Member[], id: string | undefined): boolean {
  return members.some((one) => one.id === id)
}

/**
 * Whether a leader may start from this directory.
 *
 * To restore a backup, put `segment-*.log` and `snapshot-*.bin` into DIR/mq of one node, leave that
 * directory empty on the others, and give the new journal a new secret. The stream needs no change,
 * and nodes may start in any order: a node with an empty directory waits for the node that has the
 * files.
 *
 * @param recorded undefined if a queue has never existed.
 */
export function isComplete(
  state: DirectoryState,
  cluster: string,
  recorded: InSyncSet | undefined,
): boolean {
  const { members } = inSyncSetFor(cluster, recorded)
  if (members.length > 0) return includes(members, state.id)
  return recorded === undefined || state.lastSegment > 0
}

/**
 * Whether `candidate` may hold confirmed messages that the leader lacks. Such a directory is never
 * overwritten.
 */
export function isForeign(
  candidate: DirectoryState,
  leader: DirectoryState,
  { members }: InSyncSet,
): boolean {
  if (candidate.lastSegment === 0) return false
  if (candidate.history !== leader.history) return !includes(members, candidate.id)
  return candidate.openSegment > leader.lastSegment
}

/**
 * Whether a write may be confirmed.
 * @param possibleMembers the members, plus all replicas that a command with an unknown outcome may
 *   have added.
 */
export function mayConfirm(
  possibleMembers: readonly Member[],
  flushedReplicas: readonly Member[],
): boolean {
  return possibleMembers.every(({ id }) => includes(flushedReplicas, id))
}

/**
 * Whether a new leader must keep waiting for a member of the in-sync set. Otherwise it continues
 * with `identicalReplicas`, the replicas that are already identical to its own. It does not wait
 * for an unresponsive former leader, because that node's failure caused the takeover.
 */
export function awaitsMember(
  { members }: InSyncSet,
  identicalReplicas: readonly Member[],
  respondingReplicas: readonly Member[],
  isWithinTimeout: boolean,
): boolean {
  return members.some(
    ({ id }, i) =>
      !includes(identicalReplicas, id) &&
      (includes(respondingReplicas, id) || (isWithinTimeout && i > 0)),
  )
}
