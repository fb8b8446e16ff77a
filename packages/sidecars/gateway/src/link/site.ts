/** The connections to one other site: it dials them, admits them, and limits their number. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { connect, type TLSSocket } from 'node:tls'
import { messageOf } from '@settee/kit/internal'
import { parseAddress } from '@settee/wire/internal'
import { gatewayError } from '../errors.ts'
import { gatewayCatalog } from '../message-catalog.ts'
import type { Offer } from '../types.ts'
import { Link, type LinkOptions, type LinkOwner, type PeerConnection } from './link.ts'
import { readOffer } from './offer.ts'
import { encodePreface, foreignText, linkRefused, readPreface } from './protocol.ts'
import type { Hello, Preface } from './protocol.ts'
import { Redialer } from './redialer.ts'
import { serverNameOf, type Peer, type SiteTrust } from './trust.ts'

export interface SiteOwner extends LinkOwner {
  /** The name of this gateway's site. */
  readonly ownSite: string
  onOpen(link: Link): void
  onDialFailure(site: string, address: string, error: unknown): void
}

/** The limit of the links that the other site may dial. */
export const maxLinksPerSite = 64
const maxConnectionsPerSite = 2048

export class Site {
  readonly name: string
  /** Replaced on each change, so that a reader may keep it. */
  links: readonly Link[] = []
  /** By address. */
  readonly redialers = new Map<string, Redialer>()
  trust: SiteTrust
  /** When the site got its first link or lost its last one, in ms since the epoch. */
  since: number
  /** Why the last link has closed or the last attempt has failed. */
  lastError: string = gatewayCatalog.format('gateway.notDialed')
  readonly #owner: SiteOwner
  readonly #sockets = new Set<TLSSocket>()
  #offer: Offer = { services: [], topics: [] }
  #closeReason: string | undefined

  constructor(owner: SiteOwner, trust: SiteTrust) {
    this.#owner = owner
    this.trust = trust
    this.name = trust.site.name
    this.since = owner.ctx.clock.now()
  }

  setTrust(trust: SiteTrust): void {
    this.trust = trust
    for (const link of this.links) link.checkTrust(trust)
  }

