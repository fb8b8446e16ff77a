/** A proxy-wasm filter of one listener and one thread: its instances, its timer and its requests. */
import { messageOf, printable, type Timer } from '@settee/kit/internal'
import type { WasmModule } from '@settee/wasm/internal'
import { HostContext, hostStatus, startInstance } from '@settee/wasm/internal/host'
import type { HostCalls, ProxyWasmInstance } from '@settee/wasm/internal/host'
import type { ListenerConfig, WasmFilterConfig } from '../config/model.ts'
import type { MeshRequest } from '../core/request.ts'
import type { FilterRequest, MeshFilter, RequestOutcome } from '../filters.ts'
import type { Exchange } from '../proxy/exchange.ts'
import type { Runtime } from '../proxy/runtime.ts'
import type { Upstream } from '../upstream/upstream.ts'
import { Callouts } from './callouts.ts'
import { createGrpcCalls } from './grpc-calls.ts'
import { readNodeProperty } from './properties.ts'
import { storeOf, type Store } from './stores.ts'
import { FilterStream } from './stream.ts'

export const laterCallbacks: readonly string[] = [
  'request_body',
  'request_trailers',
  'response_headers',
  'response_body',
  'response_trailers',
].map((name) => `proxy_on_${name}`)
const logMethods = { trace: 'debug', critical: 'error' } as const
/** If this many requests or ticks in a row trap, the cause is probably the state of the instance. */
const maxTrapsInRow = 3
/** A replaced instance lives until its last request has ended. */
const maxInstanceCount = 4

class RootContext extends HostContext {
  readonly #runtime: Runtime

  constructor(runtime: Runtime) {
    super()
    this.#runtime = runtime
  }

  override getProperty(path: string): Uint8Array | undefined {
    return readNodeProperty(this.#runtime, path) ?? super.getProperty(path)
  }
}

export class WasmFilter implements MeshFilter {
  /** The listener's name and the file's, such as `main/auth.wasm`. */
  readonly name: string
  readonly subject: string
  readonly config: WasmFilterConfig
  readonly runtime: Runtime
  /** Whether it sees bodies, trailers and responses too. */
  readonly seesAll: boolean
  readonly streams: Map<MeshRequest, FilterStream> = new Map()
  readonly touched: Set<FilterStream> = new Set()
  readonly undoSteps: (() => void)[] = []
  readonly #module: WasmModule
  readonly #callouts: Callouts
  readonly #store: Store
  readonly #reportedCalls = new Set<string>()
  /** The instances that have requests, with their number. */
  readonly #streamCounts = new Map<ProxyWasmInstance, number>()
  /** It gets the next request. Undefined if that needs a new one. */
  #instance: ProxyWasmInstance | undefined
  /** The context that the running callback has selected last. */
  #selected: HostContext | undefined
  readonly #trapsInRow = { requests: 0, ticks: 0 }
  #isActive = false
  #tickPeriodMs = 0
  #tickTimer: Timer | undefined

  /** Throws if the module cannot start. It has no timer and sends nothing until `activate`. */
  constructor(module: WasmModule, name: string, config: WasmFilterConfig, runtime: Runtime) {
    this.name = name
    this.subject = `the filter "${name}"`
    this.config = config
    this.runtime = runtime
    this.#module = module
    this.#callouts = new Callouts(this)
    this.#store = storeOf(name, runtime)
    const instance = this.#liveInstance()
    this.seesAll = !config.requestHeadersOnly && laterCallbacks.some((one) => instance.has(one))
  }

