/**
 * The durable state of the scheduler. A job has firings, a firing has one run per shard, and a run
 * has attempts. Fields named `…At` are ms since the Unix epoch. Leases use steady ms, which clock
 * changes do not affect.
 *
 *     deferred ─► queued ─► active ─► succeeded, cancelled, replaced
 *                   ▲         └► dead: a run has used all its attempts
 *                   └── operator ─┘           skipped, missed: records of times that did not fire
 */
import { Leases, InternalRecentIds, type MinHeap, type Task } from '@settee/kit/internal'
import type { StoredSignal } from '../protocol/durable.ts'
import { parseJobName } from '../protocol/job-name.ts'
import { outcomeKinds } from '../protocol/worker-api.ts'
import type { AttributeIndex } from './attribute-index.ts'
import type { BlockOf } from './blocks/block.ts'
import { Blocks } from './blocks/blocks.ts'
import type { RowRef, StubOf } from './eviction/stub-page.ts'
import { Stubs } from './eviction/stubs.ts'
import { KeptIds } from './kept-ids.ts'
import type { KeyTable } from './key-table.ts'
import { defaultPolicy, defaultTiming, type Policy } from './options.ts'
import type { PartitionState } from './partitions/state.ts'
import type { StoredClaims } from './permits/stored-claims.ts'
import type { StoredQuota } from './permits/stored-quotas.ts'
import { Reports } from './reports.ts'
import type { Timing } from './timing.ts'

// prettier-ignore
export const firingPhases = [
  'deferred', 'queued', 'active', 'dead', 'succeeded', 'cancelled', 'replaced', 'skipped', 'missed',
] as const
export const causes = ['time', 'call', 'person', 'step'] as const
export const stops = ['', 'cancelled', 'replaced', 'timeout'] as const
/** `abandoned`: the handler did not end after its abort, so it may still be running. */
export const endings = ['running', 'abandoned', ...outcomeKinds] as const

export type FiringPhase = (typeof firingPhases)[number]
export type Ending = (typeof endings)[number]

export interface Job {
  readonly id: number
  readonly name: string
  /** Incremented by every change. It is 0 while the job has been enqueued but not declared. */
  version: number
  timing: Timing
  policy: Policy
  payload: string
  /**
   * The `Definition` from the code and the operator's `Edits`, both as JSON. Both are empty if the
   * job is not declared in code.
   */
  declared: string
  edits: string
  isPaused: boolean
  /** All scheduled times up to this one have been processed. */
  cursor: number
  /**
   * The last scheduled time that fired, was skipped or was missed. An edit never moves the cursor
   * back before this time.
   */
  firedAt: number
  /**
   * Set only while the job has open firings. Most jobs have no open firings, so this saves memory.
   */
  backlog: Backlog | undefined
  /** Undefined until the job is first enqueued with a key, or gets a schedule of its own. */
  keys: KeyTable | undefined
  /** For a schedule: whether the firing that it last enqueued is unfinished. It follows from the keys. */
  hasUnfinishedFiring: boolean
  /** The planner's next time and state for this job. The journal stores neither field. */
  dueAt: number
  plan: 'none' | 'timed' | 'due' | 'firing' | 'crowded'
  /**
   * The roster's last list of workers that all had the right to run this job. It is not stored. A
   * map in the roster would take 250 bytes per job.
   */
  checkedPool: readonly unknown[] | undefined
}

export type Stub = StubOf<Job>
export type Block = BlockOf<Job>

export class Backlog {
  /** The open firings that are in memory. */
  readonly firings = new Set<Firing>()
  /** The number of other open firings, which are stubs or in blocks. */
  evictedCount = 0
  /** Ordered by id, and may contain firings that are no longer queued. Created on first use. */
  queued: MinHeap<Firing> | undefined
  /**
   * The queued and active firings. The set is created when a firing is first replaced, so that
   * later replacements need not scan the deferred firings.
   */
  live: Set<Firing> | undefined
  queuedCount = 0
  activeCount = 0
  deadCount = 0
  /** The number of scheduled firings that are queued or active. */
  timedCount = 0
  sizeBytes = 0
  /** The part of `sizeBytes` that belongs to dead firings. */
  deadBytes = 0
  /** The firings by their enqueue id. Created on first use, and not stored. */
  byKey: Map<string, Firing> | undefined

  findByKey(key: string): Firing | undefined {
    this.byKey ??= new Map(this.firings.values().map((one) => [one.key, one]))
    return key === '' ? undefined : this.byKey.get(key)
  }
}

/** The head row, and how much of the history only the rows have. They always have the payload. */
export interface StoredRows extends RowRef {
  entryCount: number
  signalCount: number
  readonly payloadLength: number
}

