/**
 * Runs a control plane on files and its applications in one process, and counts the protocol steps
 * of their operations. The clock stands still during an operation, so there are no heartbeats, and
 * a record that lingers never starts a flush.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { mock } from 'node:test'
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises'
import type { App, RunningApp } from '@settee/boot'
import type { Clock } from '@settee/kit'
import { brokerOf } from '@settee/mq/internal/module'
import { createControlPlane } from '@settee/server'
import { createManualTime } from '@settee/server/internal/testing'
import { startControlPlane, type TestControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { Connection } from '@settee/wire/internal'
import { watchPostgres, type PostgresTraffic } from './postgres-traffic.ts'

export interface Steps {
  /** Of the control plane: its journal and its queue. */
  readonly flushes: number
  /** Requests with their responses, in Settee's protocols, in HTTP and to PostgreSQL. */
  readonly roundTrips: number
  readonly statements: number
}

/** One operation with all its consequences. `number` differs in each call. */
export type Operation = (number: number) => Promise<unknown>

const measuredCount = 5
/** A frame crosses the loopback interface and is answered within a few turns of the event loop. */
const quietTurns = 32
/** The clock runs ahead of real time during a stop. */
const flags = ['--log.level=error', '--stop-limit=24h']

export class StepCounter {
  readonly #stack: AsyncDisposableStack
  readonly #time = createManualTime()
  /** Without `advance`, because the journal lets nothing linger under a clock that has it. */
  readonly #clock: Clock = {
    now: () => this.#time.clock.now(),
    monotonic: () => this.#time.clock.monotonic(),
    after: (delayMs, run) => this.#time.clock.after(delayMs, run),
  }
  readonly #frames = mock.method(Connection.prototype, 'send').mock
  #httpRequestCount = 0
  #controlPlane!: TestControlPlane
  #postgres!: PostgresTraffic
  #operationCount = 0

  /** Everything stops when `stack` ends. */
  static async start(stack: AsyncDisposableStack, postgresPort: number): Promise<StepCounter> {
    const counter = new StepCounter(stack)
    await counter.#start(postgresPort)
    return counter
  }

  private constructor(stack: AsyncDisposableStack) {
    this.#stack = stack
  }

  /** Returns the URL under which the statements for a database are counted. */
  countedUrlOf(databaseUrl: string): string {
    return Object.assign(new URL(databaseUrl), { port: this.#postgres.port }).href
  }

  async startApp(app: App): Promise<RunningApp> {
    const argv = [...flags, `--url=${this.#controlPlane.url}`, '--observe.traces=false']
    return this.#keep(await app.start({ argv, clock: this.#clock }))
  }

  /** Returns the median steps of operations in a row. */
  async count(operation: Operation): Promise<Steps> {
    // Connections open and tables are described. The AT clean-up is batched from the next second.
    for (let i = 0; i < 2; i++) await this.#run(operation)
    await this.#time.advance(1000)
    await this.#run(operation)
    const all: Steps[] = []
    for (let i = 0; i < measuredCount; i++) all.push(await this.#run(operation))
    // The batched clean-up of this workload must not count for the next.
    await this.#time.advance(2500)
    const medianOf = (name: keyof Steps): number =>
      all.map((steps) => steps[name]).toSorted((a, b) => a - b)[measuredCount >> 1]!
    return {
      flushes: medianOf('flushes'),
      roundTrips: medianOf('roundTrips'),
      statements: medianOf('statements'),
    }
  }

  get url(): string {
    return this.#controlPlane.url
  }

  countFlushes(): number {
    return this.#read().flushes
  }

  /** Resolves when every group has acknowledged every message. */
  async waitForConsumers(): Promise<void> {
    const { subscriptions } = brokerOf(this.#controlPlane.context).state
    await until(() => subscriptions.values().every(({ lag }) => lag === 0))
  }

  /** Resolves when nothing is in flight, so that only the clock could cause more work. */
  async waitUntilQuiet(): Promise<void> {
    let roundTrips = -1
    for (let turns = 0; turns < quietTurns; turns++) {
      const isWaiting = this.#postgres.isBusy() || process.getActiveResourcesInfo().some(isFileWork)
      if (isWaiting || roundTrips !== this.#read().roundTrips) turns = 0
      roundTrips = this.#read().roundTrips
      await (isWaiting ? pause(1) : nextTurn())
    }
  }

  async #start(postgresPort: number): Promise<void> {
    const stack = this.#stack
    const onRequest = (): void => {
      this.#httpRequestCount++
    }
    subscribe('undici:request:create', onRequest)
    stack.defer(() => void unsubscribe('undici:request:create', onRequest))
    stack.defer(() => this.#frames.restore())
    this.#postgres = await watchPostgres(stack, postgresPort)
    const app = createControlPlane({ dataDir: createTemporaryFolder(stack) })
    const argv = [
      ...flags,
      '--registry.push-pause=0',
      '--registry.warm-up=0',
      '--job.evict-after=0',
    ]
    this.#controlPlane = this.#keep(
      await startControlPlane(stack, app, { argv, clock: this.#clock }),
    )
  }

  #keep<Running extends RunningApp>(running: Running): Running {
    return this.#stack.adopt(running, () => this.#time.advanceDuring(running.stop()))
  }

  async #run(operation: Operation): Promise<Steps> {
    await this.waitUntilQuiet()
    const before = this.#read()
    await operation(++this.#operationCount)
    await this.waitUntilQuiet()
    const after = this.#read()
    return {
      flushes: after.flushes - before.flushes,
      roundTrips: after.roundTrips - before.roundTrips,
      statements: after.statements - before.statements,
    }
  }

  #read(): Steps {
    const { context } = this.#controlPlane
    const journals = [context.journal, brokerOf(context).store.journal]
    const { roundTrips, statements } = this.#postgres.read()
    return {
      flushes: journals.reduce((sum, journal) => sum + journal.stats().flushCount, 0),
      roundTrips: this.#frames.callCount() / 2 + this.#httpRequestCount + roundTrips,
      statements,
    }
  }
}

function isFileWork(resource: string): boolean {
  return resource.startsWith('FSReq')
}
