/**
 * Finds the connection that can end a branch. Based on
 * org.apache.seata.core.rpc.netty.ChannelManager.
 *
 * A branch belongs to the process `applicationId:ip:port`. Phase two prefers, in this order: that
 * process; another process of the same application on the same machine; a process of that
 * application on another machine; and, for AT, any application that has registered the same
 * resource, because the undo log is in the database. A saga is ended by any process that serves its
 * resource. That resource is named after the application that began the saga.
 */
import { isIP } from 'node:net'
import { splitClientId } from '../core/transaction.ts'
import { BranchType } from '../protocol/status.ts'

/** A connection of a resource manager. */
export interface Channel {
  /** `applicationId:ip:port`, and for a verified client a hash; see {@link splitClientId}. */
  readonly clientId: string
  readonly applicationId: string
  /** Host of the process. */
  readonly ip: string
  readonly isOpen: boolean
}

const always = (): boolean => true

export class ChannelTable<TableChannel extends Channel> {
  readonly #byResource = new Map<string, Set<TableChannel>>()
  readonly #resourcesByChannel = new Map<TableChannel, Set<string>>()

  /** The resources that at least one connection serves. */
  get resources(): Iterable<string> {
    return this.#byResource.keys()
  }

  /** How many resources `channel` serves. */
  resourceCountOf(channel: TableChannel): number {
    return this.#resourcesByChannel.get(channel)?.size ?? 0
  }

  resourcesOf(channel: TableChannel): readonly string[] {
    return [...(this.#resourcesByChannel.get(channel) ?? [])]
  }

  add(channel: TableChannel, resourceId: string): void {
    let channels = this.#byResource.get(resourceId)
    if (channels === undefined) this.#byResource.set(resourceId, (channels = new Set()))
    channels.add(channel)
    let resources = this.#resourcesByChannel.get(channel)
    if (resources === undefined) this.#resourcesByChannel.set(channel, (resources = new Set()))
    resources.add(resourceId)
  }

  removeResource(channel: TableChannel, resourceId: string): void {
    this.#resourcesByChannel.get(channel)?.delete(resourceId)
    const channels = this.#byResource.get(resourceId)
    channels?.delete(channel)
    if (channels?.size === 0) this.#byResource.delete(resourceId)
  }

  remove(channel: TableChannel): void {
    for (const resourceId of this.#resourcesByChannel.get(channel) ?? []) {
      this.removeResource(channel, resourceId)
    }
    this.#resourcesByChannel.delete(channel)
  }

  /** Returns one open connection of each application that serves a resource, by application. */
  findProviders(
    resourceId: string,
    mayServe: (channel: TableChannel) => boolean = always,
  ): ReadonlyMap<string, TableChannel> {
    const channels = [...(this.#byResource.get(resourceId) ?? [])].filter(
      (channel) => channel.isOpen && mayServe(channel),
    )
    return new Map(channels.map((channel) => [channel.applicationId, channel]))
  }

  serves(channel: TableChannel, resourceId: string): boolean {
    return this.#resourcesByChannel.get(channel)?.has(resourceId) === true
  }

  /** Returns the best connection for a branch's phase two; undefined if there is none. */
  find(
    branch: {
      resourceId: string
      clientId: string
      branchType: BranchType
    },
    mayServe: (channel: TableChannel) => boolean = always,
  ): TableChannel | undefined {
    const { resourceId, clientId, branchType } = branch
    let bestChannel: TableChannel | undefined
    let bestRank = branchType === BranchType.AT || branchType === BranchType.SAGA ? 4 : 3
    for (const channel of this.#byResource.get(resourceId) ?? []) {
      if (!channel.isOpen) continue
      const rank = rankOf(channel, clientId)
      if (rank >= bestRank || !mayServe(channel)) continue
      bestChannel = channel
      bestRank = rank
    }
    return bestChannel
  }
}

/**
 * Ranks a connection: 0 is the same process, 1 the same machine, 2 the same application, and 3
 * another application.
 */
function rankOf(channel: Channel, clientId: string): number {
  if (channel.clientId === clientId) return 0
  const ip = parseClientIp(channel.applicationId, clientId)
  if (ip === undefined) return 3
  if (ip !== channel.ip) return 2
  // A branch that a leader of release 0.2.0 has stored lacks the hash of the caller.
  return splitClientId(channel.clientId).processId === clientId ? 0 : 1
}

/**
 * Returns the address in a client id of this application; undefined for another application. Both
 * names and IPv6 addresses may contain colons, so the id can be split only if the name is known.
 */
function parseClientIp(applicationId: string, clientId: string): string | undefined {
  if (!clientId.startsWith(`${applicationId}:`)) return undefined
  const ip = clientId.slice(applicationId.length + 1, clientId.lastIndexOf(':'))
  return isIP(ip) === 0 ? undefined : ip
}
