/** Describes the limits that are in use. Partition 0 knows the claims of all partitions. */
import type { LimitList, LimitView } from '../api.ts'
import type { KeyQueue, LimitQueue } from '../core/permits/limit-queue.ts'
import type { LimitOwner } from '../server/permits/limit-owner.ts'

const maxKeys = 5

export function listLimits(owner: LimitOwner, maxCount: number, skip = 0): LimitList {
  const queues = [...owner.arbiter.queues.values()].sort(compareLoad)
  const missingPartitions = owner.listMissing()
  return {
    count: queues.length,
    items: queues.slice(skip, skip + maxCount).map(viewOf),
    ...(missingPartitions.length > 0 && { missingPartitions }),
  }
}

function viewOf({ limit, keys, usedCount, waitingCount }: LimitQueue): LimitView {
  const { name, concurrency = null, perKey = null, perSecond = null } = limit
  let busiest: KeyQueue[] = []
  for (const key of keys.values()) {
    if (key.name !== '' && (busiest.length < maxKeys || compareLoad(key, busiest.at(-1)!) < 0))
      busiest = [...busiest, key].sort(compareLoad).slice(0, maxKeys)
  }
  return {
    name,
    concurrency,
    perKey,
    perSecond,
    usedCount,
    waitingCount,
    keys: busiest.map((one) => ({
      key: one.name,
      usedCount: one.usedCount,
      waitingCount: one.waitingCount,
    })),
  }
}

function compareLoad(one: KeyQueue | LimitQueue, other: KeyQueue | LimitQueue): number {
  return other.waitingCount - one.waitingCount || other.usedCount - one.usedCount
}
