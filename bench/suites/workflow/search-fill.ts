/**
 * Fills a control plane for the case `search`. To save minutes, it bypasses the journal and the
 * workers: the scheduler's own code writes the rows, stubs, index and archive of workflows that
 * have an input and no history.
 */
import { setTimeout as delay } from 'node:timers/promises'
import type { AppContext } from '@settee/boot'
import { openRowStore } from '@settee/boot/internal/tables'
import { withAttributes } from '@settee/scheduler/internal/histories'
import {
  callName,
  schedulerOf,
  type Firing,
  type Scheduler,
} from '@settee/scheduler/internal/module'
import { indexAttributes } from '../../../packages/work/scheduler/src/core/attributes.ts'
import { headOf } from '../../../packages/work/scheduler/src/core/eviction/head.ts'
import { makeFiring } from '../../../packages/work/scheduler/src/core/firings.ts'
import { makeWorkflow } from '../../../packages/work/scheduler/src/histories/core/history.ts'
import { Backlog, type State } from '../../../packages/work/scheduler/src/core/state.ts'
import { rowKeyOf } from '../../../packages/work/scheduler/src/server/eviction/ports.ts'
import {
  encodeRow,
  headRow,
} from '../../../packages/work/scheduler/src/server/eviction/row-format.ts'

export type Place = 'waiting' | 'archived'

const payload = JSON.stringify(['x'.repeat(200)])
const batchSize = 500

export async function fill(
  ctx: AppContext,
  place: Place,
  size: number,
  customerCount: number,
): Promise<void> {
  const { state, replica } = schedulerOf(ctx)
  const store = openRowStore(ctx, replica as never)!
  const job = state.jobOf('workflow:order@1')
  const create = (i: number): Firing => {
    const trace = withAttributes('', { customer: `customer-${i % customerCount}` })
    const content = { key: `order-${i}`, payload, trace }
    return makeWorkflow(makeFiring(++state.lastFiringId, job, 'call', Date.now(), content), {})
  }
  for (let first = 0; first < size; first += batchSize) {
    const firings = Array.from({ length: batchSize }, (_, i) => create(first + i))
    if (place === 'waiting') await store.put(firings.map((one) => evict(state, one)))
    else await archive(schedulerOf(ctx), firings)
  }
}

/** Returns the row. */
function evict(state: State, firing: Firing) {
  const { job, id, key, scheduledAt } = firing
  const row = { head: headOf(firing), parts: [], rest: { payload, entries: [], signals: [] } }
  const { bytes, write, checksum } = encodeRow(headRow, row, 1)
  state.stubs.add(
    { job, id, dueAt: scheduledAt + 86_400_000, write, checksum },
    callName(job.name, key),
  )
  job.backlog ??= new Backlog()
  job.backlog.evictedCount++
  indexAttributes(state, firing, 'add')
  return { ...rowKeyOf(firing, { write }), bytes }
}

async function archive({ state, writer }: Scheduler, firings: readonly Firing[]): Promise<void> {
  const ending = { phase: 'cancelled', stop: 'cancelled', endedAt: Date.now() }
  for (const firing of firings) state.notify('onDurableEnded', Object.assign(firing, ending))
  // The archive takes them after the next record, and needs time to write its blocks.
  await writer.durable()
  await delay(5)
}
