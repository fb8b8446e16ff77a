/** The scheduler module of the control plane. */
import {
  createHoldCheck,
  defineModule,
  lazyHandlers,
  leaderMeter,
  readFormatVersion,
  type AppContext,
  type Module,
} from '@settee/boot/internal'
import { openRowStore } from '@settee/boot/internal/tables'
import {
  assert,
  type Config,
  type ConfigSchema,
  defaultMaxDisplacedIds,
  hostSetting,
} from '@settee/kit/internal'
import * as v from 'valibot'
import { incidentDelayMs } from './admin/status.ts'
import { jobApi } from './api.ts'
import { defaultEvictionLimits, defaultLimits, defaultHistoryLimits } from './core/limits.ts'
import { defaultIdRetentionMs, defaultMaxEndedBytes } from './core/limits.ts'
import { incidentCombiners, JobMonitor } from './admin/monitor.ts'
import type { Admin } from './admin/routing.ts'
import { parseJobName } from './protocol/job-name.ts'
import { fitToHeap } from './server/heap-limits.ts'
import { createListener } from './server/listener.ts'
import { adminService } from './server/partition-peers.ts'
import type { Partitioning, PartitionProvider } from './server/partitioning.ts'
import { Scheduler, type SchedulerContext, type SchedulerLimits } from './server/scheduler.ts'
import { shareCount } from './server/shared-gauges.ts'
import { shareIncidents } from './server/shared-incidents.ts'

// Internal exports for `@settee/saga`, which reads the scheduler's state. They are not a stable
// API.
export { makeEndedFiring } from './core/ended-firing.ts'
export { copyErased, isErased, type Remains } from './core/erase.ts'
export { endedCompleteSince, endedFiringsOf } from './core/ended-lists.ts'
export { countReports, type ReportGroup } from './core/reports.ts'
export { readReport } from './protocol/reports.ts'
export { findLatestRun } from './histories/core/run-numbers.ts'
export { readRunFacts, type RunFacts } from './histories/protocol/runs.ts'
export { findAnswer } from './histories/core/request-ids.ts'
export { resolveText } from './histories/core/staging.ts'
export { shortageOf } from './core/limits.ts'
export { callName, splitCallName } from './core/call-ids.ts'
export { hasSignal, isOver } from './core/history.ts'
export { inspectionWaitMs } from './protocol/inspections.ts'
export { formatJobName, isSaga, parseJobName } from './protocol/job-name.ts'
export { partitionOfFiring } from './core/partitions/state.ts'
export { operatorStamp } from './protocol/stamp.ts'
export { isTerminated } from './histories/core/signals.ts'
export type { Firing, Job } from './core/state.ts'
export { isRowError } from './server/eviction/failures.ts'
export { toOpenItem, type OpenItem } from './server/open-work.ts'
export { shareGauges } from './server/shared-gauges.ts'
export { incidentDelayMs, shareIncidents, type Scheduler }

