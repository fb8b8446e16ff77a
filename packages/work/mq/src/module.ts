/** The embedded queue as a module of the control plane. */
import { defineModule, lazyHandlers } from '@settee/boot/internal'
import type {
  AppContext,
  DurableReads,
  Incident,
  Module,
  ModuleInstance,
  OutcomeSource,
} from '@settee/boot/internal'
import { assert } from '@settee/kit/internal'
import type { Secret, Timer } from '@settee/kit/internal'
import { findLocalConfirms } from '@settee/tx/internal/module'
import { mqApi } from './api.ts'
import { measureQueue, metrics } from './metrics.ts'
import { showTarget, QueueMonitor } from './admin/queue-monitor.ts'
import { toWrittenTopic, withWrittenTopics } from './protocol/topic-name.ts'
import type { Broker } from './server/broker.ts'
import { storeCarriedMessage } from './server/carried-messages.ts'
import { tickMs } from './server/dispatch-loop.ts'
import { createBoltServer } from './server/bolt-server.ts'
import { ListenerGroup } from './server/listener-group.ts'
import { describeResources } from './server/topic-access.ts'
import type { Targets } from './server/targets.ts'
import { settings } from './settings.ts'
import { QueueStorage } from './storage.ts'

/** The message queue. */
export const mq: Module = defineModule({
  name: 'mq',
  summary: 'Stores messages until their consumers have acknowledged them.',
  settings,
  api: mqApi,
  cli: () => import('./cli.ts'),
  create(ctx, config) {
    const storage = new QueueStorage(ctx, config, {
      startListeners: () => listenerGroup.start(),
      stopListeners: () => listenerGroup.stop(),
      startTasks: () => periodicTasks.open(),
      stopTasks: () => periodicTasks.close(),
    })
    const { broker } = storage
    metrics.register(ctx.meter, {
      settee_mq_is_in_database: () => Number(storage.choice.isDatabase),
    })
    const server = createBoltServer(broker, ctx, config.host, config.port, config['max-clients'])
    ctx.access.onChange(() => broker.endReceives())
    const monitor = new QueueMonitor(broker)
    const periodicTasks = createPeriodicTasks(broker, ctx, monitor, config['target-token'])
    const listenerGroup: ListenerGroup = new ListenerGroup(server)
    findLocalConfirms(ctx)?.add('mq:', async (branch) =>
      listenerGroup.hasStarted ? storeCarriedMessage(broker, branch) : false,
    )
    return {
      broker,
      listenerGroup,
      storage,
      accessResources: describeResources(broker),
      countRepeatable: () => ({
        messages: broker.state.subscriptions.values().reduce((count, { lag }) => count + lag, 0),
      }),
      leaderPorts: [{ name: 'mq', host: config.host, port: config.port }],
      start: () => storage.start(),
      open: () => storage.open(),
      async close() {
        await storage.replicated?.close()
        await periodicTasks.close()
      },
      stop: () => storage.stop(),
      describeOutage: () => storage.replicated?.describeOutage(),
      get messageStore() {
        return storage.choice.place
      },
      get listeners() {
        const { address, connectionCount } = server
        return listenerGroup.hasStarted ? [{ address, protocol: 'Bolt v1', connectionCount }] : []
      },
      ...createAdminApi(storage, monitor),
    }
  },
})

type ModuleList = Pick<AppContext, 'modules'>

/** Returns the broker of this process. The calling module must be listed after {@link mq}. */
export function brokerOf(ctx: ModuleList): Broker {
  return queueInstanceOf(ctx).broker
}

/**
 * Returns the queue's listener group, to which a module adds its listener if it serves the queue on
 * its own port. The group starts the listener, because in a cluster the queue may start later than
 * that module.
 */
export function queueListenersOf(ctx: ModuleList): ListenerGroup {
  return queueInstanceOf(ctx).listenerGroup
}

/**
 * Checks a file of the running queue now. Damage is repaired from another replica, or becomes an
 * incident.
 */
