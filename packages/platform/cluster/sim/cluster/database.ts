/**
 * A primary and its standby, as PostgreSQL has them.
 *
 *     matches? ─► lock ─► matches still? ─► log ─► (standby has it) ─► visible, unlock ─► answer
 *
 * The standby has a prefix of the log. A statement that writes no row waits for nothing.
 */
import { away } from '../../test/support/core/tables.ts'
import type { Auditor } from './auditor.ts'
import { Storage, type Server, type StorageWrite as Write } from './storage.ts'
import type { World } from './world.ts'

type Answer = (outcome: boolean | Error) => void

const lockTimeoutMs = 1000

export class Database {
  /** The current primary. */
  server: Server = { id: 'primary1', storage: new Storage(), state: 'up' }
  downUntilMs = 0
  standbyAwayUntilMs = 0
  /** Called for each commit. */
  onCommit: ((write: Write) => void) | undefined
  /** Called for each write that begins to commit. */
  onLogged: ((write: Write) => void) | undefined
  readonly #world: World
  readonly #auditor: Auditor
  readonly #standby = new Storage()
  readonly #unshipped: Write[] = []
  /** The writes that are in the log, and not visible yet. */
  readonly #committing = new Set<Write>()
  #startCount = 1
  /** The statements that wait for the lock on the lease row. */
  #waiting: Set<() => void> | undefined

  constructor(world: World, auditor: Auditor) {
    this.#world = world
    this.#auditor = auditor
  }

  get primary(): Storage {
    return this.server.storage
  }

  write(write: Write, node: string, answer: Answer): void {
    const world = this.#world
    if (!write.matches(this.primary)) {
      if (write.locksLease) world.count(`refusals of ${write.name}`)
      return answer(false)
    }
    if (write.locksLease && this.#waiting) return this.#wait(this.#waiting, write, node, answer)
    if (write.collides?.(this.primary)) return answer(away('duplicate key'))
    if (write.locksLease) this.#waiting = new Set()
    this.#auditor.onLogged(write, node, this.primary)
    this.#unshipped.push(write)
    this.#committing.add(write)
    this.onLogged?.(write)
    const { server } = this
    const isCutShort = world.strikes('commits without standby', 0.03)
    const waits = world.isSynchronous && !isCutShort
    const stallMs = waits ? Math.max(this.standbyAwayUntilMs - world.nowMs, 0) : 0
    world.queue.after(stallMs + world.chance.between(0.5, 8), () => {
      if (server !== this.server) return answer(away('the primary has died'))
      if (waits) this.ship(this.#unshipped.indexOf(write) + 1)
      this.#commit(write)
      answer(isCutShort ? away('the wait for the standby was cancelled') : true)
    })
  }

  /** Ships this number of log entries to the standby. */
  ship(count = Infinity): void {
    for (const write of this.#unshipped.splice(0, count)) {
      write.apply(this.#standby)
      this.#auditor.onDurable(write)
    }
  }

  /** @returns the number of commits that the standby lacks. The former primary keeps them. */
  failOver(): number {
    const world = this.#world
    const { chance } = world
    const { length } = this.#unshipped
    // Often the lost entries include no batch, so that the cluster can continue.
    const harmless = this.#unshipped.findLastIndex(({ batch }) => batch) + 1
    this.ship(chance.pick([harmless, Math.max(harmless - 1, 0), chance.integer(0, length)]))
    world.note(`the standby is promoted, without ${this.#unshipped.length} commits`)
    world.count(world.isSynchronous ? 'failovers, synchronous' : 'failovers, asynchronous')
    const lost = this.#unshipped.splice(0)
    for (const write of lost) this.#auditor.onLost(write)
    for (const write of this.#committing) write.apply(this.primary)
    this.#committing.clear()
    this.#start(this.#standby.copy())
    this.#auditor.checkRows(this.primary)
    return lost.length
  }

  /** Recovery makes all of the log visible, without waiting for the standby. */
  restart(): void {
    this.#world.note('the primary restarts')
    this.#start(this.primary)
    for (const write of this.#committing) this.#commit(write)
  }

  #start(storage: Storage): void {
    const world = this.#world
    this.server.state = 'down'
    this.server = { id: `primary${++this.#startCount}`, storage, state: 'up' }
    this.#waiting = undefined
    const downMs = world.chance.pick([0, 0, 100, 2500])
    this.downUntilMs = world.nowMs + downMs
    world.disrupt(downMs + lockTimeoutMs)
  }

  #commit(write: Write): void {
    this.#committing.delete(write)
    write.apply(this.primary)
    if (!this.#world.isSynchronous) this.#auditor.onDurable(write)
    this.#auditor.onCommit(write, this.primary)
    this.onCommit?.(write)
    if (!write.locksLease) return
    const waiting = this.#waiting ?? []
    this.#waiting = undefined
    for (const retry of waiting) retry()
  }

  #wait(waiting: Set<() => void>, write: Write, node: string, answer: Answer): void {
    this.#world.count('waits for the lock')
    const retry = (): void => {
      timer.cancel()
      this.write(write, node, answer)
    }
    const timer = this.#world.queue.after(lockTimeoutMs, () => {
      waiting.delete(retry)
      answer(away('lock timeout'))
    })
    waiting.add(retry)
  }
}
