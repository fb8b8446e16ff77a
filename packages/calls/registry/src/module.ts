/** The registry as a module of the control plane. */
import { join } from 'node:path'
import { defineModule, type AppContext } from '@settee/boot/internal'
import type { Module, ModuleInstance, Settings } from '@settee/boot/internal'
import { hostSetting, type Access, type InternalAccess, type Secret } from '@settee/kit/internal'
import * as v from 'valibot'
import { registryApi } from './api.ts'
import { defaultProtection } from './core/losses.ts'
import { measureRegistry } from './metrics.ts'
import { sharedOf, type Shared } from './shared-state.ts'
import { listRegistrationEvents } from './admin/read-model.ts'
import { explainProtection, findDrainedServices, findMissingProviders } from './admin/incidents.ts'
import { createInstanceHandlers } from './admin/instance-handlers.ts'
import { createListHandlers, createListVersion } from './admin/list-handlers.ts'
import { createOverrideHandlers } from './admin/override-handlers.ts'
import { recordOf } from './admin/service-names.ts'
import { servePeers } from './admin/peer-subscribers.ts'
import { createDrainHandlers } from './admin/drain-handlers.ts'
import { createRegistryServer, type Directory } from './server/server.ts'
import type { StaticInstances } from './health/static-instances.ts'
import { OperatorState } from './server/operator-state.ts'
import { describeResources } from './server/provider-rights.ts'
import type { DocumentStore } from './server/stored-document.ts'

export type { StaticInstance, StaticInstanceInput } from './health/instance.ts'
export type { DocumentStore, StaticInstances }

const schema = {
  host: { ...hostSetting, summary: 'Address of the service registry.' },
  port: { type: 'port', default: 9600, summary: 'Port of the service registry (Bolt).' },
  'warm-up': {
    type: 'durationMs',
    default: 5000,
    summary:
      'Time after a start in which clients only add to their lists, while providers register again.',
  },
  'restart-wait': {
    type: 'durationMs',
    default: 15_000,
    summary:
      'After a restart, how long subscribers keep the endpoints of providers that have not registered again.',
  },
  'check-token': {
    type: 'secret',
    default: '',
    summary:
      "A service's token, as which the health checks of static instances identify themselves.",
  },
  'push-pause': {
    type: 'durationMs',
    default: 50,
    summary: 'Minimum time between two pushes of one service.',
  },
  hold: {
    type: 'durationMs',
    default: defaultProtection.holdMs,
    isDynamic: true,
    schema: v.pipe(v.number(), v.minValue(2000)),
    summary:
      'How long the endpoints of a silent node stay listed, so that their providers can move to another node.',
  },
  'protect-percent': {
    type: 'integer',
    default: defaultProtection.protectPercent,
    isDynamic: true,
    schema: v.pipe(v.number(), v.minValue(0), v.maxValue(100)),
    summary:
      "Mass-offline protection starts when this percentage of a service's endpoints is lost; 0 turns it off.",
  },
  'protect-min': {
    type: 'integer',
    default: defaultProtection.protectMinEndpoints,
    isDynamic: true,
    summary: 'Services with fewer endpoints get no mass-offline protection.',
  },
  'protect-window': {
    type: 'durationMs',
    default: defaultProtection.protectWindowMs,
    isDynamic: true,
    summary: 'Endpoints lost within this window count as one outage.',
  },
  'protect-for': {
    type: 'durationMs',
    default: defaultProtection.protectForMs,
    isDynamic: true,
    summary: 'Maximum duration of mass-offline protection.',
  },
} as const

/**
 * Creates the module of the service registry.
 *
 * @param storeOf returns the storage of a document. Without it, drains, weights, blocks, pauses and
 *   static instances are refused.
 */
export function createRegistryModule(
  storeOf?: (ctx: AppContext, name: string) => DocumentStore,
): Module {
  return defineModule({
    name: 'registry',
    summary: 'The service registry: which process provides which service.',
    settings: schema,
    api: registryApi,
    cli: () => import('./cli.ts'),
    create: (ctx, settings) =>
      createInstance(ctx, settings, storeOf && ((name) => storeOf(ctx, name))),
  })
}

/** The service registry, without storage for the decisions of operators. */
export const registry: Module = createRegistryModule()

/** Returns the registry's directory. Call it in `start`, when the list of modules is complete. */
export function directoryOf(ctx: AppContext): Directory {
  return sharedOf(ctx).directory
}

/** Returns the registry's static instances. Call it in `start`, like {@link directoryOf}. */
export function staticInstancesOf(ctx: AppContext): StaticInstances {
  return sharedOf(ctx).staticInstances
}

function protectionOf(settings: Settings<typeof schema>) {
  return {
    holdMs: settings.hold,
    protectPercent: settings['protect-percent'],
    protectMinEndpoints: settings['protect-min'],
    protectWindowMs: settings['protect-window'],
    protectForMs: settings['protect-for'],
  }
}

function createInstance(
  ctx: AppContext,
  settings: Settings<typeof schema>,
  storeOf: ((name: string) => DocumentStore) | undefined,
): ModuleInstance<typeof registryApi.methods> & Shared {
  const { clock, cluster, allowRemote, admission, meter, log, dataDir } = ctx
  const { host, port, 'warm-up': warmUpMs, 'push-pause': pushPauseMs } = settings
  const server = createRegistryServer({
    host,
    port,
    allowRemote,
    admission,
    access: () => ctx.access,
    cluster,
    protection: () => protectionOf(settings),
    warmUpMs,
    checkpointFile: dataDir === null ? undefined : join(dataDir, 'registry.json'),
    restartWaitMs: settings['restart-wait'],
    pushPauseMs,
    holdsPushes: (): boolean => state.holdsPushes,
    clock,
    log,
    meter,
  })
  const state = new OperatorState(ctx, server, storeOf, findCheckAccess(ctx))
  const readListVersion = createListVersion(ctx, server)
  measureRegistry(meter, server)
  return {
    directory: server.directory,
    staticInstances: state.staticInstances,
    instanceUpdates: state.instanceUpdates,
    async start() {
      await server.start()
      servePeers(ctx, server)
      // A node of a cluster loads the journal between `start` and `open`.
      if (cluster === undefined) state.start()
    },
    open: async () => state.start(),
    close: async () => server.beginShutdown(),
    async stop() {
      state.stop()
      await server.stop()
    },
    get version() {
      return state.version + readListVersion()
    },
    get listeners() {
      const { address, connectionCount } = server
      return [{ address, protocol: 'Bolt v1, v2', connectionCount }]
    },
    incidents: () => [
      ...server.keptLists.map(explainProtection),
      ...findMissingProviders(server.data),
      ...findDrainedServices(server.data),
      ...state.incidents(),
    ],
    accessResources: describeResources(server.data),
    timeline: (key) => listRegistrationEvents(server.data, key),
    recordOf,
    handlers: {
      ...createListHandlers(ctx, server),
      ...createDrainHandlers(server, state, clock),
      ...createOverrideHandlers(server, state, clock),
      ...createInstanceHandlers(server, state),
    },
  }
}

function findCheckAccess({ settings, access }: AppContext): Pick<Access, 'proofFor'> | undefined {
  const token = (settings.values['registry.check-token'] as Secret | undefined)?.reveal()
  const proofFor = token ? (access as InternalAccess).proverOf?.(token) : undefined
  return proofFor && { proofFor }
}
