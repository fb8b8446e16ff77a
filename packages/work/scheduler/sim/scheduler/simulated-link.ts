/**
 * A client and listener without encoding. Frames keep their order within a connection. A request
 * survives its connection, but a poll does not. The scheduler gets `leave` before the next
 * connection.
 */
import { isSetteeError, type Clock, type SetteeError } from '@settee/kit'
import type { SimulatedConnection } from '@settee/sim/network'
import { SimulatedProcess } from '@settee/sim/simulated-process'
import { allRights } from '../../src/core/roster.ts'
import { jobError } from '../../src/errors.ts'
import { outcomeKinds } from '../../src/protocol/worker-api.ts'
import type {
  Call,
  HeldRuns,
  Link,
  Assignments,
  Outcome,
  Profile,
  Report,
} from '../../src/protocol/worker-api.ts'
import type { Checkpoint, SignalCall } from '../../src/protocol/durable.ts'
import type { EagerApi } from '../../src/protocol/eager.ts'
import type { HistoryApi } from '../../src/histories/protocol/api.ts'
import { Freezer } from '@settee/sim/freezer'
import type { Incarnation, Machine } from './machine.ts'
import type { World } from './world.ts'

interface PendingCall {
  readonly serve: (incarnation: Incarnation) => Promise<unknown>
  readonly end: (error: Error | undefined, answer?: unknown) => void
  readonly isPoll: boolean
  isSent: boolean
  isInDoubt: boolean
}

interface Line {
  readonly connection: SimulatedConnection
  readonly incarnation: Incarnation
  /** The frames that each side has sent. */
  readonly frames: readonly [(() => void)[], (() => void)[]]
}

const timeoutMs = 6000
const unconfirmed = jobError('SETTEE_JOB_UNCONFIRMED', 'no answer has come')
const unreachable = jobError('SETTEE_JOB_UNREACHABLE', 'it was not taken')

export class SimulatedLink implements Omit<Link, 'watch' | 'check'>, HistoryApi {
  readonly process: SimulatedProcess
  /** The timers of a process wait while it is frozen. */
  readonly clock: Clock
  /** Rejects when the process has ended, whose calls then never settle. */
  readonly closed: Promise<never>
  readonly #onClosed: (error: Error) => void
  readonly #world: World
  readonly #machine: Machine
  readonly #id: string
  readonly #calls = new Set<PendingCall>()
  /** The current connection, as seen by the application and by the scheduler. */
  #line: Line | undefined
  #served: Line | undefined
  #cutUntilMs = 0
  readonly #freezer: Freezer

  constructor(world: World, machine: Machine, id: string) {
    this.#world = world
    this.#machine = machine
    this.#id = id
    this.process = new SimulatedProcess(id, world.queue)
    this.#freezer = new Freezer(this.process.clock)
    this.clock = this.#freezer.clock
    const { promise, reject } = Promise.withResolvers<never>()
    promise.catch(() => {})
    this.closed = promise
    this.#onClosed = reject
    this.#connect()
  }

