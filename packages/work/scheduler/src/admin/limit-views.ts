/** Describes the limits that are in use. Partition 0 knows the claims of all partitions. */
import type { LimitList, LimitView } from '../api.ts'
import type { KeyQueue, LimitQueue } from '../core/permits/limit-queue.ts'
import type { LimitOwner } from '../server/permits/limit-owner.ts'

const maxKeys = 5

export function listLimits(owner: LimitOwner, maxCount: number, skip = 0): LimitList {
  const queues = [...owner.arbiter.queues.values()].sort(compareLoad)
  const missingPartitions = owner.listMissing()
  return {
    now: owner.time.now,
    count: queues.length,
    items: queues.slice(skip, skip + maxCount).map((queue) => viewOf(owner, queue)),
    ...(missingPartitions.length > 0 && { missingPartitions }),
  }
}

function viewOf({ arbiter, time: { steadyMs, now } }: LimitOwner, queue: LimitQueue): LimitView {
  const { limit, keys, quota, usedCount, waitingCount } = queue
  const { name, concurrency = null, perKey = null, perSecond = null } = limit
  let busiest: KeyQueue[] = []
  for (const key of keys.values()) {
    const isShown = key.name !== '' || limit.ratePerKey !== undefined
    if (isShown && (busiest.length < maxKeys || compareLoad(key, busiest.at(-1)!) < 0))
      busiest = [...busiest, key].sort(compareLoad).slice(0, maxKeys)
  }
  const findResumeTime = (key?: KeyQueue): number | null => {
    const waitMs = quota.findWaitMs(key?.name, 0, steadyMs)
    return waitMs > 0 ? Math.ceil(now + waitMs) : null
  }
  return {
    name,
    concurrency,
    perKey,
    perSecond,
    rates: [limit.rate ?? []]
      .flat()
      .map((rate) => ({ ...rate, startCount: quota.countStarts(rate.periodMs, steadyMs) })),
    ratesPerKey: [limit.ratePerKey ?? []].flat(),
    resumesAt: findResumeTime(),
    awaitsHolders: arbiter.awaitsHolders(queue),
    usedCount,
    waitingCount,
    keys: busiest.map((one) => ({
      key: one.name,
      usedCount: one.usedCount,
      waitingCount: one.waitingCount,
      resumesAt: findResumeTime(one),
    })),
  }
}

function compareLoad(one: KeyQueue | LimitQueue, other: KeyQueue | LimitQueue): number {
  return other.waitingCount - one.waitingCount || other.usedCount - one.usedCount
}
