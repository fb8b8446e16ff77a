/** The client's calls for operators. */
import { isSetteeError, messageOf } from '@settee/kit/internal'
import type { CallOptions } from '@settee/raft/internal'
import { readConsistency, readInteger, readSelector } from './arguments.ts'
import { badRequest } from '../errors.ts'
import { decodeText, splitInterval } from '../protocol/keys.ts'
import type { AdminRequest, Query } from '../protocol/messages.ts'
import type { Router } from './router.ts'
import type { KvClient, KvLockStatus, KvNodeStatus, KvRangeStatus, KvStatus } from '../types.ts'
import { estimateExpiry } from './view.ts'

type Options<Name extends 'listLocks' | 'takeSnapshot'> = Parameters<KvClient[Name]>[0]

/** The result of the admin call `status`. */
interface NodeReport extends Pick<KvNodeStatus, 'name' | 'ranges'> {
  /** The members that the node has known since its start. */
  readonly knownNames: readonly string[]
}

/** A new member first copies the whole range. */
const defaultTimeoutMs = 60_000

export function listRanges(router: Router, range?: number): number[] {
  const last = router.splitKeys.length
  if (range !== undefined) return [readInteger('range', range, 0, last)]
  return Array.from({ length: last + 1 }, (_, at) => at)
}

/** Asks the known nodes, and then the members that those name. */
export async function readStatus(router: Router, options: CallOptions = {}): Promise<KvStatus> {
  const { timeoutMs = router.options.attemptTimeoutMs } = options
  const nodes = new Map<string, KvNodeStatus>()
  async function ask(address: string): Promise<void> {
    if (nodes.has(address)) return
    const unknown = { address, name: undefined, problem: undefined, ranges: [] }
    nodes.set(address, unknown)
    const settings = { address, timeoutMs, attemptMs: timeoutMs }
    const node = await router.admin<NodeReport>(0, { call: 'status' }, settings).then(
      ({ name, ranges }) => ({ ...unknown, name, ranges }),
      (error: unknown) => ({ ...unknown, problem: messageOf(error) }),
    )
    nodes.set(address, node)
    const members = node.ranges.flatMap(({ group }) => group.members)
    await Promise.all(members.map((member) => ask(member.address)))
  }
  await Promise.all(router.store.addresses.map(ask))
  const reports = [...nodes.values()].flatMap((node) => node.ranges).toSorted(compareReports)
  const ranges = listRanges(router).flatMap((at) => reports.find(({ range }) => range === at) ?? [])
  const members = ranges.flatMap(({ group }) => group.members)
  const names = new Map(members.map(({ address, name }) => [address, name]))
  for (const address of names.keys()) router.store.learn(address)
  // This drops former members, and second addresses of a member that has answered.
  const isListed = ({ address, name }: KvNodeStatus): boolean =>
    names.size === 0 ||
    names.has(address) ||
    (name !== undefined && ![...names.keys()].some((known) => nodes.get(known)?.name === name))
  const { identity } = router.store
  return {
    ...(identity && { storeId: identity.storeId, history: identity.history }),
    ranges,
    nodes: [...nodes.values()]
      .filter(isListed)
      .map((node) => ({ ...node, name: node.name ?? names.get(node.address) })),
  }
}

function compareReports({ group: a }: KvRangeStatus, { group: b }: KvRangeStatus): number {
  const leaderTerm = ({ role, term }: typeof a): number => (role === 'leader' ? term : 0)
  return leaderTerm(b) - leaderTerm(a) || b.appliedIndex - a.appliedIndex
}

export async function listLocks(
  router: Router,
  options: Options<'listLocks'> = {},
): Promise<KvLockStatus[]> {
  const limit = readInteger('limit', options.limit ?? 1000, 1)
  const consistency = readConsistency(options)
  const interval = readSelector('', { prefix: options.prefix ?? '' })
  const found: KvLockStatus[] = []
  for (const { range, start, end } of splitInterval(router.splitKeys, interval)) {
    for (let from = start; found.length < limit;) {
      const query: Query = { type: 'locks', start: from, end, limit: limit - found.length }
      const request = { type: 'read', consistency, query } as const
      const { locks, clockMs } = await router.request<'locks'>(range, request, options)
      if (locks.length === 0) break
      from = `${locks.at(-1)!.name}\0`
      for (const lock of locks) {
        found.push({
          name: decodeText(lock.name),
          owner: decodeText(lock.owner),
          token: BigInt(lock.token),
          waiting: lock.waiting,
          expiresAtMs: estimateExpiry(router, lock, clockMs),
        })
      }
    }
  }
  return found
}

/** Range 0 comes first, because a new node learns the other ranges from it. */
export async function callLeaders(
  router: Router,
  { range, timeoutMs = defaultTimeoutMs }: { range?: number } & CallOptions,
  createRequest: (timeoutMs: number) => AdminRequest,
): Promise<void> {
  // The node's own error explains more than a timeout here, so it gets time to arrive.
  const waitMs = readInteger('timeoutMs', timeoutMs, 1) + router.options.attemptTimeoutMs
  for (const at of listRanges(router, range)) {
    await router.admin(at, createRequest(timeoutMs), { timeoutMs: waitMs, attemptMs: waitMs })
  }
}

/**
 * A range refuses to remove a name that it does not have. After an interruption some ranges no
 * longer have it, so such a name is left out there. A name that nobody has known stays an error.
 */
export async function changeMembers(
  router: Router,
  change: Parameters<KvClient['changeMembers']>[0],
  options: { range?: number } & CallOptions,
): Promise<void> {
  const known = new Set<string>()
  async function changeRange(range: number, remove: readonly string[]): Promise<void> {
    try {
      await callLeaders(router, { ...options, range }, (timeoutMs) => ({
        call: 'changeMembers',
        change: { ...change, remove },
        timeoutMs,
      }))
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_RAFT_CHANGE_FAILED') || remove.length === 0) throw error
      const { ranges, knownNames } = await router.admin<NodeReport>(range, { call: 'status' }, {})
      const names = ranges.map(({ group }) => group.members.map(({ name }) => name))
      for (const name of [...knownNames, ...names.flat()]) known.add(name)
      const left = remove.filter((name) => names[range]?.includes(name) !== false)
      if (left.length === remove.length || !remove.every((name) => known.has(name))) throw error
      await changeRange(range, left)
    }
    for (const name of remove) known.add(name)
  }
  for (const range of listRanges(router, options.range))
    await changeRange(range, change.remove ?? [])
}

export async function takeSnapshots(
  router: Router,
  { node, range: only, timeoutMs = defaultTimeoutMs }: Options<'takeSnapshot'> = {},
): Promise<{ range: number; index: number }[]> {
  const { ranges, nodes } = await readStatus(router)
  const snapshots = []
  for (const range of listRanges(router, only)) {
    const name = node ?? ranges.find((status) => status.range === range)?.group.leader
    const address = name && nodes.find((status) => status.name === name)?.address
    if (node !== undefined && !address) throw badRequest(`the store has no member "${node}"`)
    const settings = { address, timeoutMs, attemptMs: timeoutMs }
    snapshots.push({
      range,
      index: await router.admin<number>(range, { call: 'takeSnapshot' }, settings),
    })
  }
  return snapshots
}
