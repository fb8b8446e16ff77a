/** Reads a store in the form that the commands and the console show. */
import { isUtf8 } from 'node:buffer'
import type { Secret } from '@settee/kit/internal'
import type { KvClientOptions } from '../client/client.ts'
import type { KvClient, KvEntry, KvNodeStatus, KvRangeStatus } from '../types.ts'
import type { KeyRow, StoreStatus } from '../api.ts'

export async function connect(url: Secret, options: KvClientOptions): Promise<KvClient> {
  return (await import('../client/client.ts')).connectKv(url.reveal(), withToken(url, options))
}

/** A token in the URL overrides that of the options. */
export function withToken(url: Secret, options: KvClientOptions): KvClientOptions {
  return { ...options, token: /[?&]token=/.test(url.reveal()) ? undefined : options.token }
}

export async function readStoreStatus(store: KvClient): Promise<StoreStatus> {
  const { ranges, nodes, ...identity } = await store.status()
  // A follower still names its leader for a while after that has failed.
  const led = ranges.filter(({ group }) => group.role === 'leader')
  return {
    ...identity,
    ranges: ['', ...store.splitKeys].map((start, range) => {
      const { keys = 0, sizeBytes = 0, limits } = ranges.find((one) => one.range === range) ?? {}
      const leader = led.find((one) => one.range === range)?.group.leader ?? null
      return {
        range,
        start,
        leader,
        keyCount: keys,
        sizeBytes,
        ...(limits && { maxBytes: limits.maxRangeBytes }),
      }
    }),
    members: nodes
      .map((node) => describeMember(node, led))
      .toSorted((a, b) => (a.name < b.name ? -1 : 1)),
  }
}

function describeMember(node: KvNodeStatus, led: readonly KvRangeStatus[]) {
  const { address, name = address } = node
  const views = [...led, ...node.ranges].flatMap(({ group }) => group.members)
  const isLearner = views.find((member) => member.name === name)?.isVoter === false
  let [lag, problem] = [
    0,
    node.problem ?? node.ranges.find((one) => one.group.problem)?.group.problem,
  ]
  for (const { group } of led) {
    const member = group.members.find((one) => one.name === name)
    if (group.leader === name) continue
    lag += Math.max(group.commitIndex - (member?.matchIndex ?? 0), 0)
    if (!member?.isReachable) problem ??= `the leader "${group.leader}" has no contact with it`
  }
  const role = isLearner ? ('learner' as const) : ('voter' as const)
  const state = { isReachable: node.problem === undefined, lag: led.length === 0 ? null : lag }
  return { name, address, role, ...state, problem: problem ?? null }
}

export function describeKey({ key, value, modifyRevision, expiresAtMs }: KvEntry): KeyRow {
  return { key, sizeBytes: value.length, revision: modifyRevision, expiresAt: expiresAtMs ?? null }
}

export function encodeValue(bytes: Uint8Array): { value: string; encoding: 'utf8' | 'base64' } {
  const encoding = isUtf8(bytes) ? 'utf8' : 'base64'
  return { value: Buffer.from(bytes).toString(encoding), encoding }
}

export async function listKeys(store: KvClient, prefix: string, limit: number) {
  const keys: KeyRow[] = []
  let cursor: string | undefined
  do {
    const page = await store.scan({ prefix }, { limit: limit + 1 - keys.length, cursor })
    for (const entry of page.entries) keys.push(describeKey(entry))
    cursor = page.cursor
  } while (cursor !== undefined && keys.length <= limit)
  return { keys: keys.slice(0, limit), hasMore: keys.length > limit }
}

export async function listLocks(store: KvClient, prefix: string, limit: number) {
  const locks = (await store.listLocks({ prefix, limit: limit + 1 })).map((lock) => {
    const { name, owner, token, waiting } = lock
    return { name, owner, fencingToken: String(token), waitingCount: waiting }
  })
  return { locks: locks.slice(0, limit), hasMore: locks.length > limit }
}
