/** Drives the core from a test: commands apply immediately, and decisions wait until `flush`. */
import { applyRecord } from '../../../src/core/apply.ts'
import {
  policy,
  type Command,
  type Content,
  type Kind,
  type JournalRecord,
} from '../../../src/core/commands.ts'
import { Dispatcher } from '../../../src/core/dispatcher.ts'
import { defaultLimits } from '../../../src/core/limits.ts'
import { specOf, type Definition } from '../../../src/core/options.ts'
import { Planner, type Ports } from '../../../src/core/planner.ts'
import { Roster, type Member } from '../../../src/core/roster.ts'
import {
  State,
  type Ending,
  type Firing,
  type Job,
  type ShardRun,
} from '../../../src/core/state.ts'
import type { Timetable } from '../../../src/core/timing.ts'
import type { Profile } from '../../../src/protocol/worker-api.ts'
import type { Checkpoint } from '../../../src/protocol/durable.ts'

export const emptyCheckpoint: Checkpoint = {
  from: 0,
  entries: [],
  seen: 0,
  wakeAt: 0,
  problemJson: '',
}
const noMiss = { mustQueue: false, missedCount: 0, missedFrom: 0, missedTo: 0 }

export function every(ms: number): Timetable {
  return { next: (after) => after - (after % ms) + ms }
}

export class Core implements Ports {
  readonly state = new State(4)
  readonly roster = new Roster()
  readonly limits = { ...defaultLimits }
  readonly records: JournalRecord[] = []
  readonly decided: Command[] = []
  /** The observer calls that the last command caused. */
  observed: string[] = []
  at = 1000
  steadyMs = 50
  planner = new Planner(this)
  dispatcher = new Dispatcher(this)

  constructor() {
    this.state.listeners.add({
      onJob: (job) => {
        this.observed.push('job')
        this.planner.plan(job)
        this.dispatcher.review(job)
      },
      onCursor: (job) => {
        this.observed.push('cursor')
        this.planner.plan(job)
      },
      onFiring: (firing) => {
        this.observed.push(firing.phase)
        this.planner.defer(firing)
      },
      onRun: (run) => {
        this.observed.push(`run ${run.phase}`)
        if (run.phase !== 'leased') this.dispatcher.forget(run)
      },
    })
  }

  readonly decide: Ports['decide'] = (kind, content) => void this.decided.push({ kind, content })

  readonly timetableOf = ({ timing }: Job): Timetable | undefined => {
    if (timing.calendar !== '') return undefined
    if (timing.fixedDelayMs > 0) return { next: (after) => after + timing.fixedDelayMs }
    return every(timing.fixedRateMs)
  }

  apply<One extends Kind>(kind: One, content: Content<One>): number {
    this.observed = []
    this.records.push({ at: this.at, steadyMs: this.steadyMs, commands: [{ kind, content }] })
    return applyRecord(this.state, this.records.at(-1)!)[0]!
  }

  /** Applies all pending decisions, and returns those of this kind. */
  flush<One extends Kind>(wanted: One): Content<One>[] {
    return this.decided.splice(0).flatMap(({ kind, content }) => {
      this.apply(kind, content)
      return kind === wanted ? [content as Content<One>] : []
    })
  }

  define(job: string, given: Definition = {}, more: Partial<Content<'define'>> = {}): Job {
    const version = this.state.jobs.get(job)?.version ?? 0
    const checked = specOf(job, { app: 'app', ...given })
    const spec = { ...checked, policy: policy.share(checked.policy), pauses: false }
    this.apply('define', { job, version, ...spec, declared: '', edits: '', cursor: 0, ...more })
    return this.state.jobs.get(job)!
  }

  call(job: string, more: Partial<Content<'call'>> = {}): Firing {
    const key = `k${this.state.lastFiringId + 1}`
    const id = this.apply('call', {
      job,
      cause: 'call',
      key,
      payload: '',
      trace: '',
      at: 0,
      priority: 0,
      ...more,
    })
    return this.state.firings.get(id)!
  }

  /** Returns the last firing, if it is open. */
  fire({ name, version }: Job, times: number[], more: Partial<Content<'fire'>> = {}): Firing {
    this.apply('fire', { job: name, version, times, ...noMiss, ...more })
    return this.state.firings.get(this.state.lastFiringId)!
  }

