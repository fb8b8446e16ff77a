/** The functions of `Sagas` other than `start`; client-types.ts describes them. */
import { randomUUID } from 'node:crypto'
import { writeValue } from '@settee/bolt/internal'
import type { AppContext } from '@settee/boot/internal'
import {
  checkOptionNames,
  checkQuietly,
  currentContext,
  isSetteeError,
  longestTimerMs,
  numberOption,
  type SetteeError,
} from '@settee/kit/internal'
import { checkId, checkPayload, watchWaitMs } from '@settee/scheduler/internal/durable'
import { cursorPattern, maxListLimit, type Refusal, type Responses } from '../client-protocol.ts'
import type { Graph, Variables } from '../core/graph.ts'
import { badOption, sagaError } from '../errors.ts'
import { jobNameOf } from '../job.ts'
import { messageCatalog } from '../message-catalog.ts'
import { unlessAborted, withDeadline } from './deadline.ts'
import type { Saga, SagaEvent } from './define.ts'
import { conflictError, DurableLink, throwAsSagaError, type SignalCall } from './durable-link.ts'
import { Outbox, type Delivery, type Join } from './outbox.ts'
import { readEntries } from './read-entries.ts'
import type { SagaListOptions, SagaPage, Sagas, SagaStatus } from './client-types.ts'

const statuses = new Set(['running', 'succeeded', 'compensated', 'failed', 'cancelled'])
const listOptionNames = { status: true, awaitedEvent: true, limit: true, cursor: true }
const waitRange = { min: 0, max: longestTimerMs, unit: 'ms' }
const cancelWaitMs = 5000
const maxReasonLength = 200

export class SagaClient {
  readonly #ctx: AppContext
  readonly #link: DurableLink
  readonly #outbox: Outbox
  readonly #starts: ReadonlyMap<string, true>

  /** @param starts has `XID NAME ID` of the sagas that recent transactions have started. */
  constructor(ctx: AppContext, join: Join, starts: ReadonlyMap<string, true>) {
    this.#ctx = ctx
    this.#link = new DurableLink(ctx)
    this.#outbox = new Outbox(ctx, this.#link, join)
    this.#starts = starts
  }

  confirm(delivery: Delivery): Promise<void> {
    return this.#outbox.confirm(delivery)
  }

  async signal(
    { graph }: Saga,
    id: string,
    event: SagaEvent<unknown>,
    value: unknown,
    options: { readonly signalId?: string } = {},
  ): ReturnType<Sagas['signal']> {
    checkOptionNames('signal()', options, { signalId: true }, badOption)
    if (typeof event?.name !== 'string')
      throw badOption('signal() needs an event created by sagaEvent()')
    const { problem } = event.schema ? await checkQuietly(event.schema, value, 'value') : {}
    if (problem !== undefined)
      throw badInput(messageCatalog.format('saga.invalidEvent', { event: event.name, problem }))
    const call = buildCall(graph, id, { event: event.name, value }, options.signalId)
    if (currentContext().xid === undefined) {
      const isNew = await this.#link.signal(call)
      // A generated id can be a duplicate only because this same call was retried.
      return isNew || options.signalId === undefined ? {} : { isDuplicate: true }
    }
    const { refusal, isDuplicate } = await this.#addToTransaction(graph, call, event)
    if (refusal !== undefined) throw refusalError(graph, id, 'take the signal', refusal)
    return isDuplicate ? { isDuplicate } : {}
  }

