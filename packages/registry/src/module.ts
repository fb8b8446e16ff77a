/** The registry as a part of the control plane. */
import { bootError, defineModule, type Module } from '@settee/boot'
import { hostSetting } from '@settee/kit'
import { registryApi } from './api.ts'
import { measureRegistry } from './metrics.ts'
import {
  describeService,
  findByBeginning,
  findMissingProviders,
  listServices,
  tellRegistrations,
} from './read-model.ts'
import { createRegistryServer } from './server.ts'

/** Who provides which service. */
export const registry: Module = defineModule({
  name: 'registry',
  summary: 'Who provides which service.',
  settings: {
    host: { ...hostSetting, summary: 'Address of the service registry.' },
    port: { type: 'port', default: 9600, summary: 'Port of the service registry (Bolt).' },
    'warm-up': {
      type: 'durationMs',
      default: 5000,
      summary: 'Time after a start in which lists only grow: providers are coming back.',
    },
    'push-pause': {
      type: 'durationMs',
      default: 50,
      summary: 'Least time between two pushes of one service.',
    },
  },
  api: registryApi,
  create(
    { clock, allowRemote, gate, meter, log },
    { host, port, 'warm-up': warmUpMs, 'push-pause': pushPauseMs },
  ) {
    const server = createRegistryServer({
      host,
      port,
      allowRemote,
      gate,
      warmUpMs,
      pushPauseMs,
      clock,
      log,
      meter,
    })
    measureRegistry(meter, server)
    return {
      start: () => server.start(),
      stop: () => server.stop(),
      get version() {
        return server.version
      },
      get doors() {
        const { address, connectionCount } = server
        return [{ address, protocol: 'Bolt v1, v2', connectionCount }]
      },
      needs: () => findMissingProviders(server.data),
      story: (key) => tellRegistrations(server.data, key),
      handlers: {
        services: () => listServices(server.data),
        service({ dataId }) {
          const service = describeService(server.data, dataId)
          if (service !== undefined) return service
          const nearest = findByBeginning(server.data, dataId)
          const advice = nearest === undefined ? '' : `; did you mean ${nearest}?`
          throw bootError('SETTEE_HTTP_NOT_FOUND', `there is no service ${dataId}${advice}`)
        },
      },
    }
  },
})
