/** The coordinator as a module of the control plane. */
import {
  createHoldCheck,
  defineModule,
  leaderMeter,
  readFormatVersion,
  type AppContext,
  type HeldModule,
  type Module,
} from '@settee/boot/internal'
import {
  archiveSettings,
  createModuleArchive,
  findArchiveIncidents,
} from '@settee/boot/internal/archive'
import { assert, defaultMaxDisplacedIds, hostSetting } from '@settee/kit/internal'
import { txApi } from './api.ts'
import { defaultCleanUpPeriodMs } from './core/commit-batch.ts'
import { convertLegacyLog } from './core/legacy-log.ts'
import { transactionCodec } from './admin/archive-codec.ts'
import { transactionLayout } from './admin/archive-layout.ts'
import { listFinished, type TransactionArchive } from './admin/archive.ts'
import { createEraseHandler } from './admin/erase.ts'
import { createHandlers, createOutcomeFinder } from './admin/handlers.ts'
import { measureCoordinator } from './metrics.ts'
import { createTxServer, type TxServer, type TxServerOptions } from './server.ts'
import type { CarryPolicy } from './server/carried-requests.ts'
import { defaultContextMemoryBytes } from './server/coordinator-options.ts'
import { LocalConfirms } from './server/local-confirms.ts'
import { describeOrphans, findStoppedRollbacks } from './admin/incidents.ts'
import { findTimelineEvents } from './admin/timeline.ts'
import { findStuckIncidents } from './admin/stuck-branches.ts'
import { Throughput } from './admin/throughput.ts'

/** The transaction coordinator. */
export const tx: Module = defineModule({
  name: 'tx',
  summary: 'Coordinates transactions across services and databases.',
  settings: {
    host: {
      ...hostSetting,
      summary: 'Address of the transaction coordinator, also part of every xid.',
    },
    port: {
      type: 'port',
      default: 8091,
      summary: 'Port of the transaction coordinator (Seata protocol).',
    },
    advertise: {
      type: 'string',
      default: '',
      summary: 'host:port at which clients reach the coordinator; empty means the bound address.',
    },
    'max-begins': {
      type: 'integer',
      default: 100_000,
      summary: 'Maximum number of transactions that may begin per second.',
    },
    'max-begins-each': {
      type: 'integer',
      default: 100_000,
      summary: 'Maximum number of transactions that one application may begin per second.',
    },
    'max-remembered': {
      type: 'integer',
      default: defaultMaxDisplacedIds,
      summary:
        'Maximum number of remembered outcomes of the last ten minutes, beyond the last 22,000, at about 25 bytes each. At the limit, new transactions are refused.',
    },
    'max-context-memory': {
      type: 'sizeBytes',
      default: defaultContextMemoryBytes,
      summary:
        'Total size of the large messages, payloads and branch contexts in unfinished transactions, at most 384MiB. One application may use three quarters. At the limit, further ones are refused.',
    },
    history: {
      type: 'integer',
      default: 2000,
      summary:
        'Number of finished transactions that are kept in memory; older ones are read from the archive.',
    },
    ...archiveSettings,
    'stuck-after': {
      type: 'durationMs',
      default: 300_000,
      summary: 'Time after which a branch whose commit or rollback keeps failing is an incident.',
    },
    'clean-up-period': {
      type: 'durationMs',
      default: defaultCleanUpPeriodMs,
      summary:
        'Longest delay before the undo logs of committed transactions are deleted in one batch; 0 means no delay.',
    },
    'undo-log-days': {
      type: 'integer',
      default: 7,
      summary: 'Age in days at which rollback markers are deleted from undo_log.',
    },
  },
  api: txApi,
  cli: () => import('./cli.ts'),
  convertLegacyLog,
  create(ctx, settings) {
    const { clock, random, allowRemote, admission, cluster, journal, log, meter, fail } = ctx
    const { host, port, advertise } = settings
    const archive: TransactionArchive = createModuleArchive(ctx, settings, {
      name: 'tx',
      codec: transactionCodec,
      layout: transactionLayout,
      listRestored: () => listFinished(server.state),
      listErasures: () => server.state.erasures,
    })
    const localConfirms = new LocalConfirms(ctx.tracer)
    const server = createTxServer({
      host,
      port,
      allowRemote,
      admission,
      access: () => ctx.access,
      cluster,
      journal,
      archive,
      carryPolicy: createCarryPolicy(ctx),
      localConfirms,
      isHeld: createHoldCheck(ctx),
      hasFormat6: () => readFormatVersion(ctx) >= 6,
      ...(advertise !== '' && { advertisedAddress: advertise }),
      ...readLimits(settings),
      onFailed: fail,
      log,
      meter,
      clock,
      random,
    })
    measureCoordinator(leaderMeter({ meter, cluster }), server)
    const throughput = new Throughput(() => server.state, clock)
    const stuckBefore = (): number => server.now() - settings['stuck-after']
    return {
      start: () => server.start().then(() => (cluster ? undefined : throughput.start())),
      // In a cluster the state is loaded only after `start`.
      open: async () => cluster && throughput.start(),
      async stop() {
        throughput.stop()
        await server.stop()
      },
      server,
      localConfirms,
      ...createHoldHooks(server),
      get advertisedAddress() {
        return advertise || server.address
      },
      get version() {
        return server.version + throughput.sampleCount
      },
      get listeners() {
        const { address, connectionCount } = server
        return [{ address, protocol: 'Seata v1, v2', connectionCount }]
      },
      incidents: () => [
        ...findStoppedRollbacks(server.state, server.schedule),
        ...findStuckIncidents(server.state, stuckBefore()),
        ...describeOrphans(server.orphans),
        ...findArchiveIncidents(archive, 'tx', '/transactions'),
      ],
      timeline: (key) => findTimelineEvents(server, archive, key),
      findOutcome: createOutcomeFinder(server, archive),
      handlers: {
        ...createHandlers(server, archive, throughput, stuckBefore),
        erase: createEraseHandler(server, archive),
      },
    }
  },
})

