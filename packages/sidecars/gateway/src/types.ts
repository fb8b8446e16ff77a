/**
 * The interfaces between the components of a gateway.
 *
 *     calls ──┐                       ┌── calls
 *     topics ─┼─ links ═══ TLS ═══ links ─┼── topics
 *     tcc ────┘                       └── tcc
 *
 * A link is one control connection between two gateways. It carries the exports, heartbeats, topics
 * and phase two of TCC actions, in both directions. Calls use data connections of their own.
 */
import type { Socket } from 'node:net'
import type { AppContext, Incident } from '@settee/boot/internal'
import type { GatewayConfig, ServiceProtocol } from './config/model.ts'

/** What a site exports to this one. */
export interface Offer {
  readonly services: readonly OfferedService[]
  readonly topics: readonly string[]
}

/** A service that a gateway offers to another site. */
export interface OfferedService {
  readonly name: string
  readonly protocols: readonly ServiceProtocol[]
  /** The methods that are the try of a TCC action. */
  readonly tccMethods: readonly string[]
}

/** An open control connection to one gateway of another site. The other site is not trusted. */
export interface SiteLink {
  /** Unique in this process. */
  readonly id: number
  readonly site: string
  /** The latest offer, which has been validated. */
  readonly offer: Offer
  /**
   * Sends a request to the handler of that name in the other gateway.
   * @throws the handler's error; or SETTEE_GATEWAY_LINK_DOWN, after which it may have run.
   */
  request(name: string, body: Uint8Array, timeoutMs: number): Promise<Buffer>
  /**
   * Opens a data connection, or asks the other gateway to dial one. It arrives there in
   * `onDataConnection`. The socket is paused, and is destroyed when the link closes.
   */
  openDataConnection(): Promise<Socket>
}

/** The connections of a gateway to the gateways of other sites. */
export interface Links {
  /** The open links to a site; there are several if it runs several gateways. */
  of(site: string): readonly SiteLink[]
  /** Calls `listener` when a link has opened or closed, or an offer has changed. */
  onChange(listener: () => void): () => void
  /** A thrown `SetteeError` reaches the other gateway with its code and message. */
  handle(name: string, handler: (body: Buffer, link: SiteLink) => Promise<Uint8Array>): void
  /** Sets the receiver of the data connections that other gateways open. The socket is paused. */
  onDataConnection(accept: (socket: Socket, link: SiteLink) => void): void
}

/** One entry of the audit log. It never contains arguments, results or message bodies. @format */
export interface AuditEntry {
  readonly kind: 'call' | 'try' | 'confirm' | 'cancel' | 'messages' | 'link'
  /** `in` if the other site has sent it. */
  readonly direction: 'in' | 'out'
  readonly site: string
  /** The verified local service, or the one that the other site has named; empty if unknown. */
  readonly caller: string
  /** A service or topic. */
  readonly resource: string
  readonly method: string
  /** `refused` means that this gateway has not passed it on. */
  readonly outcome: 'ok' | 'failed' | 'refused'
  /** The error code, unless the outcome is `ok`. */
  readonly code: string
  readonly durationMs: number
  readonly traceId: string
  /** The key of a TCC action, the offsets of messages, or the reason of a refusal. */
  readonly detail: string
  /** The number of messages. Default 1. */
  readonly count?: number
}

/** The log in which a gateway records what passes between sites. */
export interface Audit {
  /** Appends an entry, and counts it for the metrics and the console. It is cheap enough for each call. */
  record(entry: AuditEntry): void
  /** Set while the log cannot be written. New calls are then refused. */
  readonly problem: string | undefined
}

/** The quotas of the sites, for what they send to this gateway. Times are `clock.monotonic()`. */
export interface Quotas {
  /** Returns why the call is refused, or undefined; `endCall` must then follow once. */
  beginCall(site: string, sizeBytes: number, nowMs: number): string | undefined
  endCall(site: string): void
  /** Takes the quota for messages, and returns how long they must wait first, in ms. */
  takeMessages(site: string, count: number, nowMs: number): number
}

/** What the components of a gateway share. */
export interface GatewayContext {
  readonly ctx: AppContext
  /** The configuration in force. It is replaced when the file changes. */
  readonly config: GatewayConfig
  readonly links: Links
  readonly audit: Audit
  readonly quotas: Quotas
}

/** One exported topic for one site. */
export interface TopicStatus {
  readonly site: string
  readonly topic: string
  /** The number of messages that have not crossed. */
  readonly backlog: number
  /** Why the topic has stopped; empty if it has not. */
  readonly problem: string
}

/** Calls, topics and TCC are each one component. */
export interface GatewayComponent {
  /** Applies `gateway.config`: at the start, and after each change of the file. */
  configure(): Promise<void>
  /** Withdraws what it has announced, and lets running work finish. The links are still open. */
  close(): Promise<void>
  incidents?(): readonly Omit<Incident, 'module'>[]
  topicStatus?(): readonly TopicStatus[]
}

/** Every component fits this type, but only the directory of sites has its method. */
export interface SiteIdSource extends GatewayComponent {
  /** Returns the id of the site that the file lists under this name. */
  findSiteId?(name: string): string | undefined
}

/** The header or attachment that carries the key of a TCC action to its try, confirm and cancel. @format */
export const actionKeyHeader = 'settee-action-key'
