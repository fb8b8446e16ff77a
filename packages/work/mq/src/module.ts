/** The embedded queue as a module of the control plane. */
import './compat/members.ts'
import { readdir, statfs } from 'node:fs/promises'
import path from 'node:path'
import { bootError, defineModule, lazyHandlers } from '@settee/boot/internal'
import type { AppContext, DurableReads, Module, ModuleInstance } from '@settee/boot/internal'
import { describeEarlierNode } from '@settee/boot/internal/earlier-nodes'
import { bootCatalog } from '@settee/boot/internal/messages'
import { createRetainingJournal, createRetainingMemoryJournal } from '@settee/journal/internal'
import { nodeFiles, type JournalFiles } from '@settee/journal/internal'
import { assert, defaultMaxDisplacedIds, hostSetting } from '@settee/kit/internal'
import type { Config, ConfigSchema, Secret, Timer } from '@settee/kit/internal'
import { findLocalConfirms } from '@settee/tx/internal/module'
import * as v from 'valibot'
import { mqApi } from './api.ts'
import type { ReplicatedQueue, QueueSteps } from './replication/replicated-queue.ts'
import { standaloneSet, InSyncSetMachine } from './replication/in-sync-set-machine.ts'
import { measureQueue } from './metrics.ts'
import { pageOf, showTarget, QueueMonitor } from './admin/queue-monitor.ts'
import { Broker } from './server/broker.ts'
import { storeCarriedMessage } from './server/carried-messages.ts'
import { tickMs } from './server/dispatch-loop.ts'
import { DamageMonitor } from './server/damage-monitor.ts'
import { createBoltServer } from './server/bolt-server.ts'
import { ListenerGroup } from './server/listener-group.ts'
import { defaultLimits, type QueueLimits } from './server/limits.ts'
import { describeResources } from './server/topic-access.ts'
import type { Targets } from './server/targets.ts'

/** The smallest size at which retention can work. It is also the size of an in-memory queue. */
const minRetentionBytes = 8 * defaultLimits.segmentBytes
/**
 * The disk space for the next segment and a snapshot. Without this much free space, retention
 * cannot remove any segment.
 */
const minReservedBytes = 2 * defaultLimits.segmentBytes

/**
 * In a cluster, snapshots are more frequent, to limit how much of the log a new leader must replay
 * before it can deliver messages.
 */
const clusterSnapshotLimits = { snapshotEveryBytes: 64 * 2 ** 20, snapshotEveryRecords: 100_000 }

const settings = {
  host: { ...hostSetting, summary: 'Address on which the queue listens.' },
  port: {
    type: 'port',
    default: 0,
    summary: 'Port of the queue (Bolt); 0 picks a free port, which applications discover.',
  },
  retention: {
    type: 'durationMs',
    default: defaultLimits.retentionMs,
    isDynamic: true,
    summary: 'Age after which messages are removed, unless a group has not finished them.',
  },
  'retention-size': {
    type: 'sizeBytes',
    default: defaultLimits.retentionBytes,
    isDynamic: true,
    schema: v.pipe(v.number(), v.minValue(minRetentionBytes, 'must be at least 256MiB')),
    summary: 'Disk space for the queue; unfinished messages may use half, and a quarter per topic.',
  },
  'min-free': {
    type: 'sizeBytes',
    default: defaultLimits.minFreeBytes,
    isDynamic: true,
    summary: 'Free disk space below which the queue rejects messages; at least 64MiB is kept.',
  },
  'max-topics': {
    type: 'integer',
    default: defaultLimits.maxTopics,
    isDynamic: true,
    summary: 'Maximum number of topics; twice as many subscriptions are allowed.',
  },
  'max-delayed': {
    type: 'integer',
    default: defaultLimits.maxDelayed,
    isDynamic: true,
    schema: v.pipe(v.number(), v.maxValue(10_000_000)),
    summary: 'Maximum number of delayed messages; each uses memory.',
  },
  'max-remembered': {
    type: 'integer',
    default: defaultMaxDisplacedIds,
    isDynamic: true,
    schema: v.pipe(v.number(), v.maxValue(40_000_000)),
    summary:
      'Maximum number of remembered ids of the last ten minutes, beyond the last 500,000, at about 25 bytes each. At the limit, new messages are refused.',
  },
  'scrub-rate': {
    type: 'sizeBytes',
    default: 2 ** 20,
    isDynamic: true,
    summary: 'Bytes per second at which each node checks its files for damage; 0 disables it.',
  },
  'target-token': {
    type: 'secret',
    default: '',
    summary: 'Service token with which the queue calls RPC targets; empty means none.',
  },
  'replica-timeout': {
    type: 'durationMs',
    default: 1000,
    schema: v.pipe(v.number(), v.minValue(100, 'must be at least 100ms')),
    defaultFrom: 'mq.copy-timeout',
    summary: 'Time without an answer after which the leader continues without a replica.',
  },
  'copy-timeout': {
    type: 'durationMs',
    default: 1000,
    schema: v.pipe(v.number(), v.minValue(100, 'must be at least 100ms')),
    summary: 'Deprecated: use --mq.replica-timeout.',
  },
  'disk-timeout': {
    type: 'durationMs',
    default: 20_000,
    schema: v.pipe(v.number(), v.minValue(1000, 'must be at least 1s')),
    summary:
      'Time without a disk response after which the leader exits, if another replica is in sync.',
  },
} as const satisfies ConfigSchema

