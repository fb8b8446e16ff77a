/**
 * The queue's simulated machine: the real broker and journal, restarted repeatedly on a failing
 * disk.
 */
import { createRetainingJournal } from '@settee/journal/internal'
import {
  createSimulatedFiles,
  type DiskOperation,
  type SimulatedFiles,
} from '@settee/journal/testing'
import { causesOf, isSetteeError, processLogger, sleep } from '@settee/kit'
import type { Chance } from '@settee/sim/chance'
import { SimulatedProcess } from '@settee/sim/simulated-process'
import { Broker } from '../../src/server/broker.ts'
import { defaultLimits, type QueueLimits } from '../../src/server/limits.ts'
import type { World } from './world.ts'

/**
 * After `refused` and `lost` (a lost lease) nothing was done. After `unknown` the call may have
 * taken effect.
 */
export type Answer<Value> =
  | { readonly kind: 'done'; readonly value: Value }
  | { readonly kind: 'refused' | 'lost' | 'unknown' }

const kindsByCode: Readonly<Record<string, 'refused' | 'lost' | 'unknown'>> = {
  SETTEE_MQ_FULL: 'refused',
  SETTEE_MQ_BUSY: 'refused',
  SETTEE_MQ_CLOSED: 'refused',
  SETTEE_MQ_LEASE_LOST: 'lost',
  SETTEE_MQ_UNCONFIRMED: 'unknown',
}

const broken = Object.assign(new Error('i/o error'), { code: 'EIO' })
const noSpace = Object.assign(new Error('no space'), { code: 'ENOSPC' })
const segmentBytes = 4096

export class Machine {
  readonly process: SimulatedProcess
  readonly files: SimulatedFiles
  readonly limits: QueueLimits
  /** Undefined while the queue is down. */
  broker: Broker | undefined
  onDown = (): void => {}
  onClockJump = (): void => {}
  readonly #world: World
  /** Calls that are waiting for their response. */
  readonly #calls = new Set<(answer: Answer<never>) => void>()
  #capacityBytes = Infinity
  #stopped: Broker | undefined

  constructor(world: World) {
    const { chance, queue } = world
    this.#world = world
    this.limits = drawLimits(chance)
    this.process = new SimulatedProcess('queue', queue)
    this.files = createSimulatedFiles(chance.random)
    this.files.fault = (operation, file) => this.#faultOf(operation, file)
    this.files.tearsSectors = world.faults.has('torn sectors')
    const usualMs = chance.pick([1, 8, 25])
    this.files.wait = () => {
      const maxMs = world.strikes('slow disks', 0.02) ? 600 : usualMs
      return sleep(chance.between(0, maxMs), this.process.clock)
    }
    world.spawn(this.#start())
    world.spawn(this.#injectFaults())
  }

  /** Calls synchronously, so that the queue sees calls in the same order as the model. */
  call<Value>(work: (broker: Broker) => Promise<Value>): Promise<Answer<Value>> {
    if (this.broker === undefined) return Promise.resolve({ kind: 'refused' })
    const { promise, resolve } = Promise.withResolvers<Answer<Value>>()
    const answer = (one: Answer<Value>): void => {
      this.#calls.delete(resolve)
      resolve(one)
    }
    const refuse = (error: unknown): void => {
      if (!isSetteeError(error) || !(error.code in kindsByCode)) throw error
      this.#world.count(error.code)
      answer({ kind: kindsByCode[error.code]! })
    }
    this.#calls.add(resolve)
    this.#world.spawn(work(this.broker).then((value) => answer({ kind: 'done', value }), refuse))
    return promise
  }

  /** Retries the call until it succeeds. */
  async retryUntilDone<Value>(work: (broker: Broker) => Promise<Value>): Promise<Value> {
    for (;;) {
      const answer = await this.call(work)
      if (answer.kind === 'done') return answer.value
      await this.#world.pause(800)
    }
  }

  /** Stops the queue and starts it again. After a `kill` the disk still has unflushed data. */
  crash(kill?: 'kill'): void {
    if (!this.process.isAlive) return
    this.#world.trace.add('', kill ? 'the process ends' : 'the power fails')
    this.process.kill()
    this.broker = undefined
    this.onDown()
    for (const resolve of this.#calls) resolve({ kind: 'unknown' })
    this.#calls.clear()
    this.#world.spawn(this.#restart(kill))
  }

  jumpClock(byMs: number): void {
    this.onClockJump()
    this.process.jumpWall(byMs)
    this.onClockJump()
    this.#world.trace.add('', `the clock jumps by ${byMs} ms`)
  }

  get #usedBytes(): number {
    return this.files.names.reduce((sum, name) => sum + this.files.content(name).length, 0)
  }

  async #restart(kill?: 'kill'): Promise<void> {
    // In steps, so that the immediates of the old process run while its disk is unavailable.
    for (let i = 0; i < 3; i++) await this.#world.pause(100)
    const { tornCount } = this.files
    this.files.restart(kill)
    if (this.files.tornCount > tornCount) this.#world.count('torn sectors')
    this.process.restart()
    await this.#start()
  }

  async #start(): Promise<void> {
    const { files, limits } = this
    const { clock } = this.process
    const { chance, trace } = this.#world
    const logLine = (text: unknown): void => trace.add('', String(text))
    // The head of a segment takes as much again.
    const sizes = { segmentBytes: 2 * segmentBytes, maxRecordBytes: 2048 }
    const broker = new Broker({
      journal: createRetainingJournal({
        dir: '/mq',
        ...sizes,
        files,
        clock,
        random: chance.random,
        onWarning: logLine,
      }),
      limits,
      clock,
      log: { ...processLogger, info: logLine, warn: logLine },
      readFreeBytes: async () => Math.max(this.#capacityBytes - this.#usedBytes, 0),
      onFailed: (error) => this.#fail(error),
    })
    this.#watch(broker)
    try {
      await broker.start()
      this.broker = broker
    } catch (error) {
      this.#world.count('failed starts')
      this.#fail(error)
    }
  }

  #fail(error: unknown): void {
    this.#world.check(isOfDisk(error), 'only a disk failure stops the queue', String(error))
    const { chance } = this.#world
    this.process.clock.after(20, () => this.crash(chance.pick(['kill', undefined])))
  }

