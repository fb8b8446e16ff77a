/** Implements server/partition-peers.ts. */
import { isSetteeError, sleep } from '@settee/kit/internal'
import { familyCallName } from '../core/call-ids.ts'
import { countOwners, earlierOwnersOf, indexOf, ownerOf } from '../core/partitions/layout.ts'
import { jobError } from '../errors.ts'
import type { PartitionAnswers, PartitionPeers } from '../server/partition-peers.ts'
import type { Scheduler } from '../server/scheduler.ts'
import type { LayoutManager } from './layout-manager.ts'
import type { Locator } from './locator.ts'
import type { CallPartition } from './services.ts'
import type { StatusCollector } from './status-collector.ts'

interface Source {
  readonly index: number
  readonly scheduler: Scheduler
  readonly locator: Locator
  readonly collector: StatusCollector
  readonly manager: LayoutManager | undefined
}

const definitionWaitMs = 3000
const definitionPollMs = 10

export function createPeers(
  { index, scheduler, locator, collector, manager }: Source,
  call: CallPartition,
): PartitionPeers {
  const { clock } = scheduler
  const listOwners = (): number[] =>
    Array.from({ length: countOwners(locator.requireLayout().layout) }, (_, i) => i)
  return {
    index,
    get count() {
      return indexOf(locator.requireLayout().layout).count
    },
    get ownerCount() {
      return countOwners(locator.requireLayout().layout)
    },
    call: (partition, name, request) =>
      call(partition, 'module', { name, request }) as Promise<never>,
    callEach: async (name, request, partitions = listOwners()) =>
      callEach(call, name, request, partitions),
    async callAll<Response>(
      name: string,
      request: unknown,
      partitions: readonly number[] = listOwners(),
    ) {
      const { answers, missing } = await callEach<Response>(call, name, request, partitions)
      if (missing.length > 0) throw jobError('SETTEE_JOB_BUSY', describeMissing(missing))
      return answers.map(({ response }) => response)
    },
    addIncidents: (module, own, combiners) => collector.addIncidents(module, own, combiners),
    sumGauge: (name) => collector.sumGauge(name),
    locate: async (job, id) => call(index, 'locate', { job, id, hops: 0 }),
    listOwners(job, id) {
      const [{ layout }, name] = [locator.requireLayout(), familyCallName(job, id)]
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

async function callEach<Response>(
  call: CallPartition,
  name: string,
  request: unknown,
  partitions: readonly number[],
): Promise<PartitionAnswers<Response>> {
  const results = await Promise.allSettled(
    partitions.map((partition) => call(partition, 'module', { name, request })),
  )
  const answers = []
  const missing = []
  for (const [i, result] of results.entries()) {
    const partition = partitions[i]!
    if (result.status === 'fulfilled') {
      answers.push({ partition, response: result.value as Response })
      continue
    }
    const error: unknown = result.reason
    const isAway = isSetteeError(error) && (error.retryable || error.code === 'SETTEE_JOB_CLOSED')
    if (!isAway) throw error
    missing.push({ partition, message: error.message })
  }
  return { answers, missing }
}

export function describeMissing(missing: PartitionAnswers<unknown>['missing']): string {
  return missing
    .map(({ partition, message }) => `partition ${partition} has not answered (${message})`)
    .join('; ')
}
