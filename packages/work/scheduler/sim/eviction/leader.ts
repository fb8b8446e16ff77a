/** One term of a real scheduler, with its connections to the journal, the table and the archive. */
import { journalError, type AppendOptions, type Done } from '@settee/journal/internal'
import { MemoryRowStore, type RowKey, type RowStore } from '@settee/journal/internal/tables'
import { processLogger, silentMeter, type Clock } from '@settee/kit'
import { ByteWriter } from '@settee/wire/internal'
import type { JournalRecord } from '../../src/core/commands.ts'
import type { Firing } from '../../src/core/state.ts'
import type { Machine } from '../../src/server/machine.ts'
import { Scheduler, type SchedulerContext } from '../../src/server/scheduler.ts'
import type { SchedulerLimits } from '../../src/server/scheduler.ts'
import { contentOf } from '../../test/support/core/content.ts'
import type { Checker } from './checker.ts'
import type { Storage } from './storage.ts'
import type { World } from './world.ts'

export interface Surroundings {
  readonly world: World
  readonly storage: Storage
  readonly checker: Checker
  readonly limits: SchedulerLimits
  /** From this time on, ordinary jobs use blocks instead of stubs. */
  readonly upgradeMs: number
  /** Until when the rows of each firing cannot be read. */
  readonly lostUntilMs: Map<number, number>
  /** Called between any two writes. It may end the term. */
  readonly mayFail: () => void
}

interface Proposal {
  readonly record: JournalRecord
  readonly bytes: Uint8Array
  readonly done: Done<readonly number[]>
}

const log = { ...processLogger, info() {}, warn() {}, error() {} }
const lingerMs = 50
const forever = new Promise<never>(() => {})

export class Leader {
  readonly scheduler: Scheduler
  readonly end = Promise.withResolvers<undefined>()
  /** A deposed leader keeps running, and is refused by the journal and the table. */
  status: 'leading' | 'deposed' | 'dead' = 'leading'
  readonly #around: Surroundings
  readonly #unarchived = new Set<Firing>()
  #machine!: Machine
  #proposals: Proposal[] = []
  #isFlushing = false
  #fullUntilMs = 0
  #awayUntilMs = 0

