/** The actions of the registry. Their effect is read in the list that a subscriber receives. */
import { createRegistryClient } from '@settee/registry'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { connectTo, startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { Site, type Row, type Scenario } from '../row.ts'

const start = (stack: AsyncDisposableStack) =>
  Site.start(stack, { 'registry.warm-up': '0', 'registry.push-pause': '0' })
let serviceCount = 0

/** Registers a service with two providers, at addresses that nothing connects to. */
async function startService(site: Site, name: string, stack: AsyncDisposableStack) {
  const client = createRegistryClient({
    application: name,
    address: listenerAddressOf(site.plane, 'registry'),
  })
  stack.defer(() => client.close())
  const ip = `fd00::${++serviceCount}`
  const [address, other] = [`[${ip}]:1`, '127.0.0.2:1']
  for (const url of [address, other]) await client.publish(name, url).acknowledged
  let urls: string[] = []
  client.subscribe(name, (list) => void (urls = list.toSorted()))
  const call = (method: string, fields = {}) => site.call(`registry.${method}`, fields)
  await until(() => urls.length === 2)
  /** Calls an action, and waits for the push that it causes. */
  async function change(method: string, fields = {}): Promise<void> {
    const before = String(urls)
    await call(method, fields)
    await until(() => String(urls) !== before)
  }
  const provider = { application: name, address }
  return { name, ip, address, other, provider, call, change, readState: () => urls }
}

type Service = Awaited<ReturnType<typeof startService>>

function ofService(prepare: (service: Service) => Promise<Omit<Scenario, 'readState'>>): Row {
  return {
    start,
    async prepare(site, name, stack) {
      const service = await startService(site, name, stack)
      return { readState: service.readState, ...(await prepare(service)) }
    },
  }
}

function pausing(method: 'pause' | 'resume'): Row {
  return {
    start,
    async prepare(site, _name, stack) {
      stack.defer(() => site.send('registry.resume').then(() => {}))
      await site.send(method === 'resume' ? 'registry.pause' : 'registry.resume')
      return {
        request: {},
        readState: async () =>
          (await site.call('system.incidents')).some(({ kind }) => kind === 'paused'),
        after: method === 'pause',
        log: { message: new RegExp(`^${method}d the pushes`) },
        interfere: () => site.call(`registry.${method}`),
        fail: () => site.call(`registry.${method}`).then(() => ({})),
        changeAgain: () => site.call(method === 'pause' ? 'registry.resume' : 'registry.pause'),
      }
    },
  }
}

const fixed = { address: '127.0.0.3:1', check: 'none' }
const fixedText = '127.0.0.3:1 = {"check":"none"}'
const setFixed = ({ name, change }: Service, weight: number) =>
  change('setInstances', { name, values: { instances: [{ ...fixed, weight }] } })

export const registryRows: Record<string, Row> = {
  'registry.drain': ofService(async ({ provider, other, change }) => ({
    request: provider,
    after: [other],
    log: { message: /^drained the instance/ },
    interfere: () => change('drain', { ...provider, address: other }),
    fail: () => change('drain', { ...provider, address: other }),
    changeAgain: () => change('undrain', provider),
  })),
  'registry.undrain': ofService(async ({ provider, address, other, change }) => {
    await change('drain', provider)
    return {
      request: provider,
      after: [other, address],
      log: { message: /^undrained the instance/ },
      interfere: () => change('undrain', provider),
      fail: () => ({ address: other }),
      // The revert would now leave the service without a provider.
      changeAgain: () => change('drain', { ...provider, address: other }),
    }
  }),
  'registry.setWeight': ofService(async ({ provider, address, other, change }) => {
    await change('setWeight', { ...provider, weight: 10 })
    return {
      request: { ...provider, weight: 20 },
      after: [other, `${address}?weight=20`],
      log: { message: /^set the weight .* to 20$/, before: '10', after: '20' },
      interfere: () => change('setWeight', { ...provider, weight: 30 }),
      fail: () => ({ address: '127.0.0.9:1' }),
      changeAgain: () => change('setWeight', { ...provider, weight: 30 }),
    }
  }),
  'registry.resetWeight': ofService(async ({ provider, address, other, change }) => {
    await change('setWeight', { ...provider, weight: 0 })
    return {
      request: provider,
      after: [other, address],
      log: { message: /^reset the weight/, before: '0' },
      interfere: () => change('setWeight', { ...provider, weight: 30 }),
      fail: () => ({ address: other }),
      changeAgain: () => change('setWeight', { ...provider, weight: 30 }),
    }
  }),
  'registry.block': ofService(async ({ ip, other, change }) => ({
    request: { ip: ip.replace('fd00:', 'FD00:0:') },
    after: [other],
    log: { message: /^blocked fd00::\d+$/ },
    interfere: () => change('block', { ip }),
    fail: () => ({ ip: 'localhost' }),
    changeAgain: () => change('unblock', { ip }),
  })),
  'registry.unblock': ofService(async ({ ip, provider, address, other, change }) => {
    await change('block', { ip })
    return {
      request: { ip: ip.toUpperCase() },
      after: [other, address],
      log: { message: /^unblocked fd00::\d+$/ },
      interfere: () => change('unblock', { ip }),
      fail: () => ({ ip: '127.0.0.9' }),
      // The revert would now leave the service without a provider.
      changeAgain: () => change('drain', { ...provider, address: other }),
    }
  }),
  'registry.pause': pausing('pause'),
  'registry.resume': pausing('resume'),
  'registry.addInstance': ofService(async (service) => ({
    request: { dataId: service.name, ...fixed },
    after: [service.other, '127.0.0.3:1?weight=100', service.address],
    log: { message: /^added the static instance/, after: fixedText },
    interfere: () => setFixed(service, 7),
    // The request has the current values, and still replaces nothing.
    fail: () => setFixed(service, 7),
    changeAgain: () => setFixed(service, 7),
  })),
  'registry.removeInstance': ofService(async (service) => {
    await setFixed(service, 100)
    return {
      request: { dataId: service.name, address: fixed.address },
      after: [service.other, service.address],
      log: { message: /^removed the static instance/, before: fixedText },
      interfere: () => setFixed(service, 7),
      fail: () => ({ address: service.other }),
      changeAgain: () => setFixed(service, 7),
    }
  }),
  'registry.setInstances': ofService(async (service) => {
    await setFixed(service, 100)
    return {
      request: { name: service.name, values: { instances: [{ ...fixed, weight: 3 }] } },
      after: [service.other, '127.0.0.3:1?weight=3', service.address],
      log: { message: /^set the static instances/, before: fixedText, after: /"weight":3/ },
      interfere: () => setFixed(service, 7),
      fail: () => ({ values: { instances: [fixed, fixed] } }),
      changeAgain: () => setFixed(service, 7),
    }
  }),
  'registry.release': {
    start,
    async prepare(site, dataId, stack) {
      /** Registers endpoints, and cuts their connection for good. */
      async function lose(ports: readonly number[]): Promise<void> {
        await using own = new AsyncDisposableStack()
        const relay = await startRelay(own, () =>
          connectTo(listenerAddressOf(site.plane, 'registry')),
        )
        const client = createRegistryClient({
          application: dataId,
          address: `127.0.0.1:${relay.port}`,
        })
        stack.defer(() => client.close())
        for (const port of ports) await client.publish(dataId, `127.0.0.2:${port}`).acknowledged
      }
      const readState = async () =>
        (await site.send('registry.service', { dataId })).json().keptCount ?? 0
      await lose([1, 2, 3])
      await until(async () => (await readState()) === 3)
      return {
        request: { dataId },
        readState,
        after: 0,
        log: {
          message: /^removed 3 lost endpoints/,
          before: '127.0.0.2:1, 127.0.0.2:2, 127.0.0.2:3',
        },
        async interfere() {
          await site.call('registry.release', { dataId })
          await lose([4, 5, 6])
          await until(async () => (await readState()) === 3)
        },
        fail: () => site.call('registry.release', { dataId }).then(() => ({})),
      }
    },
  },
}
