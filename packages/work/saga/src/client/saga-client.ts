/** The functions of `Sagas`; client-types.ts describes them. */
import { writeValue } from '@settee/bolt/internal'
import type { AppContext } from '@settee/boot/internal'
import type { SagaEvent } from '@settee/durable/internal'
import { DurableClient } from '@settee/durable/internal/client'
import type {
  Branches,
  Definition,
  Delivery,
  DurableKind,
  Poll,
  SignalOptions,
} from '@settee/durable/internal/client'
import { isSetteeError } from '@settee/kit/internal'
import type { Enqueued } from '@settee/scheduler/internal'
import {
  checkSmallPayload,
  jobClientOf,
  linkOf,
  type EnqueueTransport,
} from '@settee/scheduler/internal/durable'
import { encodePayload } from '@settee/scheduler/internal/histories'
import type { Graph, Variables } from '../core/graph.ts'
import { sagaError } from '../errors.ts'
import { jobNameOf } from '../job.ts'
import type {
  ListedSaga,
  SagaListOptions,
  SagaPage,
  Sagas,
  SagaStartOptions,
  SagaStatus,
} from './client-types.ts'
import type { Saga } from './define.ts'
import { readEntries } from './read-entries.ts'

const sagaKind: DurableKind = {
  noun: 'saga',
  error: (cause, message, options) => sagaError(`SETTEE_SAGA_${cause}`, message, options),
  encodeSignal(job, signal) {
    const text = writeValue(signal)!
    checkSmallPayload(job, text)
    return text
  },
  statuses: ['running', 'succeeded', 'compensated', 'failed', 'cancelled'],
}

/** Half of a usual log, which need not be parsed. */
const entriesWithoutResult = /^\{"is":"(?:start|begin)"/

export class SagaClient {
  readonly #ctx: AppContext
  readonly #client: DurableClient

  constructor(ctx: AppContext, join: Branches['join'], starts: ReadonlyMap<string, true>) {
    this.#ctx = ctx
    this.#client = new DurableClient(ctx, sagaKind, { join, shorten: (_, text) => text }, starts)
  }

  confirm(delivery: Delivery): Promise<void> {
    return this.#client.confirm(delivery)
  }

  /** sagas.ts sends a start without attributes itself. */
  async start(
    job: { name: string },
    input: unknown,
    { attributes, ...options }: SagaStartOptions,
  ): Promise<Enqueued> {
    const payload = encodePayload('a payload', input)
    checkSmallPayload(job.name, payload)
    const transport: EnqueueTransport = {
      prepare: async (call) => this.#client.addAttributes({ ...call, payload }, attributes),
      send: (call) => linkOf(this.#ctx).enqueue(call),
    }
    return jobClientOf(this.#ctx).enqueueWith(transport, job, input, options)
  }

  async signal(
    saga: Saga,
    id: string,
    event: SagaEvent<unknown>,
    value: unknown,
    options?: SignalOptions,
  ): ReturnType<Sagas['signal']> {
    return this.#client.signal(definitionOf(saga), id, event, value, options)
  }

  async cancel(
    saga: Saga,
    id: string,
    options?: { readonly reason?: string },
  ): ReturnType<Sagas['cancel']> {
    return this.#client.cancel(definitionOf(saga), id, options)
  }

  async result(
    { graph }: Saga,
    id: string,
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<Variables> {
    const ended = readEnd(graph, await this.#client.waitForEnd(this.#pollOf(graph, id), options))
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
    const endEntries = await this.#client.waitBriefly(this.#pollOf(graph, id), options)
    if (endEntries !== undefined) return readEnd(graph, endEntries)
    const response = await this.#client.link.query('status()', jobNameOf(graph), 'status', { id })
    const { entries, ...progress } = response
    return entries === undefined ? { status: 'running', ...progress } : readEnd(graph, entries)
  }

  async list(saga: Saga, options: SagaListOptions = {}): Promise<SagaPage> {
    const page = await this.#client.list<ListedSaga['status']>(definitionOf(saga), options)
    return {
      ...page,
      items: page.items.map((one) => ({ ...one, startedAt: new Date(one.startedAt) })),
    }
  }

  #pollOf(graph: Graph, id: string): Poll<readonly string[]> {
    const [job, { link }] = [jobNameOf(graph), this.#client]
    const poll = async () => {
      try {
        const { hasEnded, entries } = await linkOf(this.#ctx).watch(job, id)
        return hasEnded ? entries : undefined
      } catch (error) {
        if (!isSetteeError(error, 'SETTEE_JOB_NOT_FOUND')) throw error
        // The scheduler forgets an ended saga before the archive does.
        return (await link.query('result()', job, 'status', { id })).entries
      }
    }
    poll.awaited = { job, id }
    return poll
  }
}

function definitionOf({ graph }: Saga): Definition {
  return { name: graph.name, job: jobNameOf(graph) }
}

function readEnd(
  graph: Graph,
  texts: readonly string[],
): Exclude<SagaStatus<Variables>, { status: 'running' }> {
  const entries = readEntries(texts.filter((text) => !entriesWithoutResult.test(text)))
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
