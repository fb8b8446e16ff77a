/**
 * Runs the proxy as an ordinary Settee application, which provides logging, metrics, health checks
 * and TLS.
 */
import {
  createApp,
  defineModule,
  http,
  type App,
  type AppContext,
  type ModuleInstance,
} from '@settee/boot/internal'
import { dynamicSettings } from '@settee/config/internal'
import { log } from '@settee/observe/internal/log'
import { observe } from '@settee/observe/internal/module'
import { transactions } from '@settee/tx/internal/client'
import { Networks, StrictAdmission } from '@settee/wire/internal/secure'
import { createEngine } from '../engine/engine.ts'
import type { EngineWatch } from '../engine/options.ts'
import { metrics } from '../metrics.ts'
import { monitorSharding } from '../monitor/monitor.ts'
import { findRules } from '../client/load-rules.ts'
import { loadDialect, openDatabases } from './databases.ts'
import { openJoins } from './joins.ts'
import type { ProxyOptions } from './listener.ts'
import {
  limitsOf,
  proxySettings,
  readBranchModes,
  readUsers,
  type ProxySettings,
} from './settings.ts'

const name = 'dbproxy'

/**
 * Creates the application that `settee dbproxy` runs. With rules from a file, the proxy starts
 * without the control plane, and needs the control plane only to read or commit on several shards. The
 * proxy's reports use the connection of the dynamic settings. That connection is opened last, so
 * that the SQL listener does not wait for it.
 */
export function createProxyApp(): App {
  const summary = 'Presents several databases as one to any SQL client.'
  const proxy = defineModule({ name, summary, settings: proxySettings, create: createProxy })
  const { settings } = dynamicSettings
  const optional = { ...settings['optional']!, type: 'boolean', default: true } as const
  return createApp({ name })
    .use(log)
    .use(observe)
    .use(proxy)
    .use({ ...dynamicSettings, settings: { ...settings, optional } })
    .use(http({ port: 7433 }))
}

function createProxy(ctx: AppContext, settings: ProxySettings): ModuleInstance {
  const tx = transactions(ctx)
  const resources = new AsyncDisposableStack()
  const listeners: { address: string; protocol: string; connectionCount: number }[] = []
  const monitor = monitorSharding(ctx)
  let monitoring: EngineWatch | undefined
  async function start(): Promise<void> {
    const rules = await findRules(ctx, settings.rules)
    const { dialect, pools } = await openDatabases(settings, rules)
    const users = readUsers(settings)
    const modes = readBranchModes(settings)
    const snapshot = settings.snapshot as 'common' | 'per-shard'
    const options = { rules, pools, tx, snapshot, monitor, clock: ctx.clock, ...limitsOf(settings) }
    const engine = createEngine(await loadDialect(dialect), options)
    resources.defer(() => engine.close())
    const lockWaitMs = settings['global-lock-wait']
    const joins = modes.length > 0 ? await openJoins(engine, tx, { modes, lockWaitMs }) : undefined
    const listen =
      dialect === 'postgres'
        ? (await import('../postgres/wire/server.ts')).listenPostgres
        : (await import('../mysql/wire/server.ts')).listenMysql
    const port = await listen({ engine, joins, users, ...portOptions(ctx, settings) })
    resources.defer(() => port.stop())
    listeners.push({
      address: port.address,
      protocol: dialect === 'postgres' ? 'PostgreSQL' : 'MySQL',
      get connectionCount() {
        return port.clientCount
      },
    })
    metrics.register(ctx.meter, { settee_dbproxy_clients: () => port.clientCount })
    monitoring = engine.monitoring
    await monitoring?.checked
  }
  return {
    listeners,
    notReadyReason() {
      // The readiness endpoint needs no login, so addresses and causes go only to the log.
      const downShards = monitoring?.downShards ?? []
      const messages = downShards.map((shard) => `shard "${shard}" does not respond`)
      return downShards.length === 0
        ? undefined
        : `${messages.join(', ')}; see the log for the cause`
    },
    start: () =>
      start().catch(async (error: unknown) => {
        await resources.disposeAsync()
        throw error
      }),
    // Runs before `stop`, because the last transactions still need the coordinator.
    close: () => resources.disposeAsync(),
    stop: () => resources.disposeAsync(),
  }
}

function portOptions(
  ctx: AppContext,
  settings: ProxySettings,
): Omit<ProxyOptions, 'engine' | 'users'> {
  const { admission } = ctx
  const plaintextNetworks = new Networks(String(ctx.settings.values['allow-plaintext']))
  const hasTls = admission instanceof StrictAdmission && admission.scheme === 'https'
  if (hasTls) admission.addRole('server')
  return {
    host: settings.host,
    port: settings.port,
    ...(hasTls && { tls: () => admission.credentials!.context }),
    ...(plaintextNetworks.has(name) && {
      allowPlaintext: (ip: string) => plaintextNetworks.includes(name, ip),
    }),
    maxConnections: settings['max-connections'],
    maxMessageBytes: settings['max-message'],
    maxCursorBytes: settings['max-cursor'],
    pipelining: settings.pipelining,
    drainMs: settings['drain-limit'],
    log: ctx.log,
    clock: ctx.clock,
  }
}
