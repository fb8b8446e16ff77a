/**
 * The publications of all gRPC connections. A publication's id is its address, so that it survives a
 * reconnect. Several connections may register one address, such as that of a load balancer. It then
 * has the newest metadata, and stays listed as long as any of these connections registers it.
 */
import { isSetteeError } from '@settee/kit/internal'
import type { NacosInstance } from '@settee/nacos/internal'
import type { ServiceName } from '../protocol/names.ts'
import type { DirectorySession, PublicationKey } from '../server/directory.ts'
import { urlOf } from './instances.ts'

interface Registration extends PublicationKey {
  /** As the client has sent them. */
  readonly instances: readonly NacosInstance[]
  readonly application: string
}

type ForInstance<Result> = (service: ServiceName, instance: NacosInstance) => Result

interface Owner {
  readonly session: DirectorySession
  readonly request: Registration
}

export class GrpcPublications {
  /** The newest owner is the last. */
  readonly #owners = new Map<string, readonly Owner[]>()
  readonly #adjust: ForInstance<NacosInstance>

  /** @param adjust returns a registered instance as it is to be listed. */
  constructor(adjust: ForInstance<NacosInstance>) {
    this.#adjust = adjust
  }

  /** Returns the instances as they were registered; by default, those of all services. */
  *list(wanted?: ServiceName): Iterable<{ service: ServiceName; instance: NacosInstance }> {
    for (const owners of this.#owners.values()) {
      const { service, instances } = owners.at(-1)!.request
      if (wanted !== undefined && !isSameService(service, wanted)) continue
      for (const instance of instances) yield { service, instance }
    }
  }

  /** Publishes the instances again for which `adjust` has a new result. */
  republish(isAffected: ForInstance<boolean>): void {
    for (const owners of this.#owners.values()) {
      const { service, instances } = owners.at(-1)!.request
      if (instances.some((one) => isAffected(service, one))) this.#trySend(owners.at(-1)!)
    }
  }

  publish(session: DirectorySession, request: Registration): void {
    this.#send({ session, request })
    this.#owners.set(textOf(request), [...this.#othersOf(session, request), { session, request }])
  }

  withdraw(session: DirectorySession, key: PublicationKey): void {
    if (!this.release(session, key)) session.withdraw(key)
  }

  /** Passes the publication on to another connection. Returns false if none can take it. */
  release(session: DirectorySession, key: PublicationKey): boolean {
    const others = this.#othersOf(session, key)
    const next = others.at(-1)
    if (next === undefined) this.#owners.delete(textOf(key))
    else this.#owners.set(textOf(key), others)
    return next !== undefined && this.#trySend(next)
  }

  #send({ session, request: { instances, ...request } }: Owner): void {
    const urls = instances.map((one) => urlOf(this.#adjust(request.service, one)))
    session.publish({ ...request, urls })
  }

  #trySend(owner: Owner): boolean {
    try {
      this.#send(owner)
      return true
    } catch (error) {
      if (isSetteeError(error)) return false
      throw error
    }
  }

  #othersOf(session: DirectorySession, key: PublicationKey): readonly Owner[] {
    return this.#owners.get(textOf(key))?.filter((owner) => owner.session !== session) ?? []
  }
}

function isSameService(one: ServiceName, other: ServiceName): boolean {
  return one.name === other.name && one.group === other.group && one.namespace === other.namespace
}

function textOf({ service, id }: PublicationKey): string {
  return JSON.stringify([service.namespace, service.group, service.name, id])
}