  constructor(around: Surroundings, wallClock: Clock) {
    const { world, storage, checker, limits } = (this.#around = around)
    const clock: Clock = {
      ...wallClock,
      after: (ms, run) => wallClock.after(ms, () => this.status !== 'dead' && run()),
    }
    const replicate = (machine: Machine) => {
      this.#machine = machine
      return { propose: this.#propose }
    }
    const hasFormatVersion = (version: number) => version < 6 || world.nowMs >= around.upgradeMs
    const ctx = {
      clock,
      random: world.chance.random,
      log,
      meter: silentMeter,
      replicate,
      hasFormatVersion,
    }
    const openRows = () => this.#openRows()
    this.scheduler = new Scheduler({ ...ctx, openRows } as unknown as SchedulerContext, limits)
    this.scheduler.rowHolders.add(() => this.#unarchived)
    this.scheduler.state.listeners.add({
      onDurableEnded: (firing) => {
        if (checker.facts.unarchived.has(firing.id)) world.spawn(this.#archive(firing))
      },
    })
    storage.recover(this.#machine)
    this.compare()
    this.scheduler.start()
  }

  compare(): void {
    const { world, storage } = this.#around
    const isEqual = contentOf(this.#machine.state) === contentOf(storage.follower.state)
    world.check(isEqual, 'leader, follower and recovery have the same state', 'they differ')
  }

  /** The records in flight may be durable without an answer. */
  stop(status: 'deposed' | 'dead'): void {
    const { world, storage } = this.#around
    const proposals = this.#proposals.splice(0)
    if (this.status === 'leading') this.compare()
    this.status = status
    this.end.resolve(undefined)
    for (const { bytes } of proposals.slice(0, world.chance.integer(0, proposals.length)))
      storage.append(bytes)
    for (const { done } of status === 'deposed' ? proposals : [])
      done(journalError('SETTEE_JOURNAL_NOT_LEADER', 'another node leads'), undefined)
  }

  readonly #propose = (
    record: JournalRecord,
    done: Proposal['done'],
    options?: AppendOptions,
  ): void => {
    const { world } = this.#around
    if (this.status === 'dead') return
    if (this.status === 'deposed')
      return done(journalError('SETTEE_JOURNAL_NOT_LEADER', 'another node leads'), undefined)
    if (world.strikes('full journals', 0.005)) this.#fullUntilMs = world.nowMs + 1500
    if (world.nowMs < this.#fullUntilMs)
      return done(journalError('SETTEE_JOURNAL_FULL', 'the disk is full'), undefined)
    const writer = new ByteWriter()
    this.#machine.encode(record, writer)
    this.#proposals.push({ record, bytes: new Uint8Array(writer.bytes()), done })
    if (options?.linger !== true) return this.#scheduleFlush()
    world.count('lingering records')
    world.queue.after(lingerMs, () => this.#scheduleFlush())
  }

  #scheduleFlush(): void {
    const { world } = this.#around
    if (this.#isFlushing || this.#proposals.length === 0) return
    this.#isFlushing = true
    const maxMs = world.strikes('slow journals', 0.1) ? 900 : 20
    world.queue.after(world.chance.between(0, maxMs), () => this.#flush())
  }

  #flush(): void {
    this.#isFlushing = false
    const { world, storage, checker, mayFail } = this.#around
    if (this.status === 'leading') mayFail()
    if (this.status !== 'leading') return
    for (const { record, bytes, done } of this.#proposals.splice(0)) {
      storage.append(bytes)
      done(undefined, this.#machine.apply(record, 0))
    }
    // As in the product, the archive is complete before a snapshot.
    if (checker.facts.unarchived.size === 0 && world.chance.happens(0.1))
      storage.takeSnapshot(world.chance.pick([this.#machine, storage.follower]))
  }

  #openRows(): RowStore {
    const { world, storage, lostUntilMs } = this.#around
    const store = new MemoryRowStore({
      rows: storage.rows,
      isLeading: () => this.status === 'leading',
      intercept: (operation) => this.#intercept(operation),
    })
    const isLost = ({ owner }: RowKey): boolean => {
      if (world.strikes('lost rows', 0.04)) lostUntilMs.set(owner, world.nowMs + 2500)
      return (lostUntilMs.get(owner) ?? 0) > world.nowMs
    }
    return {
      put: (rows) => store.put(rows),
      scan: (after, limit) => store.scan(after, limit),
      remove: (keys) => store.remove(keys),
      get: async (keys) =>
        (await store.get(keys)).map((content, i) =>
          isLost(keys[i]!)
            ? world.chance.pick(['missing', 'damaged', Buffer.of(0)] as const)
            : content,
        ),
    }
  }

  async #intercept(operation: keyof RowStore): Promise<void> {
    const { world, mayFail } = this.#around
    await world.pause(world.strikes('slow tables', 0.15) ? 2000 : 15)
    if (this.status === 'leading' && (operation === 'put' || operation === 'remove')) mayFail()
    if (this.status === 'dead') await forever
    if (world.strikes('absent tables', 0.03))
      this.#awayUntilMs = world.nowMs + world.chance.pick([1, 2000])
    if (world.nowMs < this.#awayUntilMs) throw new Error('the table is away')
  }

  async #archive(firing: Firing): Promise<void> {
    const { world, checker, lostUntilMs } = this.#around
    this.#unarchived.add(firing)
    let whole: Firing | undefined
    while (whole === undefined && this.status === 'leading') {
      await world.pause(world.chance.pick([50, 50, 4000]))
      whole = await (this.scheduler.eviction.completeEnded(firing)?.catch(() => undefined) ??
        firing)
    }
    if (whole === undefined || this.status !== 'leading') return
    const { key, payload, history } = whole
    if (!lostUntilMs.has(firing.id))
      checker.checkContents({ ...history!, key, payload, generation: history!.generation ?? 0 })
    checker.facts.unarchived.delete(firing.id)
    this.#unarchived.delete(firing)
  }
}