/** The message queue. */
export const mq: Module = defineModule({
  name: 'mq',
  summary: 'Stores messages until their consumers have acknowledged them.',
  settings,
  api: mqApi,
  cli: () => import('./cli.ts'),
  create(ctx, config) {
    const limits = limitsOf(ctx, config)
    config.onChange(() => Object.assign(limits, limitsOf(ctx, config)))
    const files: JournalFiles = { ...nodeFiles }
    const damage = createDamageMonitor(ctx, config, files)
    const broker = createBroker(ctx, limits, files)
    const server = createBoltServer(broker, ctx, config.host, config.port)
    ctx.access.onChange(() => broker.endReceives())
    const monitor = new QueueMonitor(broker)
    const periodicTasks = createPeriodicTasks(broker, ctx, monitor, config['target-token'])
    const listenerGroup = new ListenerGroup(server)
    findLocalConfirms(ctx)?.add('mq:', async (branch) =>
      listenerGroup.hasStarted ? storeCarriedMessage(broker, branch) : false,
    )
    const steps: QueueSteps = {
      async recover() {
        await broker.start()
        await damage?.attach(broker)
        return broker.store.journal
      },
      async serve() {
        await listenerGroup.start()
        await periodicTasks.open()
      },
      async halt() {
        damage?.detach()
        await listenerGroup.stop()
        await broker.stop()
      },
    }
    const isReplicated = ctx.cluster !== undefined && ctx.dataDir !== null
    const replicated = isReplicated ? shareReplica(ctx, config, files, steps, damage!) : undefined
    const directory = isReplicated ? undefined : trackDirectory(ctx)
    return {
      broker,
      listenerGroup,
      damage,
      accessResources: describeResources(broker),
      leaderPorts: [{ name: 'mq', host: config.host, port: config.port }],
      async start() {
        if (directory === undefined) return replicated!().start()
        await directory.check()
        await steps.recover()
        await directory.remember()
        await listenerGroup.start().catch(async (error: unknown) => {
          await broker.stop()
          throw error
        })
        damage?.scrubber.start()
      },
      open: async () => (isReplicated ? undefined : periodicTasks.open()),
      async close() {
        await replicated?.().close()
        await periodicTasks.close()
      },
      async stop() {
        // Confirm the writes that are being flushed before disconnecting clients.
        await broker.store.durable().catch(() => {})
        await steps.halt()
        if (!isReplicated) await damage?.scrubber.stop()
      },
      get listeners() {
        const { address, connectionCount } = server
        return listenerGroup.hasStarted ? [{ address, protocol: 'Bolt v1', connectionCount }] : []
      },
      ...createAdminApi(broker, monitor, damage, replicated),
    }
  },
})

/** `parts` is the deprecated name of `modules`. */
type ModuleList = Pick<AppContext, 'modules'> | Pick<AppContext, 'parts'>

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
  await queueInstanceOf(ctx).damage?.verify(name)
}

function queueInstanceOf(ctx: ModuleList): {
  broker: Broker
  listenerGroup: ListenerGroup
  damage?: DamageMonitor
} {
  const modules = 'modules' in ctx ? ctx.modules : ctx.parts
  const instance = modules.find(({ module }) => module === mq)?.instance
  assert(instance !== undefined, 'the mq module is listed before the modules that use its broker')
  return instance as ReturnType<typeof queueInstanceOf>
}

function limitsOf({ dataDir, cluster }: AppContext, config: Config<typeof settings>): QueueLimits {
  return {
    ...defaultLimits,
    ...(cluster && clusterSnapshotLimits),
    retentionMs: config.retention,
    retentionBytes: dataDir === null ? minRetentionBytes : config['retention-size'],
    minFreeBytes: Math.max(config['min-free'], minReservedBytes),
    maxTopics: config['max-topics'],
    maxSubscriptions: 2 * config['max-topics'],
    maxDelayed: config['max-delayed'],
    maxDisplacedIds: config['max-remembered'],
  }
}