/** What only a workflow has; see histories/protocol/history.ts. */
export interface WorkflowFields {
  /** `summary` and `result` come from the last checkpoint that had them. @format */
  summary: string
  result: string
  generation: number
  parent: { readonly job: string; readonly id: string } | undefined
  /** The firing has ended, and the next generation has its id. */
  isContinued: boolean
  /** The firing has ended, and only the archive has its payload, entries and signals. */
  isTrimmed: boolean
}

/**
 * What a durable firing stores; see protocol/durable.ts. The lists of an open firing may grow
 * in place.
 */
export interface History extends Partial<WorkflowFields> {
  entries: readonly string[]
  signals: readonly StoredSignal[]
  /**
   * Hashes of the signal ids. They are stored with the firing, because a saga can run for longer
   * than the scheduler remembers recent ids.
   */
  signalIds: readonly number[]
  /** The total length of the entries and the total length of the signals, in characters. */
  entriesLength: number
  signalsLength: number
  /** `seen`, `wakeAt` and `problemJson` come from the last `Checkpoint`. */
  seen: number
  wakeAt: number
  problemJson: string
  /** Set if the firing has been evicted before; see eviction/stored-rows.ts. */
  rows?: StoredRows
}

export interface Firing {
  readonly id: number
  readonly job: Job
  readonly cause: (typeof causes)[number]
  /** The enqueue id. Empty for a scheduled firing; see {@link keyOf}. */
  readonly key: string
  /** Only a debounced enqueue changes it. */
  scheduledAt: number
  /** 0 means the job's priority. Likewise, an empty payload means the job's payload. */
  readonly priority: number
  payload: string
  results: readonly string[]
  /** The headers as JSON. An ended firing keeps only its attributes; see protocol/attributes.ts. */
  trace: string
  phase: FiringPhase
  stop: (typeof stops)[number]
  /**
   * When the firing ended or became dead. If it represents skipped or missed times, this is the
   * last of those times.
   */
  endedAt: number
  /** How many times were skipped or missed. */
  count: number
  runs: readonly ShardRun[]
  /** Undefined unless the firing is durable. */
  readonly history: History | undefined
}

/**
 * One shard of a firing. `offset` is the run's id, `consumer` is its most recent worker, and
 * `graceMs` is that worker's heartbeat timeout.
 */
export interface ShardRun extends Task {
  readonly firing: Firing
  readonly shard: number
  /** For `shards: 'all'`, 0 until the number of workers is known. */
  readonly shardCount: number
  /**
   * The worker that must run this shard, as long as that worker is available. Empty if any worker
   * may run it.
   */
  readonly home: string
  stop: (typeof stops)[number]
  result: string
  /** The last ten attempts. */
  attempts: readonly Attempt[]
}

export interface Attempt {
  readonly token: number
  readonly worker: string
  readonly startedAt: number
  endedAt: number
  ending: Ending
  reason: string
  traceId: string
}

/**
 * A listener is called in the middle of a command, so it must not change the state. One that is added
 * before the journal opens is also called during the replay and on a follower.
 */
export interface StateListener {
  /** The job was defined, changed, paused, resumed or removed. */
  onJob?(job: Job): void
  /** The job's next time may have changed. */
  onCursor?(job: Job): void
  /** The firing was deferred, has died or has ended. */
  onFiring?(firing: Firing): void
  /** An attempt has started, must stop, or has ended. */
  onRun?(run: ShardRun): void
  /** A durable firing has a new signal. */
  onSignal?(firing: Firing): void
  /** A workflow history has new entries. */
  onEntries?(firing: Firing, entries: readonly string[]): void
  /** An evicted firing has a delivery. Without an id, all of the job's were cancelled. */
  onStub?(job: Job, id?: number): void
  /** The firings of the job's blocks were retried, or this many were cancelled. */
  onBlocks?(job: Job, cancelledCount: number): void
  onBlockRemoved?(block: Block): void
  /** The outbox has a new message to the firing with this `callName`. */
  onMessage?(name: string): void
  /** The partitions have a new layout. */
  onLayoutApplied?(): void
  onDurableEnqueued?(firing: Firing): void
  onDurableEnded?(firing: Firing): void
  /** The firings whose `callName` is `subject` were erased. */
  onDurableErased?(erasure: { subject: string; at: number }): void
}

type Events = Required<StateListener>

/** Texts that a later command consumes, because they do not fit into it or into a branch. */
interface Staged {
  /** 0 if the texts stay until they are consumed or unstaged. */
  readonly expiresAt: number
  readonly items: StoredSignal[]
  sizeBytes: number
}

/** The part of the state that exists once a workflow history has been used. */
export class HistoryState {
  /** The size of all open workflow histories and staged texts. */
  sizeBytes = 0
  /** When a firing last ended whose entries the lists of ended firings do not have. */
  omittedAt = 0
  readonly staged = new Map<string, Staged>()
  /** The ended firings that have a large result, oldest first; see histories/core/ended.ts. */
  readonly largeResults = new Set<Firing>()
  /** When each `callName` was erased, oldest first, for the archives of nodes that were away. */
  readonly erasures = new Map<string, number>()
  /** The children that the current command has ended. It is empty between commands. */
  readonly endedChildren: Firing[] = []
}

