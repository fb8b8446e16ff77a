/** Takes a lock. The wait continues through outages, with a new lease if the old one has ended. */
import { hostname } from 'node:os'
import { kvError } from '../errors.ts'
import { encodeKey, findRange, quoteKey } from '../protocol/keys.ts'
import { pollMs } from '../protocol/messages.ts'
import type { KvLock, LockOptions } from '../types.ts'
import { isOutage, Lease } from './lease.ts'
import type { Router } from './router.ts'

/** Resolves with undefined if the lock is held and `waitMs` is 0. */
export async function takeLock(
  router: Router,
  active: Set<Lease>,
  name: string,
  options: LockOptions & { readonly waitMs: number; readonly signal?: AbortSignal },
): Promise<KvLock | undefined> {
  const { ttlMs = 10_000, owner = `${hostname()}:${process.pid}`, waitMs, signal } = options
  const { clock } = router.options
  const lock = encodeKey('lock', name)
  const range = findRange(router.splitKeys, lock)
  const claim = { lock, owner: encodeKey('owner', owner), waits: waitMs > 0 }
  const deadlineMs = clock.monotonic() + waitMs
  for (let isFirst = true; ; isFirst = false) {
    const lease = new Lease(router, [range], ttlMs, active)
    signal?.throwIfAborted()
    // The first grant has the time of any call, so that a short `waitMs` still gets a free lock.
    const remainingMs = Math.ceil(Math.max(deadlineMs - clock.monotonic(), 1))
    const timeoutMs = isFirst ? undefined : Math.min(remainingMs, router.options.timeoutMs)
    try {
      const granted = await lease.grant(claim, { timeoutMs, ...(signal && { signal }) })
      if (!claim.waits) return granted === 0 ? undefined : createLock(name, owner, granted, lease)
      const wait = { lock, range, granted, waitMs, deadlineMs, signal }
      return createLock(name, owner, await awaitLock(router, lease, wait), lease)
    } catch (error) {
      lease.abandon(error)
      signal?.throwIfAborted()
      if (!claim.waits || (!lease.hasExpired && !isOutage(error))) throw error
      if (clock.monotonic() >= deadlineMs)
        throw lease.hasExpired ? lockTimeout(lock, waitMs) : error
    }
  }
}

interface Wait {
  readonly lock: string
  readonly range: number
  /** The token if the grant has taken the lock, and otherwise 0. */
  readonly granted: number
  readonly waitMs: number
  readonly deadlineMs: number
  readonly signal: AbortSignal | undefined
}

/** Resolves with the token, when the lease holds the lock and can be trusted. */
async function awaitLock(router: Router, lease: Lease, wait: Wait): Promise<number> {
  const { lock, range, granted, waitMs, deadlineMs, signal } = wait
  const { clock, attemptTimeoutMs, timeoutMs } = router.options
  const remainingMs = Math.max(deadlineMs - clock.monotonic(), granted > 0 ? timeoutMs : 0)
  const timer =
    waitMs === Infinity
      ? undefined
      : router.after(remainingMs, () => lease.abandon(lockTimeout(lock, waitMs)))
  const abort = (): void => lease.abandon(signal!.reason)
  if (signal?.aborted === true) abort()
  signal?.addEventListener('abort', abort)
  try {
    const attemptMs = pollMs + attemptTimeoutMs
    const settings = { signal: lease.signal, attemptMs, timeoutMs: Infinity }
    const request = { type: 'awaitLock', lock, lease: lease.id } as const
    let token = granted
    while (token === 0) token = (await router.request<'number'>(range, request, settings)).value
    await lease.confirm()
    return token
  } finally {
    timer?.cancel()
    signal?.removeEventListener('abort', abort)
  }
}

function createLock(name: string, owner: string, token: number, lease: Lease): KvLock {
  return {
    name,
    owner,
    token: BigInt(token),
    condition: { lock: name, token: BigInt(token) },
    get signal() {
      return lease.signal
    },
    release: () => lease.revoke(),
    [Symbol.asyncDispose]: () => lease[Symbol.asyncDispose](),
  }
}

export function lockTimeout(lock: string, waitMs: number): Error {
  const message = `the lock ${quoteKey(lock)} is still held after ${waitMs} ms; listLocks shows its owner`
  return kvError('SETTEE_KV_LOCK_TIMEOUT', message)
}
