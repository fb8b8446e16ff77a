/** The admin API of a scheduler with partitions, loaded on its first request. */
import { countOwners, indexOf } from '../../core/partitions/layout.ts'
import { familyOf } from '../../protocol/job-name.ts'
import type { Scheduler } from '../../server/scheduler.ts'
import { createCachedScan, type Handlers } from '../queries.ts'
import { createActions } from './actions.ts'
import { createQueries } from './queries.ts'
import { createService, ServiceClient, type Service } from './service.ts'

export interface PartitionAdmin {
  readonly service: Service
  /** In partition 0: returns the handlers for one request. */
  createHandlers(): Handlers
}

export function createPartitionAdmin(scheduler: Scheduler, local: Handlers): PartitionAdmin {
  const service = createService(scheduler, local, createCachedScan(scheduler))
  const readLayout = () => scheduler.state.partition!.layout
  return {
    service,
    createHandlers() {
      const scope = {
        local,
        own: service,
        client: new ServiceClient(scheduler.peers!),
        others: Array.from({ length: countOwners(readLayout()) - 1 }, (_, i) => i + 1),
        isPlaced: (job: string) => indexOf(readLayout()).families.has(familyOf(job)),
      }
      return { ...local, ...createQueries(scope, scheduler.now), ...createActions(scope) }
    },
  }
}
