/** The options of the job that runs one version of a saga or workflow. */
import { longestTimerMs } from '@settee/kit/internal'
import type { ScheduleOptions } from '@settee/scheduler/internal'

/**
 * The same options as for a job. Waiting sagas do not count towards any concurrency limit.
 * `workerConcurrency` defaults to 64.
 */
export type OrchestrateOptions = Pick<ScheduleOptions, keyof typeof orchestrateOptionNames>

export const orchestrateOptionNames = {
  concurrency: true,
  workerConcurrency: true,
  priority: true,
  zone: true,
  labels: true,
}

/**
 * These limits of the job are generous because steps have their own limits. An attempt of the job
 * fails only when its process dies.
 */
export const jobLimits: Omit<ScheduleOptions<never>, 'next' | 'onFailure'> = {
  workerConcurrency: 64,
  maxAttempts: 20,
  backoff: { maxMs: 2000 },
  timeoutMs: longestTimerMs,
}
