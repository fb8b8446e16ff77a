/** A whole sidecar: the listeners, the proxy, and the parts that follow its configuration. */
import { probeDescriptors } from '@settee/wire/descriptors'
import type { MeshConfig } from './config/model.ts'
import { Listeners } from './net/listeners.ts'
import { Ports } from './net/ports.ts'
import { MeshProxy } from './proxy/proxy.ts'
import type { ProxyOptions } from './proxy/runtime.ts'
import type { ProxyStatus } from './proxy/status.ts'
import type { UpgradeStatus } from './upgrade/status.ts'

/** Something that runs beside the proxy, such as the registration of the application. */
export interface SidecarPart {
  /** The key of its state in an upgrade. @format */
  readonly name: string
  /**
   * Checks the configuration and opens ports with `sidecar.ports`, without any other effect.
   * `apply` follows if all parts have succeeded, and otherwise `discard`.
   */
  prepare?(config: MeshConfig): Promise<{ apply(): void; discard?(): void }>
  /** Returns the JSON that a successor needs. It is called while all connections are frozen. */
  save?(): unknown
  /** Gets what the predecessor has saved, before the first `apply`. */
  restore?(state: unknown): void
  /** Resolves when the predecessor may withdraw, for example once this process is registered. */
  whenReady?(): Promise<void>
  /**
   * With `stop`, it is called while the listeners still accept, and they close when it resolves.
   * With `upgrade`, the successor is already serving and ready.
   */
  close?(reason: 'stop' | 'upgrade'): Promise<void>
}

export interface SidecarOptions extends ProxyOptions {
  readonly parts?: readonly ((sidecar: Sidecar) => SidecarPart)[]
  /**
   * The path of a unix socket. `start` takes over from the process that listens there, or starts
   * fresh if none does. Then this process listens there for its own successor.
   */
  readonly upgradeSocket?: string | undefined
  /** The release of this program, for the history of upgrades. */
  readonly version?: string | undefined
}

export interface SidecarStatus extends ProxyStatus {
  readonly listeners: readonly {
    readonly name: string
    readonly host: string
    readonly port: number
  }[]
  readonly upgrade: UpgradeStatus
}

export class Sidecar {
  readonly proxy: MeshProxy
  readonly ports: Ports
  readonly listeners: Listeners
  /** The configuration in force; undefined before the start. */
  config: MeshConfig | undefined
  readonly #end = Promise.withResolvers<'stop' | 'upgrade'>()
  /** Resolves when everything is closed: after `stop` or `destroy`, or after a successor's start. */
  readonly ended: Promise<'stop' | 'upgrade'> = this.#end.promise
  readonly #parts: readonly SidecarPart[]
  #lastChange: Promise<unknown> = Promise.resolve()

  constructor(options: SidecarOptions) {
    this.proxy = new MeshProxy(options)
    this.ports = new Ports(this.proxy.runtime)
    this.listeners = new Listeners(this.ports, this.proxy, this.proxy.runtime.log)
    this.#parts = (options.parts ?? []).map((create) => create(this))
  }

  /** Starts to serve. If it rejects, the sidecar has closed. */
  async start(config: MeshConfig): Promise<void> {
    try {
      await this.configure(config)
    } catch (error) {
      this.destroy()
      throw error
    }
  }

  /** @throws SETTEE_MESH_BAD_CONFIG; the previous configuration then stays in force. */
  configure(config: MeshConfig): Promise<void> {
    const change = this.#lastChange.then(async () => (await this.#prepare(config))())
    this.#lastChange = change.catch(() => {})
    return change
  }

  async status(): Promise<SidecarStatus> {
    const listeners = (this.config?.listeners ?? []).map(({ name, host }) => ({
      name,
      host,
      port: this.listeners.portOf(name)!,
    }))
    const { problem = '' } = probeDescriptors()
    const upgrade = { canPassDescriptors: problem === '', problem, generation: 1, history: [] }
    return { ...this.proxy.status(), listeners, upgrade }
  }

  /** Withdraws the application, lets the running requests finish, and closes. */
  async stop(): Promise<void> {
    await this.#lastChange
    await Promise.all(this.#parts.map(async (part) => part.close?.('stop')))
    this.ports.closeAll()
    await this.proxy.drain()
    this.destroy()
  }

  /** Closes all ports and connections at once. */
  destroy(): void {
    this.ports.closeAll()
    this.proxy.close()
    this.#end.resolve('stop')
  }

  async #prepare(config: MeshConfig): Promise<() => void> {
    const applyToProxy = await this.proxy.prepare(config)
    const changes: { apply(): void; discard?(): void }[] = []
    try {
      for (const part of this.#parts) if (part.prepare) changes.push(await part.prepare(config))
      const applyToListeners = await this.listeners.prepare(config.listeners)
      return () => {
        this.config = config
        applyToProxy()
        applyToListeners()
        for (const change of changes) change.apply()
      }
    } catch (error) {
      for (const change of changes) change.discard?.()
      throw error
    }
  }
}
