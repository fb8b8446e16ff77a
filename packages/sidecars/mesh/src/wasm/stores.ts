/** A filter's shared data, queues and metrics. They outlive its instances, and belong to one thread. */
import { HostCallError, hostStatus, type HostCalls } from '@settee/wasm/internal/host'
import type { ProxyWasmInstance } from '@settee/wasm/internal/host'
import type { Runtime } from '../proxy/runtime.ts'
import { FilterMetrics } from './filter-metrics.ts'

const { ok, notFound, empty, casMismatch, internalFailure } = hostStatus
/** For the data and the queues of one filter together. */
const maxStoredBytes = 16 * 2 ** 20
/** What an entry counts besides its key and value. */
const entryBytes = 128

interface Queue {
  readonly id: number
  readonly store: Store
  /** A set, because taking the first item of a long array is slow. */
  readonly items: Set<Buffer>
}

/** The stores of one thread by the filter's name, and all their queues by id. */
interface Stores {
  readonly byFilter: Map<string, Store>
  readonly queues: Queue[]
}

const storesByRuntime = new WeakMap<Runtime, Stores>()

export function storeOf(filter: string, runtime: Runtime): Store {
  const stores: Stores = storesByRuntime.get(runtime) ?? { byFilter: new Map(), queues: [] }
  storesByRuntime.set(runtime, stores)
  const store = stores.byFilter.get(filter) ?? new Store(stores, new FilterMetrics(filter, runtime))
  stores.byFilter.set(filter, store)
  return store
}

export class Store {
  readonly #stores: Stores
  readonly #metrics: FilterMetrics
  readonly #data = new Map<string, { value: Buffer; version: number }>()
  readonly #queues = new Map<string, Queue>()
  #storedBytes = 0
  #onQueueReady: ((queueId: number) => void) | undefined

  constructor(stores: Stores, metrics: FilterMetrics) {
    this.#stores = stores
    this.#metrics = metrics
  }

  /** Announces each item of this store's queues, starting with those that are waiting. */
  watchQueues(onQueueReady: (queueId: number) => void): void {
    if (this.#onQueueReady === onQueueReady) return
    this.#onQueueReady = onQueueReady
    for (const { id, items } of this.#queues.values()) items.forEach(() => this.#announce(id))
  }

  createCalls(host: ProxyWasmInstance): HostCalls {
    return {
      ...this.#metrics.createCalls(host),
      ...this.#createDataCalls(host),
      ...this.#createQueueCalls(host),
    }
  }

  #createDataCalls(host: ProxyWasmInstance): HostCalls {
    return {
      proxy_get_shared_data: (key: number, keySize: number, ...to: [number, number, number]) => {
        const entry = this.#data.get(host.memory.readText(key, keySize, 'latin1'))
        if (entry === undefined) return notFound
        host.memory.writeU32(to[2], entry.version)
        return host.memory.returnBytes(entry.value, to[0], to[1])
      },
      proxy_set_shared_data: (key: number, keySize: number, ...rest: [number, number, number]) => {
        const [at, size, cas] = rest
        const name = host.memory.readText(key, keySize, 'latin1')
        const [old, value] = [this.#data.get(name), host.memory.readBytes(at, size)]
        if (old !== undefined && cas !== 0 && cas !== old.version) return casMismatch
        this.#count(value.length - (old?.value.length ?? -name.length - entryBytes))
        this.#data.set(name, { value, version: ((old?.version ?? 0) % 0x7fff_ffff) + 1 })
        return ok
      },
    }
  }

  #createQueueCalls(host: ProxyWasmInstance): HostCalls {
    const { queues, byFilter } = this.#stores
    return {
      proxy_register_shared_queue: (at: number, size: number, idPointer: number) => {
        const name = host.memory.readText(at, size, 'latin1')
        if (!this.#queues.has(name)) {
          this.#count(name.length + entryBytes)
          queues.push({ id: queues.length + 1, store: this, items: new Set() })
          this.#queues.set(name, queues.at(-1)!)
        }
        host.memory.writeU32(idPointer, this.#queues.get(name)!.id)
        return ok
      },
      // Filters have no VM id, so the name alone finds a queue: the filter's own, or another's.
      proxy_resolve_shared_queue: (
        _vm: number,
        _size: number,
        ...rest: [number, number, number]
      ) => {
        const name = host.memory.readText(rest[0], rest[1], 'latin1')
        const owner = [this, ...byFilter.values()].find((store) => store.#queues.has(name))
        if (owner === undefined) return notFound
        host.memory.writeU32(rest[2], owner.#queues.get(name)!.id)
        return ok
      },
      proxy_enqueue_shared_queue(id: number, at: number, size: number) {
        const queue = queues[id - 1]
        if (queue === undefined) return notFound
        const item = host.memory.readBytes(at, size)
        queue.store.#count(item.length + entryBytes)
        queue.items.add(item)
        queue.store.#announce(id)
        return ok
      },
      proxy_dequeue_shared_queue(id: number, ...to: [number, number]) {
        const queue = queues[id - 1]
        if (queue === undefined) return notFound
        const [item] = queue.items
        if (item === undefined) return empty
        queue.items.delete(item)
        queue.store.#count(-item.length - entryBytes)
        return host.memory.returnBytes(item, ...to)
      },
    }
  }

  /** The module must not be called during a host call. */
  #announce(queueId: number): void {
    setImmediate(() => this.#onQueueReady?.(queueId))
  }

  #count(addedBytes: number): void {
    if (this.#storedBytes + addedBytes > maxStoredBytes) {
      const message = `the shared data and queues would exceed ${maxStoredBytes} bytes`
      throw new HostCallError(internalFailure, message)
    }
    this.#storedBytes += addedBytes
  }
}