const recentCallCount = 500_000

export class State {
  readonly jobs = new Map<string, Job>()
  /** The names of the ordinary jobs with an `@`, by family; see call-ids.ts. */
  readonly siblings = new Map<string, Set<string>>()
  readonly calendars = new Map<string, readonly string[]>()
  /** The open firings that are in memory, by id. */
  readonly firings = new Map<number, Firing>()
  readonly stubs = new Stubs<Job>()
  readonly blocks = new Blocks<Job, Firing>()
  readonly leases = new Leases<ShardRun>()
  readonly recentCalls: InternalRecentIds
  readonly keptIds = new KeptIds()
  /** The ended firings, by job name; see ended-lists.ts. */
  readonly ended = new Map<string, Firing[]>()
  /** The open and ended durable firings that are in memory, by `callName`. */
  readonly durables = new Map<string, Firing>()
  /** The open durable firings whose last checkpoint reported a problem. */
  readonly blocked = new Set<Firing>()
  readonly reports = new Reports()
  /** The claims of workflows on limits, by the id of the firing. */
  readonly claims = new Map<number, StoredClaims>()
  /** The names of the limits that each process uses for handlers of its own. */
  readonly permitHolders = new Map<string, readonly string[]>()
  /** By the name of the limit. */
  readonly quotas = new Map<string, StoredQuota>()
  /** Undefined until the first workflow history is used. */
  histories?: HistoryState
  /** Undefined unless the scheduler has partitions. */
  partition?: PartitionState
  /** Set once a start may have a head; see histories/protocol/runs.ts. */
  hasRuns?: true
  /** Undefined until the first attribute is stored. */
  attributeIndex?: AttributeIndex
  lastJobId = 0
  lastFiringId = 0
  lastRunId = 0
  sizeBytes = 0
  deadBytes = 0
  /** The wall time and steady time of the last command. */
  at = 0
  steadyMs = 0
  /** They are called in the order in which they were added. */
  readonly listeners = new Set<StateListener>()

  constructor(rememberedCalls = recentCallCount) {
    this.recentCalls = new InternalRecentIds(rememberedCalls)
  }

  /** The number of open firings, in memory and in the table. */
  get openCount(): number {
    return this.firings.size + this.stubs.size + this.blocks.openCount
  }

  notify<Event extends keyof Events>(event: Event, ...args: Parameters<Events[Event]>): void {
    type Target = Partial<Record<Event, (...all: typeof args) => void>>
    for (const listener of this.listeners as Set<Target>) listener[event]?.(...args)
  }

  /** Every job has this event and the next, and {@link notify} is slow to look up their names. */
  notifyRun(run: ShardRun): void {
    for (const listener of this.listeners) listener.onRun?.(run)
  }

  notifyFiring(firing: Firing): void {
    for (const listener of this.listeners) listener.onFiring?.(firing)
  }

  /** Returns the job, and creates it on first use. */
  jobOf(name: string): Job {
    return this.jobs.get(name) ?? this.addJob(++this.lastJobId, name)
  }

  addJob(id: number, name: string): Job {
    const job = makeJob(id, name)
    this.jobs.set(name, job)
    const { isSibling, family } = parseJobName(name)
    if (isSibling)
      this.siblings.set(family, (this.siblings.get(family) ?? new Set<string>()).add(name))
    return job
  }

  removeJob(name: string): void {
    this.jobs.delete(name)
    const { family } = parseJobName(name)
    const siblings = this.siblings.get(family)
    if (siblings?.delete(name) && siblings.size === 0) this.siblings.delete(family)
  }
}

export function makeJob(id: number, name: string): Job {
  // prettier-ignore
  return {
    id, name, version: 0, timing: defaultTiming, policy: defaultPolicy, payload: '', declared: '', edits: '',
    isPaused: false, cursor: 0, firedAt: 0, backlog: undefined, dueAt: Infinity, plan: 'none',
    checkedPool: undefined, keys: undefined, hasUnfinishedFiring: false,
  }
}

/**
 * Caches the last formatted time. Many jobs fire at the same time, and formatting takes about 1 µs.
 */
let lastTime = { at: NaN, text: '' }

/** Returns the key that identifies a firing within its job. */
export function keyOf({ key, scheduledAt }: Firing): string {
  if (key !== '') return key
  if (lastTime.at !== scheduledAt)
    lastTime = { at: scheduledAt, text: new Date(scheduledAt).toISOString() }
  return lastTime.text
}

/** Also for a copy of an evicted firing. */
export function isOpen({ phase }: Firing): boolean {
  return phase === 'deferred' || phase === 'queued' || phase === 'active' || phase === 'dead'
}

export function hasSucceeded(run: ShardRun): boolean {
  return run.attempts.at(-1)?.ending === 'succeeded'
}
