/** Checks mutual exclusion, and that fencing tokens and sequences only grow. */
import type { KvLock } from '../../src/types.ts'
import type { Histories } from './histories.ts'
import type { KvWorld } from './world.ts'

interface Issued {
  readonly number: bigint
  readonly endUs: number
}

export class LockAuditor {
  readonly #world: KvWorld
  readonly #histories: Histories
  readonly #locks: KvLock[] = []
  readonly #issued = new Map<string, Issued[]>()
  readonly #fenced: { name: string; token: bigint; revision: number }[] = []

  constructor(world: KvWorld, histories: Histories) {
    this.#world = world
    this.#histories = histories
  }

  onLocked(lock: KvLock, startUs: number): void {
    const { name, token } = lock
    this.#addNumber('fencing tokens grow', name, token, startUs)
    for (const other of this.#locks) {
      if (other.name !== name || other.signal.aborted || lock.signal.aborted) continue
      const [older, newer] = other.token < token ? [other, lock] : [lock, other]
      if (this.#isForgotten(older, newer)) continue
      this.#world.check(
        false,
        'a lock has one holder',
        `${name}: ${older.token} and ${newer.token}`,
      )
    }
    this.#locks.push(lock)
  }

  onReserved(name: string, number: bigint, startUs: number): void {
    this.#addNumber('sequences grow', name, number, startUs)
  }

  /** A write under the lock's condition has succeeded. */
  onFenced({ name, token }: KvLock, revision: number): void {
    for (const other of this.#fenced) {
      if (other.name !== name || other.token === token) continue
      const text = `${name}: ${other.token} at ${other.revision}, and ${token} at ${revision}`
      const isOrdered = other.token < token === other.revision < revision
      this.#world.check(isOrdered, 'a former holder is fenced off', text)
    }
    const isSame = this.#histories.of(token) === this.#histories.of(revision)
    this.#world.check(isSame, 'a former holder is fenced off', `${name}: ${token} at ${revision}`)
    this.#fenced.push({ name, token, revision })
  }

  countHeldAtRecovery(): void {
    const isHeld = (lock: KvLock): boolean => !lock.signal.aborted && this.#wasFound(lock)
    if (this.#locks.some(isHeld)) this.#world.count('locks held across a recovery')
  }

  /** After a recovery, only the tokens protect against a holder that the survivor did not know. */
  #isForgotten(older: KvLock, newer: KvLock): boolean {
    const histories = this.#histories
    return histories.of(older.token) < histories.of(newer.token) && !this.#wasFound(older)
  }

  #wasFound({ name, token }: KvLock): boolean {
    const store = this.#histories.found[this.#world.rangeOf(name)]
    return store?.locks.get(name)?.token === Number(token)
  }

  #addNumber(invariant: string, name: string, number: bigint, startUs: number): void {
    const issued = this.#issued.get(name) ?? []
    const other = issued.find(
      (one) => one.number === number || (one.number > number && one.endUs < startUs),
    )
    this.#world.check(other === undefined, invariant, `${name}: ${number} after ${other?.number}`)
    issued.push({ number, endUs: this.#world.readTimeUs() })
    this.#issued.set(name, issued)
  }
}
