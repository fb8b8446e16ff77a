/** Starts an instance of a proxy-wasm module, links its imports, and turns a trap into an error. */
import { messageOf } from '@settee/kit/internal'
import { webAssembly, type WasmImports, type WasmModule } from '../engine.ts'
import { wasmError } from '../errors.ts'
import {
  bufferTypes,
  findAbiVersion,
  HostCallError,
  hostStatus,
  logLevels,
  type AbiVersion,
  type ModuleLogLevel,
} from './abi.ts'
import { HostContext } from './context.ts'
import { History, type ModuleExports } from './history.ts'
import { createHostCalls } from './host-calls.ts'
import type { HostCalls, InstanceOptions, ProxyWasmInstance } from './host-types.ts'
import { ModuleMemory } from './memory.ts'
import { createWasiCalls, errno, ModuleExit } from './wasi.ts'

type ModuleFunction = (...values: number[]) => number | undefined

const wasiModules = new Set(['wasi_snapshot_preview1', 'wasi_unstable'])
const rootId = 1

class Instance implements ProxyWasmInstance {
  readonly abiVersion: AbiVersion
  memory!: ModuleMemory
  readonly root: HostContext
  current: HostContext
  failure: Error | undefined
  hostCallCount = 0
  readonly #options: InstanceOptions
  readonly #module: WasmModule
  readonly #imports: WasmImports
  #exports!: ModuleExports
  #allocate!: (sizeBytes: number) => number
  #history: History | undefined
  readonly #contexts = new Map<number, HostContext>()
  readonly #reported: Set<string>
  #lastId = rootId

  constructor(module: WasmModule, options: InstanceOptions) {
    this.#options = options
    this.#module = module
    this.#reported = options.reportedCalls ?? new Set()
    this.current = this.root = options.root ?? new HostContext()
    this.#contexts.set((this.root.id = rootId), this.root)
    this.abiVersion =
      findAbiVersion(module) ??
      this.#refuse('exports no proxy_abi_version_0_1_0, _0_2_0 or _0_2_1. Use a proxy-wasm SDK')
    this.#imports = this.#link(module)
    this.#instantiate()
    this.#start()
    if (options.undoesTraps) this.memory.recorder = this.#history = new History(this.#exports)
  }

  has(name: string): boolean {
    return typeof this.#exports[name] === 'function'
  }

