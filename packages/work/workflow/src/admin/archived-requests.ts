/** Finds the request of an earlier generation, or of a workflow that has left the scheduler's memory. */
import { findInstance } from '@settee/durable/internal/admin'
import { splitName, type Instances } from '@settee/durable/internal/server'
import { isSetteeError } from '@settee/kit/internal'
import type { RequestCall } from '@settee/scheduler/internal/histories'
import type { Firing } from '@settee/scheduler/internal/module'

export async function findArchivedRequest(
  instances: Instances,
  { job, id }: RequestCall,
  filter: Parameters<typeof findInstance>[3],
): Promise<Firing | undefined> {
  try {
    return await findInstance(instances, splitName({ name: job }).name, id, filter)
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')) return undefined
    throw error
  }
}
