/** The actions on settings, rollouts and documents. Settings are read in the running instances. */
import { createApp, defineSettings, settingsOf } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { log } from '@settee/observe/log'
import { startControlPlane } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { createControlPlane } from '../../../src/index.ts'
import { Site, type Row, type Scenario } from '../row.ts'

const shop = defineSettings('shop', { limit: { type: 'integer', default: 5, summary: '' } })
const start = (stack: AsyncDisposableStack) => Site.start(stack)
const limit = (value: unknown) => ({ values: { 'shop.limit': value } })
const plan = { steps: '50,100', manual: true }

/** Starts two instances, and publishes the limit 4. */
async function startShop(site: Site, application: string, stack: AsyncDisposableStack) {
  const argv = [`--url=${site.url}`, '--config.required', '--config.wait=1m', '--log.level=off']
  const startOne = async () => {
    const app = await createApp({ name: application })
      .use(log)
      .use(dynamicSettings)
      .use(shop)
      .start({ argv })
    return stack.adopt(app, () => app.stop())
  }
  const instances = [await startOne(), await startOne()]
  const call = (method: string, fields = {}) =>
    site.call(`config.${method}`, { application, ...fields })
  await call('set', limit(4))
  const readState = () =>
    instances.map(({ context }) => settingsOf(context, shop).limit).toSorted((a, b) => a - b)
  const waitFor = (limits: number[]) => until(() => String(readState()) === String(limits))
  return { instances, call, readState, waitFor }
}

function publishing(fields: object, after: number, logged: string): Row {
  return {
    start,
    async prepare(site, application, stack) {
      const { call, readState } = await startShop(site, application, stack)
      return {
        request: { application, ...fields },
        readState,
        after: [after, after],
        log: { message: /^published version 2 /, before: 'shop.limit=4', after: logged },
        interfere: () => call('set', limit(9)),
        fail: () => ({ ...limit('many'), keys: ['shop.limt'] }),
        changeAgain: () => call('set', limit(9)),
      }
    },
  }
}

function ofDocument({ request, ...expected }: Pick<Scenario, 'request' | 'after' | 'log'>): Row {
  return {
    start,
    async prepare(site, dataId) {
      const key = { dataId, group: 'JAVA' }
      const publish = (content: string) => site.call('config.publish', { ...key, content })
      await publish('one')
      await publish('two')
      return {
        ...expected,
        request: { ...key, ...request },
        readState: async () => (await site.send('config.document', key)).json().content ?? null,
        interfere: () => publish('nine'),
        fail: () => ({ ifVersion: 1 }),
        changeAgain: () => publish('nine'),
      }
    },
  }
}

export const configRows: Record<string, Row> = {
  'config.set': publishing(limit(3), 3, 'shop.limit=3'),
  'config.replace': publishing(limit(3), 3, 'shop.limit=3'),
  'config.unset': publishing({ keys: ['shop.limit'] }, 5, 'shop.limit=(not set)'),
  'config.rollout': {
    start,
    async prepare(site, application, stack) {
      const { call, readState, waitFor } = await startShop(site, application, stack)
      return {
        request: { application, ...limit(3), ...plan },
        readState,
        after: [3, 4],
        log: {
          message: /^began to roll out version 2 /,
          before: 'shop.limit=4',
          after: 'shop.limit=3',
        },
        interfere: () => call('set', limit(9)),
        fail: () => ({ inZone: 'nowhere' }),
        changeAgain: () => call('advance', { all: true }).then(() => waitFor([3, 3])),
      }
    },
  },
  'config.advance': {
    start,
    async prepare(site, application, stack) {
      const { call, waitFor, readState } = await startShop(site, application, stack)
      await call('rollout', { ...limit(3), ...plan, steps: '50' })
      await waitFor([3, 4])
      return {
        request: { application },
        // The instance outside the rollout has the higher limit.
        readState: () => readState()[1],
        after: 3,
        log: { message: /^published version 2 /, before: 'shop.limit=4', after: 'shop.limit=3' },
        interfere: () => call('abort'),
        fail: () => ({ ofVersion: 1 }),
        changeAgain: () => call('set', limit(9)),
      }
    },
  },
  'config.abort': {
    start,
    async prepare(site, application, stack) {
      const { call, waitFor, readState } = await startShop(site, application, stack)
      await call('rollout', { ...limit(3), ...plan })
      return {
        request: { application },
        readState,
        after: [4, 4],
        log: { message: /^rolled back version 2 /, before: 'shop.limit=3', after: 'shop.limit=4' },
        interfere: () => call('advance', { all: true }).then(() => waitFor([3, 3])),
        fail: () => ({ ofVersion: 1 }),
      }
    },
  },
  'config.adopt': {
    start,
    async prepare(_site, application, stack) {
      const first = await Site.start(stack)
      await startShop(first, application, stack)
      await first.plane.stop()
      // The instances reconnect to a control plane that has lost everything.
      const argv = [`--http.port=${new URL(first.url).port}`]
      const site = new Site(await startControlPlane(stack, createControlPlane(), { argv }))
      const show = async () => (await site.send('config.show', { application })).json()
      await until(async () => (await show()).instanceCount === 2)
      const overwrite = () => site.call('config.replace', { application, ...limit(9) })
      return {
        site,
        request: { application },
        readState: async () =>
          (await show()).settings.find(({ key }) => key === 'shop.limit').value,
        after: '4',
        log: {
          message: /^published version 1 /,
          before: 'shop.limit=(not set)',
          after: 'shop.limit=4',
        },
        interfere: overwrite,
        fail: () => overwrite().then(() => ({})),
      }
    },
  },
  'config.forget': {
    start,
    async prepare(site, application, stack) {
      const { instances, call } = await startShop(site, application, stack)
      await Promise.all(instances.map((one) => one.stop()))
      await until(async () => (await call('show')).instanceCount === 0)
      return {
        request: { application, force: true },
        readState: async () => [
          (await site.call('config.applications')).some((one) => one.application === application),
          (await call('show')).settings.find(({ key }) => key === 'shop.limit').value,
        ],
        after: [false, null],
        log: {
          message: /^forgot the application/,
          before: 'shop.limit=4',
          after: 'shop.limit=(not set)',
        },
        interfere: () => call('set', limit(9)),
        fail: () => ({ force: false }),
        changeAgain: () => call('set', limit(9)),
      }
    },
  },
  'config.publish': ofDocument({
    request: { content: 'three' },
    after: 'three',
    log: { message: /^published version 3 /, before: 'content=two', after: 'content=three' },
  }),
  'config.revert': ofDocument({
    request: { to: 1 },
    after: 'one',
    log: { message: /^published version 3 /, before: 'content=two', after: 'content=one' },
  }),
  'config.remove': ofDocument({
    request: {},
    after: null,
    log: { message: /^removed the document/, before: 'content=two', after: 'content=(not set)' },
  }),
}
