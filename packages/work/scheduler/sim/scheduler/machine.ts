/**
 * The scheduler's host: runs the real scheduler, replica and journal across restarts, on a faulty
 * disk.
 */
import { createFileJournal, createReplica, type Replica } from '@settee/journal/internal'
import type { RowStore } from '@settee/journal/internal/tables'
import {
  createSimulatedFiles,
  type DiskOperation,
  type SimulatedFiles,
} from '@settee/journal/testing'
import { causesOf, silentMeter, sleep } from '@settee/kit'
import { SimulatedProcess } from '@settee/sim/simulated-process'
import type { JournalRecord } from '../../src/core/commands.ts'
import { dueAtOf } from '../../src/core/history.ts'
import { contentOf } from '../../test/support/core/content.ts'
import type { Machine as StateMachine } from '../../src/server/machine.ts'
import {
  Scheduler,
  type SchedulerContext,
  type SchedulerLimits,
} from '../../src/server/scheduler.ts'
import { Auditor, rememberedCalls, type AnyCommand } from './auditor.ts'
import { Freezer } from '@settee/sim/freezer'
import { hourMs } from './naive-times.ts'
import { PlaceModel } from './place-model.ts'
import type { World } from './world.ts'

export interface Incarnation {
  readonly scheduler: Scheduler
  readonly places: PlaceModel
  readonly freezer: Freezer
  /** Resolves when this incarnation has ended. */
  readonly end: PromiseWithResolvers<void>
}

export interface MachineOptions {
  readonly limits?: Partial<SchedulerLimits>
  /** After how many bytes of records a snapshot may be due. */
  readonly snapshotSizes?: readonly number[]
  /** Connects one incarnation to the table for waiting firings. */
  readonly openRows?: (isAlive: () => boolean) => RowStore
  /** Restores the first `recordCount` records of another machine. No fault may occur any more. */
  readonly backup?: { readonly machine: Machine; readonly recordCount: number }
}

/** A disk fills up only when a segment is created, so the segments are small. */
const smallJournal = { segmentBytes: 16_384, maxRecordBytes: 10_000 }
const realMaxRecordBytes = 8 * 2 ** 20
const diskErrors = ['EIO', 'ENOSPC'].map((code) => Object.assign(new Error(code), { code }))

export class Machine {
  readonly process: SimulatedProcess
  readonly auditor: Auditor
  /** Undefined while the scheduler is down. */
  incarnation: Incarnation | undefined
  /** The sum of the absolute sizes of all clock jumps. */
  jumpedMs = 0
  /** All durable records, with the virtual time at which each was written. */
  readonly records: (readonly [JournalRecord, number])[] = []
  readonly #world: World
  readonly #files: SimulatedFiles
  readonly #limits: SchedulerLimits
  readonly #options: MachineOptions
  /** When each record was written, by its index. */
  readonly #writtenMs: number[] = []
  #auditedIndex = 0
  #fullUntilMs = 0
  #journalSizes = smallJournal

