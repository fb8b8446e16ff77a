/** The one list of scenarios. Each runs once for every SDK, while the other SDKs run theirs. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { JsonObject } from '@settee/interop/java'
import type { Item } from './operations.ts'
import type { Peer } from './processes.ts'
import type { Feature } from './sdks.ts'

export interface Scenario {
  readonly name: string
  readonly feature?: Feature
  run(peer: Peer, others: readonly Peer[]): Promise<void>
}

const store = 'statestore'
const conflict = /(aborted|conflict)[^]*SETTEE_STATE_ETAG_MISMATCH/i
const unlockStatus = { success: 0, notHeld: 1, otherOwner: 2 }

/** A value that no other scenario uses. */
function createData(): JsonObject {
  return { id: randomUUID(), text: 'thé 茶 "<&>"', amount: 12.5, tags: [true, null] }
}

export function supports(peer: Peer, feature: Feature | undefined): boolean {
  return feature === undefined || !peer.lacks.includes(feature)
}

function select(peers: readonly Peer[], feature: Feature): readonly Peer[] {
  const selected = peers.filter((peer) => supports(peer, feature))
  assert.notEqual(selected.length, 0)
  return selected
}

/** Saves a key twice, and returns its data with the outdated and the current ETag. */
async function saveTwice(peer: Peer, key: string): Promise<Item & { oldEtag: string }> {
  const save = async (): Promise<Item> => {
    await peer.run('save', { store, key, data: createData() })
    return (await peer.run<Item[]>('getBulk', { store, keys: [key] }))[0]!
  }
  const oldEtag = (await save()).etag
  return { ...(await save()), oldEtag }
}

async function callSettee(peer: Peer, method: string): Promise<{ xid: string; status: string }> {
  return peer.run('invoke', { app: 'settee', method, data: {} })
}

async function begin(peer: Peer): Promise<string> {
  return (await callSettee(peer, 'transactions')).xid
}

async function end(peer: Peer, xid: string, action: 'commit' | 'rollback'): Promise<void> {
  const { status } = await callSettee(peer, `transactions/${xid}/${action}`)
  assert.equal(status, action === 'commit' ? 'committed' : 'rolledBack')
}

async function runTcc(caller: Peer, callee: Peer): Promise<void> {
  for (const [action, expected, unexpected] of [
    ['commit', 'confirm', 'cancel'],
    ['rollback', 'cancel', 'confirm'],
  ] as const) {
    const [xid, data] = [await begin(caller), createData()]
    await caller.run('invoke', { app: callee.appId, method: 'try', data, xid })
    assert.equal(await callee.hasReceived('try', data), true)
    assert.equal(await callee.hasReceived(expected, data), false)
    await end(caller, xid, action)
    await callee.waitFor(expected, data)
    assert.equal(await callee.hasReceived(unexpected, data), false)
  }
}

async function publishAndReceive(publisher: Peer, subscriber: Peer): Promise<void> {
  const data = createData()
  await publisher.run('publish', { topic: `to-${subscriber.appId}`, data })
  await subscriber.waitFor('event', data)
}

async function invokeEcho(caller: Peer, { appId: app }: Peer): Promise<void> {
  const data = createData()
  assert.deepEqual(await caller.run('invoke', { app, method: 'echo', data }), { app, data })
}

