/** The key-value store of a fixture: three nodes in this process, with the folders `a`, `b` and `c`. */
import { join } from 'node:path'
import { connectKv, startKvServer, type KvChange, type KvClient } from '@settee/kv'

export const nodeNames = ['a', 'b', 'c'] as const

/** Each of the three ranges holds the keys, locks and sequences with one of these prefixes. */
export const prefixes = ['accounts/', 'jobs/', 'workers/'] as const
export const splitKeys = ['h', 'p'] as const

/** The keys with a short lease, which ends soon after the store has started again. */
export const leasedKeyOf = (prefix: string): string => `${prefix}~leased`

export interface KvRecord {
  readonly ports: readonly number[]
  /** The last revision of each range. */
  readonly revisions: readonly number[]
  readonly longLeaseId: string
  readonly contents: Awaited<ReturnType<typeof readContents>>
  readonly history: readonly unknown[]
}

/** @param keys the split keys; without them, the nodes use the stored ones. */
export async function startStore(
  stack: AsyncDisposableStack,
  folder: string,
  ports: readonly number[],
  keys?: readonly string[],
): Promise<KvClient> {
  const members = Object.fromEntries(nodeNames.map((name, i) => [name, `127.0.0.1:${ports[i]}`]))
  await Promise.all(
    nodeNames.map(async (name) => {
      const server = await startKvServer({
        name,
        dir: join(folder, name),
        members,
        splitKeys: keys,
      })
      await stack.use(server).ready
    }),
  )
  return stack.use(
    await connectKv(`raft://${Object.values(members).join()}`, { timeoutMs: 60_000 }),
  )
}

/** What the store answers about everything that does not expire during a test. */
export async function readContents(kv: KvClient) {
  const { entries } = await kv.scan({})
  const locks = await kv.listLocks()
  const { ranges } = await kv.status()
  return {
    entries: entries
      .filter(({ key }) => !key.endsWith(leasedKeyOf('')))
      .map(({ key, value, createRevision, modifyRevision, expiresAtMs }) => ({
        key,
        value: Buffer.from(value).toString('hex'),
        createRevision,
        modifyRevision,
        expires: expiresAtMs !== undefined,
      })),
    locks: locks.map(({ name, owner, token }) => ({ name, owner, token: String(token) })),
    ranges: ranges.map(({ start, end, limits, group }) => ({
      start,
      end: end ?? null,
      limits,
      members: group.members.map(({ name }) => name).toSorted(),
    })),
  }
}

/** Each change of each range, up to its revision in `revisions`. */
export async function readHistory(kv: KvClient, revisions: readonly number[]): Promise<unknown[]> {
  const history: unknown[] = []
  for (const [range, prefix] of prefixes.entries()) {
    for await (const change of await kv.watch({ prefix }, { after: 0 })) {
      history.push(describe(change))
      if (change.revision >= revisions[range]!) break
    }
  }
  return history
}

function describe({ range, revision, events }: KvChange): unknown {
  const lines = events.map((event) =>
    event.type === 'put'
      ? `put ${event.key} ${Buffer.from(event.value).toString('hex')}`
      : `delete ${event.key}`,
  )
  return { range, revision, events: lines }
}