const settings = {
  host: { ...hostSetting, summary: 'Address on which the scheduler listens.' },
  port: {
    type: 'port',
    default: 0,
    summary: 'Port of the scheduler (Bolt); 0 takes a free port, which applications discover.',
  },
  'worker-timeout': {
    type: 'durationMs',
    default: 30_000,
    schema: v.pipe(v.number(), v.minValue(3000, 'must be at least 3s')),
    summary:
      'Time without a heartbeat after which the runs of a worker are reassigned; at most 5 s after its connection closes.',
  },
  'max-jobs': {
    type: 'integer',
    default: defaultLimits.maxJobs,
    isDynamic: true,
    summary: 'Maximum number of jobs.',
  },
  'max-open': {
    type: 'integer',
    default: defaultLimits.maxOpen,
    isDynamic: true,
    schema: v.pipe(v.number(), v.maxValue(2_000_000)),
    summary:
      'Maximum number of waiting or running firings in memory. One job may use a quarter. A heap below 1.5 GiB lowers the default.',
  },
  'max-open-size': {
    type: 'sizeBytes',
    default: defaultLimits.maxOpenBytes,
    isDynamic: true,
    schema: v.pipe(v.number(), v.maxValue(2 ** 28, 'must be at most 256MiB')),
    summary:
      'Maximum total payload size of waiting or running firings in memory. One job may use a quarter. A heap below 1.5 GiB lowers the default.',
  },
  'max-remembered': {
    type: 'integer',
    default: defaultMaxDisplacedIds,
    isDynamic: true,
    schema: v.pipe(v.number(), v.maxValue(30_000_000)),
    summary:
      'Maximum number of ids that are kept for --job.id-retention, and also of other ids of the last ten minutes, at about 25 bytes each. At the limit, work with a new id is refused.',
  },
  'id-retention': {
    type: 'durationMs',
    default: defaultIdRetentionMs,
    isDynamic: true,
    schema: v.pipe(v.number(), v.minValue(600_000, 'must be at least 10m')),
    summary:
      'How long the id of a job, signal or request is known, if a caller has given it or a handler has derived it, and how long the outcome of a job is kept. A change applies to new ids.',
  },
  'max-history-size': {
    type: 'sizeBytes',
    default: defaultHistoryLimits.maxHistoryBytes,
    isDynamic: true,
    schema: v.pipe(v.number(), v.maxValue(2 ** 29, 'must be at most 512MiB')),
    summary:
      'Maximum total size of the histories of open workflows in memory. Starts are refused at three quarters; clean-up may use a quarter more. A heap below 1.5 GiB lowers the default.',
  },
  'evict-after': {
    type: 'durationMs',
    default: defaultEvictionLimits.evictAfterMs,
    isDynamic: true,
    summary:
      'Idle time after which a waiting saga or workflow, or a waiting, dead or ended job, moves from memory to a table; sooner when memory fills. 0 loads them all back. Not with the Raft journal.',
  },
  'max-evicted': {
    type: 'integer',
    default: defaultEvictionLimits.maxEvicted,
    isDynamic: true,
    schema: v.pipe(v.number(), v.maxValue(10_000_000)),
    summary:
      'Maximum number of sagas and workflows that wait in the table, at about 60 bytes of memory each. A firing of a job counts a tenth, and four more with a key.',
  },
  'max-ended-size': {
    type: 'sizeBytes',
    default: defaultMaxEndedBytes,
    isDynamic: true,
    summary:
      'Maximum size in the table of the ended firings of jobs, with their results. Beyond it, the oldest are removed before --job.id-retention has passed.',
  },
} as const satisfies ConfigSchema

/** The scheduler module, which stores jobs and assigns their runs to workers. */
export const scheduler: Module = defineModule({
  name: 'job',
  summary: 'Fires scheduled and enqueued jobs, and assigns their runs to workers.',
  settings,
  api: jobApi,
  cli: () => import('./cli.ts'),
  create(ctx, config) {
    const limits = limitsOf(config)
    const partitioning = createPartitioning(ctx, (): void => listener?.disconnectClients())
    const openRows: NonNullable<SchedulerContext['openRows']> = (replica) =>
      openRowStore(ctx, replica)
    const meter = leaderMeter(ctx)
    const hasFormatVersion = (version: number): boolean => readFormatVersion(ctx) >= version
    const engine = new Scheduler(
      { ...ctx, meter, openRows, partitioning, hasFormatVersion, isHeld: createHoldCheck(ctx) },
      limits,
    )
    // The node has one port for the clients of all its further partitions.
    const listener = engine.isSecondary
      ? undefined
      : createListener(engine, ctx, config.host, config.port)
    let subscriptions: (() => void)[] = []
    const diskModule = ctx.modules.find(({ module }) => module.name === 'disk')
    const monitor = new JobMonitor(engine, diskModule?.instance.incidents !== undefined)
    const serve = connectAdmin(engine, monitor)
    const listIncidents = () => {
      const hasDatabaseCause = engine.eviction.checkDatabaseFailure()
      const all = [...monitor.incidents(), ...engine.eviction.incidents()]
      return all.filter(({ kind }) => !hasDatabaseCause || (kind !== 'journal' && kind !== 'table'))
    }
    const countWork = shareCount(engine, 'openWork', () => engine.state.openCount)
    return {
      engine,
      countRepeatable: () => ({ work: countWork() }),
      leaderPorts: [{ name: 'job', host: config.host, port: config.port }],
      ...lazyHandlers(jobApi, 'SETTEE_JOB_NOT_FOUND', serve),
      accessResources: {
        listNames: {
          jobs: () => engine.state.jobs.keys().map((job) => parseJobName(job).resource),
        },
      },
      incidents: shareIncidents(engine, 'job', listIncidents, incidentCombiners),
      recordOf: ({
        payload: _payload,
        values: _values,
        except: _except,
        listed: _listed,
        dryRun,
        ...rest
      }) => (dryRun === true ? null : rest),
      async start() {
        await engine.partitioning.prepare()
        await listener?.start()
        Object.assign(limits, limitsOf(config))
        subscriptions = [
          config.onChange(() => Object.assign(limits, limitsOf(config))),
          ctx.access.onChange(() => engine.reviewRights()),
        ]
        engine.start()
        monitor.start()
        engine.partitioning.onStarted()
      },
      async stop() {
        engine.partitioning.onStopping()
        for (const unsubscribe of subscriptions) unsubscribe()
        monitor.stop()
        await engine.stop()
        await listener?.stop()
      },
      get listeners() {
        if (listener === undefined) return []
        const { address, connectionCount } = listener
        return [{ address, protocol: 'Bolt v1', connectionCount }]
      },
    }
  },
})

