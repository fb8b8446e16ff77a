/** Chooses the partition for each request of one client, in its own process or on a node. */
import type { EagerRequest, EagerResponse } from '../../protocol/eager.ts'
import { inspectionExchanges } from '../../protocol/inspections.ts'
import type { ChangeRequest } from '../../protocol/job-client.ts'
import { isWorkflowJob } from '../../protocol/job-name.ts'
import { partitionOfId, partitionOfToken } from '../../protocol/partition-map.ts'
import type { HeldRuns, Profile, Report, ReportReceipt } from '../../protocol/worker-api.ts'
import { WorkerMultiplexer, type MultiplexerOptions } from './worker-multiplexer.ts'

/** Sends the request of the exchange `name` to a partition. */
export type Send = (partition: number, name: string, request: unknown) => Promise<unknown>

export interface FiringName {
  readonly job: string
  readonly id: string
}

const byId = new Set([
  'enqueue',
  'check',
  'probe',
  'signal',
  'post',
  'watch',
  'outcome',
  'request',
  'prepareRun',
  'runOutcome',
  'status',
  'result',
])
for (const name of Object.keys(inspectionExchanges)) byId.add(name)
const byToken = new Set([
  'save',
  'append',
  'read',
  'listen',
  'claim',
  'awaitOffer',
  'summary',
  'setAttributes',
])

/** Returns the firing that a request is about, if it names one by its id. */
export function firingOfRequest(name: string, request: unknown): FiringName | undefined {
  if (name === 'launch' || name === 'launchRun' || name === 'start' || name === 'submit')
    return (request as { call: FiringName }).call
  if (name === 'awaitEnds') {
    const { job, ids } = request as { job: string; ids: readonly string[] }
    return { job, id: ids[0] ?? '' }
  }
  if (name === 'change') {
    const { job, change } = request as ChangeRequest
    return 'id' in change ? { job, id: change.id } : undefined
  }
  if (name === 'query') return firingOfQuery(request as { job: string; text: string })
  return byId.has(name) ? (request as FiringName) : undefined
}

/** A query is about one firing if its JSON has the member `id`. Its module refuses a bad one. */
function firingOfQuery({ job, text }: { job: string; text: string }): FiringName | undefined {
  try {
    const { id } = JSON.parse(text) as { readonly id?: unknown }
    return typeof id === 'string' ? { job, id } : undefined
  } catch {
    return undefined
  }
}

/** Sends an eager start as an ordinary one, which gets no grant. */
export async function startOrdinarily(
  { call, at }: EagerRequest,
  send: (name: string, request: unknown) => Promise<unknown>,
): Promise<EagerResponse> {
  const sending = isWorkflowJob(call.job) ? send('launch', { call }) : send('enqueue', call)
  return {
    verdict: (await sending) as EagerResponse['verdict'],
    at,
    grant: undefined,
    isInDoubt: false,
  }
}

export class RequestRouter {
  readonly #options: MultiplexerOptions
  readonly #worker: WorkerMultiplexer

  constructor(options: MultiplexerOptions) {
    this.#options = options
    this.#worker = new WorkerMultiplexer(options)
  }

  route(name: string, request: unknown, send: Send): Promise<unknown> {
    const map = this.#options.readMap()
    if (byToken.has(name))
      return send(partitionOfToken(map, (request as { token: number }).token), name, request)
    if (name === 'poll') return this.#worker.poll(request as HeldRuns)
    if (name === 'join') return this.#worker.join(request as Profile)
    if (name === 'report' || name === 'finish') return this.#report(name, request as Report, send)
    const firing = firingOfRequest(name, request)
    const partition = firing === undefined ? 0 : partitionOfId(map, firing.job, firing.id)
    if (name === 'start') return this.#start(partition, request as EagerRequest, send)
    return send(partition, name, request)
  }

  /** Call this when the client polls in another way, or is gone. */
  forgetWorker(): void {
    this.#worker.reset()
  }

  async #start(partition: number, request: EagerRequest, send: Send): Promise<EagerResponse> {
    const release = this.#worker.reserve(request.call.job)
    if (release === undefined) return startOrdinarily(request, send.bind(undefined, partition))
    let response: EagerResponse | undefined
    try {
      return (response = (await send(partition, 'start', request)) as EagerResponse)
    } finally {
      release(response?.grant?.token)
    }
  }

  /** If one partition fails, the worker repeats the whole report, which has no effect on the others. */
  async #report(name: string, report: Report, send: Send): Promise<unknown> {
    const map = this.#options.readMap()
    const partitionOf = ({ token }: { token: number }): number => partitionOfToken(map, token)
    const partitions = new Set([...report.outcomes, ...report.notes].map(partitionOf))
    // A stopping worker sends an empty report, to wait for the assignments that are in flight.
    if (partitions.size === 0) for (let one = 0; one < map.count; one++) partitions.add(one)
    this.#worker.noteReport(report)
    if (partitions.size <= 1) return send(partitions.values().next().value ?? 0, name, report)
    const responses = await Promise.all(
      Array.from(partitions, (partition) =>
        send(partition, name, {
          notes: report.notes.filter((one) => partitionOf(one) === partition),
          outcomes: report.outcomes.filter((one) => partitionOf(one) === partition),
        }),
      ),
    )
    if (name === 'report') return responses.flat()
    const receipts = responses as ReportReceipt[]
    return {
      late: receipts.flatMap((one) => one.late),
      ended: receipts.flatMap((one) => one.ended),
    }
  }
}