  /** Counts the code paths that are exercised. The model does not see this. */
  #watch({ store, retention }: Broker): void {
    const world = this.#world
    const append = store.append.bind(store)
    const withPage = store.withPage.bind(store)
    const report = retention.report.bind(retention)
    store.append = (kind, content, mayLinger) => {
      const place = append(kind, content, mayLinger)
      if (mayLinger) this.#onLingering()
      world.count('how' in content ? String(content.how) : kind)
      return place
    }
    store.withPage = (page, use) => {
      if (page.entries === undefined) world.count('page loads')
      return withPage(page, use)
    }
    retention.report = (what, error) => {
      report(what, error)
      if (this.#stopped?.retention === retention) return
      const isRefusal = isSetteeError(error) && error.code in kindsByCode
      world.check(
        isRefusal || isOfDisk(error),
        'a problem has a cause',
        `${what}: ${String(error)}`,
      )
      world.count(what === 'nothing is delivered' ? 'reserves used up' : 'failed jobs')
    }
  }

  /** Random timing alone rarely hits the time in which an acknowledgement lingers. */
  #onLingering(): void {
    const world = this.#world
    world.count('lingering acknowledgements')
    if (!world.strikes('kills', 0.03)) return
    this.process.clock.after(world.chance.between(0, 50), () => {
      const store = this.broker?.store
      if (!store?.hasLingeringRecords) return
      world.count('kills while one lingers')
      // The dead broker still hears of aborted receives. A flush that never ends keeps it off the disk.
      this.files.cutPowerAfter(0)
      store.journal.expedite!()
      this.crash('kill')
    })
  }

  #faultOf(operation: DiskOperation, file: string): Error | number | undefined {
    const world = this.#world
    if (operation === 'read') return world.strikes('failed reads', 0.01) ? broken : undefined
    if (operation === 'sync') return world.strikes('failed flushes', 0.003) ? broken : undefined
    if (operation === 'rename' && file.includes('snapshot')) world.count('snapshots')
    if (operation !== 'write') return undefined
    if (file.endsWith('.tmp') && this.#usedBytes >= this.#capacityBytes) return noSpace
    // The other model of the disk would lose the parts of one sector in any order.
    return this.files.tearsSectors && world.strikes('short writes', 0.02) ? 1 : undefined
  }

  async #injectFaults(): Promise<void> {
    const world = this.#world
    const { chance } = world
    while (!world.isCalm) {
      await world.pause(1000)
      if (world.strikes('power losses', 0.12)) this.#crashSoon()
      if (world.strikes('kills', 0.1)) this.#crashSoon('kill')
      if (world.strikes('stops', 0.05)) this.#stop()
      if (world.strikes('clock jumps', 0.15)) this.jumpClock(chance.integer(-5000, 5000))
      if (world.strikes('full disks', 0.1)) this.#capacityBytes = this.#usedBytes
      else if (chance.happens(0.2)) this.#capacityBytes = Infinity
    }
    this.#capacityBytes = Infinity
  }

  #stop(): void {
    this.#stopped = this.broker
    void this.broker?.stop().then(() => this.crash('kill'))
  }

  #crashSoon(kill?: 'kill'): void {
    this.files.cutPowerAfter(this.#world.chance.integer(0, 40))
    void this.files.powerCut.then(() => this.crash(kill))
  }
}

function isOfDisk(error: unknown): boolean {
  return [error, ...causesOf(error)].some((cause) => cause === broken || cause === noSpace)
}

/** Limits so small that a few dozen messages reach all of them. */
function drawLimits(chance: Chance): QueueLimits {
  return {
    ...defaultLimits,
    segmentBytes,
    retentionMs: chance.pick([1, 1500, 3_600_000]),
    retentionBytes: chance.pick([4, 8, 32]) * segmentBytes,
    minFreeBytes: chance.pick([0, segmentBytes]),
    maxDelayed: chance.pick([3, 100]),
    maxHalves: chance.pick([2, 100]),
    maxTasks: chance.pick([3, 8, 50]),
    maxTotalTasks: chance.pick([16, 1000]),
    maxSubscriptions: 10,
    // The model expects every message, and its retention times are shorter than a reconnect.
    // Releases are simulated in ./releases.
    keepsRetiredGroups: true,
    recentIdCount: 512,
    maxUnflushedBytes: chance.pick([600, 100_000]),
    maxReceiveBytes: chance.pick([400, 100_000]),
    maxReadingBytes: chance.pick([400, 100_000]),
    maxCachedPages: chance.pick([1, 1, 4]),
    snapshotEveryRecords: chance.pick([30, 100_000]),
    reconnectMs: 8000,
    rollbackMs: 15_000,
    pageLength: chance.pick([1, 2, 4, 7]),
  }
}
