import assert from 'node:assert/strict'
import { hash, generateKeyPairSync } from 'node:crypto'
import { after, test, type TestContext } from 'node:test'
import { signChallenge } from '@settee/access/internal'
import { accessServer } from '@settee/access/internal/server'
import { checkFormatVersion, createApp, defineModule, http } from '@settee/boot/internal'
import { JsonCommands, type App, type Module, type RunningApp } from '@settee/boot/internal'
import { ask } from '@settee/test-support/http-client'
import { cluster } from '@settee/cluster/internal/module'
import { TestCluster } from '@settee/test-support/test-cluster'
import { config } from '@settee/config/internal/module'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import { createManualClock } from '@settee/kit/internal'
import { log } from '@settee/observe/internal/log'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import type { FormatStatus } from '../src/format/api.ts'
import { format } from '../src/format/module.ts'
import { findObstacles } from '../src/format/obstacles.ts'
import { readProgress } from '../src/format/progress.ts'
import { call, listenerAddressOf, quiet } from './support/nodes.ts'

const database = await sharePostgres()
after(() => database.stop())

const define = (version: string, modules: readonly Module[]): App =>
  createApp({ name: 'settee', version }).use([log, cluster, ...modules, config, http({ port: 0 })])
/** Like release 0.4.0, it does not know the stream `format`. */
const previous = define('0.4.0', [accessServer])
const current = define('0.5.0', [format, accessServer])

const show = (node: RunningApp) => call<FormatStatus>(node, 'GET /format/version')
const raise = (node: RunningApp, force = false) =>
  call<FormatStatus>(node, 'POST /format/raise', { force })
const store = (node: RunningApp) =>
  call(node, 'POST /access/certificates/' + 'ab'.repeat(32) + '/revoke', {})

async function findRefusal(node: RunningApp, force = false): Promise<string> {
  const answer = await ask(listenerAddressOf(node), '/api/v1/format/raise', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ by: 'ada', force }),
  })
  const { error } = answer.json<{ error: { code: string; message: string } }>()
  assert.equal(error.code, 'SETTEE_BOOT_UPGRADE_PENDING')
  return error.message
}

async function createOldFolder(t: TestContext): Promise<{ settings: { data: string } }> {
  const options = { settings: { data: createTemporaryFolder(t) } }
  const old = await startControlPlane(t, previous, options)
  await store(old)
  await old.stop()
  return options
}

test('a new installation has the newest version at once, and keeps the previous release out', async (t) => {
  const options = { settings: { data: createTemporaryFolder(t) } }
  const plane = await startControlPlane(t, current, options)
  assert.deepEqual(await show(plane), {
    version: 6,
    newestVersion: 6,
    waitsFor: [],
    risesInMs: null,
  })
  checkFormatVersion(plane.context, 6, 'a feature')
  await plane.stop()
  await assert.rejects(startControlPlane(t, previous, options), {
    code: 'SETTEE_BOOT_FORGOTTEN_STATE',
  })
})

test('an upgraded server can go back, and refuses new features, until an operator raises the version', async (t) => {
  const options = await createOldFolder(t)
  let plane = await startControlPlane(t, current, options)
  assert.equal((await show(plane)).version, 5)
  assert.deepEqual(await call(plane, 'GET /format/versions'), [
    { version: 5, oldestRelease: '0.4.0', isCurrent: true },
    { version: 6, oldestRelease: '0.5.0', isCurrent: false },
  ])
  assert.throws(() => checkFormatVersion(plane.context, 6, 'a feature'), {
    code: 'SETTEE_BOOT_UPGRADE_PENDING',
    message: /^a feature needs format version 6.*settee format raise$/,
  })
  await plane.context.journal.snapshotAllStreams!()
  await plane.stop()
  await (await startControlPlane(t, previous, options)).stop()

  plane = await startControlPlane(t, current, options)
  for (let count = 0; count < 2; count++) assert.equal((await raise(plane)).version, 6)
  const changes = await call<{ message: string }[]>(plane, 'GET /system/changes')
  assert.deepEqual(
    changes.slice(0, 2).map(({ message }) => message),
    ['left the format version at 6, the newest', 'raised the format version to 6'],
  )
  await plane.context.journal.snapshotAllStreams!()
  await plane.stop()
  await assert.rejects(startControlPlane(t, previous, options), {
    code: 'SETTEE_BOOT_FORGOTTEN_STATE',
  })
  assert.equal((await show(await startControlPlane(t, current, options))).version, 6)
})

test('the version rises by running time, which survives a restart and ignores the wall clock', async (t) => {
  const { settings } = await createOldFolder(t)
  const start = async (year: number) => {
    const clock = createManualClock()
    const options = {
      clock: { ...clock, now: () => Date.UTC(year, 0), monotonic: () => clock.monotonic() },
      settings: { ...settings, 'format.raise-after': '20s' },
    }
    const plane = await startControlPlane(t, current, options)
    const pass = (isDone: (status: FormatStatus) => boolean) =>
      until(async () => isDone(await show(plane)) || clock.advance(1000))
    return { plane, pass }
  }
  const first = await start(2030)
  await first.pass(({ risesInMs }) => risesInMs! <= 10_000)
  const { risesInMs } = await show(first.plane)
  await first.plane.stop()
  await (await startControlPlane(t, previous, { settings })).stop()

  const second = await start(2040)
  assert.equal((await show(second.plane)).risesInMs, risesInMs)
  await second.pass(({ version }) => version === 6)
})

