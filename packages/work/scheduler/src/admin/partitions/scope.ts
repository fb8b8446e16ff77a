/** What a handler of partition 0 needs to cover all partitions. */
import type { ApiCall } from '@settee/boot/internal'
import { partitionOfFiring } from '../../core/partitions/state.ts'
import { jobError } from '../../errors.ts'
import { messageCatalog } from '../../message-catalog.ts'
import type { PartitionAnswers } from '../../server/partition-peers.ts'
import type { Handlers } from '../queries.ts'
import type { RequestOf, ResponseOf, Service, ServiceClient } from './service.ts'

export interface Scope {
  /** The handlers and the service of partition 0 alone. */
  readonly local: Handlers
  readonly own: Service
  readonly client: ServiceClient
  /** The further partitions that may have work. */
  readonly others: readonly number[]
  /** Whether further partitions may have firings of the job. */
  readonly isPlaced: (job: string) => boolean
}

export function describeGaps(missing: PartitionAnswers<never>['missing']): {
  missingPartitions?: number[]
} {
  return missing.length === 0 ? {} : { missingPartitions: missing.map((one) => one.partition) }
}

/** Runs a method in the partition that has created the firing. */
export async function invokeAtFiring<
  Name extends 'firing' | 'log' | 'cancel' | 'retry' | 'promote',
>(
  { local, client, others, isPlaced }: Scope,
  method: Name,
  request: RequestOf<Name> & { job: string; firing: number },
  call: ApiCall,
): Promise<ResponseOf<Name>> {
  const { job: name, firing: id } = request
  const partition = partitionOfFiring(id)
  if (!others.includes(partition) || !isPlaced(name))
    return (await local[method](request as never, call)) as ResponseOf<Name>
  const outcome = await client.invoke(partition, method, request)
  if (outcome === undefined)
    throw jobError(
      'SETTEE_JOB_NOT_FOUND',
      messageCatalog.format('job.firingNotFound', { name, id }),
    )
  if (outcome.difference) call.describe(outcome.difference)
  return outcome.response
}
