/** The worker thread of store-thread.ts. It runs the trace store and its OTLP server. */
import { readlinkSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { setPriority } from 'node:os'
import { dirname } from 'node:path'
import { parentPort, workerData } from 'node:worker_threads'
import { messageOf, replaceTokens, Secret, systemClock, TokenList } from '@settee/kit/internal'
import { mergeReadings } from '../core/readings.ts'
import { formatMetrics } from '../metrics/prometheus-text.ts'
import { divideDisk, readDiskBytes } from './disk-shares.ts'
import { LatestMetrics } from './latest-metrics.ts'
import { OtlpServer } from './otlp-server.ts'
import { RecentBodies } from './recent-bodies.ts'
import type {
  QueryResult,
  SenderVerdict,
  MetricQueries,
  StoreQuery,
  StoreThreadOptions,
  WorkerMessage,
} from './store-thread.ts'
import { maxWaitMs, TraceStore } from './trace-store.ts'

/** The interval at which complete traces are written. */
const tickMs = 500
/**
 * Like `nice -n 5`: when CPU is scarce, the main thread gets about three times as much CPU time as
 * this thread.
 */
const priority = 5

const { token, shared, isPortFree, ...options } = workerData as StoreThreadOptions
const port = parentPort!
const warn = ({ message }: Error): void =>
  port.postMessage({ warning: message } satisfies WorkerMessage)
lowerThreadPriority()
const diskBytes = readDiskBytes(options.dir ? [options.dir, dirname(options.dir)] : [])
const { databaseBytes, recentBytes } = divideDisk(options.maxBytes, diskBytes)
const store = openStore()
const recent =
  store.dir === undefined
    ? undefined
    : new RecentBodies({ dir: store.dir, maxWaitMs, maxBytes: recentBytes })
const secret = new TokenList(new Secret(token))
const metrics = new LatestMetrics(systemClock)
const metricQueries: MetricQueries = {
  metrics: (names) => metrics.read(store.map(1)).filter(({ name }) => names.includes(name)),
  formatMetrics: (localReadings, accept) =>
    formatMetrics(mergeReadings([...localReadings, ...metrics.read(store.map(1))]), accept),
}
const pendingVerdicts = new Map<number, (isApplication: boolean) => void>()
let lastVerdictId = 0
const server = new OtlpServer(
  { ...options, token: secret, isApplication, recent, metrics, onWarning: warn },
  store,
)
port.postMessage('wantsPort' satisfies WorkerMessage)
Atomics.wait(isPortFree, 0, 0)
await server.start()
// Write the compile cache now, because a thread otherwise writes it only when it exits. Without the
// cache, startup uses 30 MB more memory.
flushCompileCache()
const tickTimer = setInterval(tick, tickMs)
port.on('message', (message: StoreQuery | SenderVerdict | { readonly token: string }) => {
  if ('token' in message) return replaceTokens(secret, new Secret(message.token))
  if ('name' in message) return void handleQuery(message)
  pendingVerdicts.get(message.verdictId)?.(message.isApplication)
  pendingVerdicts.delete(message.verdictId)
})
port.postMessage({ address: server.address } satisfies WorkerMessage)
server.restore()

/** Asks the main thread for each request, because only it knows the tokens and revocations. */
function isApplication(ownToken: string, sender: string): Promise<boolean> {
  const verdictId = ++lastVerdictId
  port.postMessage({ verdictId, token: ownToken, sender } satisfies WorkerMessage)
  return new Promise((resolve) => pendingVerdicts.set(verdictId, resolve))
}

function tick(): void {
  store.advance()
  const { spanCount, sizeBytes, droppedSpanCount, unsampledTraceCount } = store.state()
  shared.set([
    spanCount,
    sizeBytes,
    droppedSpanCount,
    unsampledTraceCount,
    server.connectionCount,
    server.refusedCount,
  ])
}

/**
 * Only Linux has per-thread priorities. On other systems, lowering the priority would slow down the
 * whole process.
 */
function lowerThreadPriority(): void {
  if (process.platform !== 'linux') return
  try {
    setPriority(Number(readlinkSync('/proc/thread-self').split('/').at(-1)), priority)
  } catch (error) {
    warn(new Error(`cannot lower the CPU priority of the trace store: ${messageOf(error)}`))
  }
}

/** If the database file is unusable, fall back to memory so that new traces are still accepted. */
function openStore(): TraceStore {
  const storeOptions = { ...options, maxBytes: databaseBytes, clock: systemClock, onWarning: warn }
  try {
    return new TraceStore(storeOptions)
  } catch (error) {
    const message =
      `traces are kept in memory only, because ${options.dir} cannot be used: ` +
      `${messageOf(error)}; to start a new store, stop this process and delete the folder`
    warn(new Error(message))
    return new TraceStore({ ...storeOptions, dir: undefined })
  }
}

async function handleQuery({ id, name, parameters }: StoreQuery): Promise<void> {
  if (name === 'close') {
    clearInterval(tickTimer)
    await server.stop()
    store.close()
    recent?.clear()
    port.close()
    return
  }
  let message: QueryResult
  try {
    const method =
      name === 'metrics' || name === 'formatMetrics' ? metricQueries[name] : store[name]
    const result: unknown = Reflect.apply(method, store, parameters)
    message = { id, result }
  } catch (error) {
    message = { id, problem: messageOf(error) }
  }
  port.postMessage(message)
}
