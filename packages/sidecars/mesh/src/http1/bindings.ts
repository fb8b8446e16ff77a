/**
 * The upstream connections that belong to one client connection, at most one for each cluster and
 * routing tag. They carry state such as a sign-in, so none is ever replaced or pooled: when one closes,
 * the client's connection closes too, and the client starts again as it would without a proxy.
 */
import type { RouteConfig } from '../config/model.ts'
import { findTargetAmong, type Placement } from '../proxy/placement.ts'
import type { Cluster } from '../upstream/cluster.ts'
import type { Upstream } from '../upstream/upstream.ts'
import type { UpstreamConnection } from './pool.ts'

export interface Binding extends Placement {
  readonly connection: UpstreamConnection
}

/** A client that needs more has to open another connection. */
const maxBindingCount = 32

export class Bindings {
  readonly #all: Binding[] = []
  readonly #onClose: () => void

  /** @param onClose is called when one of the connections has closed. */
  constructor(onClose: () => void) {
    this.#onClose = onClose
  }

  /** Whether the client's connection must not start another request. */
  get isBroken(): boolean {
    if (this.#all.length > maxBindingCount) return true
    return this.#all.some(({ connection }) => !connection.isPersistent || connection.link.isClosed)
  }

  /** Whether a new configuration or the registry has removed or replaced one of the endpoints. */
  get isOutdated(): boolean {
    return this.#all.some(({ candidate }) => candidate.endpoint.isRetired)
  }

  /** Whether a previous sidecar must be told to bind its connection too. */
  get mustAnnounce(): boolean {
    return this.#all.some(({ connection }) => connection.exclusivity === 'announced')
  }

  add(binding: Binding): void {
    this.#all.push(binding)
    binding.connection.bind(this.#onClose)
  }

  findUpstream(route: RouteConfig): Upstream | undefined {
    return findTargetAmong(this.#all, route)
  }

  find(cluster: Cluster, tagKey: string): Binding | undefined {
    return this.#all.find((one) => one.cluster === cluster && one.tagKey === tagKey)
  }

  /** A cluster that counts as unused would be removed, together with its endpoints. */
  markUsed(nowMs: number): void {
    for (const { cluster } of this.#all) cluster.lastUsedMs = nowMs
  }

  close(): void {
    for (const { connection } of this.#all) connection.closeIfIdle()
  }
}