test('old proofs of an upgraded site are accepted until the version has risen', async (t) => {
  const { d, x } = generateKeyPairSync('ed25519').privateKey.export({ format: 'jwk' })
  const [token, id] = [`settee_svc1_${d}`, hash('sha256', x!).slice(0, 16)]
  const key = { id, publicKey: x, service: 'order', tokenHash: hash('sha256', token) }
  const machine = Object.assign(new JsonCommands(), {
    apply() {},
    snapshot: () => Buffer.of(),
    restore() {},
  })
  const oldAccess = defineModule({
    name: 'access',
    summary: 'Stores a token as release 0.4.0 does.',
    create(ctx) {
      const replica = ctx.replicate(machine)
      return {
        start: () => replica.proposeAsync({ kind: 'addToken', token: key, at: 1, stamp: 1 }),
      }
    },
  })
  const settings = { data: createTemporaryFolder(t) }
  await (await startControlPlane(t, [oldAccess], { settings })).stop()

  const clock = createManualClock()
  const plane = await startControlPlane(t, current, { settings, clock })
  const findCaller = () => plane.context.access.callerOfProof(signChallenge(token, 'A')!, 'A')
  await call(plane, 'POST /access/tokens', { service: 'stock' })
  clock.advance(60_000)
  await store(plane)
  clock.advance(60_000)
  assert.equal(findCaller()?.name, 'order')
  await raise(plane)
  await until(() => findCaller() === undefined || clock.advance(1000))
})

test('a cluster waits for old and stopped nodes, also after a change of leader', async () => {
  await using nodes = new TestCluster(database.url, current)
  const first = await nodes.start(0, quiet, previous)
  const last = await nodes.start(1, quiet, previous)
  // The journal is still empty, and so is this node's folder.
  let node = await nodes.start(2, quiet)
  await until(() => node.context.cluster!.peers.filter((one) => one.isReachable).length === 2)
  await last.stop()
  await first.stop()
  assert.equal(await nodes.leader(), node)
  await until(async () => /only 1 of 3 nodes/.test((await show(node)).waitsFor.join()))
  await until(() => readProgress(node.context).nodeCount === 3)

  await nodes.start(2, quiet)
  node = await nodes.leader()
  await nodes.start(0, quiet)
  await until(async () => (await show(node)).waitsFor[0]?.startsWith('only 2 of 3 nodes'))
  assert.match(await findRefusal(node), /only 2 of 3 nodes.*--force/)
  await nodes.start(1, quiet, previous)
  await until(async () => /runs Settee 0\.4\.0/.test((await show(node)).waitsFor.join()))
  assert.match(await findRefusal(node, true), /runs Settee 0\.4\.0/)

  await nodes.start(1, quiet)
  await until(async () => (await show(node)).risesInMs !== null)
  assert.equal((await raise(node)).version, 6)
  await assert.rejects(nodes.start(1, quiet, previous), { code: 'SETTEE_CLUSTER_NEWER_RELEASE' })
  assert.deepEqual(nodes.failures, [])
})

test('a new cluster has the newest version', async () => {
  await using nodes = new TestCluster(database.url, current)
  await nodes.start(0, quiet)
  assert.equal((await show(await nodes.leader())).version, 6)
})

test('a Raft member that is down holds the version, unless an operator forces it', async (t) => {
  const names = ['a', 'b', 'c']
  const addresses = await Promise.all(
    names.map(async (name) => `${name}=127.0.0.1:${await freePort()}`),
  )
  const folders = names.map(() => createTemporaryFolder(t))
  const start = (app: App, index: number) => {
    const journal = `raft://${addresses.join(',')}`
    const settings = {
      journal,
      data: folders[index]!,
      'cluster.name': names[index]!,
      'cluster.lease': '5s',
    }
    return startControlPlane(t, app, { settings })
  }
  const oldNodes = await Promise.all([0, 1, 2].map((index) => start(previous, index)))
  await store(oldNodes[0]!)
  await Promise.all(oldNodes.map((node) => node.stop()))
  const nodes = await Promise.all([0, 1].map((index) => start(current, index)))
  const { version, risesInMs } = await show(nodes[0]!)
  assert.deepEqual([version, risesInMs], [5, null])
  assert.equal((await raise(nodes[0]!, true)).version, 6)
})

test('a node that is lost or has not stated its release does not count as upgraded', () => {
  const kindsOf = (version: string, isReachable: boolean) =>
    findObstacles([{ address: 'b:1', version, isReachable }], 2).map(({ kind }) => kind)
  assert.deepEqual(kindsOf('0.5.0', true), [])
  assert.deepEqual(kindsOf('0.10.0', true), [])
  assert.deepEqual(kindsOf('0.5.0', false), ['lost'])
  assert.deepEqual(kindsOf('', false), ['lost'])
  assert.deepEqual(kindsOf('', true), ['old'])
})
