/** What other workflows can do while long steps hold all slots. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createLatch, id, WorkflowFixture } from '../test/support/workflow-fixture.ts'
import { defineWorkflow, orchestrate, workflowEvent } from './index.ts'

const go = workflowEvent('go')
const limits = [
  ['default', 64, {}, []],
  ['concurrency', 1, { concurrency: 1 }, []],
  ['process', 1, {}, ['--job.concurrency=1']],
] as const

describe('long steps', () => {
  const fixture = WorkflowFixture.share()

  for (const [name, slotCount, options, argv] of limits)
    it(`delay no timer, event or cancellation, and the ${name} limit still bounds steps`, async (t) => {
      const latch = createLatch()
      const called: string[] = []
      const workflow = defineWorkflow(name, async (flow) => {
        const work = () => flow.step('work', () => (called.push(flow.id), latch.run()))
        if (flow.id === 'timer') return flow.sleep(2000)
        if (flow.id === 'event') return flow.waitFor(go)
        if (flow.id === 'deadline') return flow.within({ timeoutMs: 2000 }, work).catch(() => {})
        await Promise.all([work(), flow.id === 'first' && flow.waitFor(go)])
      })
      const { start, signal, cancel, status } = fixture.client
      t.after(() => latch.release())
      await fixture.deploy(t, [orchestrate(workflow, options)], argv)
      for (let i = 0; i < slotCount; i++) await start(workflow, undefined, { id: `long-${i}` })
      await fixture.advanceUntil(() => called.length === slotCount)
      const keys = ['first', 'second', 'timer', 'event', 'deadline', 'cancelled']
      for (const key of keys) await start(workflow, undefined, { id: key })
      await fixture.test.advance(2500)
      for (const key of ['event', 'first']) await signal(workflow, key, go, undefined)
      await cancel(workflow, 'cancelled')
      await fixture.test.advance(2500)
      const statuses = await Promise.all(
        keys.map(async (key) => (await status(workflow, key)).status),
      )
      assert.equal(statuses.join(), 'running,running,succeeded,succeeded,succeeded,cancelled')

      const { lastRunId } = fixture.scheduler.state
      await fixture.test.advance(1500)
      assert.deepEqual([fixture.scheduler.state.lastRunId, called.length], [lastRunId, slotCount])
      latch.release()
      for (const key of ['first', 'second']) await fixture.result(workflow, key)
      // With one slot, they keep their order although the first has had a further decision run.
      const later = called.slice(slotCount)
      assert.deepEqual(slotCount === 1 ? later : later.toSorted(), ['first', 'second'])
      await fixture.advanceUntil(() => fixture.scheduler.dispatcher.size === 0)
    })

  it("keep an operator's retry waiting for a slot", async (t) => {
    const latch = createLatch()
    let attempts = 0
    const pay = () => assert.ok(++attempts > 1)
    const workflow = defineWorkflow('retried', async (flow) => {
      await flow.step('pay', flow.id === id ? pay : latch.run, {
        maxAttempts: 1,
        whenExhausted: 'wait',
      })
    })
    await fixture.deploy(t, [orchestrate(workflow, { concurrency: 1 })])
    await fixture.client.start(workflow, undefined, { id })
    await fixture.problemOf(workflow)
    await fixture.client.start(workflow, undefined, { id: 'long' })
    await latch.entered
    const retried = fixture.act(workflow, { order: 'retry', key: 'pay#1' })
    await fixture.test.advance(2500)
    assert.equal(attempts, 1)
    latch.release()
    await Promise.all([retried, fixture.result(workflow)])
    assert.equal(attempts, 2)
  })
})