export const scenarios: readonly Scenario[] = [
  {
    name: 'saves, reads and deletes state',
    async run(peer) {
      const [key, data] = ['cart', createData()]
      assert.equal(await peer.run('get', { store, key }), '')
      await peer.run('save', { store, key, data })
      assert.deepEqual(await peer.run('get', { store, key }), data)
      await peer.run('delete', { store, key })
      assert.equal(await peer.run('get', { store, key }), '')
    },
  },
  {
    name: 'reads state in bulk',
    async run(peer) {
      const saved = { first: createData(), second: createData() }
      for (const [key, data] of Object.entries(saved)) await peer.run('save', { store, key, data })
      const items = await peer.run<Item[]>('getBulk', { store, keys: ['first', 'none', 'second'] })
      assert.deepEqual(Object.fromEntries(items.map(({ key, data }) => [key, data])), saved)
    },
  },
  {
    name: 'saves and deletes only with the current ETag',
    async run(peer) {
      const { key, data, etag, oldEtag } = await saveTwice(peer, 'balance')
      const next = createData()
      await assert.rejects(peer.run('save', { store, key, data: next, etag: oldEtag }), conflict)
      await assert.rejects(peer.run('delete', { store, key, etag: oldEtag }), conflict)
      assert.deepEqual(await peer.run('get', { store, key }), data)
      await peer.run('save', { store, key, data: next, etag })
      assert.deepEqual(await peer.run('get', { store, key }), next)
    },
  },
  {
    name: 'applies a state transaction completely or not at all',
    async run(peer) {
      const source = await saveTwice(peer, 'source')
      const { key, etag, oldEtag } = await saveTwice(peer, 'destination')
      const move = { store, deletedKey: source.key, key, data: source.data }
      await assert.rejects(peer.run('transact', { ...move, etag: oldEtag }), conflict)
      assert.deepEqual(await peer.run('get', { store, key: source.key }), source.data)
      await peer.run('transact', { ...move, etag })
      assert.equal(await peer.run('get', { store, key: source.key }), '')
      assert.deepEqual(await peer.run('get', { store, key }), source.data)
    },
  },
  {
    name: 'writes state that every other SDK reads, but only in a shared store',
    async run(peer, others) {
      const [key, data] = [`from-${peer.appId}`, createData()]
      for (const name of [store, 'shared']) await peer.run('save', { store: name, key, data })
      for (const other of others) {
        assert.deepEqual(await other.run('get', { store: 'shared', key }), data, other.appId)
        assert.equal(await other.run('get', { store, key }), '', other.appId)
      }
    },
  },
  {
    name: 'holds a lock against every other SDK',
    async run(peer, others) {
      const mine = { store: 'lockstore', key: peer.appId, owner: 'first' }
      const theirs = { ...mine, owner: 'second' }
      assert.equal(await peer.run('lock', mine), true)
      for (const other of others) {
        assert.equal(await other.run('lock', theirs), false, other.appId)
        assert.equal(await other.run('unlock', theirs), unlockStatus.otherOwner, other.appId)
      }
      assert.equal(await peer.run('unlock', mine), unlockStatus.success)
      assert.equal(await peer.run('unlock', mine), unlockStatus.notHeld)
      assert.equal(await others[0]!.run('lock', theirs), true)
    },
  },
  {
    name: 'gets increasing numbers beyond 2^53 from a sequence',
    feature: 'sequences',
    async run(peer) {
      const next = async (): Promise<bigint> =>
        BigInt(await peer.run<string>('nextId', { store: 'sequencer', key: 'order' }))
      assert.deepEqual([await next(), await next()], [2n ** 53n + 1n, 2n ** 53n + 2n])
    },
  },
  {
    name: 'publishes to itself and to every other SDK',
    async run(peer, others) {
      for (const subscriber of [peer, ...others]) await publishAndReceive(peer, subscriber)
    },
  },
  { name: 'invokes itself', feature: 'serving invocations', run: (peer) => invokeEcho(peer, peer) },
  {
    name: 'invokes the applications of the other SDKs',
    async run(peer, others) {
      for (const other of select(others, 'serving invocations')) await invokeEcho(peer, other)
    },
  },
  {
    name: 'subscribes to a setting and reads it',
    feature: 'configuration',
    async run(peer) {
      const setting = { store: 'configstore', key: 'feeRate' }
      await peer.run('watchConfiguration', setting)
      // Some SDKs return before they have subscribed, but this call follows on the same connection.
      await peer.run('get', { store, key: 'none' })
      await peer.configure(setting.key, '1.10')
      await peer.waitFor('configuration', '1.10')
      assert.equal(await peer.run('getConfiguration', setting), '1.10')
    },
  },
  {
    name: 'reads a secret',
    feature: 'secrets',
    async run(peer) {
      const secret = await peer.run('getSecret', { store: 'vault', key: 'password' })
      assert.deepEqual(secret, { password: 'sésame' })
    },
  },
  {
    name: 'schedules, reads, deletes and receives jobs',
    feature: 'jobs',
    async run(peer) {
      const [key, data] = ['later', createData()]
      const inOneHour = new Date(Date.now() + 3_600_000).toISOString()
      await peer.run('scheduleJob', { key, data, dueTime: inOneHour })
      assert.deepEqual(await peer.run('getJob', { key }), data)
      await peer.run('deleteJob', { key })
      await assert.rejects(peer.run('getJob', { key }), /NOT_FOUND/)
      await peer.run('scheduleJob', { key: 'due', data, dueTime: new Date().toISOString() })
      await peer.waitFor('job', data)
    },
  },
  {
    name: 'reads the metadata',
    feature: 'metadata',
    async run(peer) {
      const { id, components } = await peer.run<{ id: string; components: string[] }>('getMetadata')
      assert.equal(id, peer.appId)
      const names = 'configstore lockstore mail pubsub sequencer shared statestore vault'
      assert.equal(components.toSorted().join(' '), names)
    },
  },
  {
    name: 'has TCC actions of the other SDKs confirmed and cancelled',
    feature: 'headers of an invocation',
    async run(peer, others) {
      for (const other of select(others, 'serving invocations')) await runTcc(peer, other)
    },
  },
  {
    name: 'serves a TCC action that is confirmed and cancelled',
    feature: 'serving invocations',
    run: (peer, others) => runTcc(select(others, 'headers of an invocation')[0]!, peer),
  },
  {
    name: 'publishes in a global transaction only if it commits',
    async run(peer) {
      const topic = `to-${peer.appId}`
      const kept = { topic, xid: await begin(peer), data: createData() }
      const discarded = { topic, xid: await begin(peer), data: createData() }
      await peer.run('publish', discarded)
      await peer.run('publish', kept)
      await end(peer, discarded.xid, 'rollback')
      // A later event has arrived, so these would have arrived too.
      await publishAndReceive(peer, peer)
      assert.equal(await peer.hasReceived('event', kept.data), false)
      await end(peer, kept.xid, 'commit')
      await peer.waitFor('event', kept.data)
      assert.equal(await peer.hasReceived('event', discarded.data), false)
    },
  },
  {
    name: 'invokes an HTTP binding',
    async run(peer) {
      const data = createData()
      await peer.run('invokeBinding', { data })
      const bodies = peer.mails.map((body) => JSON.parse(body) as unknown)
      assert.deepEqual(bodies, [data])
    },
  },
]
