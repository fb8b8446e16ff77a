/** The registry server: a node, its Bolt port, and its directory for the other protocols. */
import { frameLength } from '@settee/bolt/internal'
import {
  checkOptionNames,
  durationOrZeroRange,
  numberOptions,
  openAccess,
  portRange,
  processLogger,
  silentMeter,
  systemClock,
  type Access,
  type Clock,
  type Logger,
  type Meter,
  type OptionNames,
  type Service,
} from '@settee/kit/internal'
import { Listener, TimerWheel, type Admission } from '@settee/wire/internal'
import { matching } from '../admin/service-names.ts'
import { defaultProtection, type ProtectionSettings } from '../core/losses.ts'
import type { Overrides, OverrideTable } from '../core/overrides.ts'
import type { KeptList } from '../core/presence.ts'
import type { Datum, RegistryLimits } from '../core/registry.ts'
import { badOption } from '../errors.ts'
import { measurePushes } from '../metrics.ts'
import { serviceNameOf } from '../protocol/names.ts'
import { acceptBolt } from './bolt-connection.ts'
import { Checkpoint, createCheckpointFile } from './checkpoint.ts'
import type { Directory } from './directory.ts'
import type { GossipOptions } from './gossip.ts'
import { NodeDirectory } from './node-directory.ts'
import { RegistryNode } from './node.ts'

export { formatEndpoint, parseEndpoint, weightOf, type EndpointUrl } from '../protocol/endpoint.ts'
export { createServiceName, type ServiceName } from '../protocol/names.ts'
export type * from './directory.ts'
export type { Datum, Publisher, RegistryLimits, Session, Subscription } from '../core/registry.ts'

export interface RegistryServerOptions {
  /** Default 127.0.0.1. */
  readonly host?: string
  /** Default 9600, the session port of SOFARegistry; 0 takes any free port. */
  readonly port?: number
  /** Must be true to listen where other machines can connect. Default false. */
  readonly allowRemote?: boolean
  /** The admission control of the process. Default: none. */
  readonly admission?: Admission | undefined
  /** Returns the access rules; it is first called at the start. Default: everybody may provide. */
  readonly access?: () => Access
  readonly limits?: Partial<RegistryLimits>
  /** The nodes with which endpoints are shared. Default: none. */
  readonly cluster?: GossipOptions['cluster'] | undefined
  /**
   * The settings of mass-offline protection. The function is called at each use, so they may
   * change. Defaults: see {@link ProtectionSettings}.
   */
  readonly protection?: () => Partial<ProtectionSettings>
  /**
   * Time after a start, or after a pause of the process, in which pushes are marked partial, in ms.
   * Default 5000; 0 is none.
   */
  readonly warmUpMs?: number
  /**
   * The file in which the server notes which endpoints exist, so that it knows after a restart when
   * a list is complete. Default: none, and all lists count as complete after `warmUpMs`.
   */
  readonly checkpointFile?: string | undefined
  /** How long a list is held back for the endpoints in `checkpointFile`, in ms. Default 15,000. */
  readonly restartWaitMs?: number
  /**
   * The minimum interval between two pushes of the same service, in ms. Default 50; 0 for no pause.
   */
  readonly pushPauseMs?: number
  /** While this returns true, nothing is pushed. Default: pushes are never held back. */
  readonly holdsPushes?: () => boolean
  readonly clock?: Clock
  /** Default: the process logger. */
  readonly log?: Logger
  /** Records the delay of pushes. Default: none. */
  readonly meter?: Meter
}

export interface RegistryServer extends Service {
  /** The `host:port` on which the server listens. */
  readonly address: string
  readonly port: number
  readonly connectionCount: number
  /** The services and their lists, for further protocols. */
  readonly directory: Directory
  /** The state of all services, by dataInfoId. */
  readonly data: ReadonlyMap<string, Datum>
  /** Grows with every change of {@link data}. */
  readonly version: number
  /** The lists that mass-offline protection currently keeps. */
  readonly keptLists: readonly KeptList[]
  /** The drains, weights and blocks that this server applies. */
  readonly overrides: OverrideTable
  /**
   * Removes the protected endpoints of a service on all nodes, and returns their number. An omitted
   * namespace or group means all of them.
   */
  release(dataId: string, namespace?: string, group?: string): number
  /** Replaces the drains, weights and blocks that this server applies. It stores nothing. */
  setOverrides(overrides: Overrides): void
  /** While pushes are paused, no client of this server receives a list. */
  setPaused(isPaused: boolean): void
  /**
   * Call it before the listeners of other protocols stop. From then on, the endpoints of a closed
   * connection stay listed, because the server has closed it and not the provider.
   */
  beginShutdown(): void
}

