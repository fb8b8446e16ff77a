/** In the main thread: starts one worker thread, and serves its calls. */
import { extname } from 'node:path'
import { Worker } from 'node:worker_threads'
import { AccessFeed } from '@settee/access/internal/threads'
import { messageOf, silentTracer, Span } from '@settee/kit/internal'
import { recordThreadSpan } from '@settee/observe/internal/threads'
import type { Runtime } from '../proxy/runtime.ts'
import type { MainCalls, Series, WorkerCalls, WorkerData } from './messages.ts'
import { Peer } from './peer.ts'
import type { Admission, SharedRules } from './shared-rules.ts'

/** What the threads of one sidecar have in common. */
export interface ThreadHost {
  readonly runtime: Runtime
  readonly rules: SharedRules
  readonly token: string
  /** The sums over all threads, by name and labels. */
  readonly gauges: Map<string, number>
  readonly forward: MainCalls['forward']
  /** Called if the thread ends before `close`. */
  onEnd(reason: string): void
}

export interface Thread {
  readonly peer: Peer<WorkerCalls>
  /** Sends the access rules if they have changed. */
  updateAccess(): void
  close(): void
}

const workerUrl = new URL(`./proxy-worker${extname(import.meta.url)}`, import.meta.url)

export function startThread(host: ThreadHost): Thread {
  const { name, zone, resolver, tracer, access } = host.runtime
  const hasTracer = tracer !== silentTracer
  const feed = AccessFeed.of(access)
  const token = feed && host.token
  const workerData: WorkerData = {
    name,
    zone,
    hasResolver: resolver !== undefined,
    hasTracer,
    token,
  }
  const updateAccess = (): void => {
    const update = feed?.takeUpdate()
    if (update !== undefined) peer.notify('setAccess', update)
  }
  const stopUpdates = access.onChange(updateAccess)
  // Descriptors are opened in one thread and closed in another.
  const options = { name: 'settee-proxy', workerData, trackUnmanagedFds: false }
  const worker = new Worker(workerUrl, options)
  const watches = new Map<number, () => void>()
  const peer: Peer<WorkerCalls> = new Peer(worker, {
    ...serveTelemetry(host),
    ...serveRules(host),
    forward: host.forward,
    syncAccess: (traffic) => (feed!.addTraffic(traffic), updateAccess()),
    watch(id, service, protocol) {
      const stop = resolver!.watch(service, protocol, (list) =>
        peer.notify('setEndpoints', id, list),
      )
      watches.set(id, stop)
    },
    unwatch: (id) => void (watches.get(id)?.(), watches.delete(id)),
  } satisfies MainCalls)
  let reason: string | undefined
  const onExit = (code: number): void => host.onEnd(reason ?? `its exit code is ${code}`)
  worker.on('message', peer.receive).on('exit', onExit)
  // tidy: an error of Settee's own code
  worker.on('error', (error: unknown) => (reason = (error as Error)?.stack ?? messageOf(error)))
  const close = (): void => {
    worker.off('exit', onExit).unref()
    // Earlier calls are answered first.
    void peer.ask('close').then(() => worker.terminate())
    for (const stop of watches.values()) stop()
    watches.clear()
    stopUpdates()
  }
  return { peer, updateAccess, close }
}

function serveTelemetry(
  host: ThreadHost,
): Pick<MainCalls, 'log' | 'span' | 'addSeries' | 'report'> {
  const { log, tracer, traffic } = host.runtime
  const recorders: ReturnType<typeof createRecorder>[] = []
  return {
    log: (components, level, logged, fields) =>
      components.reduce((parent, name) => parent.component(name), log)[level](logged, fields),
    span: (span) => recordThreadSpan(tracer, span),
    addSeries: (series) => void recorders.push(createRecorder(host, series)),
    report(samples, traceIds, added) {
      for (let at = 1; at < samples.length; at += 2) {
        const traceId = traceIds.get(at)
        recorders[samples[at - 1]!]!(samples[at]!, traceId ? new Span(traceId, '0') : undefined)
      }
      traffic.callCount += added.callCount
      traffic.errorCount += added.errorCount
      traffic.sumMs += added.sumMs
    },
  }
}

function createRecorder(
  { runtime: { meter, clock }, rules, gauges }: ThreadHost,
  [type, name, options]: Series,
): (value: number, span: Span | undefined) => void {
  if (type === 'calls') return (value) => rules.count(name, clock.monotonic(), value, options)
  if (type === 'counter') {
    const counter = meter.counter(name, options)
    return (value) => counter.add(value)
  }
  if (type === 'histogram') {
    const histogram = meter.histogram(name, options)
    return (value, span) => histogram.record(value, span)
  }
  const key = JSON.stringify([name, options.labels])
  meter.gauge(name, options, () => gauges.get(key) ?? 0)
  return (change) => void gauges.set(key, (gauges.get(key) ?? 0) + change)
}

function serveRules({ runtime: { clock }, rules }: ThreadHost): Pick<MainCalls, 'enter' | 'end'> {
  const admissions = new Map<number, Admission>()
  return {
    enter(id, route, request, caller) {
      const admission = rules.enter(route, clock.monotonic(), request, caller)
      if (admission instanceof Error) return { kind: 'refused', reason: admission.message }
      admissions.set(id, admission)
      const waitMs = Math.max(0, ...admission.map(([, entry]) => entry.waitMs))
      return { kind: 'admitted', waitMs }
    },
    end(id, outcome) {
      rules.end(admissions.get(id) ?? [], clock.monotonic(), outcome)
      admissions.delete(id)
    },
  }
}
