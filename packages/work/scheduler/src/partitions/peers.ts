/** Implements server/partition-peers.ts. */
import { sleep } from '@settee/kit/internal'
import { callName } from '../core/memory.ts'
import { earlierOwnersOf, indexOf, ownerOf } from '../core/partitions/layout.ts'
import type { PartitionPeers } from '../server/partition-peers.ts'
import type { Scheduler } from '../server/scheduler.ts'
import type { LayoutManager } from './layout-manager.ts'
import type { Locator } from './locator.ts'
import type { CallPartition } from './services.ts'

interface Source {
  readonly index: number
  readonly scheduler: Scheduler
  readonly locator: Locator
  readonly manager: LayoutManager | undefined
}

const definitionWaitMs = 3000
const definitionPollMs = 10

export function createPeers(
  { index, scheduler, locator, manager }: Source,
  call: CallPartition,
): PartitionPeers {
  const { clock } = scheduler
  return {
    index,
    get count() {
      return indexOf(locator.requireLayout().layout).count
    },
    call: (partition, name, request) =>
      call(partition, 'module', { name, request }) as Promise<never>,
    locate: async (job, id) => call(index, 'locate', { job, id, hops: 0 }),
    listOwners(job, id) {
      const [{ layout }, name] = [locator.requireLayout(), callName(job, id)]
      return [ownerOf(layout, job, name), ...earlierOwnersOf(layout, job, name)]
    },
    async waitForDefinitions() {
      const untilMs = clock.monotonic() + definitionWaitMs
      for (;;) {
        const lagging = manager?.laggingPartitions ?? []
        if (lagging.length === 0 || clock.monotonic() >= untilMs) return lagging
        await sleep(definitionPollMs, clock)
      }
    },
  }
}
