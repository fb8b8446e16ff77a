/** The known workers. They register again after a restart, so the journal does not store them. */
import { anyHandler, type Offer, type Profile, type Ticket } from '../protocol/worker-api.ts'
import type { Policy, ScheduleOwner } from './options.ts'
import type { Job, ShardRun } from './state.ts'

/** Returns the refusal, or undefined if the access rules allow the action. */
export type JobRights = ((action: 'enqueue' | 'run', job: string) => Error | undefined) & {
  /** Whose rights they are. Absent for the control plane itself. */
  readonly owner?: ScheduleOwner
}

export const allRights: JobRights = () => undefined

export interface SharedLoad {
  readonly partitionCount: number
  readonly total: number
  countOf(handler: string): number
}

export class Member {
  readonly id: string
  /** The worker is declared dead after this long without a request. */
  readonly silenceMs: number
  /** Undefined after a scheduler restart, until the worker joins again. */
  profile: Profile | undefined
  rights = allRights
  offers = new Map<string, Offer>()
  /** When the worker's process started, in steady ms. */
  startedMs = 0
  /** The time left until the worker is declared dead. */
  leftMs: number
  /**
   * Only a worker with an open poll gets runs, so no run goes to a worker whose event loop is
   * blocked. `Dispatcher.reserve` has two exceptions.
   */
  isPolling = false
  isDraining = false
  isConnected = false
  /** The worker's runs by token, from the decision to start them until the decision to end them. */
  readonly runs = new Map<number, ShardRun>()
  /** Those of `runs` that take no slot; see decision-runs.ts. */
  readonly decisionTokens = new Set<number>()
  /** The number of the worker's runs per handler. */
  readonly counts = new Map<string, number>()
  /** The number of those whose handler takes batches. They have slots of their own. */
  batchedCount = 0
  /** What the worker runs for other partitions. */
  foreign?: SharedLoad
  /** The tickets that the worker has yet to get. */
  tickets?: Set<Ticket> | undefined
  lastToken = 0
  /** When the worker was last sent runs, in steady ms. */
  suppliedMs = -Infinity
  /** The highest token that was sent to the worker. */
  sentToken = 0
  /**
   * The tokens of attempts that have not been sent to the worker yet, although attempts with higher
   * tokens have been sent.
   */
  skippedTokens: WeakMap<ShardRun, number> | undefined

  constructor(id: string, silenceMs: number) {
    this.id = id
    this.silenceMs = this.leftMs = silenceMs
  }

  offerOf(handler: string): Offer | undefined {
    return this.offers.get(handler) ?? this.offers.get(anyHandler)
  }
}

/** The workers that can run a job. Jobs with equal requirements have the same key. */
export interface Pool {
  readonly key: string
  version: number
  members: readonly Member[]
}

export class Roster {
  readonly members = new Map<string, Member>()
  /** Incremented whenever the members of any pool may have changed. */
  version = 1
  readonly #pools = new WeakMap<Policy, Pool>()
  readonly #restrictedJobs = new WeakMap<Job, Record<'all' | 'allowed', readonly Member[]>>()

  memberOf(id: string, silenceMs: number): Member {
    if (!this.members.has(id)) this.members.set(id, new Member(id, silenceMs))
    return this.members.get(id)!
  }

  poolOf(policy: Policy): Pool {
    let pool = this.#pools.get(policy)
    if (pool === undefined) {
      const key = JSON.stringify([policy.app, policy.handler, policy.zone, policy.labels])
      this.#pools.set(policy, (pool = { key, version: 0, members: [] }))
    }
    if (pool.version !== this.version) {
      pool.version = this.version
      pool.members = [...this.members.values()].filter((member) => canRun(member, policy))
    }
    return pool
  }

  /** The members of the job's pool that have the right to run it. */
  workersOf(job: Job): readonly Member[] {
    const all = this.poolOf(job.policy).members
    if (job.checkedPool === all) return all
    const restricted = this.#restrictedJobs.get(job)
    if (restricted?.all === all) return restricted.allowed
    const allowed = all.filter(({ rights }) => rights('run', job.name) === undefined)
    if (allowed.length === all.length) return (job.checkedPool = all)
    this.#restrictedJobs.set(job, { all, allowed })
    return allowed
  }

  /** Whether a member of the job's pool lacks the right to run it. */
  isRestricted(job: Job): boolean {
    return this.workersOf(job).length < this.poolOf(job.policy).members.length
  }
}

function canRun(member: Member, { app, handler, zone, labels }: Policy): boolean {
  const { profile } = member
  if (profile?.app !== app || member.isDraining || !member.isConnected) return false
  const hasLabel = ([name, value]: [string, string]) =>
    profile.labels.some((one) => one.name === name && one.value === value)
  return (
    member.offerOf(handler) !== undefined &&
    (zone === '' || zone === profile.zone) &&
    Object.entries(labels).every(hasLabel)
  )
}