  cancel({ job, id }: Firing): number {
    return this.apply('cancel', { job: job.name, firing: id, isDeadOnly: false })
  }

  start({ runs }: Firing, shard = 0): ShardRun {
    const token = this.state.leases.lastToken + 2
    this.apply('start', { run: runs[shard]!.offset, token, worker: 'ann', silenceMs: 7 })
    return runs[shard]!
  }

  end({ offset, token }: ShardRun, ending: Ending = 'succeeded', text = ''): number {
    return this.apply('end', { run: offset, token, ending, pauseMs: 20, text, traceId: 't' })
  }

  save({ offset: run, token }: ShardRun, more: Partial<Checkpoint> = {}): number {
    return this.apply('save', { run, token, checkpoint: { ...emptyCheckpoint, ...more } })
  }

  signal({ id }: Firing, signalId: string, maxLength = 1000): number {
    return this.apply('signal', { firing: id, signalId, text: `${signalId}!`, maxLength })
  }

  /** A whole run of a durable firing. */
  stretch(firing: Firing, more: Partial<Checkpoint> = {}): Firing {
    const run = this.start(firing)
    this.save(run, more)
    this.end(run)
    return firing
  }

  /** Adds a worker that is polling. */
  join(
    id: string,
    more: Partial<Profile> = {},
    handlers: Record<string, number> = { '*': 100 },
  ): Member {
    const member = this.roster.memberOf(id, 7)
    member.profile = {
      app: 'app',
      zone: '',
      labels: [],
      ageMs: 0,
      concurrency: 100,
      handlers: [],
      ...more,
    }
    for (const [name, concurrency] of Object.entries(handlers))
      member.offers.set(name, { name, concurrency, options: '', payload: '' })
    member.isConnected = member.isPolling = true
    this.roster.version++
    return member
  }
}

/** Applies each kind of command, and leaves a state with every kind of item. */
export function liveFully(): Core {
  const core = new Core()
  core.define('gone')
  core.apply('remove', { job: 'gone' })
  core.apply('calendar', { name: 'bank', isRemoved: false, except: ['sat', 'sun'] })
  const given = { fixedDelayMs: 10, shards: 'all', next: ['mail'], payload: 'é' } as const
  const job = core.define('pay', given, { declared: 'd', edits: 'e', cursor: 3 })
  core.fire(job, [40, 50], { missedCount: 3, missedFrom: 10, missedTo: 30 })
  core.apply('split', { run: 1, homes: ['ann'] })
  core.end(core.start(core.state.firings.get(2)!), 'succeeded', 'r')
  core.cancel(core.call('mail'))
  const called = core.call('pay', {
    cause: 'person',
    payload: 'p',
    trace: 'tr',
    at: 2000,
    priority: 9,
  })
  core.apply('due', { firing: called.id })
  core.apply('split', { run: 3, homes: ['ann', 'bob', 'cy', 'di', 'ed'] })
  core.end(core.start(called), 'succeeded', 's')
  core.end(core.start(called, 1), 'hopeless', 'no')
  core.end(core.start(called, 2), 'failed', 'why')
  core.apply('timeout', { run: 7, token: core.start(called, 3).token })
  core.apply('retry', { job: 'pay', firing: called.id })
  core.apply('move', { job: 'pay', version: 1, cursor: 60, mayRewind: true })
  core.apply('pause', { job: 'pay', isPaused: true })
  return core
}

/** Creates one durable firing that has ended, and one that is suspended with a problem. */
export function liveDurably(): Core {
  const core = new Core()
  core.define('ship@1')
  core.stretch(core.call('ship@1'), { entries: ['done'] })
  const run = core.start(core.call('ship@1'))
  core.signal(run.firing, 's')
  core.save(run, { entries: ['a', 'b'] })
  core.save(run, { from: 2, entries: ['é'], seen: 1, wakeAt: 5000, problemJson: 'why' })
  core.end(run)
  return core
}

/** A firing that is resharded before it starts. */
export function liveResharded(): Core {
  const core = new Core()
  core.define('pay')
  core.apply('reshard', { firing: core.call('pay').id, shardCount: 3 })
  return core
}
