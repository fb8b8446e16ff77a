/** The entry point of a worker thread, which runs one proxy. */
import { parentPort, workerData } from 'node:worker_threads'
import { ThreadAccess } from '@settee/access/internal/threads'
import { messageOf, openAccess, silentTracer } from '@settee/kit/internal'
import { createThreadTracer } from '@settee/observe/internal/threads'
import { probeDescriptors } from '../net/descriptors.ts'
import { MeshProxy } from '../proxy/proxy.ts'
import { ProxyConnections } from '../upgrade/connections.ts'
import type { MainCalls, WorkerCalls, WorkerData } from './messages.ts'
import { Peer } from './peer.ts'
import { createRemoteLog, RemoteGuard, RemoteMeter, RemoteResolver } from './remote-services.ts'

const reportIntervalMs = 100
const accessIntervalMs = 1000
const { name, zone, hasResolver, hasTracer, token } = workerData as WorkerData
const { problem } = probeDescriptors()
if (problem !== undefined) throw new Error(problem)

let apply: () => void
const handlers: WorkerCalls = {
  prepare: async (config) => void (apply = await proxy.prepare(config)),
  apply: () => apply(),
  accept(fd, arrival) {
    try {
      proxy.accept(fd, arrival)
    } catch (error) {
      log.warn(`the listener "${arrival.listener}" has lost a connection: ${messageOf(error)}`)
    }
  },
  hasConnections: (listenerNames) => proxy.hasConnections(listenerNames),
  status: () => (report(), proxy.status()),
  drain: (listenerNames, timeoutMs) =>
    proxy.drain(listenerNames, timeoutMs).finally(report).finally(syncAccess),
  close: () => proxy.close(),
  setLimited: (limitedRoutes, fields) => void Object.assign(rules, { limitedRoutes, fields }),
  setAccess: (update) => access!.apply(update),
  setEndpoints: (watchId, endpoints) => resolver.listeners.get(watchId)?.(endpoints),

  describe: () => connections.describe(),
  list: (wanted) => connections.list(wanted),
  freeze: (wanted) => connections.freeze(wanted),
  thaw: () => connections.thaw(),
  abandon: (batch) =>
    connections.abandon((id, bytes) => main.notify('forward', batch, id, new Uint8Array(bytes))),
  isForwarding: () => connections.isForwarding(),
  drainOthers: (wanted) => connections.drainOthers(wanted),
  warmUp: (workload) => connections.warmUp(workload),
  adopt: (frozen) => connections.adopt(frozen),
  deliver: (id, bytes) => connections.deliver(id, bytes),
  endDeliveries: () => connections.endDeliveries(),
}

const main: Peer<MainCalls> = new Peer(parentPort!, handlers)
const log = createRemoteLog(main)
const meter = new RemoteMeter(main)
const rules = new RemoteGuard(main, meter)
const resolver = new RemoteResolver(main)
const access = token === undefined ? undefined : new ThreadAccess(token, (error) => log.warn(error))
const proxy: MeshProxy = new MeshProxy({
  name,
  zone,
  log,
  meter,
  guard: rules.guard,
  access: access ?? openAccess,
  resolver: hasResolver ? resolver : undefined,
  tracer: hasTracer ? createThreadTracer((span) => main.notify('span', span)) : silentTracer,
})
const connections = new ProxyConnections(proxy)

function report(): void {
  meter.report(proxy.runtime.traffic)
}

function syncAccess(): void {
  if (access !== undefined) main.notify('syncAccess', access.permissions.collect())
}

setInterval(report, reportIntervalMs)
setInterval(syncAccess, accessIntervalMs)
parentPort!.on('message', main.receive)