  /** Called whenever a configuration with this filter takes effect. */
  activate(listener: ListenerConfig, upstreams: ReadonlyMap<string, Upstream>): void {
    this.#isActive = true
    this.#callouts.activate(listener, upstreams)
    this.#store.watchQueues(this.#onQueueReady)
    if (this.#tickTimer === undefined) this.#armTick()
  }

  /** The filter gets no new request. Its ticks continue until its running requests have ended. */
  retire(): void {
    this.#isActive = false
    if (this.streams.size === 0) this.#armTick()
  }

  onRequest(filtered: FilterRequest): Promise<void> | undefined {
    const request = filtered as Exchange
    const instance = this.#liveInstance()
    const stream = new FilterStream(this, instance, request)
    this.streams.set(request, stream)
    this.#countStreams(instance, 1)
    if (this.#tickTimer === undefined) this.#armTick()
    let hasPassed = false
    let wake: (() => void) | undefined
    stream.begin(() => {
      hasPassed = true
      wake?.()
    })
    // The promise of a request that fails is never settled, and is collected with the request.
    return hasPassed ? undefined : new Promise((resolve) => (wake = resolve))
  }

  onEnd(request: MeshRequest, outcome: RequestOutcome): void {
    const stream = this.streams.get(request)
    if (stream === undefined) return
    const { instance, record } = stream
    this.streams.delete(request)
    this.#countStreams(instance, -1)
    record.outcome = outcome
    record.headTimer?.cancel()
    if (!stream.hasTrapped) this.#trapsInRow.requests = 0
    this.run(instance, stream, () => instance.close(stream))
    if (!this.#isActive) this.retire()
  }

  /** Runs callbacks of the module, and then carries out what they have asked for. */
  run(instance: ProxyWasmInstance, owner: HostContext, work: () => void): void {
    if (instance.failure !== undefined) return
    this.#selected = undefined
    try {
      work()
    } catch (error) {
      // A callback of the root context has probably trapped over the request that it had selected.
      this.#onTrap(instance, owner === instance.root ? this.#selected : owner, error)
    }
    this.undoSteps.length = 0
    for (const stream of this.touched) {
      this.touched.delete(stream)
      stream.settle()
    }
  }

  /** The module is as it was before the callback, so the other requests can continue. */
  #onTrap(instance: ProxyWasmInstance, cause: HostContext | undefined, error: unknown): void {
    for (const undo of this.undoSteps.splice(0).toReversed()) undo()
    const isLost = instance.failure !== undefined
    const failed = (isLost ? [...this.streams.values()] : [cause]).filter(
      (one): one is FilterStream =>
        one instanceof FilterStream && one.instance === instance && one.needsModule,
    )
    if (failed.length > 0) this.#trapsInRow.requests++
    const isReplaced = instance === this.#instance && (isLost || this.#isWornOut(instance))
    if (isReplaced) this.#instance = undefined
    const result = isReplaced ? 'A new instance replaces it' : 'That callback was undone'
    this.runtime.warnRarely(this.subject, `${messageOf(error)}. ${result}.`)
    // None of them may continue while an earlier one is failing.
    for (const stream of failed) stream.hasTrapped = true
    for (const stream of failed) stream.settle()
  }

  /** Undoing a callback does not help a module that has leaked its memory or spoilt its state. */
  #isWornOut({ memory }: ProxyWasmInstance): boolean {
    if (this.#streamCounts.size >= maxInstanceCount) return false
    const { requests, ticks } = this.#trapsInRow
    return (
      Math.max(requests, ticks) >= maxTrapsInRow ||
      memory.sizeBytes > this.config.maxMemoryBytes / 2
    )
  }

  #countStreams(instance: ProxyWasmInstance, change: number): void {
    const count = (this.#streamCounts.get(instance) ?? 0) + change
    if (count === 0) this.#streamCounts.delete(instance)
    else this.#streamCounts.set(instance, count)
  }

  #liveInstance(): ProxyWasmInstance {
    if (this.#instance !== undefined) return this.#instance
    const { name, subject, config, runtime } = this
    this.#trapsInRow.requests = this.#trapsInRow.ticks = 0
    this.#instance = startInstance(this.#module, {
      subject,
      configuration: config.configuration,
      vmConfiguration: config.vmConfiguration,
      configurationEncoding: config.configurationEncoding,
      maxBufferBytes: config.maxMemoryBytes,
      properties: { plugin_name: name, plugin_root_id: config.rootId, plugin_vm_id: '' },
      root: new RootContext(runtime),
      undoesTraps: true,
      reportedCalls: this.#reportedCalls,
      now: () => runtime.clock.now(),
      log(level, message) {
        const method = level === 'trace' || level === 'critical' ? logMethods[level] : level
        runtime.log[method](`${subject}: ${printable(message)}`)
      },
      imports: (instance) => this.#createCalls(instance),
    })
    this.undoSteps.length = 0
    return this.#instance
  }

  #createCalls(instance: ProxyWasmInstance): HostCalls {
    return {
      ...this.#store.createCalls(instance),
      ...this.#callouts.createCalls(instance),
      ...createGrpcCalls(instance),
      proxy_set_tick_period_milliseconds: (periodMs: number) => {
        this.#tickPeriodMs = Math.min(periodMs >>> 0, 2 ** 31 - 1)
        this.#armTick()
        return hostStatus.ok
      },
      proxy_set_effective_context: (id: number) => {
        const context = (this.#selected = instance.select(id) ? instance.current : undefined)
        if (context === undefined) return hostStatus.badArgument
        if (context instanceof FilterStream) this.undoSteps.push(context.save())
        return hostStatus.ok
      },
    }
  }

  #armTick(): void {
    this.#tickTimer?.cancel()
    const isWanted = this.#tickPeriodMs > 0 && (this.#isActive || this.streams.size > 0)
    const { clock } = this.runtime
    this.#tickTimer = isWanted ? clock.after(this.#tickPeriodMs, () => this.#tick()) : undefined
  }

  #tick(): void {
    this.#armTick()
    // A replaced instance may have paused requests that only its tick resumes.
    const replaced = [...this.#streamCounts.keys()].filter((one) => one !== this.#instance)
    for (const instance of [undefined, ...replaced]) this.#callRoot(instance, 'proxy_on_tick')
  }

  readonly #onQueueReady = (queueId: number): void => {
    if (this.#isActive || this.streams.size > 0)
      this.#callRoot(undefined, 'proxy_on_queue_ready', queueId)
  }

  /** @param chosen undefined for the instance that gets the next request. */
  #callRoot(chosen: ProxyWasmInstance | undefined, callback: string, ...values: number[]): void {
    try {
      const instance = chosen ?? this.#liveInstance()
      const { root } = instance
      const isCounted = chosen === undefined && callback === 'proxy_on_tick'
      this.run(instance, root, () => {
        if (isCounted) this.#trapsInRow.ticks++
        instance.call(root, callback, root.id, ...values)
        if (isCounted) this.#trapsInRow.ticks = 0
      })
    } catch (error) {
      this.runtime.warnRarely(this.subject, messageOf(error))
    }
  }
}
