/** The options of an instance, and what its host calls can use. */
import type { AbiVersion, ModuleLogLevel } from './abi.ts'
import type { HostContext } from './context.ts'
import type { ModuleMemory } from './memory.ts'

/** By import name. A call returns a status of `hostStatus`, or throws a `HostCallError`. */
export type HostCalls = Record<string, (...values: never[]) => number>

export interface InstanceOptions {
  /** Names the module in errors, such as `the filter "auth"`. */
  readonly subject: string
  log(level: ModuleLogLevel, message: string): void
  /** The module's messages below this level are dropped. Default: `info`. */
  readonly logLevel?: ModuleLogLevel
  readonly configuration?: string | undefined
  readonly vmConfiguration?: string | undefined
  /** How both configurations become bytes. Default: UTF-8. */
  readonly configurationEncoding?: 'base64' | undefined
  /** Properties that every context has, such as `plugin_name` and `plugin_root_id`. */
  readonly properties?: Readonly<Record<string, string>>
  /** The size to which the module may extend a buffer. Default: 16 MiB. */
  readonly maxBufferBytes?: number
  /** Returns milliseconds since 1970. Default: `Date.now`. */
  readonly now?: () => number
  /**
   * If true, a callback that traps still throws, but the module is afterwards as it was before that
   * callback, and `failure` stays undefined. It needs a module loaded with `exportsGlobals`, and
   * keeps a copy of its memory.
   */
  readonly undoesTraps?: boolean
  /** The host calls whose failure has been logged. Instances that share it log each only once. */
  readonly reportedCalls?: Set<string>
  /** The root context, if it needs more buffers or other behaviour. */
  readonly root?: HostContext
  /** More imports of the module `env`. They replace built-in calls of the same name. */
  readonly imports?: (instance: ProxyWasmInstance) => HostCalls
  /** Serves `proxy_call_foreign_function`. Returns undefined if there is no such function. */
  readonly callForeign?: (name: string, argument: Buffer) => Uint8Array | undefined
}

/** One instance of a module. Every method that runs the module throws if the module traps. */
export interface ProxyWasmInstance {
  readonly abiVersion: AbiVersion
  readonly memory: ModuleMemory
  readonly root: HostContext
  /** The context on which host calls act. */
  readonly current: HostContext
  /** Why the instance has stopped. It then runs nothing more, and must be replaced. */
  readonly failure: Error | undefined
  /** How many host calls the module has made. */
  readonly hostCallCount: number
  /** Whether the module exports this function. */
  has(name: string): boolean
  /** Calls an export with `context` as the current one. Returns undefined if it is absent. */
  call(context: HostContext, name: string, ...values: number[]): number | undefined
  /** Gives the context an id, and announces it to the module. */
  open(context: HostContext): void
  /** Runs the module's last callbacks for the context. It does nothing after a failure. */
  close(context: HostContext): void
  /** Makes another open context the current one. Returns false if there is none with this id. */
  select(contextId: number): boolean
  log(level: ModuleLogLevel, message: string): void
  nowNs(): bigint
}
