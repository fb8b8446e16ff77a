/**
 * The control plane's variant of the `observe` module, which also stores the traces of all
 * processes.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import {
  bootError,
  defineModule,
  type AppContext,
  type Module,
  type ModuleInstance,
} from '@settee/boot/internal'
import { assertMayServe } from '@settee/boot/internal/access'
import type { Clock, Meter } from '@settee/kit/internal'
import { TokenList, hostSetting, onTokensChange } from '@settee/kit/internal'
import { findTraceEvents } from './admin/timeline.ts'
import { createTraceHandlers } from './admin/trace-handlers.ts'
import { observeApi } from './api.ts'
import type { Reading } from './core/readings.ts'
import { findExportIncidents, type ObserveInstance } from './export/incidents.ts'
import { planExport, type ExportSettings } from './export/export-plan.ts'
import { metrics } from './metrics.ts'
import type { Metrics } from './metrics/metrics.ts'
import { formatMetrics } from './metrics/prometheus-text.ts'
import { observe } from './module.ts'
import type { TraceFinder } from './store/fragments.ts'
import { StoreThread } from './store/store-thread.ts'

/** The instance of {@link observeAll}, with the members that alerts use. */
export interface StoreInstance extends ModuleInstance<(typeof observeApi)['methods']> {
  readonly meter: Metrics
  /**
   * Reads the named metrics of other processes and of their calls. Rejects with
   * SETTEE_OBSERVE_BUSY.
   */
  readonly readOthers: (names: readonly string[]) => Promise<readonly Reading[]>
}

const dayMs = 86_400_000
/** How long a scrape waits for the store's thread: half of Prometheus's default timeout. */
const maxScrapeWaitMs = 5000

/**
 * Does everything that `observe` does, and also receives traces, logs and metrics over OTLP. Add it
 * first, instead of `observe`.
 */
export const observeAll: Module = defineModule({
  name: observe.name,
  summary: 'Stores traces and serves the service map and latencies.',
  settings: {
    ...observe.settings,
    host: { ...hostSetting, summary: 'Address on which traces, logs and metrics are received.' },
    port: {
      type: 'port',
      default: 4318,
      summary: 'Port on which traces, logs and metrics are received (OTLP over HTTP).',
    },
    'traces-per-second': {
      type: 'integer',
      default: 100,
      summary: 'Number of ordinary traces kept per second. Failed and slow traces are always kept.',
    },
    slow: {
      type: 'durationMs',
      default: 1000,
      summary: 'Duration from which a span counts as slow, so that its trace is always kept.',
    },
    'max-size': {
      type: 'sizeBytes',
      default: 2 ** 30,
      summary:
        'Maximum size of the trace store. Without --data, it is at most 128 MiB; on a file system that is too small for it, half of that file system.',
    },
    'max-days': { type: 'integer', default: 7, summary: 'Retention period of traces, in days.' },
  },
  api: observeApi,
  cli: () => import('./cli.ts'),
  create(ctx, settings): StoreInstance {
    // The control plane reads its own metrics directly. Exporting them to itself would duplicate
    // them.
    const plan = planExport(settings as unknown as ExportSettings, ctx.env, ctx.identity)
    const hasCollector = plan.collectors.metrics !== undefined
    const observeInstance = observe.create(
      ctx,
      hasCollector ? settings : ({ ...settings, 'metrics-every': 0 } as typeof settings),
    ) as ObserveInstance
    const { warn } = ctx.log
    const options = optionsOf(ctx, settings)
    const thread = new StoreThread(options, ctx.clock, warn, () => ctx.access)
    const stopFollowingToken = followToken(ctx, thread)
    const meter = observeInstance.meter as Metrics
    measureStore(meter, thread)
    const queryStore: StoreThread['query'] = (...queryArguments) => thread.query(...queryArguments)
    let currentFinder: TraceFinder = {
      trace: (id) => queryStore('trace', id),
      traces: (query) => queryStore('traces', query),
    }
    // In a cluster, `start` replaces `currentFinder` with a finder that searches all nodes.
    const finder: TraceFinder = {
      trace: (id) => currentFinder.trace(id),
      traces: (query) => currentFinder.traces(query),
    }
    return {
      ...observeInstance,
      meter,
      readOthers: async (names: readonly string[]) =>
        thread.isDormant ? [] : queryStore('metrics', names),
      texts: {
        '/metrics': (accept) => formatAllMetrics(thread, meter, accept, ctx.clock),
      },
      incidents: () => findExportIncidents(observeInstance.exporters, ctx.clock.now()),
      async start() {
        assertMayServe({ ...ctx, host: settings.host })
        await thread.startLazily()
        if (needsFrontPort(ctx)) await thread.openFront(ctx, settings)
        if (ctx.cluster) {
          currentFinder = (await import('./store/all-stores.ts')).joinStores(
            ctx.cluster,
            currentFinder,
            ctx.log,
          )
        }
        await observeInstance.start?.()
      },
      async open() {
        // Start the thread so that stored traces expire even if no new traces arrive. This happens
        // in `open` instead of `start`, so that it does not slow down a failover.
        if (options.dir !== undefined && (ctx.cluster || existsSync(options.dir))) thread.wake()
      },
      async stop() {
        stopFollowingToken()
        await observeInstance.stop?.()
        await thread.stop()
      },
      get listeners() {
        const { address, stats } = thread
        return [{ address, protocol: 'OTLP', connectionCount: stats.connectionCount }]
      },
      timeline: (key, isLoose) => findTraceEvents(finder, key, isLoose),
      handlers: createTraceHandlers(thread, finder, ctx.clock),
    }
  },
})