export async function verifyQueueFile(
  ctx: Pick<AppContext, 'modules'>,
  name: string,
): Promise<void> {
  await queueInstanceOf(ctx).storage.damage?.verify(name)
}

/** Whether this process runs the queue, and is not only its client. */
export function hasQueue(ctx: ModuleList): boolean {
  return ctx.modules.some(isQueue)
}

/** Another package may extend the module, so it is known by its settings. */
function isQueue({ module }: ModuleList['modules'][number]): boolean {
  return module.settings === settings
}

/** Whether this process has a queue whose messages are in the journal's database. */
export function isQueueInDatabase(ctx: Pick<AppContext, 'modules'>): boolean {
  return hasQueue(ctx) && queueInstanceOf(ctx).storage.choice.machine.isInUse
}

function queueInstanceOf(ctx: ModuleList): {
  broker: Broker
  listenerGroup: ListenerGroup
  storage: QueueStorage
} {
  const instance = ctx.modules.find(isQueue)?.instance
  assert(instance !== undefined, 'the mq module is listed before the modules that use its broker')
  return instance as ReturnType<typeof queueInstanceOf>
}

/**
 * Every second, updates the push targets, the monitor and the metrics from the current
 * subscriptions.
 */
function createPeriodicTasks(
  broker: Broker,
  ctx: AppContext,
  monitor: QueueMonitor,
  targetToken: Secret,
): Record<'open' | 'close', () => Promise<void>> {
  const measureNewSeries = measureQueue(ctx, broker, monitor)
  let targets: Targets | undefined
  let timer: Timer | undefined
  const serve = async (): Promise<void> => {
    const pushSubscriptions = () =>
      [...broker.state.subscriptions.values()].filter((one) => one.policy.target)
    if (pushSubscriptions().length > 0)
      targets ??= new (await import('./server/targets.ts')).Targets(
        broker,
        ctx,
        targetToken,
        monitor.onTargetTimeouts,
      )
    if (timer !== undefined) targets?.serve(pushSubscriptions())
  }
  const tick = (): void => {
    timer = ctx.clock.after(tickMs, tick)
    broker.retention.run('targets are not served', serve)
    broker.retention.run('groups are not watched', () => monitor.sample())
    measureNewSeries()
  }
  return {
    open: async () => tick(),
    async close() {
      timer?.cancel()
      timer = undefined
      await targets?.stop()
    },
  }
}

function createAdminApi(
  storage: QueueStorage,
  monitor: QueueMonitor,
): ModuleInstance<typeof mqApi.methods> & DurableReads & Pick<OutcomeSource, 'findOutcome'> {
  const { broker } = storage
  const create = async () => ({
    ...(await import('./admin/store-handlers.ts')).createStoreHandlers(storage),
    ...(await import('./admin/handlers.ts')).createHandlers(
      broker,
      monitor,
      storage.replicated,
      storage.damage,
    ),
  })
  return {
    ...lazyHandlers(mqApi, 'SETTEE_MQ_NOT_FOUND', create),
    whenDurable: () => (broker.store.hasLingeringRecords ? broker.store.durable() : undefined),
    incidents: () => [...storage.incidents(), ...monitor.incidents()].map(withWrittenNames),
    findOutcome: async (_change, details) =>
      (await import('./admin/store-handlers.ts')).findMoveOutcome(storage, details),
    recordOf({ body: _body, values: _values, diedBy: _diedBy, dryRun, target, topic, ...fields }) {
      if (dryRun === true) return null
      const rest = typeof topic === 'string' ? { topic: toWrittenTopic(topic), ...fields } : fields
      return typeof target === 'string' ? { ...rest, target: showTarget(target) } : rest
    },
  }
}

function withWrittenNames<One extends Pick<Incident, 'message' | 'values'>>(incident: One): One {
  const values = Object.entries(incident.values).map(([name, value]) => {
    if (typeof value !== 'string') return [name, value]
    return [name, name === 'topic' ? toWrittenTopic(value) : withWrittenTopics(value)]
  })
  const message = withWrittenTopics(incident.message)
  return { ...incident, message, values: Object.fromEntries(values) }
}