function createBroker(ctx: AppContext, limits: QueueLimits, files: JournalFiles): Broker {
  const { dataDir, clock, random, log, fail } = ctx
  const { segmentBytes } = limits
  const isProtected = (topic: string, group: string): boolean =>
    ctx.access.isEnforced?.('consume', topic) === true ||
    ctx.access.isEnforced?.('consumeGroup', group) === true
  const findEarlierNode = () => describeEarlierNode(ctx.cluster?.peers)
  const brokerOptions = { limits, clock, log, onFailed: fail, isProtected, findEarlierNode }
  if (dataDir === null) {
    return new Broker({ ...brokerOptions, journal: createRetainingMemoryJournal(segmentBytes) })
  }
  const dir = path.join(dataDir, 'mq')
  // The broker throttles producers far below this limit, so acknowledgements are always accepted.
  const sizes = { segmentBytes, maxQueuedBytes: 2 ** 30 }
  return new Broker({
    ...brokerOptions,
    journal: createRetainingJournal({ dir, files, ...sizes, clock, random, onWarning: log.warn }),
    async readFreeBytes() {
      const { blocks, bavail, bsize } = await statfs(dir)
      // Some file systems report no size.
      return blocks === 0 ? Infinity : bavail * bsize
    },
  })
}

/**
 * Returns undefined for an in-memory queue. Adds the hook to `files` through which a failed read
 * reports damage.
 */
function createDamageMonitor(
  { dataDir, clock, log }: AppContext,
  config: Config<typeof settings>,
  files: JournalFiles,
): DamageMonitor | undefined {
  if (dataDir === null) return undefined
  const damage = new DamageMonitor({
    files: nodeFiles,
    journalFiles: files,
    dir: path.join(dataDir, 'mq'),
    quarantineDir: path.join(dataDir, 'quarantine'),
    clock,
    log,
    bytesPerSecond: () => config['scrub-rate'],
  })
  files.repair = damage.suspect
  return damage
}

/**
 * Adds the replication module, which also runs on followers. When that module starts, it loads the
 * cluster-only code and replaces the operations in `files` with operations that write to all
 * replicas.
 */
function shareReplica(
  ctx: AppContext,
  config: Config<typeof settings>,
  files: JournalFiles,
  steps: QueueSteps,
  damage: DamageMonitor,
): () => ReplicatedQueue {
  const machine = new InSyncSetMachine()
  const replica = ctx.replicate(machine)
  const replicationOptions = {
    dir: path.join(ctx.dataDir!, 'mq'),
    timeoutMs: config['replica-timeout'],
    diskTimeoutMs: config['disk-timeout'],
    scrubber: damage.scrubber,
    keptSegments: () => damage.keptSegments(),
    recorded: () => machine.recorded,
    record: replica.proposeAsync.bind(replica),
  }
  let replicated: ReplicatedQueue | undefined
  const instance: ModuleInstance = {
    async start() {
      replicated = new (await import('./replication/replicated-queue.ts')).ReplicatedQueue(
        ctx,
        replicationOptions,
        steps,
      )
      Object.assign(files, replicated.replication.mirror.files)
      await replicated.localReplica.start()
      damage.scrubber.start()
    },
    stop: () => damage.scrubber.stop().then(() => replicated!.stop()),
    isBehind: () => replicated?.localReplica.isBehind ?? true,
    cannotLeadReason() {
      const requiredBytes = Math.max(config['min-free'], minReservedBytes)
      if ((ctx.cluster!.freeBytes ?? Infinity) >= requiredBytes) return undefined
      return bootCatalog.format('boot.diskLow', { size: Math.ceil(requiredBytes / 2 ** 20) })
    },
  }
  return ctx.share(Symbol('queue replica'), () => ({ value: () => replicated!, instance }))
}

/**
 * Records in the process journal that a queue exists, so that a missing directory is not mistaken
 * for an empty queue.
 */
function trackDirectory({
  dataDir,
  replicate,
  log,
}: AppContext): Record<'check' | 'remember', () => Promise<void>> {
  const machine = new InSyncSetMachine()
  const replica = replicate(machine)
  return {
    async check() {
      if (dataDir === null || !machine.recorded || (await readdir(dataDir)).includes('mq')) return
      throw bootError(
        'SETTEE_BOOT_FORGOTTEN_STATE',
        `${path.join(dataDir, 'mq')} is missing, and with it all messages; restore it, or create it ` +
          'as an empty directory to continue without them',
      )
    },
    async remember() {
      if (dataDir !== null && !machine.recorded)
        await replica.proposeAsync(standaloneSet).catch(log.warn)
    },
  }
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
  broker: Broker,
  monitor: QueueMonitor,
  damage: DamageMonitor | undefined,
  replicated?: () => ReplicatedQueue,
): ModuleInstance<typeof mqApi.methods> & DurableReads {
  const create = async () =>
    (await import('./admin/handlers.ts')).createHandlers(broker, monitor, replicated?.(), damage)
  return {
    ...lazyHandlers(mqApi, 'SETTEE_MQ_NOT_FOUND', create),
    whenDurable: () => (broker.store.hasLingeringRecords ? broker.store.durable() : undefined),
    incidents: () => [
      ...(replicated?.().incidents() ?? []),
      ...(damage?.incidents() ?? []).map((one) => ({ ...one, page: pageOf() })),
      ...monitor.incidents(),
    ],
    recordOf({ body: _body, values: _values, dryRun, target, ...rest }) {
      if (dryRun === true) return null
      return typeof target === 'string' ? { ...rest, target: showTarget(target) } : rest
    },
  }
}
