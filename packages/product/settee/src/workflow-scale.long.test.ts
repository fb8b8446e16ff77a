/** Long and wide workflows, and large values. The cost of an operation must not grow with their number. */
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { passEverywhere, WorkflowFixture } from '../test/support/workflow-fixture.ts'
import { createApp, defineWorkflow, orchestrate, workflowEvent, workflows } from './index.ts'
import type { Workflow } from './index.ts'

const item = workflowEvent<number>('item')

const steps = defineWorkflow('steps', async (flow, count: number) => {
  let sum = 0
  for (let i = 0; i < count; i++) sum += await flow.step('one', () => 1)
  return sum
})

const child = defineWorkflow('child', async () => 1)
const children = defineWorkflow('children', async (flow, count: number) => {
  const results = await Promise.all(
    Array.from({ length: count }, () => flow.child(child, undefined)),
  )
  return results.reduce((sum, one) => sum + one, 0)
})

/** Each round suspends the workflow, and leaves the loser of a race open. */
const waits = defineWorkflow('waits', async (flow, count: number) => {
  let sum = 0
  for (let i = 0; i < count; i++) {
    const sent = flow.signal(waits as Workflow, flow.id, item, 1)
    sum += (await Promise.race([flow.waitFor(item), flow.sleep(3_600_000)])) ?? 0
    await sent
  }
  return sum
}) as Workflow<number, number>

async function open(t: TestContext) {
  const { url } = await startControlPlane(t, createControlPlane())
  const app = createApp({ name: 'worker' }).use(
    [steps, children, waits].map((one) => orchestrate(one)).concat(orchestrate(child)),
  )
  const running = await app.start({ argv: ['--url', url, '--log.level=warn'] })
  t.after(() => running.stop())
  const { start, result } = workflows(running.context)
  /** Returns the CPU time for each operation, in µs. */
  return async (workflow: Workflow<number, number>, count: number): Promise<number> => {
    const before = process.cpuUsage()
    const { id } = await start(workflow, count)
    assert.equal(await result(workflow, id), count)
    const { user, system } = process.cpuUsage(before)
    t.diagnostic(`${count} ${workflow.name}: ${Math.round((user + system) / count)} µs each`)
    return (user + system) / count
  }
}

for (const [workflow, count] of [
  [steps, 50_000],
  [children, 10_000],
  [waits, 10_000],
] as const) {
  it(`runs ${count} ${workflow.name} at about the cost for each that 1,000 have`, async (t) => {
    const measure = await open(t)
    await measure(workflow, 1000)
    const baseline = await measure(workflow, 1000)
    assert.ok((await measure(workflow, count)) < 1.5 * baseline)
  })
}

describe('a value of 4 MiB', () => {
  const fixture = WorkflowFixture.share()
  it('can be text that needs escapes', (t) =>
    passEverywhere(t, fixture, 'text', '"\\\n中'.repeat((4 * 2 ** 20) / 6)))
  it('can be JSON', (t) => {
    const rows = Array.from({ length: 4096 }, (_, i) => ({ i, text: 'x'.repeat(1000) }))
    return passEverywhere(t, fixture, 'json', rows)
  })
})