  async cancel(
    { graph }: Saga,
    id: string,
    options: { readonly reason?: string } = {},
  ): ReturnType<Sagas['cancel']> {
    checkOptionNames('cancel()', options, { reason: true }, badOption)
    const { reason = 'no reason was given' } = options
    if (typeof reason !== 'string' || reason.length > maxReasonLength)
      throw badInput(`reason must be a string of at most ${maxReasonLength} characters`)
    const call = buildCall(graph, id, {
      order: 'cancel',
      value: reason,
      by: this.#ctx.identity.name,
    })
    const result: { refusal?: Refusal; isDuplicate?: true; outcome?: string } =
      await (currentContext().xid === undefined
        ? this.#link.cancel(call, cancelWaitMs)
        : this.#addToTransaction(graph, call))
    if (result.refusal !== undefined) throw refusalError(graph, id, 'be cancelled', result.refusal)
    return { outcome: result.isDuplicate || result.outcome === 'accepted' ? 'accepted' : 'pending' }
  }

  async result(
    { graph }: Saga,
    id: string,
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<Variables> {
    if (currentContext().xid !== undefined) {
      throw badOption(
        'a saga starts only after the commit, so result() would wait forever; call it after tx.run has returned',
      )
    }
    checkOptionNames('result()', options, { signal: true }, badOption)
    const { signal } = options
    const watching = this.#link.watch(jobNameOf(graph), id, signal)
    const entries = await (signal ? unlessAborted(watching, signal) : watching)
    if (entries === undefined) throw signal!.reason
    const ended = readEnd(graph, entries)
    if (ended.status === 'succeeded') return ended.results
    throw sagaError(
      'SETTEE_SAGA_FAILED',
      `saga "${graph.name}" with id "${id}" ended as ${ended.status}: ${ended.reason}`,
      { details: { id, verdict: ended.status } },
    )
  }

  async status(
    { graph }: Saga,
    id: string,
    options: { readonly waitMs?: number } = {},
  ): Promise<SagaStatus<Variables>> {
    checkOptionNames('status()', options, { waitMs: true }, badOption)
    const waitMs = numberOption('waitMs', options.waitMs, watchWaitMs, waitRange, badOption)
    const job = jobNameOf(graph)
    if (waitMs > 0) {
      const entries = await withDeadline(this.#ctx.clock, waitMs, (deadline) =>
        unlessAborted(this.#link.watch(job, id, deadline), deadline),
      )
      if (entries !== undefined) return readEnd(graph, entries)
    }
    try {
      const feature = `status() with a waitMs below ${watchWaitMs}`
      const { entries, ...progress } = await this.#link.query(feature, job, 'status', { id })
      return entries === undefined ? { status: 'running', ...progress } : readEnd(graph, entries)
    } catch (error) {
      // An older control plane reports only the end, so only a long silence means "running".
      if (waitMs < watchWaitMs || !isSetteeError(error, 'SETTEE_SAGA_UNSUPPORTED')) throw error
      return { status: 'running' }
    }
  }

  async list({ graph }: Saga, options: SagaListOptions = {}): Promise<SagaPage> {
    checkOptionNames('list()', options, listOptionNames, badOption)
    const { status, awaitedEvent, cursor, limit = 100 } = options
    if (status !== undefined && !statuses.has(status))
      throw badInput(`status must be one of ${[...statuses].join(', ')}`)
    if (awaitedEvent !== undefined && typeof awaitedEvent?.name !== 'string')
      throw badOption('awaitedEvent must be an event created by sagaEvent()')
    if (cursor !== undefined && !cursorPattern.test(cursor))
      throw badInput('cursor must be the `next` of an earlier page')
    if (!Number.isInteger(limit) || limit < 1 || limit > maxListLimit)
      throw badInput(`limit must be a whole number from 1 to ${maxListLimit}`)
    const request = { status, event: awaitedEvent?.name, limit, cursor }
    const page = await this.#link.query('list()', jobNameOf(graph), 'list', request)
    return {
      ...page,
      items: page.items.map((one) => ({ ...one, startedAt: new Date(one.startedAt) })),
    }
  }

  /** Without an event, the call is a cancellation. */
  #addToTransaction(
    { name }: Graph,
    call: SignalCall,
    event?: SagaEvent<unknown>,
  ): Promise<Responses['check']> {
    return this.#outbox.add({
      ...call,
      isCancel: event === undefined,
      mayBeUnused: event?.mayBeUnused === true,
      followsStart: this.#starts.has(`${currentContext().xid} ${name} ${call.id}`),
    })
  }
}

/** Validates here, because a signal can no longer be refused after its transaction has committed. */
function buildCall(
  graph: Graph,
  id: string,
  signal: object,
  signalId: string = randomUUID(),
): SignalCall {
  const call = { job: jobNameOf(graph), id, signalId, text: writeValue(signal)! }
  try {
    checkId(signalId)
    checkPayload(call.job, call.text)
    if (typeof id !== 'string' || currentContext().xid !== undefined) checkId(id)
  } catch (error) {
    throwAsSagaError(error)
  }
  return call
}

/** An error for a value that typically comes from an HTTP request. */
function badInput(message: string): SetteeError {
  return sagaError('SETTEE_SAGA_BAD_OPTION', message, { status: 400 })
}

function refusalError(graph: Graph, id: string, action: string, refusal: Refusal): SetteeError {
  const message = `saga "${graph.name}" with id "${id}" cannot ${action}: ${refusal.message}`
  return conflictError(message, refusal.cause)
}

function readEnd(
  graph: Graph,
  texts: readonly string[],
): Exclude<SagaStatus<Variables>, { status: 'running' }> {
  const entries = readEntries(texts)
  const { verdict = 'cancelled', why = 'an operator abandoned the saga' } =
    entries.findLast((one) => one.is === 'finish') ?? {}
  if (verdict !== 'succeeded') return { status: verdict, reason: why }
  // In Seata's language, variables written inside loops and called state machines are local.
  const endEntries = entries
    .filter((one) => one.is === 'end')
    .filter(({ key }) => graph.compensatesFailures || !key.includes('/'))
  const results = endEntries.flatMap(({ writes = {} }) => Object.entries(writes))
  return { status: verdict, results: Object.fromEntries(results) }
}
