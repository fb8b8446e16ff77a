/** The lock requests that the leader of a range holds until their lease gets the lock. */
import type { Store } from '../core/store.ts'
import type { Reply, Request } from '../protocol/messages.ts'
import type { Respond } from './watches.ts'

type AwaitLock = Extract<Request, { type: 'awaitLock' }>

/** Replies with the token if the lease holds the lock, and otherwise with 0. */
function readToken(store: Store, { lock, lease }: AwaitLock): Reply & { type: 'number' } {
  const found = store.locks.get(lock)
  return { type: 'number', value: found?.leases[0] === lease ? found.token : 0 }
}

export class LockWaiters {
  /** By lease. A client has one request for a lease, so a repetition replaces the former. */
  readonly #waiting = new Map<string, readonly [AwaitLock, Respond]>()
  /** The leases to which a lock has passed since the last `wake`. */
  readonly #holders: string[] = []

  get count(): number {
    return this.#waiting.size
  }

  add(store: Store, request: AwaitLock, respond: Respond): void {
    this.#answer(store, request.lease)
    const reply = readToken(store, request)
    if (reply.value > 0) return respond(reply)
    this.#waiting.set(request.lease, [request, respond])
    store.onLockPassed = this.#onLockPassed
  }

  /** Answers the requests that the latest commands concern, or with `isTimeout` all. */
  wake(store: Store, isTimeout: boolean): void {
    for (let lease; (lease = this.#holders.pop()) !== undefined;) this.#answer(store, lease)
    if (isTimeout) for (const lease of this.#waiting.keys()) this.#answer(store, lease)
  }

  answerAll(createReply: () => Reply): void {
    if (this.#waiting.size === 0) return
    const reply = createReply()
    for (const [, respond] of this.#waiting.values()) respond(reply)
    this.#waiting.clear()
  }

  readonly #onLockPassed = (lease: string): void => {
    if (this.#waiting.has(lease)) this.#holders.push(lease)
  }

  #answer(store: Store, lease: string): void {
    const waiting = this.#waiting.get(lease)
    if (waiting === undefined) return
    const [request, respond] = waiting
    this.#waiting.delete(lease)
    respond(readToken(store, request))
  }
}
