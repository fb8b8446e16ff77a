/** The client of Settee's scheduler, over Bolt frames. */
import type { CallerOptions } from '@settee/bolt/internal'
import { pollWaitMs } from '../protocol/worker-api.ts'
import type {
  Call,
  EnqueueVerdict,
  HeldRuns,
  Link,
  Assignments,
  Profile,
  Report,
} from '../protocol/worker-api.ts'
import {
  watchWaitMs,
  type Checkpoint,
  type Receipt,
  type SignalCall,
  type WatchResult,
} from '../protocol/durable.ts'
import { exchanges, protocol } from '../protocol/frames.ts'
import { findNewFeature } from '../protocol/call.ts'
import { jobClientExchanges, type SubmitResponse } from '../protocol/job-client.ts'
import { isWorkflowJob, managerOf } from '../protocol/job-name.ts'
import type { ManagedName, ManagedPage, PutRequest } from '../protocol/managed.ts'
import { JobCaller } from './job-caller.ts'
import type { HistoryLink } from '../histories/client/link.ts'

/** A request that times out rejects with SETTEE_JOB_UNREACHABLE or SETTEE_JOB_UNCONFIRMED. */
export class FrameLink implements Link {
  readonly #caller: JobCaller
  #historyLink: Promise<HistoryLink> | undefined

  constructor(options: CallerOptions) {
    this.#caller = new JobCaller(protocol, options)
  }

  /** The connection, which `HistoryLink` shares. */
  get caller(): JobCaller {
    return this.#caller
  }

  join(profile: Profile): Promise<readonly string[]> {
    return this.#caller.call(exchanges.join, profile)
  }

  /**
   * Rejects when the connection is lost, so that the next poll reports the worker's current runs.
   */
  poll(heldRuns: HeldRuns): Promise<Assignments> {
    return this.#caller.poll(exchanges.poll, heldRuns, pollWaitMs)
  }

  report(report: Report): Promise<readonly number[]> {
    return this.#caller.call(exchanges.report, report)
  }

  partitionOf(token: number): number {
    return this.#caller.partitions?.partitionOf(token) ?? 0
  }

  /** Like {@link enqueue}, and also tells which firing a call with a key has joined. */
  submit(call: Call, isCheck = false): Promise<SubmitResponse> {
    const length = call.payload.length + call.trace.length
    return this.#caller.bulk(jobClientExchanges.submit, { call, isCheck }, length)
  }

  enqueue(call: Call): Promise<EnqueueVerdict> {
    if (needsSubmit(call)) return this.submit(call).then(({ verdict }) => verdict)
    // For flow control, the length in characters is a good enough estimate of the size in bytes.
    const send = () =>
      this.#caller.bulk(exchanges.enqueue, call, call.payload.length + call.trace.length)
    return this.#caller.eagerStarts?.start(call, send) ?? send()
  }

  check(call: Call): Promise<EnqueueVerdict> {
    if (isWorkflowJob(call.job)) return this.#histories().then((link) => link.check(call))
    if (needsSubmit(call)) return this.submit(call, true).then(({ verdict }) => verdict)
    return this.#caller.bulk(exchanges.check, { ...call, trace: '' }, call.payload.length)
  }

  save(token: number, checkpoint: Checkpoint): Promise<Receipt | undefined> {
    return this.#caller.call(exchanges.save, { token, checkpoint })
  }

  signal(signal: SignalCall): Promise<boolean> {
    if (isWorkflowJob(signal.job)) return this.#histories().then((link) => link.signal(signal))
    return this.#caller.bulk(exchanges.signal, signal, signal.text.length)
  }

  async watch(job: string, id: string): Promise<WatchResult> {
    const ending = this.#caller.eagerStarts?.waitForEnd(job, id)
    const end = ending && (await ending)
    if (end !== undefined) return { hasEnded: true, entries: end.entries }
    return this.#caller.poll(exchanges.watch, { job, id }, watchWaitMs)
  }

  query(job: string, text: string): Promise<string> {
    return this.#caller.bulk(exchanges.query, { job, text }, text.length)
  }

  putJob(request: PutRequest): Promise<boolean> {
    return this.#caller.bulk(exchanges.put, request, request.payload.length)
  }

  getJob(name: ManagedName): Promise<string> {
    return this.#caller.call(exchanges.get, name)
  }

  deleteJob(name: ManagedName): Promise<boolean> {
    return this.#caller.call(exchanges.delete, name)
  }

  listJobs(app: string, after: number): Promise<ManagedPage> {
    return this.#caller.call(exchanges.list, { app, after })
  }

  async close(): Promise<void> {
    this.#caller.close()
  }

  #histories(): Promise<HistoryLink> {
    this.#historyLink ??= import('../histories/client/link.ts').then(
      ({ HistoryLink }) => new HistoryLink(this.#caller),
    )
    return this.#historyLink
  }
}

function needsSubmit(call: Call): boolean {
  return managerOf(call.job) === undefined && findNewFeature(call) !== undefined
}