  call(context: HostContext, name: string, ...values: number[]): number | undefined {
    if (this.failure !== undefined) throw this.failure
    const callback = this.#exports[name] as ModuleFunction | undefined
    if (callback === undefined) return undefined
    this.current = context
    this.#history?.begin(name, values)
    try {
      const result = callback(...values)
      this.#history?.commit()
      return result
    } catch (cause) {
      if (name === '_start' && cause instanceof ModuleExit && cause.exitCode === 0) return undefined
      const sizeMiB = Math.ceil(this.memory.sizeBytes / 2 ** 20)
      const message = `${this.#options.subject} has trapped in ${name}, with ${sizeMiB} MiB of memory: ${messageOf(cause)}`
      const error = wasmError('SETTEE_WASM_TRAPPED', message, { cause })
      if (!this.#undoTrap()) this.failure = error
      throw error
    } finally {
      this.current = this.root
    }
  }

  open(context: HostContext): void {
    do this.#lastId = (this.#lastId % 0x7fff_ffff) + 1
    while (this.#contexts.has(this.#lastId))
    this.#contexts.set((context.id = this.#lastId), context)
    try {
      this.call(context, 'proxy_on_context_create', context.id, rootId)
    } catch (error) {
      this.#contexts.delete(context.id)
      throw error
    }
  }

  close(context: HostContext): void {
    if (this.#contexts.get(context.id) !== context) return
    const call = (name: string): unknown => this.failure ?? this.call(context, name, context.id)
    try {
      call('proxy_on_done')
      if (context !== this.root) call('proxy_on_log')
    } finally {
      // After a trap that was undone, the module must still free the context.
      try {
        call('proxy_on_delete')
      } finally {
        this.#contexts.delete(context.id)
      }
    }
  }

  select(contextId: number): boolean {
    this.current = this.#contexts.get(contextId) ?? this.current
    return this.current.id === contextId
  }

  log(level: ModuleLogLevel, message: string): void {
    if (logLevels.indexOf(level) >= logLevels.indexOf(this.#options.logLevel ?? 'info'))
      this.#options.log(level, message)
  }

  nowNs(): bigint {
    return BigInt(Math.floor((this.#options.now ?? Date.now)())) * 1_000_000n
  }

  #instantiate(): void {
    try {
      this.#exports = new webAssembly.Instance(this.#module, this.#imports).exports
    } catch (error) {
      this.#refuse(`cannot be instantiated: ${messageOf(error)}`)
    }
    const { memory, proxy_on_memory_allocate: allocate = this.#exports['malloc'] } = this.#exports
    if (!(memory instanceof webAssembly.Memory)) this.#refuse('does not export "memory"')
    if (typeof allocate !== 'function')
      this.#refuse('exports neither "proxy_on_memory_allocate" nor "malloc"')
    this.#allocate = allocate as (sizeBytes: number) => number
    this.memory = new ModuleMemory(memory, this.#allocate)
  }

  /** Returns false if the state before the trap cannot be restored. */
  #undoTrap(): boolean {
    const history = this.#history
    if (history === undefined) return false
    try {
      this.#instantiate()
      history.restore(this.#exports)
    } catch (error) {
      this.#options.log('warn', `its state cannot be restored after a trap: ${messageOf(error)}`)
      return false
    }
    this.memory.recorder = history
    return true
  }

  #start(): void {
    const { root } = this
    if (this.has('_initialize')) {
      this.call(root, '_initialize')
      this.call(root, 'main', 0, 0)
    } else this.call(root, '_start')
    this.call(root, 'proxy_on_context_create', rootId, 0)
    for (const [callback, type, text] of [
      ['proxy_on_vm_start', bufferTypes.vmConfiguration, this.#options.vmConfiguration],
      ['proxy_on_configure', bufferTypes.pluginConfiguration, this.#options.configuration],
    ] as const) {
      const { length } = (root.buffers[type] = Buffer.from(
        text ?? '',
        this.#options.configurationEncoding,
      ))
      if (this.call(root, callback, rootId, length) === 0)
        this.#refuse(`has rejected its configuration in ${callback}. Its log may give the reason`)
    }
  }

  #link(module: WasmModule): WasmImports {
    const env = { ...createHostCalls(this, this.#options), ...this.#options.imports?.(this) }
    const wasi = createWasiCalls(this)
    const imports: Record<string, HostCalls> = {}
    for (const { module: from, name, kind } of webAssembly.Module.imports(module)) {
      const isWasi = wasiModules.has(from)
      const calls = isWasi ? wasi : env
      const call = Object.hasOwn(calls, name) ? calls[name] : undefined
      const isKnown = from === 'env' && (call !== undefined || name.startsWith('proxy_'))
      if (kind !== 'function' || !(isWasi || isKnown))
        this.#refuse(`imports the ${kind} ${JSON.stringify(`${from}.${name}`)}, which is unknown`)
      imports[from] ??= Object.create(null) as HostCalls
      imports[from][name] = this.#record(this.#wrap(name, call, isWasi))
    }
    return imports
  }

  #record(call: HostCalls[string]): HostCalls[string] {
    return (...values) => {
      if (this.#history?.isReplaying) return this.#history.replayHostCall(this.#allocate)
      this.hostCallCount++
      const status = call(...values)
      this.#history?.onReturn(status)
      return status
    }
  }

  #wrap(name: string, call: HostCalls[string] | undefined, isWasi: boolean): HostCalls[string] {
    if (call === undefined)
      return () => {
        this.#reportOnce(name, 'this host does not implement it')
        return isWasi ? errno.unsupported : hostStatus.unimplemented
      }
    return (...values) => {
      try {
        return call(...values)
      } catch (error) {
        // Any other error ends the callback as a trap does.
        if (!(error instanceof HostCallError)) throw error
        this.#reportOnce(name, error.message)
        this.current.onCallFailed(name, error.message)
        return isWasi ? errno.fault : error.status
      }
    }
  }

  #reportOnce(name: string, problem: string): void {
    if (this.#reported.has(name)) return
    this.#reported.add(name)
    this.#options.log('warn', `the host call ${name} has failed: ${problem}`)
  }

  #refuse(problem: string): never {
    throw wasmError('SETTEE_WASM_BAD_MODULE', `${this.#options.subject} ${problem}`)
  }
}

/** Runs the module's start and configuration callbacks. Throws if it traps or rejects them. */
export function startInstance(module: WasmModule, options: InstanceOptions): ProxyWasmInstance {
  return new Instance(module, options)
}