  /** Sends the offer, and dials the addresses of the configuration. */
  announce(offer: Offer): void {
    const { dial } = this.trust.site
    this.#offer = offer
    for (const link of this.links) link.sendOffer(offer)
    for (const [address, redialer] of this.redialers) {
      if (dial.includes(address)) continue
      this.redialers.delete(address)
      redialer.stop(`${address} is no longer in sites.${this.name}.dial`)
    }
    for (const address of dial.filter((one) => !this.redialers.has(one))) {
      const redialer = new Redialer(this.#owner.ctx, (signal) => this.#dialLink(address, signal))
      this.redialers.set(address, redialer)
    }
  }

  /** Takes a connection whose certificate has been verified. @throws the reason for a refusal. */
  async admit({ socket, peer }: PeerConnection, address: string): Promise<void> {
    const { ownSite } = this.#owner
    this.#checkLimit()
    this.#track(socket)
    const hello = await readPreface(socket)
    this.#checkAgain(peer)
    if (hello['from'] !== this.name || hello['to'] !== ownSite) {
      throw linkRefused(
        `the file of the dialing gateway names the sites "${foreignText(hello['from'])}" and "${foreignText(hello['to'])}", but that of the listening one "${this.name}" and "${ownSite}"; use the same names in both files, or correct "dial"`,
      )
    }
    const accepted = this.links.filter(({ options }) => options.dial === undefined)
    if (hello['link'] !== undefined) {
      const link = accepted.find(({ options }) => options.key === hello['link'])
      if (link === undefined)
        throw linkRefused('the link is unknown here; each gateway needs an address of its own')
      socket.write(encodePreface({}))
      return link.accept({ socket, peer }, hello['ticket'])
    }
    if (accepted.length >= maxLinksPerSite) throw this.#overloaded(`${maxLinksPerSite} links`)
    const [offer, sentOffer, key] = [readOffer(hello['offer']), this.#offer, randomUUID()]
    socket.write(encodePreface({ link: key, offer: sentOffer }))
    this.#open({ socket, peer, site: this.name, key, address, offer, sentOffer })
  }

  remove(link: Link, reason: string): void {
    this.links = this.links.filter((one) => one !== link)
    this.lastError = reason
    if (this.links.length === 0) this.since = this.#owner.ctx.clock.now()
  }

  /** Closes all connections, after they have had one turn to send their last responses. */
  async close(reason: string): Promise<void> {
    this.#closeReason = reason
    for (const redialer of this.redialers.values()) redialer.stop(reason)
    for (const link of this.links) link.close(reason)
    await new Promise(setImmediate)
    await Promise.all(
      Array.from(
        this.#sockets,
        (socket) => new Promise((end) => socket.once('close', end).destroy()),
      ),
    )
  }

  async #dialLink(address: string, signal: AbortSignal): Promise<Link> {
    const { host, port } = parseAddress(address)!
    const sentOffer = this.#offer
    let socket: TLSSocket | undefined
    try {
      const { welcome, ...connection } = await this.#dial(host, port, { offer: sentOffer })
      socket = connection.socket
      signal.throwIfAborted()
      const [key, offer] = [foreignText(welcome['link']), readOffer(welcome['offer'])]
      // A host name may stand for several gateways, and only this one knows the link.
      const ip = socket.remoteAddress ?? host
      const dial = (ticket?: string) => this.#dial(ip, port, { link: key, ticket })
      return this.#open({ ...connection, site: this.name, key, address, offer, sentOffer, dial })
    } catch (error) {
      socket?.destroy()
      if (signal.aborted) throw error
      this.lastError = `${address}: ${messageOf(error)}`
      this.#owner.onDialFailure(this.name, address, error)
      throw error
    }
  }

  async #dial(
    host: string,
    port: number,
    purpose: Omit<Hello, 'from' | 'to'>,
  ): Promise<PeerConnection & { readonly welcome: Preface }> {
    const { ctx, ownSite, timeoutMs } = this.#owner
    this.#checkLimit()
    const socket = connect({
      host,
      port,
      secureContext: this.trust.context,
      servername: serverNameOf(ownSite),
      // `verify` checks the result and the name, before anything is sent.
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    })
    this.#track(socket.setNoDelay(true))
    const timer = ctx.clock.after(timeoutMs, () =>
      socket.destroy(new Error(`no response within ${timeoutMs} ms`)),
    )
    try {
      await Promise.race([once(socket, 'secureConnect'), once(socket, 'close')])
      const peer = this.trust.verify(socket)
      socket.write(encodePreface({ from: ownSite, to: this.name, ...purpose }))
      const welcome = await readPreface(socket)
      if (welcome['refusal'] !== undefined)
        throw linkRefused(`the other gateway refuses: ${foreignText(welcome['refusal'])}`)
      this.#checkAgain(peer)
      return { socket, peer, welcome }
    } catch (error) {
      socket.destroy()
      throw error
    } finally {
      timer.cancel()
    }
  }

  #open(options: LinkOptions): Link {
    if (options.socket.destroyed) throw new Error('the connection was closed after the hello')
    const link = new Link(this.#owner, options)
    if (this.links.length === 0) this.since = link.since
    this.links = [...this.links, link]
    link.sendOffer(this.#offer)
    this.#owner.onOpen(link)
    return link
  }

  /** The configuration may have changed during the hello. */
  #checkAgain(peer: Peer): void {
    const problem = this.#closeReason ?? this.trust.findProblem(peer)
    if (problem !== undefined) throw linkRefused(problem)
  }

  #checkLimit(): void {
    if (this.#sockets.size >= maxConnectionsPerSite)
      throw this.#overloaded(`${maxConnectionsPerSite} connections`)
  }

  #track(socket: TLSSocket): void {
    this.#sockets.add(socket)
    socket.on('error', () => {}).once('close', () => this.#sockets.delete(socket))
  }

  #overloaded(limit: string): Error {
    return gatewayError('SETTEE_GATEWAY_OVERLOADED', `site "${this.name}" already has ${limit}`)
  }
}
