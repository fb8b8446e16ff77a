/** One term of a partition's leader: a real scheduler and a real `Partition` on a simulated journal. */
import { journalError, type AppendOptions, type Done } from '@settee/journal/internal'
import { MemoryRowStore } from '@settee/journal/internal/tables'
import { openAccess, silentMeter } from '@settee/kit/internal'
import { ByteWriter } from '@settee/wire/internal'
import type { JournalRecord } from '../../src/core/commands.ts'
import { Partition } from '../../src/partitions/partition.ts'
import type { CallPartition } from '../../src/partitions/services.ts'
import type { Machine } from '../../src/server/machine.ts'
import { Scheduler, type SchedulerContext } from '../../src/server/scheduler.ts'
import type { SchedulerLimits } from '../../src/server/scheduler.ts'
import { contentOf } from '../../test/support/core/content.ts'
import type { Node } from './node.ts'
import type { Storage } from './storage.ts'
import { forever, log, type World } from './world.ts'

export interface LeaderOptions {
  readonly world: World
  readonly index: number
  readonly node: Node
  readonly storage: Storage
  readonly limits: SchedulerLimits
  readonly connect: (isAlive: () => boolean) => CallPartition
  /** Called before and after each flush. It may end the term. */
  readonly mayFail: (leader: Leader) => void
  /** Called after the recovery, before the scheduler starts. */
  readonly addModules?: ((leader: Leader) => void) | undefined
}

interface Proposal {
  readonly record: JournalRecord
  readonly bytes: Uint8Array
  readonly done: Done<readonly number[]>
}

const lingerMs = 50

export class Leader {
  readonly index: number
  readonly node: Node
  readonly scheduler: Scheduler
  readonly partition: Partition
  /** A deposed leader does not know it. It answers from its old state, and its writes never end. */
  status: 'leading' | 'resigning' | 'deposed' | 'dead' = 'leading'
  /** They are called when the term is over. */
  readonly onDeath = new Set<() => void>()
  /** What modules have passed to `Replica.observe`. The simulated journal does not call them. */
  readonly observers: unknown[] = []
  readonly #options: LeaderOptions
  #machine!: Machine
  #proposals: Proposal[] = []
  #isFlushing = false
  #fullUntilMs = 0

  constructor(options: LeaderOptions) {
    const { world, index, node, storage, limits, connect } = (this.#options = options)
    const isAlive = (): boolean => this.status !== 'dead'
    this.index = index
    this.node = node
    const ctx = {
      clock: world.createClock(isAlive, node.clockOffsetMs),
      random: world.chance.random,
      log,
      meter: silentMeter,
      partitioning: { index, findPeers: () => this.partition?.peers },
      openRows: () => this.#openRows(),
      replicate: (machine: Machine) => {
        this.#machine = machine
        return { propose: this.#propose, observe: (one: unknown) => this.observers.push(one) }
      },
    }
    const scheduler = (this.scheduler = new Scheduler(ctx as unknown as SchedulerContext, limits))
    storage.recover(this.#machine)
    this.compare()
    options.addModules?.(this)
    scheduler.start()
    this.partition = new Partition({ index, scheduler, access: openAccess, call: connect(isAlive) })
  }

  get hasLease(): boolean {
    return this.status === 'leading' || this.status === 'resigning'
  }

  compare(): void {
    const { world, storage } = this.#options
    const isEqual = contentOf(this.#machine.state) === contentOf(storage.state)
    const invariant = 'leader, follower and recovery have the same state'
    world.check(isEqual, invariant, `partition ${this.index}`)
  }

  /** Writes what it has accepted, and vacates the lease. */
  async resign(): Promise<void> {
    this.status = 'resigning'
    this.partition.stop()
    await this.scheduler.stop()
    if (this.hasLease) this.end('dead')
  }

  /** The records that wait for a flush are lost. */
  end(status: 'deposed' | 'dead'): void {
    this.#options.world.trace.add('', `the leader of partition ${this.index} is ${status}`)
    this.status = status
    if (status === 'dead') for (const notify of this.onDeath) notify()
  }

  readonly #propose = (
    record: JournalRecord,
    done: Proposal['done'],
    options?: AppendOptions,
  ): void => {
    const { world } = this.#options
    if (!this.hasLease) return
    if (world.strikes('full journals', 0.004)) this.#fullUntilMs = world.nowMs + 700
    if (world.nowMs < this.#fullUntilMs)
      return done(journalError('SETTEE_JOURNAL_FULL', 'the disk is full'), undefined)
    const writer = new ByteWriter(256)
    this.#machine.encode(record, writer)
    this.#proposals.push({ record, bytes: new Uint8Array(writer.bytes()), done })
    if (options?.linger === true) world.queue.after(lingerMs, () => this.#scheduleFlush())
    else this.#scheduleFlush()
  }

  #scheduleFlush(): void {
    const { world } = this.#options
    if (this.#isFlushing || this.#proposals.length === 0) return
    this.#isFlushing = true
    const maxMs = world.strikes('slow journals', 0.1) ? 900 : 20
    const count = this.#proposals.length
    world.queue.after(world.chance.between(0, maxMs), () => this.#flush(count))
  }

  #flush(count: number): void {
    const { world, storage, mayFail } = this.#options
    if (this.hasLease) mayFail(this)
    if (!this.hasLease) return
    const proposals = this.#proposals.splice(0, count)
    for (const { bytes } of proposals) storage.append(bytes)
    if (world.chance.happens(0.02)) storage.takeSnapshot()
    mayFail(this)
    if (!this.hasLease) return
    for (const { record, done } of proposals) done(undefined, this.#machine.apply(record, 0))
    this.#isFlushing = false
    this.#scheduleFlush()
  }

  #openRows(): MemoryRowStore {
    const { world, storage } = this.#options
    return new MemoryRowStore({
      rows: storage.rows,
      isLeading: () => this.hasLease,
      intercept: async (_operation, when) => {
        if (when === 'before') await world.pause(15)
        if (this.status === 'dead') await forever()
      },
    })
  }
}