const numberRules = {
  port: [9600, portRange],
  warmUpMs: [5000, durationOrZeroRange],
  restartWaitMs: [15_000, durationOrZeroRange],
  pushPauseMs: [50, durationOrZeroRange],
} as const

const optionNames: OptionNames<RegistryServerOptions> = {
  ...numberRules,
  host: true,
  allowRemote: true,
  admission: true,
  access: true,
  limits: true,
  checkpointFile: true,
  cluster: true,
  protection: true,
  holdsPushes: true,
  clock: true,
  log: true,
  meter: true,
}

/**
 * Creates the registry server: Bolt connections in front of the pure {@link Registry}.
 *
 * It stores no endpoint on disk; a publication belongs to its connection. For a while after a start or
 * a long pause, pushes are marked partial, because publishers are still reconnecting.
 * @throws SETTEE_REGISTRY_BAD_OPTION.
 */
export function createRegistryServer(options: RegistryServerOptions = {}): RegistryServer {
  checkOptionNames('createRegistryServer()', options, optionNames, badOption)
  return new BoltRegistryServer(options)
}

class BoltRegistryServer implements RegistryServer {
  readonly name = 'registry'
  readonly directory: Directory
  readonly #node: RegistryNode
  readonly #listener: Listener
  readonly #checkpoint: Checkpoint | undefined
  readonly #restartWaitMs: number

  constructor(options: RegistryServerOptions) {
    const { port, ...durations } = numberOptions('', options, numberRules, badOption)
    const { clock = systemClock, log = processLogger.component('registry') } = options
    const { access = () => openAccess } = options
    const node = new RegistryNode({
      access,
      ...durations,
      limits: options.limits,
      cluster: options.cluster,
      protection: () => ({ ...defaultProtection, ...options.protection?.() }),
      holdsPushes: options.holdsPushes ?? (() => false),
      clock,
      log,
      pushSeconds: measurePushes(options.meter ?? silentMeter),
    })
    this.#node = node
    this.directory = new NodeDirectory(node)
    const { checkpointFile } = options
    this.#checkpoint =
      checkpointFile === undefined
        ? undefined
        : new Checkpoint(node, createCheckpointFile(checkpointFile), log)
    this.#restartWaitMs = durations.restartWaitMs
    const boltPort = {
      node,
      directory: this.directory,
      wheel: new TimerWheel({ clock }),
      log,
      access,
    }
    this.#listener = new Listener({
      name: 'registry',
      host: options.host ?? '127.0.0.1',
      port,
      allowRemote: options.allowRemote ?? false,
      admission: options.admission,
      frameLength,
      accept: (connection) => acceptBolt(boltPort, connection),
    })
  }

  get address(): string {
    return this.#listener.address
  }
  get port(): number {
    return this.#listener.port
  }
  get connectionCount(): number {
    return this.#listener.connectionCount
  }
  get data(): ReadonlyMap<string, Datum> {
    return this.#node.registry.data
  }
  get version(): number {
    return this.#node.version
  }
  get keptLists(): readonly KeptList[] {
    return this.#node.presence.keptLists
  }

  get overrides(): OverrideTable {
    return this.#node.registry.overrides
  }

  release(dataId: string, namespace?: string, group?: string): number {
    const isMatch = matching({ dataId, namespace, group })
    const node = this.#node
    const keptListings = this.keptLists.flatMap(({ kept }) => kept)
    const releasedListings = keptListings.filter(
      ({ register }) => register.dataId === dataId && isMatch(serviceNameOf(register)),
    )
    node.onChanged(node.presence.stepRelease(releasedListings, node.clock.now()))
    return releasedListings.length
  }

  setOverrides(overrides: Overrides): void {
    this.#node.setOverrides(overrides)
  }

  setPaused(isPaused: boolean): void {
    this.#node.isPaused = isPaused
  }

  beginShutdown(): void {
    this.#node.isShuttingDown = true
  }

  async start(): Promise<void> {
    await this.#checkpoint?.load(this.#restartWaitMs)
    await this.#listener.start()
    await this.#node.start()
  }

  async stop(): Promise<void> {
    this.#node.stop()
    await this.#listener.stop()
    await this.#checkpoint?.flush()
  }
}
