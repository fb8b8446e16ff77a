/** The actions on the files and the replicas of the queue. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createApp, http } from '@settee/boot/internal'
import { cluster } from '@settee/cluster/internal/module'
import { freePort } from '@settee/databases/free-port'
import { sharePostgres } from '@settee/databases/shared'
import type { Quarantined, StoreView } from '@settee/mq/internal/api'
import { mq } from '@settee/mq/internal/module'
import { log } from '@settee/observe/internal/log'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { TestCluster } from '@settee/test-support/test-cluster'
import { until } from '@settee/test-support/until'
import { Site, type Fields, type Row } from './row.ts'

const app = createApp({ name: 'settee' }).use([log, cluster, mq, http({ port: 0 })])
const settings = { 'log.level': 'off', 'cluster.lease': '1s', 'mq.min-free': '0' }

/** Like a client, it repeats a request while the node restarts its modules. */
class PatientSite extends Site {
  /** The node has the queue's module only while it leads. */
  override methodOf(action: string) {
    return action.startsWith('mq.') ? mq.api!.methods[action.slice(3)]! : super.methodOf(action)
  }

  override send(action: string, request?: Fields) {
    return until(async () => {
      const answer = await super.send(action, request).catch(() => undefined)
      return answer?.status === 503 ? undefined : answer
    })
  }
}

async function createNodes(stack: AsyncDisposableStack): Promise<TestCluster> {
  const database = stack.adopt(await sharePostgres(), (one) => one.stop())
  return stack.use(new TestCluster(database.url, app))
}

async function startSingle(stack: AsyncDisposableStack): Promise<Site> {
  const nodes = await createNodes(stack)
  const single = { ...settings, 'cluster.single': 'true', 'http.port': String(await freePort()) }
  const site = new PatientSite(await nodes.start(0, single))
  await site.call('mq.send', { topic: 'orders', body: '1' })
  return site
}

/** The only node that has the messages is gone, and another one leads. */
async function startWithoutReplica(stack: AsyncDisposableStack): Promise<Site> {
  const nodes = await createNodes(stack)
  const first = await nodes.start(0, settings)
  await new PatientSite(first).call('mq.send', { topic: 'orders', body: '1' })
  await first.stop()
  const site = new PatientSite(await nodes.start(1, settings))
  await until(() => isWaiting(site))
  return site
}

async function isWaiting(site: Site): Promise<boolean> {
  const answer = await site.send('system.incidents')
  return answer.status === 200 && answer.text.includes('"noCopy"')
}

export const mqStoreRows: Record<string, Row> = {
  'mq.move': {
    start: startSingle,
    needsOwnSite: true,
    prepare(site) {
      const readState = async () => (await site.call<StoreView>('mq.store')).store
      return {
        request: { to: 'database' },
        readState,
        after: 'database',
        log: {
          message: /^moved the messages to the database/,
          before: 'folder',
          after: 'database',
        },
        isAnsweredOnce: true,
        async interfere() {
          await site.call('mq.move', { to: 'database' })
          await until(async () => (await readState()) === 'database')
        },
        // The move begins, and stops when it cannot read the files.
        fail() {
          mkdirSync(join(site.plane.dataDir!, 'mq', 'segment-0000000000000099.log'))
        },
      }
    },
  },
  'mq.acceptLoss': {
    start: startWithoutReplica,
    needsOwnSite: true,
    prepare(site) {
      const accept = () => site.call<void>('mq.acceptLoss').then(() => {})
      return {
        request: {},
        readState: () => isWaiting(site),
        after: false,
        log: { message: /^accepted the loss of the replicas/, before: /^127\.0\.0\.1:\d+$/ },
        interfere: accept,
        fail: accept,
      }
    },
  },
  'mq.quarantine': {
    start: (stack) => Site.start(stack, { data: createTemporaryFolder(stack), 'log.level': 'off' }),
    needsOwnSite: true,
    async prepare(site) {
      const data = site.plane.dataDir!
      for (const body of ['"damaged body"', '"intact"'])
        await site.call('mq.send', { topic: 'orders', body })
      const name = readdirSync(join(data, 'mq')).find((one) => one.startsWith('segment-'))!
      const file = join(data, 'mq', name)
      const bytes = readFileSync(file)
      bytes.write('???????', bytes.indexOf('damaged body'))
      writeFileSync(file, bytes, { flag: 'r+' })
      const preview = () => site.call<Quarantined>('mq.quarantine', { dryRun: true })
      return {
        request: {},
        readState: async () => (await preview()).files.length,
        after: 0,
        log: { message: /^quarantined damage in 1 file and lost 1 message/, after: /quarantine/ },
        interfere: 'it moves only bytes that are damaged when it runs, and keeps them',
        fail: () => writeFileSync(join(data, 'quarantine'), 'a file in place of the folder'),
      }
    },
  },
}
