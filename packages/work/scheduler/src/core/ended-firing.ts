/** Rebuilds an ended durable firing outside the state, for an archive. */
import { isWorkflowJob } from '../protocol/job-name.ts'
import { makeFiring, makeRun } from './firings.ts'
import { makeWorkflow } from '../histories/core/history.ts'
import { type History, makeJob, type Firing } from './state.ts'

export interface EndedFiring
  extends
    Pick<Firing, 'id' | 'key' | 'scheduledAt' | 'endedAt' | 'phase' | 'payload'>,
    Pick<
      History,
      'entries' | 'signals' | 'summary' | 'result' | 'generation' | 'parent' | 'isContinued'
    > {
  readonly job: Record<'name' | 'app' | 'payload', string>
  /** The trace of the last attempt. */
  readonly traceId: string
  /** Headers with the attributes. */
  readonly trace?: string
}

/** The firing belongs to a job of its own, which has the id 0 and no workers. */
export function makeEndedFiring(ended: EndedFiring): Firing {
  const { id, key, scheduledAt, endedAt, phase, payload, entries, signals, traceId } = ended
  const job = makeJob(0, ended.job.name)
  job.policy = { ...job.policy, app: ended.job.app }
  job.payload = ended.job.payload
  const firing = makeFiring(id, job, 'call', scheduledAt, {
    key,
    payload,
    trace: ended.trace ?? '',
  })
  const run = makeRun(0, firing, 0, 1, '')
  run.attempts = [
    { token: 0, worker: '', startedAt: endedAt, endedAt, ending: 'succeeded', reason: '', traceId },
  ]
  Object.assign(firing.history!, { entries, signals })
  if (isWorkflowJob(job.name)) {
    const { summary = '', result = '', generation = 0, parent, isContinued = false } = ended
    makeWorkflow(firing, { summary, result, generation, parent, isContinued })
  }
  return Object.assign(firing, { phase, endedAt, runs: [run] })
}