function createHoldHooks(server: TxServer): HeldModule {
  return {
    countRepeatable: () => ({ transactions: server.state.transactions.size }),
    prepareRelease: () => server.dropReservations!(),
  }
}

type LimitName =
  | 'max-begins'
  | 'max-begins-each'
  | 'max-remembered'
  | 'max-context-memory'
  | 'history'
  | 'clean-up-period'
  | 'undo-log-days'

function readLimits(settings: Readonly<Record<LimitName, number>>): Partial<TxServerOptions> {
  return {
    maxBeginsPerSecond: settings['max-begins'],
    maxBeginsPerApplication: settings['max-begins-each'],
    maxRemembered: settings['max-remembered'],
    maxContextMemoryBytes: settings['max-context-memory'],
    limits: { maxFinishedTransactions: settings['history'] },
    phaseTwo: { cleanUpPeriodMs: settings['clean-up-period'] },
    undoLogSaveDays: settings['undo-log-days'],
  }
}

function createCarryPolicy(ctx: AppContext): CarryPolicy {
  return {
    // Unlike the queue, the coordinator admits clients without the token, and from other machines.
    trustsAnonymous: () => ctx.token.isEmpty && !ctx.allowRemote,
  }
}

/** Returns the confirms that run in this process; undefined if it does not run the module. */
export function findLocalConfirms({ modules }: AppContext): LocalConfirms | undefined {
  const instance = modules.find(({ module }) => module === tx)?.instance
  return (instance as { localConfirms?: LocalConfirms } | undefined)?.localConfirms
}

/** Returns this node's coordinator; undefined if the process does not run the module. */
export function findCoordinator({ modules }: AppContext): TxServer | undefined {
  const instance = modules.find(({ module }) => module === tx)?.instance
  return instance !== undefined && 'server' in instance ? (instance.server as TxServer) : undefined
}

/** Returns the `host:port` at which clients reach this node's coordinator, once it has started. */
export function coordinatorAddressOf({ modules }: AppContext): string {
  const instance = modules.find(({ module }) => module === tx)?.instance
  assert(instance !== undefined && 'advertisedAddress' in instance, 'the tx module is missing')
  return instance.advertisedAddress as string
}