  /** @param options replace the small sizes that the seed would choose. */
  constructor(world: World, options: MachineOptions = {}) {
    const { chance, queue, night } = world
    this.#world = world
    this.auditor = new Auditor(world)
    const origin = options.backup?.machine
    this.#limits = {
      silenceMs: origin ? origin.#limits.silenceMs : chance.pick([3000, 8000]),
      maxJobs: 7,
      maxOpen: chance.pick([12, 40, 1000]),
      maxOpenBytes: chance.pick([150, 100_000, 100_000]),
      rememberedCalls,
      ...options.limits,
    }
    this.#options = options
    if (origin) this.#journalSizes = origin.#journalSizes
    this.process = new SimulatedProcess('scheduler', queue)
    const { clock } = this.process
    const startAt = origin?.process.clock.now() ?? night.at - chance.integer(2000, 15_000)
    this.process.jumpWall(startAt - clock.now())
    this.jumpedMs = origin?.jumpedMs ?? 0
    this.#files = createSimulatedFiles(chance.random)
    this.#files.fault = (operation, file) => this.#faultOf(operation, file)
    const usualMs = chance.pick([2, 15, 50])
    this.#files.wait = () =>
      sleep(
        chance.between(0, world.strikes('slow disks', 0.03) ? 1500 : usualMs),
        this.incarnation?.freezer.clock ?? clock,
      )
    world.spawn(this.#start())
    world.spawn(this.#injectFaults())
  }

  /**
   * Crashes and restarts the scheduler. After a `kill`, unflushed data survives in the page cache.
   */
  crash(kill?: 'kill'): void {
    const world = this.#world
    if (!this.process.isAlive) return
    world.trace.add('', kill ? 'the scheduler ends' : 'the power fails')
    if (this.incarnation !== undefined)
      this.#compare(this.incarnation.scheduler, 'replay gives the live state')
    this.incarnation?.end.resolve()
    this.incarnation = undefined
    this.process.kill()
    world.network.processDied(this.process)
    world.spawn(this.#restart(kill))
  }

  async #restart(kill?: 'kill'): Promise<void> {
    const world = this.#world
    // Wait several turns, so that pending callbacks of the old incarnation find their disk dead.
    for (const maxMs of [50, 50, world.chance.pick([200, 200, 8000])]) await world.pause(maxMs)
    this.#files.restart(kill)
    this.process.restart()
    await this.#start()
  }

  async #start(): Promise<void> {
    const world = this.#world
    const recovered: [JournalRecord, number][] = []
    let onApply = (record: JournalRecord, index: number): void =>
      void recovered.push([record, index])
    let replica!: Replica<JournalRecord, readonly number[]>
    const replicate = (machine: StateMachine) =>
      (replica = this.#replicate(machine, (record, index) => onApply(record, index)))
    const freezer = new Freezer(this.process.clock)
    const number = this.process.incarnation
    const ctx = {
      clock: freezer.clock,
      random: world.chance.random,
      log: world.log,
      meter: silentMeter,
      replicate,
      openRows: () => this.#options.openRows?.(() => this.process.isIn(number)),
    }
    const scheduler = new Scheduler(ctx as unknown as SchedulerContext, this.#limits)
    try {
      await replica.start()
    } catch (error) {
      return this.#fail(error)
    }
    // Audit only now, because data that a recovery has read may be lost again before it ends.
    for (const [journalRecord, index] of recovered) this.#audit(journalRecord, index)
    if (this.#options.backup && this.#auditedIndex === 0) await this.#restore(replica)
    // This also holds after a crash: a flush that ends in the same turn is durable, and is applied.
    onApply = (record, index) => this.#audit(record, index)
    this.#compare(scheduler, 'recovery gives the live state')
    const places = new PlaceModel(world, scheduler.state, this.#limits.silenceMs, ({ firing }) =>
      scheduler.eviction.isLoaded(firing),
    )
    const incarnation = (this.incarnation = {
      scheduler,
      places,
      freezer,
      end: Promise.withResolvers<void>(),
    })
    const { decide } = scheduler.writer
    const judged: typeof decide = (kind, content) => {
      this.#judge(incarnation, { kind, content } as AnyCommand)
      decide(kind, content)
    }
    Object.assign(scheduler.writer, { decide: judged })
    world.trace.add('', 'the scheduler starts')
    scheduler.start()
    this.#judgeReservations(incarnation)
  }

  #judgeReservations({ scheduler: { dispatcher }, places }: Incarnation): void {
    const [reserve, withdraw] = [
      dispatcher.reserve.bind(dispatcher),
      dispatcher.withdraw.bind(dispatcher),
    ]
    // A token that a crash has lost can be used again, if the clock has gone back.
    this.auditor.attempts.reserved.clear()
    dispatcher.reserve = (run, starter) => {
      const start = reserve(run, starter)
      if (start === undefined) return undefined
      this.auditor.attempts.reserved.set(start.token, run)
      places.onReserved(start, run)
      return start
    }
    dispatcher.withdraw = (token) => {
      this.auditor.attempts.reserved.delete(token)
      places.onWithdrawn(token)
      withdraw(token)
    }
  }

  async #restore(replica: Replica<JournalRecord, readonly number[]>): Promise<void> {
    const world = this.#world
    const { machine, recordCount } = this.#options.backup!
    for (const [record, writtenMs] of machine.records.slice(0, recordCount)) {
      await new Promise((resolve) => replica.propose(record, resolve))
      // The other machine has checked these records, and only it knows what their handlers did.
      const { violation } = world
      this.#writtenMs[this.#auditedIndex + 1] = writtenMs
      this.#audit(record, this.#auditedIndex + 1)
      world.violation = violation
    }
  }

  /** Without `source` snapshots need no thread. */
  #replicate(whole: StateMachine, onApply: (record: JournalRecord, index: number) => void) {
    const { source: _, ...machine } = whole
    const { chance } = this.#world
    const ports = { clock: this.process.clock, random: chance.random, onWarning() {} }
    const sizes = this.#journalSizes
    const journal = createFileJournal({ dir: '/job', files: this.#files, ...sizes, ...ports })
    const append = journal.append.bind(journal)
    journal.append = (record, options) => {
      if (record.length > this.#journalSizes.maxRecordBytes) this.#enlargeJournal(record.length)
      const index = append(record, options)
      this.#writtenMs[index] = this.#world.nowMs
      if (options?.linger) this.#world.count('lingering records')
      return index
    }
    const apply = (journalRecord: JournalRecord, index: number) => {
      onApply(journalRecord, index)
      return machine.apply(journalRecord, index)
    }
    return createReplica({
      ...ports,
      journal,
      machine: { ...machine, apply },
      snapshotEveryBytes: chance.pick(this.#options.snapshotSizes ?? [2000, 6000]),
      maxPending: chance.pick([4, 1000, 1000]),
      verifyCodec: true,
      onFailed: (error) => this.#fail(error),
    })
  }

  /**
   * The scheduler sizes its records for the real limit of 8 MiB, so a rare one exceeds the small
   * limit here. The journal refuses it, and the scheduler restarts with a higher limit.
   */
  #enlargeJournal(recordBytes: number): void {
    this.#world.check(
      recordBytes <= realMaxRecordBytes,
      'each record fits a real journal',
      `one has ${recordBytes} bytes`,
    )
    const maxRecordBytes = Math.min(2 * recordBytes, realMaxRecordBytes)
    this.#journalSizes = { segmentBytes: 2 * maxRecordBytes, maxRecordBytes }
    this.#world.count('enlarged journals')
    this.process.clock.after(0, () => this.crash('kill'))
  }

  #audit(journalRecord: JournalRecord, index: number): void {
    if (index <= this.#auditedIndex) return
    this.#auditedIndex = index
    this.records.push([journalRecord, this.#writtenMs[index]!])
    this.auditor.read(journalRecord, this.#writtenMs[index]!)
  }

  #judge({ scheduler: { state, now }, places }: Incarnation, { kind, content }: AnyCommand): void {
    const { state: audited, times, attempts } = this.auditor
    if (kind === 'fire') times.onPlanned(audited.jobs.get(content.job)!, content, now)
    else if (kind === 'start') places.onStart(content)
    else if (kind === 'split') places.onSplit(content)
    else if (kind === 'end') {
      const isDraining = places.isDraining(content.token)
      if (!places.onEnd(content)) return
      attempts.orphans.add(content.token)
      if (isDraining) attempts.drained.add(content.token)
    } else if (kind === 'due' && state.firings.has(content.firing)) {
      const firing = state.firings.get(content.firing)!
      // A run that awaits new code is due when a worker starts.
      const awaitsCode = firing.history?.problemJson.includes('"awaitsNewCode":true') === true
      this.#world.check(
        dueAtOf(firing) <= now || awaitsCode,
        'nothing fires before its time',
        firing.job.name,
      )
    }
  }

  #compare({ state }: Scheduler, invariant: string): void {
    this.#world.check(
      contentOf(state) === contentOf(this.auditor.state),
      invariant,
      'it is another',
    )
  }

  #fail(error: unknown): void {
    const causes = [error, ...causesOf(error)]
    const isOfDisk = diskErrors.some((one) => causes.includes(one))
    this.#world.check(
      isOfDisk,
      'the scheduler fails only because of its disk',
      String((causes.at(-1) as Error).stack),
    )
    this.process.clock.after(this.#world.chance.between(0, 700), () => this.crash('kill'))
  }

