/** Takes locks, holds leases and reserves numbers through one client. */
import type { KvClient, KvLock } from '../../src/types.ts'
import { codeOf, ignoreOutage, type ClientMachine } from './client-machine.ts'
import type { Histories } from './histories.ts'
import type { LockAuditor } from './lock-auditor.ts'
import { lockNames, sequenceName, type KvWorld } from './world.ts'

export const leasedPrefix = 'x/z-leased/'

function ignoreLoss(error: unknown): undefined {
  return /_(LEASE_LOST|LOCK_TIMEOUT)$/.test(codeOf(error)) ? undefined : ignoreOutage(error)
}

export interface LockUserOptions {
  readonly world: KvWorld
  readonly machine: ClientMachine
  readonly kv: KvClient
  readonly auditor: LockAuditor
  readonly histories: Histories
}

export class LockUser {
  readonly #options: LockUserOptions

  constructor(options: LockUserOptions) {
    this.#options = options
  }

  /** Resolves with whether it has held the lock. */
  async useLock(name: string = this.#options.world.chance.pick(lockNames)): Promise<boolean> {
    const { world, machine, kv, auditor } = this.#options
    const options = { ttlMs: world.ttlMs, owner: machine.name }
    const startUs = world.readTimeUs()
    const taking = world.chance.happens(0.3)
      ? kv.tryLock(name, options)
      : kv.lock(name, { ...options, waitMs: 3000 })
    const lock = await taking.catch(ignoreLoss)
    if (lock === undefined) return false
    auditor.onLocked(lock, startUs)
    world.count('locks taken')
    await machine.pause(world.chance.pick([30, 300, 1500]))
    if (lock.signal.aborted) world.count('locks lost')
    // It writes even if it has lost the lock, as a holder does that has not looked.
    await this.#writeFenced(lock).catch(ignoreOutage)
    await lock.release().catch(ignoreOutage)
    return true
  }

  async useLease(): Promise<void> {
    const { world, machine, kv, histories } = this.#options
    const lease = await kv.grantLease({ ttlMs: world.ttlMs }).catch(ignoreLoss)
    if (lease === undefined) return
    world.count('leases granted')
    const key = leasedPrefix + lease.id
    const revision = await kv.put(key, '', { lease }).catch(ignoreLoss)
    await machine.pause(world.chance.pick([100, 2 * world.ttlMs]))
    const entries = await kv.getMany([key]).catch(ignoreOutage)
    if (lease.signal.aborted) world.count('leases lost')
    else if (revision !== undefined && entries !== undefined) {
      const isKnown = histories.found[world.rangeOf(key)]?.items.get(key) !== undefined
      const mayBeLost = histories.floor < Infinity && histories.of(revision) === 0 && !isKnown
      world.check(entries[0] !== undefined || mayBeLost, 'a lease outlasts its signal', key)
      world.count('leased keys found')
    }
    await lease.revoke().catch(ignoreOutage)
  }

  async reserveNumber(): Promise<void> {
    const { world, kv, auditor } = this.#options
    const startUs = world.readTimeUs()
    const number = await kv.reserve(sequenceName, 1).catch(ignoreOutage)
    if (number === undefined) return
    auditor.onReserved(sequenceName, number, startUs)
    world.count('numbers reserved')
  }

  async #writeFenced(lock: KvLock): Promise<void> {
    const { world, kv, auditor } = this.#options
    const { succeeded, revision } = await kv.transaction({
      if: [lock.condition],
      do: [{ put: `${lock.name}/fenced`, value: String(lock.token) }],
    })
    if (succeeded) auditor.onFenced(lock, revision)
    world.count(succeeded ? 'fenced writes' : 'fenced writes refused')
  }
}
