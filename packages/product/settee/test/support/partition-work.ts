/** An application with a job, a saga and a workflow, whose ids can be chosen by their partition. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { emptyLayout, growTable, slotOf } from '@settee/scheduler/internal/placement'
import { defineSaga, defineWorkflow, job, jobs, orchestrate, sagas } from '../../src/index.ts'
import { schedule, workflowEvent, workflows } from '../../src/index.ts'
import { poll, range, startApp, untilSpread, type PartitionNode } from './partition-nodes.ts'

const families = { job: 'mail', saga: 'saga:refund@', workflow: 'workflow:order@' }
const approved = workflowEvent<number>('approved')

/** The cluster must have begun with `partitionCount` partitions. */
export async function startWork(
  t: TestContext,
  nodes: readonly PartitionNode[],
  partitionCount: number,
) {
  const slots = growTable(emptyLayout, partitionCount)
  /** The id of each job and step that has run. */
  const effects: string[] = []
  const expected: string[] = []
  const mail = job<string>('mail')
  const refund = defineSaga<string>('refund').step('pay', {
    kind: 'retriable',
    run: ({ input }) => effects.push(input) > 0,
  })
  const order = defineWorkflow('order', async (flow, id: string) => {
    const value = await flow.waitFor(approved)
    await flow.step('ship', () => effects.push(id))
    return value
  })
  const app = await startApp(t, nodes, [
    schedule(mail, {}, ({ payload }) => void effects.push(payload)),
    orchestrate(refund),
    orchestrate(order),
  ])
  const { context } = app
  await untilSpread(nodes[0]!, 'mail', 'saga:refund', 'workflow:order')

  let lastNumber = 0
  function createId(kind: keyof typeof families, partition: number): string {
    for (;;) {
      const id = `${kind}-${partition}-${++lastNumber}`
      if (slots[slotOf(`${families[kind]}/${id}`)] !== partition) continue
      expected.push(id)
      return id
    }
  }

  const startOrder = (id: string) => workflows(context).start(order, id, { id })

  /** Starts a workflow that waits for its event, and returns its id. */
  async function open(partition: number): Promise<string> {
    const id = createId('workflow', partition)
    await startOrder(id)
    return id
  }

  async function finish(id: string): Promise<void> {
    await workflows(context).signal(order, id, approved, 7)
    assert.equal(await workflows(context).result(order, id), 7)
  }

  /** Runs a new job, saga and workflow to their end. */
  async function runIn(partition: number): Promise<void> {
    const [jobId, sagaId] = [createId('job', partition), createId('saga', partition)]
    await jobs(context).enqueue(mail, jobId, { id: jobId })
    await sagas(context).start(refund, sagaId, { id: sagaId })
    assert.equal((await sagas(context).result(refund, sagaId)).pay, true)
    await finish(await open(partition))
    await poll(() => effects.includes(jobId))
  }

  return {
    partitions: range(partitionCount),
    effects,
    stop: () => app.stop(),
    open,
    startOrder,
    finish,
    run: async (partitions: readonly number[]) => {
      await Promise.all(partitions.map(runIn))
    },
    assertEachRanOnce: () => assert.deepEqual(effects.toSorted(), expected.toSorted()),
  }
}
