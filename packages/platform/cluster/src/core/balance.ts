/**
 * Decides which node should lead each partition, and which one follows it as its standby. The plan
 * is only a preference: safety depends on each partition's lease and fence.
 */

/** The ids of two nodes. An id is empty if no node is available. */
export interface Assignment {
  readonly leader: string
  readonly standby: string
}

export interface BalanceInput {
  /** The leader of the main journal, which is partition 0. */
  readonly mainNode: string
  /** The nodes that may get partitions. */
  readonly nodes: readonly string[]
  /** The node that leads each partition now, or an empty string. */
  readonly leaders: readonly string[]
  readonly previous: readonly Assignment[]
  /** False if the node has recently failed to use the partition's journal. */
  readonly canRun: (node: string, partition: number) => boolean
}

/**
 * Moves as few leaders as possible. The main node gets the smaller share.
 *
 * @param leadingCount how many of the nodes lead partitions. The others are only standbys.
 */
export function balance(
  input: BalanceInput,
  leadingCount: number = input.nodes.length,
): Assignment[] {
  const { mainNode, leaders, previous } = input
  const holders = leaders.map((_, partition) => findHolder(input, partition))
  const rooms = computeQuotas(input, holders, leadingCount)
  const targets = holders.map((_, partition) => (partition === 0 ? mainNode : ''))
  // After a failure, a standby may hold more than its share. It passes on what it has just taken
  // over, so that the partitions that the failure has not affected keep running.
  const rankOf = (partition: number): number =>
    previous[partition]?.leader === holders[partition] ? 0 : 1
  for (const partition of [...holders.keys()].slice(1).sort((a, b) => rankOf(a) - rankOf(b))) {
    const holder = holders[partition]!
    if (candidatesOf(input, partition).includes(holder) && rooms.get(holder)! > 0)
      targets[partition] = take(rooms, holder)
  }
  for (const [partition, target] of targets.entries()) {
    if (target !== '') continue
    const { leader = '', standby = '' } = previous[partition] ?? {}
    targets[partition] = take(rooms, pick(candidatesOf(input, partition), rooms, [leader, standby]))
  }
  const standbyQuota = Math.ceil((leaders.length - 1) / input.nodes.length)
  const standbyRooms = new Map(input.nodes.map((node) => [node, standbyQuota]))
  return targets.map((leader, partition) => {
    if (partition === 0) return { leader, standby: '' }
    const others = candidatesOf(input, partition).filter((node) => node !== leader)
    const preferred = [holders[partition]!, previous[partition]?.standby ?? '']
    return { leader, standby: take(standbyRooms, pick(others, standbyRooms, preferred)) }
  })
}

/** Returns the node that leads the partition, or else one that already has its state. */
function findHolder({ nodes, leaders, previous }: BalanceInput, partition: number): string {
  const { leader = '', standby = '' } = previous[partition] ?? {}
  return leaders[partition] || ([leader, standby].find((node) => nodes.includes(node)) ?? '')
}

function candidatesOf({ nodes, canRun }: BalanceInput, partition: number): readonly string[] {
  const able = nodes.filter((node) => canRun(node, partition))
  return able.length > 0 ? able : nodes
}

/** Returns how many partitions each node gets, besides partition 0. */
function computeQuotas(
  { mainNode, nodes }: BalanceInput,
  holders: readonly string[],
  leadingCount: number,
): Map<string, number> {
  const countOf = (node: string): number => holders.filter((holder) => holder === node).length
  const others = nodes
    .filter((node) => node !== mainNode)
    .sort((one, other) => countOf(other) - countOf(one) || (one < other ? -1 : 1))
    .slice(0, leadingCount - Number(nodes.includes(mainNode)))
  const quotas = new Map(nodes.map((node) => [node, 0]))
  let rest = holders.length - 1
  if (nodes.includes(mainNode)) {
    quotas.set(mainNode, Math.max(Math.floor(holders.length / leadingCount) - 1, 0))
    rest -= quotas.get(mainNode)!
  }
  for (const [i, node] of others.entries())
    quotas.set(node, Math.floor(rest / others.length) + (i < rest % others.length ? 1 : 0))
  return quotas
}

/** Returns the first preferred node that has room, or else the candidate with the most room. */
function pick(
  candidates: readonly string[],
  rooms: ReadonlyMap<string, number>,
  preferred: readonly string[],
): string {
  const roomOf = (node: string): number => rooms.get(node)!
  return (
    preferred.find((node) => candidates.includes(node) && roomOf(node) > 0) ??
    candidates.toSorted((one, other) => roomOf(other) - roomOf(one))[0] ??
    ''
  )
}

function take(rooms: Map<string, number>, node: string): string {
  if (node !== '') rooms.set(node, rooms.get(node)! - 1)
  return node
}
