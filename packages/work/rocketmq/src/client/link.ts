/**
 * Connects an application to RocketMQ. The client is loaded lazily, because HTTP/2 would slow every
 * start.
 */
import type { Module } from '@settee/boot/internal'
import { runRequest } from '@settee/kit/internal'
import { defineQueueSettings } from '@settee/mq/internal'
import { badOption, type Engine } from '@settee/mq/internal/protocol'
import { parseAddress } from '@settee/wire/internal'
import type { ClusterOptions } from './cluster.ts'

type Proxies = Pick<ClusterOptions, 'addresses' | 'hasTls'>

/**
 * The `--mq.…` settings of an application. `createApp` of the package `settee` adds them
 * automatically.
 */
export const queueSettings: Module = defineQueueSettings(linkRocketMq)

/** @throws SETTEE_MQ_BAD_OPTION. */
export function linkRocketMq(
  setting: string,
  options: Omit<ClusterOptions, keyof Proxies>,
): Engine {
  const proxies = parseProxies(setting)
  if ((options.accessKey === '') !== options.secret.isEmpty || /[^!-~]/.test(options.accessKey)) {
    throw badOption(
      '--mq.access-key (ASCII without spaces) and --mq.access-secret must be set together',
    )
  }
  if (/[^!-~]/.test(options.namespace ?? ''))
    throw badOption('--mq.rocketmq-namespace must be ASCII without spaces')
  const load = async () =>
    new (await import('./engine.ts')).RocketMqEngine({ ...options, ...proxies })
  let enginePromise: ReturnType<typeof load> | undefined
  // Load in an empty request context: the engine's timers outlive the request that first uses it.
  const engine = () => (enginePromise ??= runRequest({}, load, undefined, undefined))
  return {
    lacksIsolation: true,
    // Each renewal writes two messages to the broker's disk.
    renewEveryMs: 10_000,
    check: async (message) => (await engine()).check(message),
    send: async (message) => (await engine()).send(message),
    recall: async (topic, recallHandle) => (await engine()).recall(topic, recallHandle),
    receive: async (request, signal) => (await engine()).receive(request, signal),
    settle: async (group, delivery, outcome) => (await engine()).settle(group, delivery, outcome),
    close: async () => (await engine()).close(),
  }
}

/** Also accepts semicolons as separators, as RocketMQ's own clients do. */
function parseProxies(setting: string): Proxies {
  const entries = setting.trim().split(/\s*[,;]\s*/)
  const hasTls = entries[0]!.startsWith('https://')
  const addresses = entries.map((entry) => {
    const hostAndPort = entry.replace(/^https?:\/\//, '')
    const address = parseAddress(hostAndPort)
    const isPlain = !/[/@?#]/.test(hostAndPort) && URL.canParse(`http://${hostAndPort}`)
    if (address !== undefined && isPlain && entry.startsWith('https://') === hasTls) return address
    throw badOption(
      '--mq.rocketmq must list proxies as HOST:PORT (such as 10.0.0.7:8081), separated by commas, with https:// on all or none of them',
    )
  })
  return { addresses, hasTls }
}
