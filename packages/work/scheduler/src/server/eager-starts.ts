/** The scheduler's side of protocol/eager.ts. */
import { callName } from '../core/call-ids.ts'
import type { Command } from '../core/commands.ts'
import { isErased } from '../core/erase.ts'
import type { JobRights } from '../core/roster.ts'
import { hasSameEntries, maxClockErrorMs, mayBeFirst } from '../protocol/eager.ts'
import type { EagerApi, EagerRequest, EagerResponse, Grant } from '../protocol/eager.ts'
import { isWorkflowJob, parseJobName } from '../protocol/job-name.ts'
import { maxSummaryLength } from '../histories/protocol/history.ts'
import type { Report, ReportReceipt, WorkerApi } from '../protocol/worker-api.ts'
import { requireEnqueue } from './job-access.ts'
import type { WorkflowHistories } from '../histories/server/histories.ts'
import type { Receipts } from './receipts.ts'
import type { Claim, SchedulerCore } from './scheduler-core.ts'

interface Dependencies extends Pick<SchedulerCore, 'state' | 'roster' | 'writer' | 'now'> {
  readonly receipts: Pick<Receipts, 'enqueue'>
  readonly histories: Pick<WorkflowHistories, 'signalLimits'>
  workerApiOf(worker: string, silenceMs?: number, rights?: JobRights): WorkerApi
}

export class EagerStarts {
  readonly #scheduler: Dependencies

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  apiOf(worker: string, rights: JobRights): EagerApi {
    return {
      time: async () => this.#scheduler.now,
      start: (request) => this.#start(worker, rights, request),
      finish: (report) => this.#finish(worker, rights, report),
    }
  }

  async #start(worker: string, rights: JobRights, request: EagerRequest): Promise<EagerResponse> {
    const { receipts, roster, now } = this.#scheduler
    requireEnqueue(rights, request.call.job)
    const verdict = await receipts.enqueue(request.call, this.#buildClaim(worker, request, now))
    const isOwn = verdict === 'stored' || verdict === 'duplicate'
    const grant = isOwn ? this.#findGrant(worker, request, verdict === 'stored') : undefined
    // The roster drops a run as soon as its end is decided, for example because the worker was away.
    const isInDoubt =
      grant !== undefined && roster.members.get(worker)?.runs.has(grant.token) !== true
    return { verdict, at: now, grant: isInDoubt ? undefined : grant, isInDoubt }
  }

  #buildClaim(worker: string, request: EagerRequest, now: number): Claim | undefined {
    const { roster, histories } = this.#scheduler
    const { call, at, checkpoint } = request
    const { from, entries, seen, wakeAt, problemJson, summary, result } = checkpoint
    const member = roster.members.get(worker)
    const isValid =
      parseJobName(call.job).isDurable &&
      mayBeFirst(checkpoint) &&
      (summary ?? '').length <= maxSummaryLength
    if (member === undefined || !isValid || Math.abs(at - now) > maxClockErrorMs) return undefined
    return {
      member,
      buildCheckpoint({ run, token }): Command {
        if (!isWorkflowJob(call.job)) {
          const content = { run, token, checkpoint: { from, entries, seen, wakeAt, problemJson } }
          return { kind: 'save', content }
        }
        const limits = histories.signalLimits
        // prettier-ignore
        const content = { run, token, from, entries, seen, wakeAt, problemJson, summary, result, effects: [], limits }
        return { kind: 'append', content }
      },
    }
  }

  /** Reads only the state, so that a request that is repeated after a restart gets its grant too. */
  #findGrant(
    worker: string,
    { call, checkpoint }: EagerRequest,
    isNew: boolean,
  ): Grant | undefined {
    const { state } = this.#scheduler
    const firing = state.durables.get(callName(call.job, call.id))
    const run = firing?.runs[0]
    if (run?.phase !== 'leased' || run.consumer !== worker) return undefined
    const { id: firingId, job, history } = firing!
    // The firing has had no other attempt, so this worker has written its entries.
    const isFirst = run.attempts.length === 1 && history!.wakeAt === 0 && run.stop === ''
    if (!isFirst || job.name !== call.job || checkpoint.entries.length === 0) return undefined
    if (!hasSameEntries(history!.entries, checkpoint.entries)) return undefined
    const { token, startedAt } = run.attempts[0]!
    const isUpToDate = isNew && history!.signals.length === 0
    return { token, jobId: job.id, firingId, startedAt, isUpToDate }
  }

  async #finish(worker: string, rights: JobRights, report: Report): Promise<ReportReceipt> {
    const { roster, writer } = this.#scheduler
    const runs = roster.members.get(worker)?.runs
    const firings = report.outcomes.map(({ token }) => runs?.get(token)?.firing)
    const reporting = this.#scheduler.workerApiOf(worker, undefined, rights).report(report)
    writer.expedite()
    const late = await reporting
    const ended: number[] = []
    for (const [i, { token, checkpoint }] of report.outcomes.entries()) {
      const firing = firings[i]
      if (firing?.phase !== 'succeeded' || checkpoint === undefined || isErased(firing)) continue
      const { entries, isContinued } = firing.history ?? {}
      const isLast = firing.runs[0]?.attempts.at(-1)?.token === token && isContinued !== true
      if (isLast && entries?.length === checkpoint.from + checkpoint.entries.length)
        ended.push(token)
    }
    return { late, ended }
  }
}
