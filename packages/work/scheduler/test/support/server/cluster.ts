/**
 * A real scheduler and real workers without sockets, on an in-memory journal and a manual clock.
 */
import { createMemoryJournal, createReplica, type MemoryJournal } from '@settee/journal/internal'
import { MemoryRowStore } from '@settee/journal/internal/tables'
import {
  createManualClock,
  createSeededRandom,
  messageOf,
  openGuard,
  silentMeter,
  silentTracer,
} from '@settee/kit'
import type { Identity, Logger } from '@settee/kit'
import type { Job } from '../../../src/client/job.ts'
import type { Handler } from '../../../src/client/run.ts'
import { Worker } from '../../../src/client/worker.ts'
import { endedFiringsOf } from '../../../src/core/ended-lists.ts'
import { defaultLimits } from '../../../src/core/limits.ts'
import type { JobOptions } from '../../../src/core/options.ts'
import type { Firing } from '../../../src/core/state.ts'
import { jobError } from '../../../src/errors.ts'
import type { Call, WorkerApi } from '../../../src/protocol/worker-api.ts'
import { singlePartition, type Partitioning } from '../../../src/server/partitioning.ts'
import { Scheduler, type SchedulerLimits } from '../../../src/server/scheduler.ts'

type Declared = Record<string, [JobOptions, Handler<unknown>, Job<unknown>['schema']?]>

export const startAt = Date.UTC(2027, 0, 4)
export const hourMs = 3_600_000

export class TestCluster {
  readonly clock = createManualClock()
  readonly journal: MemoryJournal
  readonly logged: string[] = []
  /** Workers whose calls do not arrive. */
  readonly cut = new Set<string>()
  scheduler!: Scheduler
  formatVersion = Infinity
  /** Used if `evictAfterMs` is set. */
  readonly table = new MemoryRowStore({
    intercept: (operation, when) => this.onTable?.(operation, when),
  })
  onTable: ((operation: string, when: 'before' | 'after') => Promise<void> | void) | undefined
  readonly #limits: SchedulerLimits
  readonly #partitioning: Partitioning
  readonly #ctx
  #offsetMs = startAt
  #count = 0

  private constructor(
    limits: Partial<SchedulerLimits>,
    lingerMs: number,
    partitioning: Partitioning,
  ) {
    this.#partitioning = partitioning
    this.journal = createMemoryJournal({ lingerMs, clock: this.clock })
    const writeLog = (message: unknown) => void this.logged.push(messageOf(message))
    const log: Logger = {
      debug: writeLog,
      info: writeLog,
      warn: writeLog,
      error: writeLog,
      component: () => log,
    }
    this.clock.now = () => this.#offsetMs + this.clock.monotonic()
    this.#limits = { ...defaultLimits, silenceMs: 30_000, rememberedCalls: 100, ...limits }
    this.#ctx = { clock: this.clock, random: createSeededRandom(1), log, meter: silentMeter }
  }

  /** @param lingerMs how long a record may wait for the flush of another. */
  static async start(
    limits: Partial<SchedulerLimits> = {},
    lingerMs = 0,
    partitioning = singlePartition,
  ): Promise<TestCluster> {
    const cluster = new TestCluster(limits, lingerMs, partitioning)
    await cluster.#boot()
    return cluster
  }

  async restart(): Promise<void> {
    this.journal.crash()
    void this.scheduler.stop()
    await this.#boot()
  }

  async addWorker(
    id: string,
    jobs: Declared,
    more: Partial<Identity> & { concurrency?: number } = {},
  ): Promise<Worker> {
    const identity = { name: 'app', namespace: '', zone: '', version: '', labels: {}, ...more }
    const reach = (): WorkerApi => {
      if (this.cut.has(id)) throw jobError('SETTEE_JOB_UNREACHABLE', 'it is cut off')
      return this.scheduler.workerApiOf(id)
    }
    const api: WorkerApi = {
      join: async (profile) => reach().join(profile),
      poll: async (heldRuns) => reach().poll(heldRuns).finally(reach),
      report: async (report) => reach().report(report),
    }
    const worker = new Worker(
      { ...this.#ctx, identity, tracer: silentTracer, guard: openGuard },
      api,
      more.concurrency ?? 100,
    )
    for (const [name, [options, handler, schema]] of Object.entries(jobs)) {
      worker.add(
        { name, concurrency: 4, options: JSON.stringify(options), payload: '' },
        { name, ...(schema && { schema }) },
        handler,
      )
    }
    await worker.start()
    await this.pass(0)
    return worker
  }

  /** Returns how many flushes the action and all that follows from it take, while no time passes. */
  async countFlushes(action: () => unknown): Promise<number> {
    const before = this.journal.stats().flushCount
    await action()
    await this.pass(0)
    return this.journal.stats().flushCount - before
  }

  async call(job: string, more: Partial<Call> = {}): Promise<number> {
    const call = {
      job,
      id: `call-${++this.#count}`,
      payload: '',
      trace: '',
      at: 0,
      delayMs: 0,
      priority: 0,
    }
    const id = await this.scheduler.enqueue({ ...call, ...more })
    await this.pass(0)
    return id
  }

  /** Stores the command that releases up to 0.3.0 wrote: without a mark, and with a shared id. */
  async storeOldCall(job: string, key: string, at = 0): Promise<void> {
    const content = { job, cause: 'call', key, payload: '', trace: '', at, priority: 0 } as const
    await this.scheduler.writer.submit('call', content)
    await this.pass(0)
  }

  async pass(ms: number): Promise<void> {
    let rest = ms
    do {
      this.clock.advance(Math.min(rest, 250))
      for (let turn = 0; turn < 12; turn++) await new Promise(setImmediate)
    } while ((rest -= 250) > 0)
  }

  /** Sets the date, and lets a second pass. */
  jump(ms: number): Promise<void> {
    this.#offsetMs += ms - 1000
    return this.pass(1000)
  }

  /** Returns the open and ended firings, oldest first. */
  firingsOf(name: string): Firing[] {
    const job = this.scheduler.catalog.jobOf(name)
    return [...endedFiringsOf(this.scheduler.state, job), ...(job.backlog?.firings ?? [])].sort(
      (one, other) => one.id - other.id,
    )
  }

  /** For each firing its phase, and how its attempts have ended. */
  timelineOf(name: string): string[] {
    const endings = ({ runs }: Firing) =>
      runs.flatMap(({ attempts }) => attempts.map(({ ending }) => ending))
    return this.firingsOf(name).map((firing) =>
      `${firing.phase}: ${endings(firing).join(' ')}`.trim(),
    )
  }

  async #boot(): Promise<void> {
    let started: Promise<void> | undefined
    this.scheduler = new Scheduler(
      {
        ...this.#ctx,
        partitioning: this.#partitioning,
        hasFormatVersion: (version) => version <= this.formatVersion,
        openRows: () => (this.#limits.evictAfterMs === undefined ? undefined : this.table),
        replicate: (machine) => {
          const replica = createReplica({
            journal: this.journal,
            machine,
            clock: this.clock,
            verifyCodec: true,
          })
          started = replica.start()
          return replica
        },
      },
      this.#limits,
    )
    await started
    this.scheduler.start()
  }
}