  join(profile: Profile): Promise<readonly string[]> {
    return this.#call(({ scheduler, places }) => {
      const isNew = !scheduler.roster.members.has(this.#id)
      places.onRequest(this.#id, { profile, ...(isNew && { takesRuns: false }) })
      return scheduler.workerApiOf(this.#id).join(profile)
    })
  }

  poll(heldRuns: HeldRuns): Promise<Assignments> {
    return this.#call(async ({ scheduler, places }) => {
      const isKnown = scheduler.roster.members.get(this.#id)?.profile !== undefined
      places.onRequest(this.#id, { takesRuns: isKnown && !heldRuns.isDraining })
      const assignments = await scheduler.workerApiOf(this.#id).poll(heldRuns)
      for (const { token, job } of assignments.starts) {
        this.#world.check(
          this.#machine.auditor.attempts.isHeld(this.#id, token),
          'an assignment is durable before it is sent',
          job,
        )
      }
      return assignments
    }, true)
  }

  report({ notes, outcomes }: Report): Promise<readonly number[]> {
    return this.#call(async ({ scheduler }) => {
      const late = await scheduler
        .workerApiOf(this.#id)
        .report({ notes, outcomes: [...outcomes, ...this.#lie(outcomes)] })
      this.#machine.auditor.attempts.onReported(outcomes, late)
      return late
    })
  }

  enqueue(call: Call): ReturnType<Link['enqueue']> {
    return this.#call(({ scheduler }) => {
      if (this.#world.strikes('broken connections', 0.1)) this.cut(0)
      return scheduler.receipts.enqueue(call)
    })
  }

  save(token: number, checkpoint: Checkpoint): ReturnType<Link['save']> {
    return this.#call(({ scheduler }) => scheduler.durables.save(this.#id, token, checkpoint))
  }

  signal(signal: SignalCall): Promise<boolean> {
    return this.#call(({ scheduler }) => scheduler.durables.signal(signal))
  }

  readonly eager: EagerApi = {
    time: () =>
      this.#call(({ scheduler }) => scheduler.eagerStarts.apiOf(this.#id, allRights).time()),
    start: (request) =>
      this.#call(async ({ scheduler }) => {
        const world = this.#world
        if (world.strikes('broken connections', 0.3)) this.cut(0)
        else if (world.strikes('partitions', 0.1)) this.cut(world.chance.integer(5000, 7500))
        const response = await scheduler.eagerStarts.apiOf(this.#id, allRights).start(request)
        const { grant } = response
        world.count(grant ? 'eager starts granted' : 'eager starts declined')
        const isHeld = !grant || this.#machine.auditor.attempts.isHeld(this.#id, grant.token)
        world.check(isHeld, 'an assignment is durable before it is sent', request.call.job)
        if (!grant || !world.strikes('slow networks', 0.4)) return response
        // The response times out, so a poll may bring the run before the repeated request does.
        await world.pause(3000)
        throw unconfirmed
      }),
    finish: (report) =>
      this.#call(async ({ scheduler }) => {
        const receipt = await scheduler.eagerStarts.apiOf(this.#id, allRights).finish(report)
        this.#machine.auditor.attempts.onReported(report.outcomes, receipt.late)
        return receipt
      }),
  }

  readonly launch: HistoryApi['launch'] = (call, signal) =>
    this.#call(({ scheduler }) => scheduler.histories.launch(call, signal))

  readonly append: HistoryApi['append'] = (...args) =>
    this.#call(({ scheduler }) => scheduler.histories.attempts.append(this.#id, ...args))

  readonly read: HistoryApi['read'] = (...args) =>
    this.#call(({ scheduler }) => scheduler.histories.attempts.read(this.#id, ...args))

  readonly listen: HistoryApi['listen'] = (...args) =>
    this.#call(({ scheduler }) => scheduler.histories.attempts.listen(this.#id, ...args), true)

  readonly readSummary: HistoryApi['readSummary'] = (token) =>
    this.#call(async ({ scheduler }) => scheduler.histories.attempts.readSummary(this.#id, token))

  readonly setAttributes: HistoryApi['setAttributes'] = (update) =>
    this.#call(({ scheduler }) => scheduler.histories.setAttributes(this.#id, update))

  readonly outcome: HistoryApi['outcome'] = (job, id) =>
    this.#call(({ scheduler }) => scheduler.histories.outcome(job, id), true)

  readonly request: HistoryApi['request'] = (call) =>
    this.#call(({ scheduler }) => scheduler.histories.requests.request(call), call.waits)

  readonly stage: HistoryApi['stage'] = (...args) =>
    this.#call(({ scheduler }) => scheduler.histories.staging.stage(...args))

  readonly unstage: HistoryApi['unstage'] = (...args) =>
    this.#call(({ scheduler }) => scheduler.histories.staging.unstage(...args))

  /** Called when the client's process ends. */
  async close(): Promise<void> {
    this.process.kill()
    this.#onClosed(unconfirmed)
    this.cut(0)
  }

  cut(forMs: number): void {
    this.#world.trace.add('', `${this.#id} loses its connection`)
    this.#cutUntilMs = this.#world.nowMs + forMs
    this.#line?.connection.break()
  }

  freeze(forMs: number): void {
    this.#world.trace.add('', `${this.#id} freezes for ${forMs} ms`)
    this.#freezer.freeze(forMs)
  }