  #faultOf(operation: DiskOperation, file: string): Error | undefined {
    const world = this.#world
    if (operation === 'sync' && world.strikes('failed flushes', 0.003)) return diskErrors[0]
    if (operation === 'rename' && file.includes('snapshot')) world.count('snapshots')
    if (operation !== 'write' || !file.endsWith('.tmp')) return undefined
    // The journal notices the change when it creates its next segment.
    if (
      this.incarnation !== undefined &&
      !file.includes('snapshot') &&
      world.strikes('full disks', 0.4)
    ) {
      this.#fullUntilMs = world.nowMs + world.chance.between(0, 5000)
    }
    return world.nowMs < this.#fullUntilMs ? diskErrors[1] : undefined
  }

  async #injectFaults(): Promise<void> {
    const world = this.#world
    const { chance } = world
    let hasLeapt = false
    while (!world.isCalm) {
      await world.pause(2000)
      const kill = world.strikes('kills', 0.05) ? 'kill' : undefined
      if (kill || world.strikes('power losses', 0.06)) {
        this.#files.cutPowerAfter(chance.integer(0, 12))
        void this.#files.powerCut.then(() => this.crash(kill))
      }
      if (world.strikes('stops', 0.03))
        void this.incarnation?.scheduler.stop().then(() => this.crash('kill'))
      if (world.strikes('jumps forward', 0.08)) this.#jump(chance.integer(1, 12_000))
      if (world.strikes('jumps back', 0.08)) this.#jump(-chance.integer(1, 8000))
      if (!hasLeapt && world.strikes('jumps of an hour', 0.03)) {
        hasLeapt = true
        this.#jump(chance.pick([hourMs, hourMs, -hourMs]))
      }
    }
    // Otherwise the end would have to wait for firings that are an hour in the future.
    this.#jump(Math.max(this.auditor.times.latestAt - this.process.clock.now(), 0))
    world.network.faults = { isHarsh: false, isSlow: false }
  }

  #jump(byMs: number): void {
    const { times } = this.auditor
    times.latestAt = Math.max(times.latestAt, this.process.clock.now())
    this.process.jumpWall(byMs)
    this.jumpedMs += Math.abs(byMs)
    this.#world.trace.add('', `the clock jumps by ${byMs} ms`)
  }
}
