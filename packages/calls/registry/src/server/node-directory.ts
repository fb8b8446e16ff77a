/** The {@link Directory} of one node. */
import { isSetteeError } from '@settee/kit/internal'
import type { Session } from '../core/registry.ts'
import { registryError } from '../errors.ts'
import { dataInfoIdOf, defaultZone, type SubscriberRegister } from '../protocol/messages.ts'
import { dataInfoOf, serviceNameOf, type ServiceName } from '../protocol/names.ts'
import type {
  ClientInfo,
  Directory,
  DirectorySession,
  Leases,
  PublicationKey,
  PublishRequest,
  ServiceList,
  SubscribeRequest,
} from './directory.ts'
import { LeaseTable } from './leases.ts'
import { listOf, ListPushes } from './list-pushes.ts'
import type { RegistryNode } from './node.ts'
import { nameOf, registerOf, registrationKeyOf, unregisterOf } from './registers.ts'

export class NodeDirectory implements Directory {
  readonly leases: Leases
  readonly #node: RegistryNode

  constructor(node: RegistryNode) {
    this.#node = node
    this.leases = new LeaseTable(node)
  }

  connect(client: ClientInfo): DirectorySession {
    return new NodeSession(this.#node, client)
  }

  read(service: ServiceName): ServiceList | undefined {
    const { registry, presence, clock, servesLists, isGuessing } = this.#node
    const dataInfoId = dataInfoIdOf(dataInfoOf(service))
    if (!servesLists || !presence.recovery.isComplete(dataInfoId)) return undefined
    const datum = registry.data.get(dataInfoId)
    if (isGuessing && !datum?.publishers.size) return undefined
    return datum ? listOf(datum) : { version: registry.versions.next(clock.now()), endpoints: [] }
  }

  listNames(namespace: string): readonly ServiceName[] | undefined {
    const { registry, presence, servesLists, isGuessing } = this.#node
    if (!servesLists || isGuessing) return undefined
    const { instanceId } = dataInfoOf({ namespace, group: '', name: '' })
    const services = [
      ...registry.data.values().filter(({ publishers }) => publishers.size > 0),
      // The services whose providers may still return after a restart.
      ...presence.recovery.services.filter(
        (one) => !registry.data.get(dataInfoIdOf(one))?.publishers.size,
      ),
    ]
    return services.filter((one) => one.instanceId === instanceId).map(serviceNameOf)
  }

  listNamespaces(): readonly string[] {
    const provided = this.#node.registry.data.values().filter((one) => one.publishers.size > 0)
    return [...new Set(provided.map((one) => serviceNameOf(one).namespace))]
  }

  onNamesChange(listener: () => void): { close(): void } {
    const { nameListeners } = this.#node.events
    const ownListener = (): void => listener()
    nameListeners.add(ownListener)
    return { close: () => void nameListeners.delete(ownListener) }
  }
}

class NodeSession implements DirectorySession {
  readonly #node: RegistryNode
  readonly #session: Session
  readonly #provider: ClientInfo['provider']
  #pushes: ListPushes | undefined
  /** In a cluster: the publications whose versions this node has chosen. */
  readonly #requests = new Map<string, PublishRequest>()
  #subscriptionCount = 0
  #isClosed = false

  constructor(node: RegistryNode, { address, protocol, provider }: ClientInfo) {
    this.#provider = provider
    this.#node = node
    this.#session = node.registry.stepConnect(address, protocol)
  }

  publish(request: PublishRequest): void {
    this.#checkOpen()
    this.#node.publish(
      this.#session,
      registerOf(this.#node, request, this.#session.protocol),
      this.#provider,
    )
    if (request.version !== undefined || !this.#node.isClustered) return
    this.#requests.set(nameOf(request), request)
    this.#node.tickListeners.add(this.#restoreLost)
  }

  withdraw(key: PublicationKey): void {
    this.#requests.delete(nameOf(key))
    this.#node.publish(this.#session, unregisterOf(this.#node, key), this.#provider)
  }

  subscribe(request: SubscribeRequest): { close(): void } {
    this.#checkOpen()
    const [node, session] = [this.#node, this.#session]
    const register: SubscriberRegister = {
      ...dataInfoOf(request.service),
      zone: request.zone || defaultZone,
      appName: request.application,
      registId: `${session.number}.${++this.#subscriptionCount}`,
      eventType: 'REGISTER',
      version: 1,
      scope: 'global',
      takesChanges: false,
    }
    const subscription = node.subscribe(session, register)!
    if (this.#pushes === undefined)
      node.addPusher(session, (this.#pushes = new ListPushes(node, session)))
    this.#pushes.add(subscription, request)
    return { close: () => void node.subscribe(session, { ...register, eventType: 'UNREGISTER' }) }
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#node.tickListeners.delete(this.#restoreLost)
    this.#node.disconnect(this.#session)
  }

  /**
   * During a partition, the client's earlier connection to another node may have got a higher
   * version. Its loss must not remove a publication whose connection to this node is open.
   */
  readonly #restoreLost = (): void => {
    const [node, session] = [this.#node, this.#session]
    if (session.publishers.size >= this.#requests.size) return
    for (const [name, request] of this.#requests) {
      const state = node.presence.nodeStates.verdict(registrationKeyOf(request))?.state
      if (state === 'withdrawn') this.#requests.delete(name)
      if (state === 'withdrawn' || state === 'live') continue
      try {
        node.publish(session, registerOf(node, request, session.protocol), this.#provider)
      } catch (error) {
        // The next tick tries again.
        if (!isSetteeError(error)) throw error
      }
    }
  }

  /** A request may still arrive after its connection has closed, and nothing would end it. */
  #checkOpen(): void {
    if (this.#isClosed) throw registryError('SETTEE_REGISTRY_CLOSED', 'the connection has closed')
  }
}
