/** The actions on the control plane itself, and on its small stores. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ChangeMachine, createApp, defineModule, http } from '@settee/boot/internal'
import { config } from '@settee/config/internal/module'
import { createFileJournalGroup, createReplica } from '@settee/journal/internal'
import { log } from '@settee/observe/internal/log'
import { locks } from '@settee/state'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { createApp as createApplication } from '../../src/application.ts'
import { createControlPlane } from '../../src/index.ts'
import { clusterRows } from './cluster.ts'
import { Site, type Fields, type Row } from './row.ts'

const start = (stack: AsyncDisposableStack) => Site.start(stack)
const startStored = (stack: AsyncDisposableStack, settings = {}) =>
  Site.start(stack, {
    data: createTemporaryFolder(stack),
    'mq.min-free': 0,
    'log.level': 'off',
    ...settings,
  })

async function createUsedFolder(stack: AsyncDisposableStack): Promise<string> {
  const data = createTemporaryFolder(stack)
  const app = createApp({ name: 'settee' }).use([log, config, http({ port: 0 })])
  const site = new Site(await startControlPlane(stack, app, { settings: { data } }))
  await site.call('config.publish', { dataId: 'a', group: 'notes', content: 'first' })
  await site.plane.stop()
  return data
}

async function startWithAlteredLog(stack: AsyncDisposableStack): Promise<Site> {
  const data = await createUsedFolder(stack)
  const journals = createFileJournalGroup({ dir: join(data, 'journal') })
  const machine = new ChangeMachine()
  const replica = createReplica({ journal: journals.journal('changes'), machine })
  await journals.start()
  await replica.start()
  await replica.proposeAsync(machine.export().lines[0]!)
  await replica.stop()
  await journals.stop()
  return startStored(stack, { data })
}

/** The installation has a module that may be unable to prepare for the end of the hold. */
async function startHeld(stack: AsyncDisposableStack) {
  const store = {
    isBroken: false,
    async prepareRelease() {
      if (store.isBroken) throw new Error('the store is unavailable')
    },
  }
  const app = createControlPlane().use(
    defineModule({ name: 'store', summary: '', create: () => store }),
  )
  const settings = {
    data: createTemporaryFolder(stack),
    'installation.hold': 'restored today',
    'log.level': 'off',
  }
  return Object.assign(new Site(await startControlPlane(stack, app, { settings })), { store })
}

/** Keeps the backups that have arrived completely. */
class BackupSite extends Site {
  readonly downloads: Buffer[] = []

  override async send(action: string, request?: Fields) {
    const answer = await super.send(action, request)
    if (answer.headers['content-type'] === 'application/octet-stream')
      this.downloads.push(answer.bytes)
    return answer
  }
}

export const installationRows: Record<string, Row> = {
  ...clusterRows,
  'system.noteBreak': {
    start: startWithAlteredLog,
    needsOwnSite: true,
    prepare: async (site) => ({
      request: { mark: (await site.call('system.chain')).break.mark },
      readState: async () => (await site.call('system.incidents')).some(({ id }) => id === 'chain'),
      after: false,
      log: { message: /^acknowledged the break at link 3 / },
      interfere: 'the request names one break, and a later break has another mark',
      fail: () => ({ mark: 'of another break' }),
    }),
  },
  'installation.release': {
    start: startHeld,
    needsOwnSite: true,
    prepare: (site) => ({
      request: { skip: 7 },
      readState: async () => (await site.call('installation.show')).hold?.cause,
      after: undefined,
      log: { message: /^released the installation; sequences skipped 7 numbers$/ },
      interfere: () => site.call('installation.release', { skip: 0 }),
      fail: () => void (site.store.isBroken = true),
    }),
  },
  'backup.take': {
    start: async (stack) => new BackupSite((await startStored(stack)).plane),
    needsOwnSite: true,
    prepare: (site) => ({
      request: {},
      readState: () => site.downloads.length,
      after: 1,
      isAnsweredOnce: true,
      log: { message: /^requested a backup$/ },
      interfere: 'a backup changes nothing',
      fail() {
        const archive = join(site.plane.context.dataDir!, 'archive')
        rmSync(archive, { recursive: true, force: true })
        writeFileSync(archive, 'not a folder')
      },
    }),
  },
  'sharding.set': {
    start,
    prepare(site, name) {
      const rulesOf = (...shards: string[]) => ({ name, values: { name, shards, tables: {} } })
      return {
        request: rulesOf('a', 'b'),
        readState: async () => (await site.send('sharding.show', { name })).json().rules?.shards,
        after: ['a', 'b'],
        log: { message: /^set the sharding rules "n/, after: /a.*b/ },
        interfere: () => site.call('sharding.set', rulesOf('c')),
        fail: () => rulesOf('a', 'a'),
      }
    },
  },
  'state.release': {
    start,
    async prepare(site, name, stack) {
      const app = await createApplication({ name }).start({
        argv: [`--url=${site.url}`, '--log.level=off'],
      })
      stack.defer(() => app.stop())
      const readLocks = async () => (await site.call('state.locks', { application: name })).locks
      const lock = await locks(app.context).acquire('settlement')
      const [{ fencingToken }] = await until(readLocks)
      return {
        request: { fencingToken },
        readState: async () => (await readLocks()).length,
        after: 0,
        log: { message: /^released the lock "settlement" of "n/ },
        async interfere() {
          await locks(app.context).release('settlement', lock.owner)
          await locks(app.context).acquire('settlement')
        },
        fail: () => ({ fencingToken: '0' }),
      }
    },
  },
}
