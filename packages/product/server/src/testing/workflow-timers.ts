/** Finds when the workflows of a test's control plane wake, so that a jump can stop there. */
import type { AppContext } from '@settee/boot/internal'
import type { Problem } from '@settee/durable/internal/core'
import { parseJobName, schedulerOf } from '@settee/scheduler/internal/module'

/**
 * Returns one time for each open workflow, which is 0 if it is running or waits for a worker. A
 * workflow that needs an operator or other code is left out, because it wakes in vain for ever.
 */
export async function listWakeTimes(controlPlane: AppContext): Promise<number[]> {
  const { state, openWork } = schedulerOf(controlPlane)
  const jobs = [...state.jobs.values()].filter(({ name }) => parseJobName(name).kind === 'workflow')
  const pages = await Promise.all(jobs.map((job) => openWork.page(job, { limit: Infinity })))
  return pages
    .flat()
    .filter(({ problemJson, phase }) => continuesByItself(problemJson) && phase !== 'dead')
    .map(({ phase, wakeAt }) => (phase === 'deferred' ? wakeAt : 0))
}

function continuesByItself(problem: string): boolean {
  if (problem === '') return true
  const { kind, isOutage } = JSON.parse(problem) as Problem
  return isOutage === true || kind === 'unreadError' || kind === 'leftEffect'
}
