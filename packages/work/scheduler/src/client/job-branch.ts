/**
 * The transaction branches of jobs, sagas and workflows. A request is stored in a branch, and is sent
 * to the scheduler when that branch is confirmed. All belong to one resource, so that the same access
 * rules protect them.
 */
import { randomUUID } from 'node:crypto'
import { accessDeniedCode, createPrecheck } from '@settee/bolt/internal'
import type { AppContext } from '@settee/boot/internal'
import { isFirstUseInRequest, isSameContent, isSetteeError } from '@settee/kit/internal'
import { transactions } from '@settee/tx/internal/client'
import { createCarriedJoin, defineBranch, type JoinOptions } from '@settee/tx/internal/resource'
import { badOption, jobError } from '../errors.ts'
import { findNewFeature } from '../protocol/call.ts'
import type { SignalCall } from '../protocol/durable.ts'
import { jobClientExchanges, type Change, type ChangeRequest } from '../protocol/job-client.ts'
import { managerOf, parseJobName } from '../protocol/job-name.ts'
import type { Call, EnqueueVerdict } from '../protocol/worker-api.ts'
import { linkOf } from './link.ts'

/** The branches that carry signals to durable firings. A context has a `signalId` and no `payload`. */
export interface SignalBranches {
  join: (context: SignalCall, options: JoinOptions) => Promise<unknown>
  /** Like `join`, for a branch that must also be told of a rollback. */
  joinWithCancel: SignalBranches['join']
  /** Set by the clients that send the signals, by the prefix of their jobs, such as `saga`. */
  readonly confirms: Map<string, (context: never) => Promise<void>>
  cancel?: (context: never) => Promise<void>
}

export type Join = (call: Call, options: JoinOptions) => Promise<unknown>

/**
 * A process of release 0.4.0 may be asked to confirm a branch. It fails on the forms without a
 * `payload`, so the coordinator asks again. @format
 */
type Context = Call | SignalCall | { readonly call: Call } | ChangeRequest

/**
 * How long a transaction waits to learn whether an id is known. The wait is short so that a
 * transaction can commit while the scheduler is unavailable.
 */
const checkTimeoutMs = 1000
const maxTrackedIds = 10_000

export class JobBranches {
  readonly signals = { confirms: new Map() } as SignalBranches
  readonly #ctx: AppContext
  readonly #link: ReturnType<typeof linkOf>
  readonly #register: (context: Context, options: JoinOptions) => Promise<unknown>
  readonly #precheck: (job: string) => unknown
  /** Content hashes of what recent transactions have enqueued, by xid, job and explicit id. */
  readonly #contentHashes = new Map<string, number>()
  /** The transactions of this process's recent enqueues, by job and id. */
  readonly #xids = new Map<string, string>()

  constructor(ctx: AppContext) {
    const [host, name] = [transactions(ctx), `job:${ctx.identity.name}`]
    const { signals } = this
    this.#ctx = ctx
    const link = (this.#link = linkOf(ctx))
    const join = defineBranch<Context>(host, {
      name,
      cancel: (call) => signals.cancel?.(call as never),
      confirm: (context) => this.#confirm(context),
    })
    const isLate = isFirstUseInRequest()
    signals.joinWithCancel = isLate ? refuseLateClient : join
    signals.join = this.#register = isLate ? refuseLateClient : createCarriedJoin(host, name)
    this.#precheck = createPrecheck(ctx.clock, (job) =>
      link.check({ job, id: '', payload: '', trace: '', at: 0, delayMs: 0, priority: 0 }),
    )
  }

