/** Finds the runs of one id, also in the archives. */
import { findInstance } from '@settee/durable/internal/admin'
import type { Instances } from '@settee/durable/internal/server'
import { isSetteeError, messageOf } from '@settee/kit/internal'
import { jobError } from '@settee/scheduler/internal/histories'
import {
  parseJobName,
  readRunFacts,
  type Firing,
  type RunFacts,
} from '@settee/scheduler/internal/module'
import { recordingsOf } from './recording.ts'

/** Returns the last generation of a run. Throws the scheduler's error, which the client expects. */
export async function findRun(
  instances: Instances,
  name: string,
  id: string,
  runNumber: number,
): Promise<Firing> {
  const firing = await findInstance(instances, name, id, { runNumber }).catch(ignoreAbsence)
  if (firing !== undefined && firing.history!.isContinued !== true) return firing
  const message = `run ${runNumber} of workflow "${name}" with id "${id}" was not started, or is no longer stored`
  throw jobError('SETTEE_JOB_NOT_FOUND', message)
}

/** @throws SETTEE_JOB_BUSY if an archive cannot be read, because a guess could repeat a start. */
export async function findLatestFacts(
  instances: Instances,
  job: string,
  id: string,
): Promise<RunFacts | undefined> {
  try {
    const selector = { workflow: parseJobName(job).name, id }
    const firing = await recordingsOf(instances).find(selector).catch(ignoreAbsence)
    return firing && (readRunFacts(firing.history!.entries) ?? { number: 1 })
  } catch (cause) {
    throw jobError(
      'SETTEE_JOB_BUSY',
      `the earlier runs of "${id}" cannot be read: ${messageOf(cause)}`,
      { cause },
    )
  }
}

function ignoreAbsence(error: unknown): undefined {
  if (!isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')) throw error
}
