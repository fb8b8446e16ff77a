/** The status of a firing, as applications see it. */
import type { JobStatus } from '../protocol/job-client.ts'
import type { Firing } from './state.ts'

/** A firing that waits for its next attempt is `waiting`. Records of unfired times have no status. */
export function jobStatusOf({ phase, runs }: Firing): JobStatus | undefined {
  if (phase === 'active') return runs.some((run) => run.phase === 'leased') ? 'running' : 'waiting'
  if (phase === 'queued') return 'waiting'
  if (phase === 'replaced') return 'cancelled'
  return phase === 'skipped' || phase === 'missed' ? undefined : phase
}
