/** The actions on the nodes of a cluster. */
import { createApp, http } from '@settee/boot/internal'
import { cluster } from '@settee/cluster/internal/module'
import { config } from '@settee/config/internal/module'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import { log } from '@settee/observe/internal/log'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { TestCluster } from '@settee/test-support/test-cluster'
import { until } from '@settee/test-support/until'
import { format } from '../../src/format/module.ts'
import { Site, type Fields, type Row } from './row.ts'

const current = createApp({ name: 'settee', version: '0.5.0' }).use([
  log,
  cluster,
  format,
  config,
  http({ port: 0 }),
])
/** Like release 0.4.0, it does not store a format version. */
const previous = createApp({ name: 'settee', version: '0.4.0' }).use([
  log,
  cluster,
  config,
  http({ port: 0 }),
])
const quiet = { 'log.level': 'off' }

/** Like a client, it repeats a request while no node leads. */
class ClusterSite extends Site {
  override send(action: string, request?: Fields) {
    return until(async () => {
      const answer = await super.send(action, request)
      return answer.status === 503 ? undefined : answer
    })
  }
}

async function createNodes(stack: AsyncDisposableStack): Promise<TestCluster> {
  const database = stack.adopt(await sharePostgres(), (one) => one.stop())
  return stack.use(new TestCluster(database.url, current))
}

/** The site is the follower, because a leader closes its port for a moment when it steps down. */
async function startPair(stack: AsyncDisposableStack) {
  const nodes = await createNodes(stack)
  const leader = await nodes.start(0, quiet)
  const site = new ClusterSite(await nodes.start(1, quiet))
  await until(() => site.plane.context.notReadyReasons().length === 0)
  await until(() => leader.context.cluster!.peers.some((one) => one.isReachable && !one.problem))
  return Object.assign(site, { nodes, leader })
}

/** Starts the members `a` and `b`. */
async function startRaft(stack: AsyncDisposableStack) {
  const addresses = { a: `127.0.0.1:${await freePort()}`, b: `127.0.0.1:${await freePort()}` }
  const settingsOf = (name: string, journal: string) => ({
    ...quiet,
    'cluster.name': name,
    data: createTemporaryFolder(stack),
    journal,
  })
  const site = new ClusterSite(
    await startControlPlane(stack, current, {
      settings: settingsOf('a', `raft://a=${addresses.a}`),
    }),
  )
  const request = { name: 'b', address: addresses.b }
  const settings = {
    ...settingsOf('b', `raft://a=${addresses.a},b=${addresses.b}`),
    'cluster.join': 'true',
  }
  const started = startControlPlane(stack, current, { settings, onFailed() {} })
  await until(async () => (await site.send('cluster.addMember', request)).status === 200)
  await started
  return Object.assign(site, {
    request,
    readMembers: async () =>
      (await site.call('cluster.nodes')).raft.members.map(({ name }) => name).toSorted(),
  })
}

export const clusterRows: Record<string, Row> = {
  'cluster.stepDown': {
    start: startPair,
    needsOwnSite: true,
    prepare(site) {
      const readLeader = async () =>
        (await site.call('cluster.nodes')).nodes.find(({ role }) => role === 'leader')?.address
      const follower = site.plane.context.cluster!.self.address
      return {
        request: {},
        readState: readLeader,
        after: follower,
        isAnsweredOnce: true,
        log: { message: /^made the leader at \S+ step down$/ },
        async interfere() {
          await site.call('cluster.stepDown')
          await until(async () => (await readLeader()) === follower)
        },
        fail: () => ({ address: '127.0.0.1:1' }),
      }
    },
  },
  'cluster.forget': {
    start: startPair,
    needsOwnSite: true,
    async prepare(site) {
      const readRoles = async () =>
        (await site.call('cluster.nodes')).nodes.map(({ role }) => role).toSorted()
      const request = { address: site.leader.context.cluster!.self.address }
      // To the follower, this looks like a process that was killed.
      site.leader.context.cluster.channels.port.stop()
      await until(async () => String(await readRoles()) === 'leader,lost')
      return {
        request,
        readState: readRoles,
        after: ['leader'],
        log: { message: /^removed the lost node at / },
        interfere: () => site.call('cluster.forget', request),
        fail: () => ({ address: site.plane.context.cluster!.self.address }),
      }
    },
  },
  'cluster.addMember': {
    start: startRaft,
    needsOwnSite: true,
    async prepare(site) {
      await site.call('cluster.removeMember', { name: 'b' })
      return {
        request: site.request,
        readState: site.readMembers,
        after: ['a', 'b'],
        log: { message: /^added the Raft member "b" at / },
        interfere: () => site.call('cluster.addMember', site.request),
        fail: () => ({ address: 'no address' }),
        changeAgain: () => site.call('cluster.removeMember', { name: 'b' }),
      }
    },
  },
  'cluster.removeMember': {
    start: startRaft,
    needsOwnSite: true,
    prepare(site) {
      return {
        request: { name: 'b' },
        readState: site.readMembers,
        after: ['a'],
        log: { message: /^removed the Raft member "b"$/ },
        interfere: () => site.call('cluster.removeMember', { name: 'b' }),
        fail: () => ({ name: 'a' }),
      }
    },
  },
  'format.raise': {
    async start(stack) {
      const nodes = await createNodes(stack)
      await (await nodes.start(0, quiet, previous)).stop()
      return Object.assign(new ClusterSite(await nodes.start(0, quiet)), { nodes })
    },
    needsOwnSite: true,
    prepare: (site) => ({
      request: {},
      readState: async () => (await site.call('format.show')).version,
      after: 6,
      log: { message: /^raised the format version to 6$/, before: '5', after: '6' },
      interfere: 'the version only rises, and the handler checks the nodes itself',
      async fail() {
        await site.nodes.start(1, quiet, previous)
        await until(async () => (await site.call('format.show')).waitsFor.length > 0)
      },
    }),
  },
}
