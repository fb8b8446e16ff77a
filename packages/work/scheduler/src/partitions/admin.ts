/** The handlers of api.ts. They run on the leader of partition 0. */
import type { ApiCall, Outcome } from '@settee/boot/internal'
import { describeJournal } from '@settee/cluster/internal/partitions'
import { several, sleep } from '@settee/kit/internal'
import { countOwners, indexOf } from '../core/partitions/layout.ts'
import { badOption, jobError } from '../errors.ts'
import { parseJobName } from '../protocol/job-name.ts'
import { maxPartitions, slotCount } from '../protocol/partition-map.ts'
import type { Partitions } from './api.ts'
import { describeProblems } from './incidents.ts'
import type { PartitionNode } from './node.ts'

interface ActionResult {
  readonly outcome: string
}

type NodeRequest = { readonly address: string }

interface Handlers {
  list(): Partitions
  /** A growth is complete when all partitions get work. */
  findGrowthOutcome(count: number): Outcome | undefined
  grow(request: { readonly count: number }, call: ApiCall): Promise<ActionResult>
  drain(request: NodeRequest, call: ApiCall): Promise<ActionResult>
  resume(request: NodeRequest, call: ApiCall): Promise<ActionResult>
}

/** How long an action waits for its effect before it reports that it is still in progress. */
const maxWaitMs = 8000
const pollMs = 50

export function createHandlers(node: PartitionNode): Handlers {
  return {
    list: () => listPartitions(node),
    findGrowthOutcome: (count) =>
      countOwners(node.layout) >= count ? { outcome: 'done' } : undefined,
    grow: ({ count }, call) => grow(node, count, call),
    async drain({ address }, call) {
      await setDrained(node, address, true, call)
      return {
        outcome: `The node at ${address} hands its partitions over. Stop it when it leads none in: settee partition list`,
      }
    },
    async resume({ address }, call) {
      await setDrained(node, address, false, call)
      return { outcome: `The node at ${address} gets its share of the partitions again.` }
    },
  }
}

async function waitUntil({ ctx: { clock } }: PartitionNode, isDone: () => boolean): Promise<void> {
  const untilMs = clock.monotonic() + maxWaitMs
  while (!isDone() && clock.monotonic() < untilMs) await sleep(pollMs, clock)
}

function listPartitions({ host, layout, urlOf, placement }: PartitionNode): Partitions {
  const { directory } = host
  const { slots } = indexOf(layout)
  const namesOf = (isGathered: boolean): string[] =>
    layout.families
      .flatMap((one) => (one.isGathered === isGathered ? parseJobName(one.name).resource : []))
      .sort()
  const items = layout.journalIds.map((_, partition) => ({
    partition,
    leader: directory.leaders[partition]?.address ?? '',
    standby:
      directory.nodes.find(({ id }) => directory.replicaOf(id, partition)?.isStandby)?.address ??
      '',
    database: describeJournal(urlOf(partition)),
    share:
      slots.length === 0
        ? Number(partition === 0)
        : slots.filter((one) => one === partition).length / slotCount,
    problem: describeProblems(host, partition),
  }))
  const drained = directory.nodes
    .filter(({ report }) => report.isDrained)
    .map(({ address }) => address)
  const nodes = directory.nodes
    .map(({ address, report: { load } }) => ({
      address,
      ...(load && {
        cpuShare: load.cpuShare,
        memoryShare: Math.min(load.memoryBytes / load.maxMemoryBytes, 1),
      }),
    }))
    .sort((one, other) => (one.address < other.address ? -1 : 1))
  return { items, drained, spread: namesOf(false), gathered: namesOf(true), placement, nodes }
}

async function grow(
  node: PartitionNode,
  count: number,
  { describe }: ApiCall,
): Promise<ActionResult> {
  const current = node.layout.journalIds.length
  if (count > maxPartitions) throw badOption(`the limit is ${maxPartitions} partitions`)
  if (count < current)
    throw badOption(`a cluster cannot shrink, so the number must be at least ${current}`)
  node.wantedCount = Math.max(node.wantedCount, count)
  node.host.update()
  const isSpread = (): boolean => countOwners(node.layout) >= count
  await waitUntil(node, isSpread)
  describe({
    message: `${count > current ? 'grew the cluster to' : 'kept the cluster at'} ${several(count, 'partition')}`,
    before: String(current),
    after: String(count),
    ...(!isSpread() && { pending: count }),
  })
  if (isSpread()) return { outcome: `New work is spread over ${count} partitions.` }
  if (node.layout.journalIds.length < count)
    throw jobError('SETTEE_JOB_UNCONFIRMED', 'the new number is not stored yet; repeat the command')
  return {
    outcome: `The cluster has ${count} partitions. The new ones get work when all their journals are open; see: settee partition list`,
  }
}

async function setDrained(
  node: PartitionNode,
  address: string,
  isDrained: boolean,
  { describe }: ApiCall,
): Promise<void> {
  const { host, layout } = node
  if (layout.journalIds.length === 1)
    throw jobError(
      'SETTEE_JOB_REFUSED',
      'the cluster has one partition; move its leader with: settee cluster step-down',
    )
  const { nodes } = host.directory
  const target = nodes.find((one) => one.address === address)
  if (target === undefined)
    throw badOption(
      `no reachable node has the address ${JSON.stringify(address)}; use one of ${nodes.map((one) => one.address).join(', ')}`,
    )
  if (isDrained && !nodes.some((one) => one !== target && one.report.isEligible))
    throw jobError('SETTEE_JOB_REFUSED', 'no other node could take its partitions')
  const wasDrained = target.report.isDrained
  await host.setDrained(target, isDrained)
  // The revert and the next action read the state from the node's report.
  await waitUntil(node, () =>
    host.directory.nodes.every(
      ({ id, report }) => id !== target.id || report.isDrained === isDrained,
    ),
  )
  const [before, after] = [wasDrained, isDrained].map((one) => (one ? 'drained' : 'active'))
  if (wasDrained === isDrained)
    return describe({ message: `the node at ${address} was already ${after}` })
  describe({
    message: `${isDrained ? 'drained' : 'resumed'} the node at ${address}`,
    before: before!,
    after: after!,
    undo: { method: isDrained ? 'resume' : 'drain', request: { address } },
  })
}
