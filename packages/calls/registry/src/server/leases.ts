/**
 * Publications without a connection. The node that receives a renewal takes the publication over,
 * so a client may renew on any node. Time is counted in ticks, so a node that was paused does not
 * expire the leases that it could not renew.
 */
import { tickMs } from '../core/node-states.ts'
import type { Publisher, Session } from '../core/registry.ts'
import { dataInfoIdOf } from '../protocol/messages.ts'
import { dataInfoOf } from '../protocol/names.ts'
import type { ClientInfo, Leases, PublicationKey, PublishRequest } from './directory.ts'
import type { RegistryNode } from './node.ts'
import { nameOf, registerOf, registrationKeyOf, unregisterOf } from './registers.ts'

interface Lease {
  readonly key: PublicationKey
  readonly session: Session
  /** The value of `NodeStates.ageMs` after which the lease has expired. */
  expiresMs: number
}

export class LeaseTable implements Leases {
  readonly #node: RegistryNode
  readonly #leases = new Map<string, Lease>()
  /** One for each protocol and IP address, so that the limits of a connection apply. */
  readonly #sessions = new Map<string, Session>()

  constructor(node: RegistryNode) {
    this.#node = node
    node.tickListeners.add(() => this.#expire())
  }

  grant(client: ClientInfo, request: PublishRequest, ttlMs: number): void {
    const { service, id, urls, application, zone } = request
    const known = this.#findOwn(this.#leases.get(nameOf(request)))?.register
    const register = registerOf(this.#node, request, client.protocol)
    const isRenewal =
      known?.appName === application &&
      known.zone === (zone || register.zone) &&
      known.dataList.length === urls.length &&
      known.dataList.every(({ data }, index) => data === urls[index])
    if (isRenewal && this.renew(client, request, ttlMs)) return
    const session = this.#sessionOf(client)
    this.#node.publish(session, register, client.provider)
    const lease = { key: { service, id }, session, expiresMs: this.#expiryOf(ttlMs) }
    this.#leases.set(nameOf(request), lease)
  }

  renew(client: ClientInfo, key: PublicationKey, ttlMs: number): boolean {
    const denial = this.#node.rights.check(client.provider, key.service.name)
    if (denial !== undefined) throw denial
    const lease = this.#leases.get(nameOf(key))
    const own = this.#findOwn(lease)
    if (own !== undefined) {
      this.#node.rights.setProvider(own, client.provider)
      lease!.expiresMs = this.#expiryOf(ttlMs)
      return true
    }
    const claim = this.#node.presence.nodeStates.verdict(registrationKeyOf(key))
    if (claim?.state !== 'live') return false
    const { dataList, appName: application, zone } = claim.register
    const urls = dataList.map(({ data }) => data)
    this.grant(client, { service: key.service, id: key.id, urls, application, zone }, ttlMs)
    return true
  }

  read(key: PublicationKey): readonly string[] | undefined {
    return this.#findRegister(key)?.dataList.map(({ data }) => data)
  }

  readApplication(key: PublicationKey): string | undefined {
    return this.#findRegister(key)?.appName
  }

  revoke(client: ClientInfo, key: PublicationKey): void {
    const session = this.#leases.get(nameOf(key))?.session ?? this.#sessionOf(client)
    this.#node.publish(session, unregisterOf(this.#node, key), client.provider)
    this.#leases.delete(nameOf(key))
  }

  /** The next tick may be imminent, so a lease lasts up to one tick longer than it must. */
  #expiryOf(ttlMs: number): number {
    return this.#node.presence.nodeStates.ageMs + Math.ceil(ttlMs / tickMs) * tickMs
  }

  #findRegister(key: PublicationKey): Publisher['register'] | undefined {
    const own = this.#findOwn(this.#leases.get(nameOf(key)))
    if (own !== undefined) return own.register
    const claim = this.#node.presence.nodeStates.verdict(registrationKeyOf(key))
    return claim?.state === 'live' ? claim.register : undefined
  }

  /** Returns the publication of a lease, unless another node or connection has taken it over. */
  #findOwn(lease: Lease | undefined): Publisher | undefined {
    if (lease === undefined) return undefined
    const datum = this.#node.registry.data.get(dataInfoIdOf(dataInfoOf(lease.key.service)))
    const publisher = datum?.publishers.get(lease.key.id)
    return publisher?.session === lease.session ? publisher : undefined
  }

  #sessionOf({ address, protocol }: ClientInfo): Session {
    const ip = address.replace(/^\[(.*)\](?::\d+)?$|^([^:]*):\d+$/, '$1$2')
    const name = `${protocol} ${ip}`
    const session = this.#sessions.get(name) ?? this.#node.registry.stepConnect(ip, protocol)
    this.#sessions.set(name, session)
    return session
  }

  #expire(): void {
    const { ageMs } = this.#node.presence.nodeStates
    const lostPublishers: Publisher[] = []
    for (const [key, lease] of this.#leases) {
      if (ageMs <= lease.expiresMs) continue
      this.#leases.delete(key)
      const publisher = this.#findOwn(lease)
      if (publisher !== undefined) lostPublishers.push(publisher)
    }
    if (lostPublishers.length > 0) this.#node.lose(lostPublishers)
    for (const [name, { publishers }] of this.#sessions) {
      if (publishers.size === 0) this.#sessions.delete(name)
    }
  }
}