/** @throws SETTEE_BOOT_BAD_MODULE unless {@link observeAll} was added before the calling module. */
export function storeOf({ modules }: AppContext): StoreInstance {
  const storeModule = modules.find(({ module }) => module === observeAll)
  if (storeModule === undefined)
    throw bootError(
      'SETTEE_BOOT_BAD_MODULE',
      'the module "alerts" needs the trace store; add observeAll before it',
    )
  return storeModule.instance as StoreInstance
}

/**
 * If the store's thread is down or hangs on its disk, which raises an alert, the result has only
 * this process's own metrics.
 */
async function formatAllMetrics(
  thread: StoreThread,
  meter: Metrics,
  accept: string,
  clock: Clock,
): Promise<ReturnType<typeof formatMetrics>> {
  if (thread.isDormant) return formatMetrics(meter.read(), accept)
  const timeout = Promise.withResolvers<undefined>()
  const timer = clock.after(maxScrapeWaitMs, () => timeout.resolve(undefined))
  const query = thread.query('formatMetrics', meter.read(), accept).catch(() => undefined)
  const text = await Promise.race([query, timeout.promise])
  timer.cancel()
  return text ?? formatMetrics(meter.read(), accept)
}

interface StoreSettings {
  readonly host: string
  readonly port: number
  readonly 'traces-per-second': number
  readonly slow: number
  readonly 'max-size': number
  readonly 'max-days': number
}

function needsFrontPort({ admission, cluster }: AppContext): boolean {
  return admission.isStrict || cluster !== undefined
}

function optionsOf(ctx: AppContext, settings: StoreSettings) {
  const { dataDir, allowRemote, token } = ctx
  return {
    host: needsFrontPort(ctx) ? '127.0.0.1' : settings.host,
    port: needsFrontPort(ctx) ? 0 : settings.port,
    allowRemote,
    token: token.accepted.at(-1)!.reveal(),
    dir: dataDir === null ? undefined : join(dataDir, 'traces'),
    tracesPerSecond: settings['traces-per-second'],
    slowMs: settings.slow,
    maxBytes: settings['max-size'],
    maxAgeMs: settings['max-days'] * dayMs,
  }
}

function followToken({ token }: AppContext, thread: StoreThread): () => void {
  if (!(token instanceof TokenList)) return () => {}
  return onTokensChange(token, () => thread.setToken(token.accepted.at(-1)!.reveal()))
}

function measureStore(meter: Meter, thread: StoreThread): void {
  metrics.register(meter, {
    settee_observe_store_spans: () => thread.stats.spanCount,
    settee_observe_store_bytes: () => thread.stats.sizeBytes,
    settee_observe_store_dropped_spans_total: () => thread.stats.droppedSpanCount,
    settee_observe_store_refused_requests_total: () => thread.stats.refusedCount,
    settee_observe_store_unsampled_traces_total: () => thread.stats.unsampledTraceCount,
  })
}
