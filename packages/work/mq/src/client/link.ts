/**
 * Selects the queue that an application uses, and holds the application's single connection to it.
 */
import { clientIdOf } from '@settee/bolt/internal'
import { defineModule, type AppContext, type Module } from '@settee/boot/internal'
import type { Clock, Config, ConfigSchema, Logger, Random, Secret } from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import type { Engine } from '../protocol/engine.ts'
import { FrameEngine } from './frame-engine.ts'

export const settings = {
  rocketmq: {
    type: 'string',
    default: '',
    summary: 'RocketMQ 5 proxies to use instead of the embedded queue: [https://]HOST:PORT,…',
  },
  'rocketmq-namespace': {
    type: 'string',
    default: '',
    summary: 'RocketMQ namespace; for a hosted instance, its instance id.',
  },
  'access-key': { type: 'string', default: '', summary: 'RocketMQ access key (user name).' },
  'access-secret': { type: 'secret', default: '', summary: 'RocketMQ secret key (password).' },
  timeout: {
    type: 'durationMs',
    default: 10_000,
    summary: 'Time limit of a send or an acknowledgement, including retries.',
  },
  'drain-limit': {
    type: 'durationMs',
    default: 10_000,
    summary: 'Time to wait for running handlers at shutdown.',
  },
} as const satisfies ConfigSchema

/** What the client of RocketMQ needs besides the addresses of its proxies. */
export interface RocketMqOptions {
  readonly client: string
  readonly timeoutMs: number
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly accessKey: string
  readonly secret: Secret
  readonly namespace: string
}

type LinkRocketMq = (proxies: string, options: RocketMqOptions) => Engine

/** Defines the module with the `--mq.…` settings. `@settee/rocketmq` passes its client. */
export function defineQueueSettings(linkRocketMq?: LinkRocketMq): Module {
  return defineModule({
    name: 'mq',
    summary: 'Sends and consumes messages.',
    settings,
    create(ctx) {
      engineHolderOf(ctx).linkRocketMq ??= linkRocketMq
      return {}
    },
  })
}

/**
 * The `--mq.…` settings of an application. `createApp` of the package `settee` adds them
 * automatically.
 */
export const queueSettings: Module = defineQueueSettings()

export interface Link {
  readonly engine: Engine
  /** `NAME@HOST/RANDOM`: identifies this process to the queue and to operators. */
  readonly client: string
  /** The value of OpenTelemetry's `messaging.system`. */
  readonly system: string
}

const linkKey = Symbol('queue')
const engineKey = Symbol('engine')

interface EngineHolder {
  engine?: Engine
  linkRocketMq?: LinkRocketMq | undefined
  isStopped: boolean
}

/**
 * Registers the module that closes the connection. Modules stop in reverse order of creation, and
 * this module is created early, together with the settings. The connection therefore outlives
 * everything that may still send, such as a transaction that delays the shutdown.
 */
function engineHolderOf(ctx: AppContext): EngineHolder {
  return ctx.share(engineKey, () => {
    const value: EngineHolder = { isStopped: false }
    const stop = async (): Promise<void> => {
      value.isStopped = true
      await value.engine?.close()
    }
    return { value, instance: { stop } }
  })
}

export function linkOf(ctx: AppContext): Link {
  return ctx.share(linkKey, () => {
    const { identity, clock, random, token, controlPlane } = ctx
    const config = ctx.settings.of(queueSettings) as unknown as Config<typeof settings>
    const {
      timeout: timeoutMs,
      rocketmq,
      'rocketmq-namespace': namespace,
      'access-key': accessKey,
      'access-secret': secret,
    } = config
    const client = clientIdOf(identity.name)
    const engineOptions = { client, timeoutMs, clock, random, log: ctx.log.component('mq') }
    const system = rocketmq === '' ? 'settee' : 'rocketmq'
    const holder = engineHolderOf(ctx)
    const { linkRocketMq = refuseRocketMq } = holder
    const engine =
      system === 'rocketmq'
        ? linkRocketMq(rocketmq, { ...engineOptions, accessKey, secret, namespace })
        : new FrameEngine({ ...engineOptions, token, address: controlPlane.addressOf('mq') })
    holder.engine = engine
    // Nothing else would close a connection that is first requested after the stop.
    if (holder.isStopped) void engine.close()
    return { value: { engine, client, system }, instance: {} }
  })
}

function refuseRocketMq(): never {
  throw badOption(
    '--mq.rocketmq needs the client of RocketMQ: use createApp of "settee", or add queueSettings of "settee/mq" before the consumers',
  )
}
