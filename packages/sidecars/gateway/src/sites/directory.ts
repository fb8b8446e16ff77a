/**
 * The ids of the sites in a gateway's file. The control plane assigns and stores them, so all gateways
 * of a site agree, and a backup holds them together with the branches and positions that use them.
 */
import type { Incident } from '@settee/boot/internal'
import {
  backoffMs,
  isSetteeError,
  messageOf,
  runWithContext,
  type Timer,
} from '@settee/kit/internal'
import * as v from 'valibot'
import type { SiteConfig } from '../config/model.ts'
import { gatewayError } from '../errors.ts'
import type { GatewayComponent, GatewayContext, SiteLink } from '../types.ts'
import { askControlPlane, deniedCode } from './control-plane.ts'
import { credentialsOf } from './credentials.ts'
import { decodeGreeting, encodeGreeting, greetingRequest } from './greeting.ts'
import { listSiteIncidents } from './incidents.ts'
import { maxReportedTries, SitesResponse } from './protocol.ts'
import type { KnownSite, SiteEntry, SiteRecord } from './protocol.ts'
import { listEnds, mergePeriods, type TryPeriod } from './try-periods.ts'

/** What is known of the holder of some credentials, under any name. */
interface Peer {
  uid: string | undefined
  /** The control plane's last answer, and the name and id that the file had then. */
  answer:
    | { readonly known: KnownSite; readonly name: string; readonly id?: string | undefined }
    | undefined
  theirTries: TryPeriod[]
  /** This gateway's tries, from the last one that the control plane has checked. */
  ownTries: TryPeriod[]
  /** The latest try of this site that either site knows. */
  ownTryAt: number
  /** The tries of this site that the other one has reported, and the control plane has yet to check. */
  readonly reportedTries: Set<number>
  /** Set while a greeting is in progress. */
  greeting: Promise<void> | undefined
  hasGreeted: boolean
}

const pollMs = 5000
const retryMs = 500
const backoff = { minMs: 200, maxMs: 3000 }
const greetingTimeoutMs = 2000
const lastRoundTimeoutMs = 5000

export class SiteDirectory implements GatewayComponent {
  /** False if the control plane lacks the module `gateway`. Each id is then the site's name. */
  isStored = true
  readonly #gateway: GatewayContext
  /** By credentials. */
  readonly #peers = new Map<string, Peer>()
  readonly #listeners = new Set<() => void>()
  readonly #closing = new AbortController()
  readonly #stopFollowing: () => void
  #last: SitesResponse | undefined
  #failure: { readonly reason: string; readonly since: number } | undefined
  #running: Promise<void> = Promise.resolve()
  #failureCount = 0
  #queued: Promise<void> | undefined
  #timer: { readonly timer: Timer; readonly dueMs: number } | undefined

