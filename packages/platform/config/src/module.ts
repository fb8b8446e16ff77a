/** The config module of the control plane. */
import { defineModule, hasPart, type AppContext, type Module } from '@settee/boot/internal'
import { connectedProcessesOf } from '@settee/boot/internal/reports'
import { assert, type Timer, hostSetting } from '@settee/kit/internal'
import { configApi } from './api.ts'
import { declareSettings } from './client/declarations.ts'
import { SettingsReceiver } from './client/settings-receiver.ts'
import { StatusReporter } from './client/status-reporter.ts'
import type { MessageHandlers, Link } from './protocol/messages.ts'
import { createDocuments, type Documents } from './server/documents.ts'
import { recordStatus, type ConnectedInstance } from './server/instance-status.ts'
import type { Session } from './server/instance-tracker.ts'
import { createConfigListener } from './server/listener.ts'
import { createHandlers } from './admin/handlers.ts'
import { findIncidents, listTimelineEvents } from './admin/read-model.ts'
import { recordOf } from './server/change-log.ts'
import { tickMs } from './server/rollouts.ts'
import { createComponents, type Components } from './server/components.ts'
import { describeResources } from './server/rights.ts'
import { createStandby } from './server/standby.ts'
import { isSettings } from './server/values.ts'
import { Vault } from './server/vault.ts'

export type { DocumentKey } from './core/store.ts'
export type { Documents } from './server/documents.ts'
export type { ConnectedInstance } from './server/instance-status.ts'

/** Stores and distributes dynamic settings and other documents. */
export const config: Module = defineModule({
  name: 'config',
  summary: 'Stores and distributes settings that change while applications run.',
  settings: {
    host: { ...hostSetting, summary: 'Address on which applications receive their settings.' },
    port: {
      type: 'port',
      default: 0,
      summary: 'Port for applications (Bolt); 0 picks a free port, which applications discover.',
    },
    key: {
      type: 'secret',
      default: '',
      summary:
        'Key that encrypts secrets, followed by former keys, comma-separated. All nodes need the same key; if empty, a single node creates one in --data.',
    },
  },
  api: configApi,
  cli: () => import('./cli.ts'),
  create(ctx, { host, port, key }) {
    const components = createComponents(ctx, key)
    const { store, tracker, rollouts } = components
    const listener = createConfigListener(components, host, port)
    const receiver = new SettingsReceiver(ctx)
    if (ctx.cluster !== undefined) {
      ctx.share(Symbol('standby'), () => ({
        value: receiver,
        instance: createStandby(components, receiver),
      }))
    }
    const allDocuments = () => [...store.documents.values()]
    // The control plane lists its own incidents already.
    const ownReporter = new StatusReporter(ctx, () => [])
    let ownSession: Session | undefined
    let timer: Timer | undefined
    const tick = (): void => {
      timer = ctx.clock.after(tickMs, tick)
      tracker.tick()
      rollouts.tick()
      const report = ownReporter.nextReport(ownSession!)
      if (report === undefined) return
      recordStatus(ownSession!, report, ctx.clock.now())
      ownReporter.markDelivered(ownSession!, report)
    }
    return {
      documents: createDocuments(components),
      vault: components.vault,
      accessResources: describeResources(allDocuments),
      connectedInstances: () => tracker.allSessions,
      leaderPorts: [{ name: 'config', host, port }],
      async start() {
        ownSession = await subscribeToOwnSettings(components, receiver, await declareSettings(ctx))
        await listener.start()
      },
      open: async () => tick(),
      close: async () => timer?.cancel(),
      stop: () => listener.stop(),
      get version() {
        return tracker.version
      },
      get listeners() {
        return [
          {
            address: listener.address,
            protocol: 'Bolt v1',
            connectionCount: listener.connectionCount,
          },
        ]
      },
      incidents: () =>
        allDocuments().flatMap((one) => (isSettings(one) ? findIncidents(components, one) : [])),
      timeline: (name, isLoose) =>
        allDocuments().flatMap((one) =>
          one.key.dataId === name || (isLoose && isSettings(one) && hasPart(one.key.dataId, name))
            ? listTimelineEvents(one)
            : [],
        ),
      recordOf,
      handlers: createHandlers(components),
    }
  },
})

export { Vault }
export { editOwnDocument } from './server/own-documents.ts'

/** Returns the documents of a process. The calling module must be listed after {@link config}. */
export function documentsOf(ctx: AppContext): Documents {
  return instanceOf(ctx).documents
}

export function vaultOf(ctx: AppContext): Vault {
  return instanceOf(ctx).vault
}

function instanceOf({ modules }: AppContext): { documents: Documents; vault: Vault } {
  const moduleInstance = modules.find(({ module }) => module === config)?.instance
  assert(
    moduleInstance !== undefined && 'documents' in moduleInstance,
    'the config module must be listed before any module that uses its documents',
  )
  return moduleInstance as ReturnType<typeof instanceOf>
}

/** Returns the instances that are connected to this node. In a cluster, only the leader has any. */
export function connectedInstancesOf(ctx: AppContext): readonly ConnectedInstance[] {
  // This module is their only source.
  return connectedProcessesOf(ctx) as readonly ConnectedInstance[]
}

/** Registers the control plane as an instance of its own settings, without a socket. */
async function subscribeToOwnSettings(
  { tracker }: Components,
  receiver: SettingsReceiver,
  declared: string,
): Promise<Session> {
  const handlers: MessageHandlers = receiver
  const link: Link = { request: async (kind, request) => handlers[kind]!(request), close() {} }
  const session = tracker.register(receiver.buildHello(declared), '127.0.0.1', link)
  await tracker.sendInitialState(session)
  return session
}
