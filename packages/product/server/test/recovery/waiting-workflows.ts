/** Workflows that wait for a signal and then return their input, for several features. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { orchestrate } from '@settee/saga'
import { emptyLayout, growTable, slotOf } from '@settee/scheduler/internal/placement'
import { defineWorkflow, workflowEvent, workflows } from '@settee/workflow'
import type { PartitionList } from '../support/partitions.ts'
import type { Installation } from './installation.ts'
import { eventually } from './poll.ts'

const released = workflowEvent<null>('released')

/** Text that a database cannot compress. */
export function createFiller(seed: string, length: number): string {
  return createHash('shake256', { outputLength: (length * 3) / 4 })
    .update(seed)
    .digest('base64')
}

const inputOf = (id: string): string => `<${id}>${createFiller(id, 800)}`

/** The partition of a job's or workflow's id, before any growth. */
export function findPartition({ layout }: Installation, family: string, id: string): number {
  return growTable(emptyLayout, layout.databases.length)[slotOf(`${family}/${id}`)]!
}

/** Waits until new ids of this job or workflow go to all partitions. */
export async function untilSpread(installation: Installation, name: string): Promise<void> {
  if (installation.databases.length === 1) return
  await eventually(`"${name}" is spread`, async () => {
    const { spread } = await installation.get<PartitionList>('/partition/partitions')
    assert.ok(spread.includes(name))
  })
}

export async function startWaitingWorkflows(installation: Installation, name: string) {
  const workflow = defineWorkflow(name, async (flow, input: string) => {
    await flow.waitFor(released)
    return input
  })
  const context = await installation.startApp(name, [orchestrate(workflow)])
  await untilSpread(installation, `workflow:${name}`)
  const client = workflows(context)
  const start = (id: string) => client.start(workflow, inputOf(id), { id })
  const release = (id: string) =>
    client.signal(workflow, id, released, null, { signalId: 'release' })
  const ended = new Set<string>()

  async function finish(id: string): Promise<void> {
    const { isDuplicate } = await eventually(`a second start of "${id}"`, () => start(id))
    assert.ok(isDuplicate, `the workflow "${id}" was lost`)
    if (!ended.has(id)) await eventually(`the signal to "${id}"`, () => release(id))
    ended.add(id)
    const result = await eventually(`the result of "${id}"`, () =>
      client.result(workflow, id, { signal: AbortSignal.timeout(10_000) }),
    )
    assert.equal(result, inputOf(id))
  }

  return {
    context,
    start,
    release,
    partitionOf: (id: string) => findPartition(installation, `workflow:${name}@`, id),
    /** Checks that these workflows exist, wakes them, and checks their results. */
    finish: async (ids: readonly string[]) => {
      await Promise.all(ids.map(finish))
    },
  }
}