/**
 * Returns the scheduler of this process. The calling module must be listed after {@link scheduler}.
 */
export function schedulerOf(ctx: Pick<AppContext, 'modules'>): Scheduler {
  const instance = ctx.modules.find(({ module }) => module === scheduler)?.instance
  assert(
    instance !== undefined && 'engine' in instance,
    'the scheduler module must be listed before the modules that use it',
  )
  return instance.engine as Scheduler
}

/** Returns the partition whose journal the context writes to. */
export function partitionIndexOf({ cluster }: Pick<AppContext, 'cluster'>): number {
  return cluster !== undefined && 'partition' in cluster ? Number(cluster.partition) : 0
}

/** Delegates to the module of partitions, which is created after the scheduler or not at all. */
function createPartitioning(
  ctx: AppContext,
  disconnectClients: () => void,
): Required<Partitioning> {
  let provider: Partial<PartitionProvider> | undefined
  const find = (): PartitionProvider['partitioning'] | undefined => {
    provider ??= ctx.modules.find(({ module }) => module.name === 'partition')
      ?.instance as typeof provider
    return provider?.partitioning
  }
  return {
    index: partitionIndexOf(ctx),
    findPeers: () => find()?.findPeers(),
    prepare: async () => find()?.prepare?.(),
    onStarted: () => find()?.onStarted?.(),
    onStopping: () => find()?.onStopping?.(),
    welcome: (worker, caller) => find()?.welcome?.(worker, caller),
    connect: (worker) => find()?.connect?.(worker),
    disconnectClients,
  }
}

/** Returns the function that loads the handlers, which also serve the requests of partition 0. */
function connectAdmin(engine: Scheduler, monitor: JobMonitor): () => Promise<Admin['handlers']> {
  let loading: Promise<Admin> | undefined
  const load = () =>
    (loading ??= import('./admin/routing.ts').then(({ createAdmin }) =>
      createAdmin(engine, monitor),
    ))
  engine.services.set(adminService, async (call) => (await load()).serve(call))
  return async () => (await load()).handlers
}

function limitsOf(config: Config<typeof settings>): SchedulerLimits {
  return fitToHeap({
    silenceMs: Math.ceil(config['worker-timeout']),
    maxJobs: config['max-jobs'],
    maxOpen: config['max-open'],
    maxOpenBytes: config['max-open-size'],
    maxDisplacedIds: config['max-remembered'],
    idRetentionMs: config['id-retention'],
    maxHistoryBytes: config['max-history-size'],
    maxEvicted: config['max-evicted'],
    maxEndedBytes: config['max-ended-size'],
    evictAfterMs: config['evict-after'],
  })
}
