/** A proxy-wasm filter of one listener and one thread: its instance, its timer and its requests. */
import { messageOf, printable, type Timer } from '@settee/kit/internal'
import type { WasmModule } from '@settee/wasm/internal'
import { hostStatus, startInstance, type ProxyWasmInstance } from '@settee/wasm/internal/host'
import type { ListenerConfig, WasmFilterConfig } from '../config/model.ts'
import type { MeshRequest } from '../core/request.ts'
import type { FilterRequest, MeshFilter } from '../filters.ts'
import type { Exchange } from '../proxy/exchange.ts'
import type { Runtime } from '../proxy/runtime.ts'
import type { Upstream } from '../upstream/upstream.ts'
import { Callouts } from './callouts.ts'
import { createStoreCalls } from './stores.ts'
import { FilterStream } from './stream.ts'

export const laterCallbacks: readonly string[] = [
  'request_body',
  'response_headers',
  'response_body',
].map((name) => `proxy_on_${name}`)
const logMethods = { trace: 'debug', critical: 'error' } as const

export class WasmFilter implements MeshFilter {
  /** The listener's name and the file's, such as `main/auth.wasm`. */
  readonly name: string
  readonly subject: string
  readonly config: WasmFilterConfig
  readonly runtime: Runtime
  /** Whether it sees bodies and responses too. */
  readonly seesAll: boolean
  readonly streams: Map<MeshRequest, FilterStream> = new Map()
  /** The streams on which the running callback has acted. */
  readonly touched: Set<FilterStream> = new Set()
  readonly #module: WasmModule
  readonly #callouts: Callouts
  #instance: ProxyWasmInstance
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
    const instance = (this.#instance = this.#start())
    this.seesAll = !config.requestHeadersOnly && laterCallbacks.some((one) => instance.has(one))
  }

  /** Called whenever a configuration with this filter takes effect. */
  activate(listener: ListenerConfig, upstreams: ReadonlyMap<string, Upstream>): void {
    this.#isActive = true
    this.#callouts.activate(listener, upstreams)
    if (this.#tickTimer === undefined) this.#armTick()
  }

  /** The filter gets no new request. Its ticks continue until its running requests have ended. */
  retire(): void {
    this.#isActive = false
    if (this.streams.size === 0) this.#armTick()
  }

  onRequest(filtered: FilterRequest): Promise<void> | undefined {
    const request = filtered as Exchange
    const stream = new FilterStream(this, this.#liveInstance(), request)
    this.streams.set(request, stream)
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

  onEnd(request: MeshRequest): void {
    const stream = this.streams.get(request)
    if (stream === undefined) return
    this.streams.delete(request)
    this.run(stream.instance, () => stream.instance.close(stream))
    if (!this.#isActive) this.retire()
  }

  /** Runs callbacks of the module, and then carries out what they have asked for. */
  run(instance: ProxyWasmInstance, work: () => void): void {
    if (instance.failure !== undefined) return
    try {
      work()
    } catch (error) {
      this.runtime.warnRarely(this.subject, `${messageOf(error)}. A new instance replaces it.`)
      for (const stream of this.streams.values())
        if (stream.instance === instance && stream.needsModule)
          stream.fail(`has trapped; see the sidecar's log`)
    }
    for (const stream of this.touched) {
      this.touched.delete(stream)
      stream.settle()
    }
  }

  #liveInstance(): ProxyWasmInstance {
    if (this.#instance.failure !== undefined) this.#instance = this.#start()
    return this.#instance
  }

  #start(): ProxyWasmInstance {
    const { name, subject, config, runtime } = this
    return startInstance(this.#module, {
      subject,
      configuration: config.configuration,
      vmConfiguration: config.vmConfiguration,
      configurationEncoding: config.configurationEncoding,
      maxBufferBytes: config.maxMemoryBytes,
      properties: { plugin_name: name, plugin_root_id: config.rootId, 'node.id': runtime.name },
      now: () => runtime.clock.now(),
      log(level, message) {
        const method = level === 'trace' || level === 'critical' ? logMethods[level] : level
        runtime.log[method](`${subject}: ${printable(message)}`)
      },
      imports: (instance) => ({
        ...createStoreCalls(instance, name, runtime),
        ...this.#callouts.createCalls(instance),
        proxy_set_tick_period_milliseconds: (periodMs: number) => {
          this.#tickPeriodMs = Math.min(periodMs >>> 0, 2 ** 31 - 1)
          this.#armTick()
          return hostStatus.ok
        },
      }),
    })
  }

  #armTick(): void {
    this.#tickTimer?.cancel()
    const isWanted = this.#tickPeriodMs > 0 && (this.#isActive || this.streams.size > 0)
    const { clock } = this.runtime
    this.#tickTimer = isWanted ? clock.after(this.#tickPeriodMs, () => this.#tick()) : undefined
  }

  #tick(): void {
    this.#armTick()
    try {
      const instance = this.#liveInstance()
      this.run(instance, () => instance.call(instance.root, 'proxy_on_tick', instance.root.id))
    } catch (error) {
      this.runtime.warnRarely(this.subject, messageOf(error))
    }
  }
}