  /**
   * Invents outcomes for any attempt except this worker's running ones, which would be believed.
   */
  #lie(truths: readonly Outcome[]): Outcome[] {
    const world = this.#world
    const { attempts } = this.#machine.auditor
    if (!world.strikes('lies', 0.3)) return []
    const recent = [...attempts.attempts].slice(-12)
    const decided =
      this.#served?.incarnation.scheduler.roster.members.get(this.#id)?.runs.keys() ?? []
    const [how, tokens] = world.chance.pick(
      Object.entries({
        repeated: truths.map(({ token }) => token),
        stale: recent.filter(([, one]) => one.ending !== 'running').map(([token]) => token),
        foreign: recent.filter(([, one]) => one.worker !== this.#id).map(([token]) => token),
        invented: [
          0,
          attempts.lastToken + 1,
          ...[...decided].filter((token) => token > attempts.lastToken),
        ],
      }),
    )
    if (tokens.length > 0) world.count(`${how} tokens`)
    return tokens.map((token) => ({
      token,
      kind: world.chance.pick(outcomeKinds),
      text: '0',
      traceId: '',
    }))
  }

  readonly #connect = (): void => {
    const { network, nowMs, chance } = this.#world
    const { incarnation, process } = this.#machine
    if (incarnation === undefined || incarnation.freezer.isFrozen || nowMs < this.#cutUntilMs) {
      return void this.clock.after(chance.between(50, 1000), this.#connect)
    }
    this.#leave(this.#served)
    const connection = network.connect(
      {
        process: this.process,
        incarnation: this.process.incarnation,
        onClose: () => this.#freezer.whenAwake(this.#onClose),
      },
      {
        process,
        incarnation: process.incarnation,
        onClose: () => incarnation.freezer.whenAwake(() => this.#leave(line)),
      },
    )
    const line: Line = { connection, incarnation, frames: [[], []] }
    this.#line = this.#served = line
    for (const call of this.#calls) this.#attempt(call)
  }

  #leave(line: Line | undefined): void {
    if (
      line === undefined ||
      line !== this.#served ||
      line.incarnation !== this.#machine.incarnation
    )
      return
    this.#served = undefined
    line.incarnation.places.onLeft(this.#id)
    line.incarnation.scheduler.leave(this.#id)
  }

  readonly #onClose = (): void => {
    this.#line = undefined
    for (const call of this.#calls) {
      call.isInDoubt ||= call.isSent
      call.isSent = false
      if (call.isPoll) call.end(unconfirmed)
    }
    this.clock.after(this.#world.chance.between(0, 300), this.#connect)
  }

  #call<Answer>(
    serve: (incarnation: Incarnation) => Promise<Answer>,
    isPoll = false,
  ): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const end: PendingCall['end'] = (error, answer) => {
        timer.cancel()
        this.#calls.delete(call)
        if (error === undefined) resolve(answer as Answer)
        else reject(error)
      }
      const call: PendingCall = { serve, end, isPoll, isSent: false, isInDoubt: false }
      const timer = this.clock.after(timeoutMs, () =>
        end(call.isSent || call.isInDoubt ? unconfirmed : unreachable),
      )
      this.#calls.add(call)
      this.#attempt(call)
    })
  }

  #attempt(call: PendingCall): void {
    const line = this.#line
    if (line === undefined || call.isSent || !this.#calls.has(call)) return
    call.isSent = true
    const reply = (run: () => void) => send(line, 1, () => this.#freezer.whenAwake(run))
    const refuse = (error: unknown): void => {
      if (
        !isSetteeError(error) ||
        !/_JOB_(FULL|NOT_FOUND|CONFLICT|TOO_LARGE|BUSY|CLOSED|UNCONFIRMED)$/.test(error.code)
      )
        throw error
      reply(() => this.#onRefused(call, error))
    }
    const serve = () =>
      this.#world.spawn(
        call
          .serve(line.incarnation)
          .then((answer) => reply(() => call.end(undefined, answer)), refuse),
      )
    send(line, 0, () => line.incarnation.freezer.whenAwake(serve))
  }

  #onRefused(call: PendingCall, error: SetteeError): void {
    this.#world.count(error.code)
    if (/FULL|NOT_FOUND|CONFLICT|TOO_LARGE/.test(error.code)) return call.end(error)
    call.isSent = false
    call.isInDoubt ||= error.code === unconfirmed.code
    this.clock.after(300, () => this.#attempt(call))
  }
}

/** Frames that arrive at the same time keep their order too. */
function send({ connection, frames }: Line, side: 0 | 1, deliver: () => void): void {
  frames[side].push(deliver)
  connection.send(side, () => frames[side].shift()!())
}
