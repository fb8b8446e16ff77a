/** A real source of permits that reaches a test cluster without a socket. */
import { PermitClient, type PermitClientOptions } from '../../../src/client/permit-source.ts'
import { allRights, type JobRights } from '../../../src/core/roster.ts'
import { jobError } from '../../../src/errors.ts'
import type { HoldRequest } from '../../../src/protocol/held-permits.ts'
import type { TestCluster } from './cluster.ts'

/** The process is cut off like a worker, by its id in `cluster.cut`. */
export function addHolder(
  cluster: TestCluster,
  id: string,
  rights: JobRights = allRights,
): PermitClient {
  const send = async <Response>(
    request: (held: NonNullable<TestCluster['scheduler']['permits']['held']>) => Promise<Response>,
  ): Promise<Response> => {
    const { scheduler } = cluster
    const checkConnection = (): void => {
      if (cluster.cut.has(id) || cluster.scheduler !== scheduler)
        throw jobError('SETTEE_JOB_UNREACHABLE', 'it is cut off')
    }
    checkConnection()
    return request(scheduler.permits.held!).finally(checkConnection)
  }
  const caller = {
    call: (_: unknown, request: HoldRequest) => send((held) => held.hold(id, request, rights)),
    poll: () => send((held) => held.awaitOffer(id)),
  } as PermitClientOptions['caller']
  return new PermitClient({ caller, clock: cluster.clock, log: cluster.scheduler.log })
}
