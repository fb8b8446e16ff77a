/** Sends an application's queries to the control plane. */
import type { AppContext } from '@settee/boot/internal'
import { unlessAborted, type Definition } from '@settee/durable/internal/client'
import {
  backoffMs,
  currentContext,
  isSetteeError,
  sleep,
  systemClock,
  traceWork,
} from '@settee/kit/internal'
import { configOf, encodeJobTrace, isRefusal } from '@settee/scheduler/internal/durable'
import { inspect } from '@settee/scheduler/internal/inspections'
import { checkOptions } from '../check-options.ts'
import { checkMessageValue } from '../client/message-value.ts'
import { badOption, workflowError } from '../errors.ts'
import { decodeError, decodeValue, encodeValue } from '../values.ts'
import { QueryAdmission } from './admission.ts'
import type { WorkflowQueryOptions, WorkflowQuery } from './types.ts'
import { checkValueSize, decodeQueryReply, refuseQuery, type Question } from './protocol.ts'

interface Call extends Definition, WorkflowQueryOptions {
  readonly id: string
  readonly question: Question
}

const backoff = { minMs: 50, maxMs: 1000 }

export class QueryClient {
  readonly #ctx: AppContext
  /** The application's worker shares the connection, so queries must not fill it. */
  readonly #admission = new QueryAdmission({ maxActive: 64, maxOpen: 10_000 })

  constructor(ctx: AppContext) {
    this.#ctx = ctx
  }

  async query(
    definition: Definition,
    id: string,
    query: WorkflowQuery<unknown>,
    value: unknown,
    options: WorkflowQueryOptions = {},
  ): Promise<unknown> {
    checkOptions('query()', options, { signal: true, run: true })
    if (query?.kind !== 'query') throw badOption('query() needs the result of workflowQuery()')
    if (typeof id !== 'string') throw refuseQuery('invalid', 'id must be a string')
    const { name } = query
    const { signal, run } = options
    if (run !== undefined && !(Number.isSafeInteger(run) && run >= 1))
      throw refuseQuery('invalid', 'run must be a whole number from 1')
    await checkMessageValue(query, value)
    const text = encodeValue(value, `the value of query "${name}"`)
    const context = currentContext()
    const span = this.#ctx.tracer.open('client', `query ${name}`, context.span)
    span?.set('job.name', definition.job)
    span?.set('job.key', id)
    const trace = encodeJobTrace(span === undefined ? context : { ...context, span })
    const question = { name, value: text, trace }
    return traceWork(span, this.#ask({ ...definition, id, question, signal, run }))
  }

  async #ask(call: Call): Promise<unknown> {
    const { name, question, signal } = call
    checkValueSize(question)
    signal?.throwIfAborted()
    const sending = this.#admission.run(name, () => this.#send(call))
    const text = await (signal ? unlessAborted(sending, signal) : sending)
    if (text === undefined) throw signal!.reason
    const { outcome, value } = decodeQueryReply(text)
    if (outcome === 'answered') return decodeValue(value)
    throw decodeError(value!)
  }

  /** A query changes nothing, so it is repeated during an outage, for as long as an enqueue is. */
  async #send({ job, id, question, signal, run }: Call): Promise<string> {
    const ctx = this.#ctx
    const untilMs = systemClock.monotonic() + configOf(ctx).timeout
    for (let failures = 1; ; failures++) {
      signal?.throwIfAborted()
      try {
        return await inspect(ctx, job, id, JSON.stringify({ ...question, run }))
      } catch (cause) {
        if (isRefusal(cause, 'noModule')) {
          const message = 'query() needs a control plane with the workflow module'
          throw workflowError('SETTEE_WORKFLOW_UNSUPPORTED', message, { cause })
        }
        const isOutage =
          isSetteeError(cause) &&
          cause.retryable &&
          !isSetteeError(cause.cause, 'SETTEE_BOOT_DISPLACED')
        if (!isOutage || systemClock.monotonic() >= untilMs) throw cause
      }
      await sleep(backoffMs(failures, backoff, ctx.random), systemClock)
    }
  }
}
