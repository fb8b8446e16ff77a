/**
 * What a protocol needs to serve the registry: Nacos, SOFARegistry, HTTP and xDS all work on these
 * names and lists, so each sees what the others publish.
 */
import type { ServiceName } from '../protocol/names.ts'
import type { Provider } from './provider-rights.ts'

export interface ListedEndpoint {
  /** Such as `10.0.0.7:12200?weight=100`, with an operator's weight applied; see `parseEndpoint`. */
  readonly url: string
  readonly application: string
  /** DEFAULT_ZONE if the provider has none. */
  readonly zone: string
  /** The endpoint disappeared together with many others, and may be down. */
  readonly isKept: boolean
}

/** All subscribers get the same `endpoints`, so a protocol can cache its encoding in a WeakMap. */
export interface ServiceList {
  /** It grows with each change, also across a restart unless the clock is set back. */
  readonly version: number
  readonly endpoints: readonly ListedEndpoint[]
}

/** Identifies a publication on all nodes. */
export interface PublicationKey {
  readonly service: ServiceName
  /** A client that registers again, on any node, must use the same id. */
  readonly id: string
  /** Only for clients that number their own changes. Default: newer than every known change. */
  readonly version?: number
}

export interface PublishRequest extends PublicationKey {
  readonly urls: readonly string[]
  readonly application: string
  readonly zone?: string
}

export interface SubscribeRequest {
  readonly service: ServiceName
  readonly application: string
  readonly zone?: string
  /**
   * Sends the whole list, and resolves when the client has it. It is called with the first complete
   * list and after each change, but never while an earlier call is pending. If it fails, it is
   * called again within a second, with the newest list.
   */
  deliver(list: ServiceList): Promise<void> | void
}

export interface ClientInfo {
  /** `ip:port`, or only the IP address. */
  readonly address: string
  /** The name that the console shows, such as `Nacos gRPC`. */
  readonly protocol: string
  /** If set, changes of publications throw SETTEE_ACCESS_DENIED without the right `provide`. */
  readonly provider?: Provider
}

/** The registrations of one connection. Its methods throw SETTEE_REGISTRY_LIMIT. */
export interface DirectorySession {
  /** Adds a publication, or replaces the one with the same key. */
  publish(request: PublishRequest): void
  /** Unregisters a publication, which mass-offline protection never keeps. */
  withdraw(key: PublicationKey): void
  subscribe(request: SubscribeRequest): { close(): void }
  /** Ends the subscriptions. The remaining publications count as lost. */
  close(): void
}

/** Publications that last as long as their client renews them, on any node. */
export interface Leases {
  /** Adds or replaces a publication. It counts as lost after `ttlMs` without a renewal. */
  grant(client: ClientInfo, request: PublishRequest, ttlMs: number): void
  /** Returns false if the publication is unknown or has expired; the client must register again. */
  renew(client: ClientInfo, key: PublicationKey, ttlMs: number): boolean
  /** Returns the URLs as they were granted, without operators' decisions; undefined if unknown. */
  read(key: PublicationKey): readonly string[] | undefined
  /** Returns the application for which the lease was granted; undefined if unknown. */
  readApplication?(key: PublicationKey): string | undefined
  /** Unregisters the publication. It is no error if there is none. */
  revoke(client: ClientInfo, key: PublicationKey): void
}

export interface Directory {
  readonly leases: Leases
  connect(client: ClientInfo): DirectorySession
  /**
   * Returns the list of a service, which is empty for an unknown name. Returns undefined while the
   * list may be incomplete or pushes are paused; the client must then keep the list that it has.
   */
  read(service: ServiceName): ServiceList | undefined
  /** Returns the services that have a provider, or undefined in the same cases as `read`. */
  listNames(namespace: string): readonly ServiceName[] | undefined
  /** Returns the namespaces that have a provider now. */
  listNamespaces?(): readonly string[]
  /** Calls `listener` after a service has got its first provider or lost its last one. */
  onNamesChange(listener: () => void): { close(): void }
}
