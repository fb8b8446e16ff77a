/**
 * Decides when a list is complete again after a restart. Settee's client merges a partial list with
 * the list that it has, but other clients replace their list with each push. So a list is partial
 * for the former, and held back from the latter, until each endpoint that it had before has
 * registered or unregistered, or until the time is up.
 */
import { fnv1a } from '@settee/kit/internal'
import { dataInfoIdOf, type PublisherRegister } from '../protocol/messages.ts'
import type { DataInfo } from '../protocol/names.ts'
import { addressOf } from './drains.ts'
import { tickMs } from './node-states.ts'

/**
 * The hashes of a publication's id and of its address. A provider that has restarted has a new id,
 * and an unregistration may have no address.
 */
export type Fingerprint = readonly [id: number, address: number]

interface AwaitedService {
  readonly addressById: Map<number, number>
  readonly idsByAddress: Map<number, number[]>
}

export class Recovery {
  /** By dataInfoId. */
  readonly #awaited = new Map<string, AwaitedService>()
  readonly #completedIds: string[] = []
  #remainingMs = 0
  /** How often the wait has ended without all endpoints. */
  timeoutCount = 0

  get isOver(): boolean {
    return this.#awaited.size === 0
  }

  /** The endpoints that have not returned, by dataInfoId. */
  get awaited(): ReadonlyMap<string, readonly Fingerprint[]> {
    return new Map([...this.#awaited].map(([id, { addressById }]) => [id, [...addressById]]))
  }

  get services(): readonly DataInfo[] {
    return Array.from(this.#awaited.keys(), (dataInfoId) => {
      const parts = dataInfoId.split('#@#')
      const [instanceId = '', group = ''] = parts.splice(-2)
      return { dataId: parts.join('#@#'), instanceId, group }
    })
  }

  isComplete(dataInfoId: string): boolean {
    return !this.#awaited.has(dataInfoId)
  }

  stepAwait(dataInfoId: string, fingerprints: readonly Fingerprint[], waitMs: number): void {
    if (waitMs === 0 || fingerprints.length === 0) return
    const service = this.#awaited.get(dataInfoId) ?? {
      addressById: new Map<number, number>(),
      idsByAddress: new Map<number, number[]>(),
    }
    for (const [id, address] of fingerprints) {
      service.addressById.set(id, address)
      const ids = service.idsByAddress.get(address) ?? []
      service.idsByAddress.set(address, ids)
      ids.push(id)
    }
    this.#awaited.set(dataInfoId, service)
    this.#remainingMs = waitMs
  }

  /** Records a registration or unregistration, also one that another node has reported. */
  stepSee(register: PublisherRegister): void {
    const service = this.isOver ? undefined : this.#awaited.get(dataInfoIdOf(register))
    if (service === undefined) return
    const [id, address] = fingerprintOf(register)
    const sameAddressIds = register.dataList.length > 0 ? service.idsByAddress.get(address) : []
    for (const seenId of [id, ...(sameAddressIds?.splice(0) ?? [])])
      service.addressById.delete(seenId)
    if (service.addressById.size > 0) return
    this.#awaited.delete(dataInfoIdOf(register))
    this.#completedIds.push(dataInfoIdOf(register))
  }

  /** Returns the services that have become complete since the last call. */
  takeCompleted(): string[] {
    return this.#completedIds.splice(0)
  }

  /** Returns the services for whose endpoints the wait has just ended. */
  stepTick(): string[] {
    this.#remainingMs -= tickMs
    if (this.#remainingMs >= 0 || this.isOver) return []
    this.timeoutCount++
    const dataInfoIds = [...this.#awaited.keys()]
    this.#awaited.clear()
    for (const dataInfoId of dataInfoIds) this.#completedIds.push(dataInfoId)
    return dataInfoIds
  }
}

export function fingerprintOf({ registId, dataList }: PublisherRegister): Fingerprint {
  return [fnv1a(registId), fnv1a(dataList.map(({ data }) => addressOf(data)).join())]
}
