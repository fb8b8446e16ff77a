/**
 * Routed subclasses of the driver's Client and Pool, without a socket. The application uses the
 * driver's API unchanged, and the type checks of ORMs still pass.
 */
import { trackStatement } from '@settee/drivers/internal'
import { runOnce } from '@settee/drivers/internal/postgres'
import type { DriverClient, PgClient, PgPool } from '@settee/drivers/internal/postgres'
import type { PlainQueryClass } from '@settee/drivers/internal/postgres'
import { ignore, bindWaiter } from '../pending-work.ts'
import type { Router } from '../ports.ts'
import { RoutedPg } from './connection.ts'

type Callback = (error?: unknown, result?: unknown) => void

export interface ClientClass {
  new (options?: unknown): DriverClient
  readonly Query: PlainQueryClass
}

/** The members of `pg-pool` 3 that this file uses. */
export interface DriverPool {
  readonly Client: ClientClass
  readonly options: { readonly max: number }
  readonly ending: boolean
  connect(callback?: Callback): unknown
  end(callback?: Callback): Promise<void> | undefined
  on(event: 'error' | 'release', listener: (error: unknown, client: never) => void): unknown
  emit(event: 'error', ...args: unknown[]): unknown
}

export type PoolClass = new (options: object) => DriverPool

const routedKey = Symbol('routed')

export function extendClient(Base: ClientClass, router: Router): ClientClass {
  return class ShardedClient extends Base {
    readonly [routedKey]: RoutedPg = new RoutedPg(this, Base.Query, router)
    declare _connected: boolean
    declare _ending: boolean
    #isReferenced = true

    /** Opens nothing: shard connections are opened when a statement needs them. */
    connect(callback?: Callback): unknown {
      return respondNextTick(callback, [null, this], () => {
        this._connected = true
        this.emit('connect')
      })
    }

    end(callback?: Callback): unknown {
      const isFirst = !this._ending
      this._ending = true
      this[routedKey].end()
      return respondNextTick(callback, [], () => isFirst && this.emit('end'))
    }

    override _pulseQueryQueue(): void {
      this[routedKey].pulse()
    }

    override getTransactionStatus(): string {
      return this[routedKey].session.status
    }

    ref(): void {
      if (this.#isReferenced) return
      this.#isReferenced = true
      for (const link of this[routedKey].session.links) link.client.ref()
    }

    unref(): void {
      this.#isReferenced = false
      for (const link of this[routedKey].session.links) link.client.unref()
    }
  }
}

/**
 * @param maxSize the size of the smallest shard pool. Each client keeps one connection of every
 *   shard, so a larger pool could deadlock.
 * @param afterEnd runs when all clients have ended.
 */
export function extendPool(
  Base: PoolClass,
  Client: ClientClass,
  maxSize: number,
  afterEnd: () => Promise<void>,
): PoolClass {
  return class ShardedPool extends Base {
    constructor(options: { readonly max?: number } = {}) {
      super({ ...options, Client, max: Math.min(options.max || maxSize, maxSize) })
      this.on('error', ignore)
      this.on('release', (_, client: { readonly [routedKey]: RoutedPg }) =>
        client[routedKey].release(),
      )
    }

    override connect(callback?: Callback): unknown {
      return super.connect(callback && bindWaiter(callback))
    }

    override end(callback?: Callback): Promise<void> | undefined {
      const ended = super.end()!.then(afterEnd)
      if (callback === undefined) return ended
      ended.then(() => process.nextTick(callback), callback)
      return undefined
    }

    transaction(work: (client: PgClient) => Promise<unknown>): Promise<unknown> {
      return trackStatement('transaction', runOnce(this as unknown as PgPool, work))
    }
  }
}

/** Responds in the next tick, by callback or by promise, as the driver does. */
function respondNextTick(
  callback: Callback | undefined,
  response: Parameters<Callback>,
  beforeCallback: () => unknown,
): unknown {
  if (callback === undefined) {
    return new Promise(
      (resolve) => void respondNextTick((_, one) => resolve(one), response, beforeCallback),
    )
  }
  process.nextTick(() => {
    beforeCallback()
    callback(...response)
  })
  return undefined
}
