/** The largest values of a workflow, and a control plane that has no room for them. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { describe, it } from 'node:test'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { id, passEverywhere, WorkflowFixture } from '../test/support/workflow-fixture.ts'
import { createApp, defineWorkflow, orchestrate, workflows } from './index.ts'

const sizeBytes = 4 * 2 ** 20

describe('a value of 4 MiB', () => {
  const fixture = WorkflowFixture.share()

  it("is an input, a step's result, an event, a child's result and a result", (t) =>
    passEverywhere(t, fixture, 'bytes', randomBytes(sizeBytes)))

  it("is the limit for a child's input and for the result", async (t) => {
    const tooLarge = 'x'.repeat(sizeBytes + 2 ** 17)
    const child = defineWorkflow('never', async (_, input: string) => input)
    const workflow = defineWorkflow('too-large', async (flow) => {
      await assert.rejects(flow.child(child, tooLarge), { code: 'SETTEE_WORKFLOW_TOO_LARGE' })
      await flow.step('hold', () => {}, { compensate: () => {} })
      return tooLarge
    })
    await fixture.start(t, workflow)
    assert.match((await fixture.problemOf(workflow)).message, /the result .* limit of 4 MiB/)
  })
})

it('stops at a step for whose result the control plane has no room, and can still compensate', async (t) => {
  let undoneCount = 0
  const workflow = defineWorkflow('filling', async (flow) => {
    for (;;) await flow.step('fill', () => 'x'.repeat(300_000), { compensate: () => undoneCount++ })
  })
  const argv = ['--job.max-history-size=1MiB']
  const { url } = await startControlPlane(t, createControlPlane(), { argv })
  const app = createApp({ name: 'worker' }).use(orchestrate(workflow))
  const running = await app.start({ argv: ['--url', url, '--log.level=error'] })
  t.after(() => running.stop())
  const { start, status, cancel, result } = workflows(running.context)
  await start(workflow, undefined, { id })
  const problem = await until(async () => {
    const current = await status(workflow, id)
    return 'problem' in current ? current.problem : undefined
  })
  assert.match(problem, /--job\.max-history-size/)
  assert.equal(undoneCount, 0)
  await cancel(workflow, id)
  await assert.rejects(result(workflow, id), { code: 'SETTEE_WORKFLOW_FAILED' })
  assert.equal(undoneCount, 4)
})
