/** Logs the firings that need the attention of an operator. */
import type { Logger } from '@settee/kit/internal'
import { isDroppedTime, isHeldTime } from '../core/ended-lists.ts'
import { keyOf, type Firing } from '../core/state.ts'

export function logFiring(log: Logger, firing: Firing): void {
  const { phase, job, runs } = firing
  if (phase === 'dead') {
    const { reason } = runs.find((run) => run.phase === 'dead')!
    log.error('a firing has failed permanently and needs an operator', {
      job: job.name,
      firing: firing.id,
      reason,
    })
  } else if (isHeldTime(firing)) {
    log.error('a scheduled time did not fire, and waits for an operator', {
      job: job.name,
      firing: firing.id,
      time: keyOf(firing),
    })
  } else if (phase === 'missed' && !isDroppedTime(firing)) {
    const times = { from: keyOf(firing), to: new Date(firing.endedAt).toISOString() }
    log.warn(
      `scheduled times were missed and will not run, because they are late and the job has catchUp: '${job.policy.catchUp}'${job.policy.catchUpWindowMs > 0 ? ' with a catchUpWindowMs' : ''}`,
      {
        job: job.name,
        ...times,
      },
    )
  }
}
