/** Enqueues jobs. Inside of a global transaction the call is the context of a branch, whose confirm makes it. */
import { randomBytes } from 'node:crypto'
import type { House } from '@settee/boot'
import {
  checkOptionNames,
  currentContext,
  isSetteeError,
  numberOption,
  trackWork,
  writeTrace,
} from '@settee/kit'
import type { OptionNames, RequestContext } from '@settee/kit'
import { transactions } from '@settee/tx'
import { defineBranch } from '@settee/tx/resource'
import { instantOf, priorityRange } from '../core/options.ts'
import { badOption, jobError } from '../errors.ts'
import { checkCall } from '../protocol/call.ts'
import type { Call } from '../protocol/desk.ts'
import { encodePayload, jobOf, validatePayload, type Job } from './job.ts'
import { linkOf } from './link.ts'

/** What {@link Jobs.enqueue} takes. */
export interface EnqueueOptions {
  /** A job fires once for an id that is among the last 500,000. Up to 200 characters. Default: a new one. */
  readonly id?: string
  /** Not before so many ms have passed; in a transaction, since its commit. */
  readonly delayMs?: number
  /** Not before this time, by the clock of the scheduler. */
  readonly at?: Date | string
  /** From 1 to 9, the highest first. Default: that of the job. */
  readonly priority?: number
}

/** See {@link jobs}. Its function can be handed on alone. */
export interface Jobs {
  /**
   * Resolves when the firing is on the disk of the scheduler, also if no worker runs yet. Inside of
   * `tx.run` it fires if and only if the transaction commits.
   *
   * @throws SETTEE_JOB_BAD_OPTION, _BAD_PAYLOAD, _TOO_LARGE, _FULL, _BUSY, _UNREACHABLE: it does not fire.
   *   SETTEE_JOB_UNCONFIRMED: it may; enqueue it again with `details.id` as its `id`.
   */
  readonly enqueue: <Payload = unknown>(
    job: Job<Payload> | string,
    ...rest: undefined extends Payload
      ? [payload?: NoInfer<Payload>, options?: EnqueueOptions]
      : [payload: NoInfer<Payload>, options?: EnqueueOptions]
  ) => Promise<{ readonly id: string }>
}

const optionNames: OptionNames<EnqueueOptions> = {
  id: true,
  delayMs: true,
  at: true,
  priority: true,
}
const jobsKey = Symbol('jobs')

/**
 * Enqueues work that should happen elsewhere. Call it when the application is made, not in a handler:
 * after a restart it enqueues what transactions have committed before.
 *
 * ```ts
 * serve(orderContract, (house) => {
 *   const { enqueue } = jobs(house)
 *   return { pay: (order) => enqueue(invoice, { orderId: order.id }) }
 * })
 * ```
 */
export function jobs(house: House): Jobs {
  return house.share(jobsKey, () => ({ value: createJobs(house), part: {} }))
}

function createJobs(house: House): Jobs {
  const { tracer } = house
  const link = linkOf(house)
  const idPrefix = `${randomBytes(9).toString('hex')}-`
  let count = 0
  // As base64, since JSON within JSON may grow to twice its size.
  const join = defineBranch<Call>(transactions(house), {
    name: `job:${house.identity.name}`,
    confirm: (call) =>
      link.enqueue({ ...call, payload: Buffer.from(call.payload, 'base64').toString() }),
  })
  const hold = (call: Call) =>
    join(
      { ...call, payload: Buffer.from(call.payload).toString('base64') },
      { summary: `enqueue ${call.job} as ${call.id}`, lane: call.job },
    )

  async function enqueue(
    named: Job<unknown> | string,
    payload: unknown,
    options: EnqueueOptions,
    context: RequestContext,
  ) {
    const job = jobOf(named)
    checkOptionNames('enqueue()', options, optionNames, badOption)
    const { id = idPrefix + count++ } = options
    const span = tracer.open('producer', `enqueue ${job.name}`, context.span)
    span?.set('job.name', job.name)
    span?.set('job.key', id)
    try {
      const call = callOf(
        job.name,
        id,
        payload,
        options,
        span === undefined ? context : { ...context, span },
      )
      checkCall(call)
      if (job.schema !== undefined) await validatePayload(job, payload)
      await (context.xid === undefined ? link.enqueue(call) : hold(call))
      span?.end()
      return { id }
    } catch (cause) {
      span?.end(cause)
      if (!isSetteeError(cause, 'SETTEE_JOB_UNCONFIRMED')) throw cause
      throw jobError(
        'SETTEE_JOB_UNCONFIRMED',
        `${cause.message}; it may fire, so enqueue it again with the id ${id}`,
        { details: { id } },
      )
    }
  }

  return {
    enqueue(job: Job<unknown> | string, payload?: unknown, options: EnqueueOptions = {}) {
      const context = currentContext()
      return trackWork('an enqueue of a job', enqueue(job, payload, options, context), context)
    },
  } as Jobs
}

function callOf(
  job: string,
  id: string,
  payload: unknown,
  { at, delayMs = 0, priority }: EnqueueOptions,
  context: RequestContext,
): Call {
  const isTraced = context.span !== undefined || context.baggage !== undefined
  return {
    job,
    id,
    payload: encodePayload('a payload', payload),
    trace: isTraced ? JSON.stringify(writeTrace(context, 'message')) : '',
    at: at === undefined ? 0 : instantOf('at', at),
    // What is left of a time that has passed is no delay.
    delayMs: typeof delayMs === 'number' ? Math.max(Math.ceil(delayMs), 0) : delayMs,
    priority: numberOption('priority', priority, 0, priorityRange, badOption),
  }
}
