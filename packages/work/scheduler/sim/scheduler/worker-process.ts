/** A process with the real worker, and the faults that are injected into it. */
import { openGuard, silentMeter, silentTracer, type SetteeError } from '@settee/kit'
import { EagerStarts } from '../../src/client/eager-starts.ts'
import { HandledRun, type Attempt, type Run } from '../../src/client/run.ts'
import { Worker, type WorkerContext } from '../../src/client/worker.ts'
import { callName } from '../../src/core/call-ids.ts'
import { hasSameEntries } from '../../src/protocol/eager.ts'
import { isWorkflowJob } from '../../src/protocol/job-name.ts'
import type { Call, EnqueueVerdict } from '../../src/protocol/worker-api.ts'
import type { Machine } from './machine.ts'
import { SimulatedLink } from './simulated-link.ts'
import type { World } from './world.ts'

/** For every zone and label that a job can require, at least one host matches. */
export const hosts = [
  { zone: 'east', labels: { disk: 'ssd' } },
  { zone: 'west', labels: { disk: 'ssd' } },
  { zone: 'east', labels: { disk: 'tape' } },
]

const durableOptions = JSON.stringify({ maxAttempts: 20, backoff: { maxMs: 2000 } })

export class WorkerProcess {
  readonly link: SimulatedLink
  readonly worker: Worker
  readonly #world: World
  readonly #machine: Machine
  #eagerStarts: EagerStarts | undefined

  constructor(world: World, machine: Machine, host: number) {
    const { chance, log } = world
    world.count('workers')
    this.#world = world
    this.#machine = machine
    this.link = new SimulatedLink(world, machine, `worker-${world.counts['workers']}`)
    const identity = { name: 'bank', ...hosts[host] } as unknown as WorkerContext['identity']
    const ports = {
      clock: this.link.clock,
      random: chance.random,
      tracer: silentTracer,
      guard: openGuard,
      meter: silentMeter,
    }
    this.worker = new Worker({ identity, log, ...ports }, this.link, chance.pick([1, 2, 5]))
  }

  /** Adds the job of a saga or workflow. Whatever its steps do, a run fails only when it is stopped. */
  addDurable(name: string, runner: (run: Run<unknown>) => unknown): void {
    this.worker.add(
      { name, concurrency: 4, options: durableOptions, payload: '' },
      { name },
      (run) => {
        const attempt = HandledRun.attemptOf(run)
        if (!attempt.eager?.defer(() => this.#onBegun(attempt))) this.#onBegun(attempt)
        return runner(run)
      },
    )
    this.#eagerStarts ??= new EagerStarts(this.worker, this.link.eager, this.link.clock)
    this.#eagerStarts.allow(name)
  }

  /** Starts a saga or workflow, which this process runs if the scheduler agrees. */
  async start(call: Call): Promise<EnqueueVerdict> {
    const { link } = this
    const enqueue = () => (isWorkflowJob(call.job) ? link.launch(call) : link.enqueue(call))
    const verdict = await Promise.race([this.#eagerStarts!.start(call, enqueue), link.closed])
    void this.#eagerStarts!.waitForEnd(call.job, call.id)?.then((end) => {
      if (end === undefined) return
      const firing = this.#machine.auditor.state.durables.get(callName(call.job, call.id))!
      const { entries, result } = firing.history!
      const isSame =
        result === undefined ? hasSameEntries(entries, end.entries) : result === end.result
      this.#world.check(
        firing.phase === 'succeeded' && isSame,
        'a local result is durable',
        call.id,
      )
      this.#world.count('local results')
    })
    return verdict
  }

  #onBegun({ start, signal, eager }: Attempt): void {
    const { token: fencingToken, job, scheduledAt, startedAt, history, sagaHistory } = start
    const { attempts } = this.#machine.auditor
    const { cause } = attempts.attempts.get(fencingToken)!.run.firing
    // A workflow that an operator has reopened starts with its earlier entries.
    const isNew = startedAt === scheduledAt && cause !== 'person'
    const hasCheckpoint = isNew && (history ?? sagaHistory)!.entries.length > 0
    // After the clock has jumped back, a later run of the firing can start at that time too.
    const isFirst = attempts.isFirstOfFiring(fencingToken)
    const isRestarted = eager === undefined && isFirst && hasCheckpoint
    this.#world.check(!isRestarted, 'a lost grant does not interrupt the first step', job)
    const attempt = attempts.onBegun({ ...start, fencingToken })
    attempt.truth = 'succeeded'
    signal.addEventListener('abort', () => {
      attempt.truth = (signal.reason as SetteeError).details['why'] === 'closed' ? 'lost' : 'failed'
    })
  }

  async stop(): Promise<void> {
    await this.worker.stop(this.#world.chance.pick([100, 3000]))
    await this.link.close()
  }
}

/**
 * Injects faults until the fault period ends.
 * @param processes the worker processes, by host.
 */
export async function injectWorkerFaults<One extends WorkerProcess>(
  world: World,
  processes: One[],
  launch: (host: number) => One,
): Promise<void> {
  const { chance } = world
  while (!world.isCalm) {
    await world.pause(1500)
    const host = chance.integer(0, hosts.length - 1)
    const { link } = processes[host]!
    if (world.strikes('broken connections', 0.2)) link.cut(0)
    if (world.strikes('partitions', 0.08)) link.cut(chance.integer(1000, 10_000))
    if (world.strikes('frozen workers', 0.08)) link.freeze(chance.integer(1000, 10_000))
    if (!world.strikes('killed workers', 0.08)) continue
    processes[host] = launch(host)
    await link.close()
  }
}