  constructor(gateway: GatewayContext) {
    this.#gateway = gateway
    gateway.links.handle(greetingRequest, (body, link) => this.#answerGreeting(body, link))
    this.#stopFollowing = gateway.links.onChange(() => this.#greetAll())
  }

  /** Returns undefined for a name that is not in the file, or whose site is not yet identified. */
  find(name: string): SiteRecord | undefined {
    const site = this.#gateway.config.sites.find((one) => one.name === name)
    return site && this.#knownOf(site)?.record
  }

  findSiteId(name: string): string | undefined {
    return this.find(name)?.id
  }

  /** Like `find`, but asks the control plane if necessary. @throws SETTEE_GATEWAY_UNAVAILABLE. */
  async require(name: string): Promise<SiteRecord> {
    if (this.find(name) === undefined) await this.#refresh()
    const record = this.find(name)
    if (record !== undefined) return record
    const message = `site "${this.#gateway.config.site}" has not yet identified the site "${name}"`
    throw gatewayError('SETTEE_GATEWAY_UNAVAILABLE', message)
  }

  /**
   * Returns the current name of the site at which a try was made; undefined if it has left the file.
   * @param credential absent in a branch of release 0.2.0, which has only the name.
   */
  async findName(formerName: string, credential: string | undefined): Promise<string | undefined> {
    const name = this.#findKnownName(formerName, credential)
    if (name !== undefined) return name
    await this.#refresh()
    return this.#findKnownName(formerName, credential)
  }

  #findKnownName(formerName: string, credential: string | undefined): string | undefined {
    const nameOf = (matches: (record: SiteRecord) => boolean): string | undefined =>
      this.#gateway.config.sites.find((site) => {
        const record = this.#knownOf(site)?.record
        return record !== undefined && matches(record)
      })?.name
    if (credential !== undefined) return nameOf((one) => one.credentials.includes(credential))
    if (this.#last?.otherIds.includes(formerName) === true) return undefined
    return (
      nameOf(({ id }) => id === formerName) ?? nameOf(({ names }) => names.includes(formerName))
    )
  }

  /** Whether `site` may end actions that were tried under `name`. The key must still be known to it. */
  mayUseName(site: string, name: string): boolean {
    if (site === name || this.find(site)?.names.includes(name) === true) return true
    // After a restore, the records may lack the name. It must then belong to no other site.
    return this.#gateway.config.sites.every(
      (one) => one.name !== name && this.find(one.name)?.names.includes(name) === false,
    )
  }

  /**
   * Resolves when a try may leave. The site's name is then stored, so that it is still served after a
   * rename, and that site has said which try it has seen last. @throws SETTEE_GATEWAY_UNAVAILABLE.
   */
  async prepareTry(name: string): Promise<void> {
    await this.require(name)
    const peer = this.#findPeer(name)
    if (peer?.hasGreeted === false) await peer.greeting
  }

  /**
   * Notes the time of a try at a site, which a restore of this site may lose. Returns whether the
   * control plane can check it, so that the other site should remember it too.
   */
  noteOwnTry(name: string, at: number): boolean {
    const peer = this.#findPeer(name)
    if (peer === undefined || this.#last?.canCheckTries !== true) return false
    peer.ownTries = mergePeriods(peer.ownTries, [[at, at]])
    peer.ownTryAt = Math.max(peer.ownTryAt, at)
    return true
  }

  /** Remembers the time of a site's try, so that this site can show that it has been restored. */
  noteTheirTry(name: string, at: number): void {
    const peer = this.#findPeer(name)
    if (peer !== undefined) peer.theirTries = mergePeriods(peer.theirTries, [[at, at]])
  }

  /** Calls `listener` when an id or a name has changed. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  async configure(): Promise<void> {
    const keys = new Set(this.#gateway.config.sites.map((site) => credentialsOf(site).join()))
    for (const key of this.#peers.keys()) if (!keys.has(key)) this.#peers.delete(key)
    // A gateway starts without its control plane too.
    void this.#refresh()
  }

  async close(): Promise<void> {
    this.#stopFollowing()
    this.#closing.abort()
    this.#timer?.timer.cancel()
    await this.#running
    const hasTries = (peer: Peer): boolean => peer.theirTries.length > 0 || peer.ownTryAt > 0
    if (!this.isStored || !this.#peers.values().some(hasTries)) return
    // A failure only loses the times of the last tries.
    await this.#askForIds(AbortSignal.timeout(lastRoundTimeoutMs)).catch(() => {})
  }

  incidents(): readonly Omit<Incident, 'module'>[] {
    const { ctx, config } = this.#gateway
    const sites = config.sites.map((site) => ({ site, known: this.#knownOf(site) }))
    const unknownNames = this.#last?.unknownNames ?? []
    return listSiteIncidents({ sites, unknownNames, failure: this.#failure }, ctx.clock.now())
  }

  #findPeer(name: string): Peer | undefined {
    const site = this.#gateway.config.sites.find((one) => one.name === name)
    return site && this.#peerOf(site)
  }

  #knownOf(site: SiteConfig): KnownSite | undefined {
    const { answer } = this.#peerOf(site)
    return answer?.name === site.name && answer.id === site.id ? answer.known : undefined
  }

  #peerOf(site: SiteConfig): Peer {
    const key = credentialsOf(site).join()
    let peer = this.#peers.get(key)
    if (peer !== undefined) return peer
    const tries = { theirTries: [], ownTries: [], ownTryAt: 0, reportedTries: new Set<number>() }
    peer = { uid: undefined, answer: undefined, greeting: undefined, hasGreeted: false, ...tries }
    this.#peers.set(key, peer)
    return peer
  }

  #schedule(delayMs: number): void {
    const { clock } = this.#gateway.ctx
    const dueMs = clock.monotonic() + delayMs
    if (this.#closing.signal.aborted || (this.#timer?.dueMs ?? Infinity) <= dueMs) return
    this.#timer?.timer.cancel()
    const run = (): void => {
      this.#timer = undefined
      void this.#refresh()
    }
    this.#timer = { dueMs, timer: runWithContext({}, () => clock.after(delayMs, run)) }
  }

  /** Resolves after a round that has begun after this call. It never rejects. */
  #refresh(): Promise<void> {
    return (this.#queued ??= this.#running =
      runWithContext({}, () => this.#running.then(() => this.#runRound())))
  }

  async #runRound(): Promise<void> {
    const { clock, random } = this.#gateway.ctx
    this.#queued = undefined
    if (this.#closing.signal.aborted) return
    try {
      await this.#askForIds(this.#closing.signal).catch((error: unknown) => this.#readIds(error))
      this.#failure = undefined
      this.#failureCount = 0
    } catch (error) {
      this.#failure = { reason: messageOf(error), since: this.#failure?.since ?? clock.now() }
    }
    if (this.#closing.signal.aborted) return
    this.#greetAll()
    this.#schedule(
      this.#failure === undefined ? pollMs : backoffMs(++this.#failureCount, backoff, random),
    )
  }

  /** A gateway without the right to store ids works with those that it reads, and keeps the failure. */
  async #readIds(failure: unknown): Promise<never> {
    if (isSetteeError(failure, deniedCode)) await this.#askForIds(this.#closing.signal, true)
    throw failure
  }

  async #askForIds(signal: AbortSignal, isReadOnly = false): Promise<void> {
    const { ctx, config } = this.#gateway
    const peers = config.sites.map((site) => this.#peerOf(site))
    const entries = config.sites.map((site, i) => toEntry(site, peers[i]!, this.isStored))
    const isLast = this.#closing.signal.aborted
    const body = { site: config.site, uid: this.#last?.uid ?? '', entries, isLast, isReadOnly }
    const fields = await askControlPlane(ctx, '/sites', { body, signal })
    this.isStored = fields !== undefined
    this.#last = this.isStored ? v.parse(SitesResponse, fields) : useNames(config.site, entries)
    const before = JSON.stringify(peers.map(({ answer }) => answer))
    for (const [i, { name, id, ownTriesAt }] of entries.entries()) {
      const [peer, known] = [peers[i]!, this.#last.sites[i]]
      peer.answer = known ? { known: { ...known, theirTries: [] }, name, id } : undefined
      peer.theirTries = mergePeriods(peer.theirTries, known?.theirTries ?? [])
      if (known) forgetCheckedTries(peer, ownTriesAt)
    }
    if (before === JSON.stringify(peers.map(({ answer }) => answer))) return
    for (const listener of this.#listeners) listener()
  }

  #greetAll(): void {
    const { config, links, ctx } = this.#gateway
    if (this.#last === undefined) return
    for (const site of config.sites) {
      const [peer, open] = [this.#peerOf(site), links.of(site.name)]
      if (open.length === 0 || peer.greeting !== undefined) continue
      const link = open[ctx.random.below(open.length)]!
      const greeting = runWithContext({}, () => this.#greet(link, peer))
      peer.greeting = greeting.finally(() => (peer.greeting = undefined))
    }
  }

  async #greet(link: SiteLink, peer: Peer): Promise<void> {
    try {
      const body = this.#greetingFor(peer)
      const { uid, triesAt } = decodeGreeting(
        await link.request(greetingRequest, body, greetingTimeoutMs),
      )
      this.#noteUid(peer, uid)
      const tryAt = Math.max(0, ...triesAt)
      // This gateway has not made that try, so the coordinator may have lost it.
      if (tryAt > peer.ownTryAt) this.#schedule(peer.hasGreeted ? retryMs : 0)
      peer.ownTryAt = Math.max(peer.ownTryAt, tryAt)
      for (const at of triesAt)
        if (peer.reportedTries.size < maxReportedTries) peer.reportedTries.add(at)
      peer.hasGreeted = true
    } catch {
      this.#schedule(retryMs)
    }
  }

  async #answerGreeting(body: Buffer, link: SiteLink): Promise<Uint8Array> {
    const peer = this.#findPeer(link.site)
    if (peer === undefined) throw gatewayError('SETTEE_GATEWAY_UNAVAILABLE', 'the site is unknown')
    this.#noteUid(peer, decodeGreeting(body).uid)
    // The stored times of that site's tries come with its id.
    if (peer.answer === undefined) await this.require(link.site)
    return this.#greetingFor(peer)
  }

  #greetingFor({ theirTries }: Peer): Buffer {
    return encodeGreeting({ uid: this.#last!.uid, triesAt: listEnds(theirTries) })
  }

  #noteUid(peer: Peer, uid: string): void {
    if (peer.uid === uid) return
    const isFirst = peer.uid === undefined
    peer.uid = uid
    // Only the first is urgent, so another site cannot make this gateway flood its control plane.
    if (isFirst) void this.#refresh()
  }
}

/** The latest checked try of this gateway stays, because a restore may still lose it. */
function forgetCheckedTries(peer: Peer, checked: readonly number[]): void {
  for (const at of checked) peer.reportedTries.delete(at)
  const isChecked = (period?: TryPeriod): boolean =>
    period !== undefined && checked.includes(period[1])
  peer.ownTries = peer.ownTries.filter((one, i, all) => !isChecked(one) || !isChecked(all[i + 1]))
}

function toEntry(site: SiteConfig, peer: Peer, isStored: boolean): SiteEntry {
  const { uid, theirTries, ownTries, reportedTries, answer } = peer
  const record = isStored ? answer?.known.record : undefined
  return {
    name: site.name,
    credentials: [...credentialsOf(site)],
    id: site.id,
    formerNames: site.formerNames?.slice(),
    uid,
    remembered: record && { id: record.id, names: record.names, firstOwnName: record.firstOwnName },
    theirTries,
    ownTriesAt: [...reportedTries, ...listEnds(ownTries)],
  }
}

/** The answer for a control plane that stores no ids. */
function useNames(firstOwnName: string, entries: readonly SiteEntry[]): SitesResponse {
  const sites = entries.map(({ name, credentials, id = name, formerNames = [] }) => ({
    record: {
      id,
      names: [...new Set([id, ...formerNames, name])],
      credentials,
      uids: [],
      firstOwnName,
    },
    theirTries: [],
  }))
  return { uid: '', canCheckTries: false, sites, otherIds: [], unknownNames: [] }
}
