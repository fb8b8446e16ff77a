/**
 * Follows what the other sites offer: which links reach each imported service, and its entries in
 * the local registry. The entries outlast a short outage, during which the gateway refuses calls at
 * once and as not executed; without an entry, a caller would only wait for a provider.
 */
import type { Socket } from 'node:net'
import type { RpcRegistry } from '@settee/discovery/internal'
import type { Permission, Timer } from '@settee/kit/internal'
import { Registrations, sidecarAlpn, type Resolver } from '@settee/mesh/internal/embed'
import type { ServiceProtocol } from '../config/model.ts'
import { serviceKeyOf, serviceProtocols } from '../config/names.ts'
import type { GatewayContext, OfferedService, SiteLink } from '../types.ts'
import { AllowList } from './allow-list.ts'
import { contractOf, ServiceTable } from './service-table.ts'

/** The URL parameter of a gateway's entries in the registry. Its value is the gateway's site. @format */
export const importMarker = 'settee-gateway'
/** How long the services of a site without a link stay in the registry. */
export const keepMs = 10_000

export interface Import {
  readonly name: string
  readonly contract: string
  readonly site: string
  readonly clusterName: string
  readonly allowList: AllowList
  readonly outsideMethods: readonly string[]
  /** By method. */
  readonly permissions: Map<string, Permission>
  /** One for each link that has the service. They differ while that site changes its file. */
  offers: readonly { readonly link: SiteLink; readonly service: OfferedService }[]
  /** The protocols in which the service is registered, and until when without a link. */
  protocols: readonly ServiceProtocol[]
  keptUntilMs: number
}

type Place = Parameters<Registrations['set']>[1]

export class Imports implements Resolver {
  table: ServiceTable<Import> = new ServiceTable()
  readonly #gateway: GatewayContext
  readonly #registrations: Registrations
  readonly #watchers = new Set<() => void>()
  readonly #stopFollowing: () => void
  /** By `clusterName`. */
  #imports = new Map<string, Import>()
  #linksByHost = new Map<string, SiteLink>()
  #place: Place | undefined
  #timer: Timer | undefined

  constructor(gateway: GatewayContext, registry: RpcRegistry) {
    this.#gateway = gateway
    this.#registrations = new Registrations(registry)
    this.#stopFollowing = gateway.links.onChange(() => this.#update())
  }

  configure(address: Omit<Place, 'metadata'>): void {
    const { site: ownSite, sites, imports } = this.#gateway.config
    const allowLists = new Map(sites.map((site) => [site.name, new AllowList(site)]))
    const previous = this.#imports
    this.#place = { ...address, metadata: { [importMarker]: ownSite } }
    this.#imports = new Map()
    this.table = new ServiceTable()
    for (const { name, from: site, outsideMethods = [] } of imports.services) {
      const clusterName = `${site} ${serviceKeyOf(name)}`
      const { protocols = [], keptUntilMs = Infinity } = previous.get(clusterName) ?? {}
      const names = { name, contract: contractOf(name), site, clusterName, outsideMethods }
      const rights = { allowList: allowLists.get(site)!, permissions: new Map() }
      const entry = { ...names, ...rights, offers: [], protocols, keptUntilMs }
      this.#imports.set(clusterName, entry)
      this.table.add(name, serviceProtocols, entry)
    }
    this.#update()
  }

  watch(...[clusterName, protocol, onChange]: Parameters<Resolver['watch']>): () => void {
    const wanted = protocol === 'http2' ? 'tri' : (protocol as ServiceProtocol)
    const report = (): void => {
      const offers = this.#imports.get(clusterName)?.offers ?? []
      const suitable = offers.filter(({ service }) => service.protocols.includes(wanted))
      onChange(suitable.map(({ link }) => ({ url: `${hostOf(link)}:1` })))
    }
    this.#watchers.add(report)
    report()
    return () => this.#watchers.delete(report)
  }

  /** A gateway that is stopping offers nothing, which counts as the start of an outage. */
  isServing(site: string): boolean {
    const links = this.#gateway.links.of(site)
    return links.some(({ offer }) => offer.services.length + offer.topics.length > 0)
  }

  async dial(host: string): Promise<Socket> {
    const link = this.#linksByHost.get(host)
    if (link === undefined) throw new Error('the link has closed')
    // By this name, the proxy knows that "go away" comes from another proxy.
    return Object.assign(await link.openDataConnection(), { alpnProtocol: sidecarAlpn })
  }

  /** Calls that arrive afterwards still find their links. */
  async withdraw(): Promise<void> {
    this.#place = undefined
    this.#timer?.cancel()
    await this.#registrations.clear()
  }

  close(): void {
    this.#stopFollowing()
  }

  #update(): void {
    const { config, links, ctx } = this.#gateway
    const nowMs = ctx.clock.monotonic()
    const open = config.sites.flatMap(({ name }) => links.of(name))
    const offers = Map.groupBy(
      open.flatMap((link) => link.offer.services.map((service) => ({ link, service }))),
      ({ link, service }) => `${link.site} ${serviceKeyOf(service.name)}`,
    )
    this.#linksByHost = new Map(open.map((link) => [hostOf(link), link]))
    for (const entry of this.#imports.values()) {
      entry.offers = offers.get(entry.clusterName) ?? []
      const isLinked = this.isServing(entry.site)
      entry.keptUntilMs = isLinked ? Infinity : Math.min(entry.keptUntilMs, nowMs + keepMs)
      if (!isLinked && nowMs < entry.keptUntilMs) continue
      entry.protocols = [...new Set(entry.offers.flatMap(({ service }) => service.protocols))]
    }
    for (const report of this.#watchers) report()
    if (this.#place !== undefined) this.#register(this.#place, nowMs)
  }

  #register(place: Place, nowMs: number): void {
    const entries = [...this.#imports.values()].filter(({ protocols }) => protocols.length > 0)
    const services = entries.flatMap(({ name, protocols }) =>
      protocols.map((protocol) => ({ name, protocol, metadata: {} })),
    )
    this.#registrations.set(services, place)
    this.#timer?.cancel()
    const delayMs = Math.min(...entries.map(({ keptUntilMs }) => keptUntilMs)) - nowMs
    if (delayMs < Infinity)
      this.#timer = this.#gateway.ctx.clock.after(delayMs, () => this.#update())
  }
}

/** The name of a link as an endpoint of the proxy. It is never looked up. */
function hostOf({ site, id }: SiteLink): string {
  return `${site}.link-${id}`
}