  /** Registers an enqueue as a branch, unless its id is known. */
  async enqueue(call: Call, xid: string, join: Join = this.#joinPlain): Promise<EnqueueVerdict> {
    const { job, id, stamp, keying } = call
    if (stamp === undefined) await this.#precheck(job)
    const verdict = stamp === undefined ? 'stored' : await this.#checkWithTimeout(call)
    if (verdict !== 'stored' && verdict !== 'unknown') return verdict
    const name = stamp === undefined ? '' : `${xid} ${job} ${id}`
    if (stamp !== undefined) {
      const known = this.#contentHashes.get(name)
      if (known !== undefined)
        return isSameContent(known, stamp.contentHash) ? 'duplicate' : 'different'
      track(this.#contentHashes, name, stamp.contentHash)
    }
    const isJob = managerOf(job) === undefined
    try {
      // The key of a throttled enqueue is its id.
      const order = isJob && (keying && keying.key !== id ? '' : id)
      await join(call, optionsOf(job, `enqueue ${job} as ${id}`, order))
    } catch (error) {
      this.#contentHashes.delete(name)
      throw error
    }
    if (isJob) track(this.#xids, `${job}/${id}`, xid)
    return verdict
  }

  async change(job: string, change: Change): Promise<void> {
    await this.#precheck(job)
    const subject = 'id' in change ? change.id : 'key' in change ? change.key : ''
    const summary = `${change.kind} ${job} ${subject}`.trim()
    // A cancellation must follow the enqueue of its id, and precede a later enqueue with its key.
    for (const order of change.kind === 'cancel' ? [change.id, ''] : [''])
      await this.#register({ job, requestId: randomUUID(), change }, optionsOf(job, summary, order))
  }

  /** Returns the transaction in which this process has recently enqueued the id. */
  findXid(job: string, id: string): string | undefined {
    return this.#xids.get(`${job}/${id}`)
  }

  /** The branch stores the payload as base64, because JSON nested in JSON can double in size. */
  readonly #joinPlain: Join = (plain, options) => {
    const { keying: _, ...unkeyed } = plain
    const payload = Buffer.from(plain.payload).toString('base64')
    const isNew = managerOf(plain.job) === undefined && findNewFeature(plain) !== undefined
    const call = { ...(plain.keying ? plain : unkeyed), payload }
    return this.#register(isNew ? { call } : call, options)
  }

  async #confirm(context: Context): Promise<void> {
    if ('change' in context) {
      await this.#link.caller.bulk(jobClientExchanges.change, context, 0)
      return
    }
    if ('signalId' in context) {
      const { kind } = parseJobName(context.job)
      const confirm = this.signals.confirms.get(kind)
      if (confirm) return confirm(context as never)
      throw badOption(`call ${kind}s(ctx) while the application starts`)
    }
    const call = 'call' in context ? context.call : context
    const payload = Buffer.from(call.payload, 'base64').toString()
    checkConfirmed(call, await this.#link.enqueue({ ...call, payload }))
  }

  #checkWithTimeout(call: Call): Promise<EnqueueVerdict> {
    const { promise, resolve, reject } = Promise.withResolvers<EnqueueVerdict>()
    const giveUp = (): void => resolve('unknown')
    const timer = this.#ctx.clock.after(checkTimeoutMs, giveUp)
    this.#link
      .check(call)
      .then(resolve, (error: unknown) =>
        isSetteeError(error, accessDeniedCode) ? reject(error) : giveUp(),
      )
    return promise.finally(() => timer.cancel())
  }
}

function track<Value>(recent: Map<string, Value>, name: string, value: Value): void {
  if (recent.set(name, value).size < 2 * maxTrackedIds) return
  for (const old of recent.keys().take(maxTrackedIds)) recent.delete(old)
}

/**
 * @param subject branches with the same one are confirmed in their order. It is the id of an enqueue
 *   without a key, and empty for all that can change other firings of the job.
 */
function optionsOf(job: string, summary: string, subject: string | false): JoinOptions {
  const requiredRight = ['enqueue', parseJobName(job).resource] as const
  const order = subject !== false && { orderKey: `job ${job} ${subject}` }
  return { summary, lane: job, requiredRight, ...order }
}

async function refuseLateClient(): Promise<never> {
  throw badOption(
    'jobs(ctx), sagas(ctx) or workflows(ctx) was first called within a request, so after a restart ' +
      'nothing would start the work of committed transactions; call it once when the application starts',
  )
}

/**
 * Throws if another enqueue has used the id since the check. The caller has already returned and
 * cannot be notified, so the confirm fails instead.
 */
export function checkConfirmed(call: Call, verdict: EnqueueVerdict): void {
  if (verdict !== 'different' && verdict !== 'cancelled') return
  throw jobError('SETTEE_JOB_CONFLICT', `${describeDrop(call, verdict)}, and resolve this branch`)
}

export function describeDrop({ job, id }: Call, verdict: 'different' | 'cancelled'): string {
  const { kind, name } = parseJobName(job)
  if (kind !== 'job') {
    const conflict =
      verdict === 'cancelled' ? 'was ended by an operator' : 'has another input or time'
    return `${kind} "${name}" was not started with id "${id}": an earlier ${kind} with that id ${conflict}; start it with a new id`
  }
  const cause =
    verdict === 'cancelled'
      ? 'the firing with that id was cancelled'
      : 'an earlier enqueue with that id has another payload or time'
  return `job "${job}" was not enqueued with id "${id}": ${cause}; enqueue it with a new id`
}
