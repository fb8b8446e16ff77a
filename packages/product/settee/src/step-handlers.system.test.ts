/** What the steps of sagas and workflows have in common with jobs and consumers. */
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { id, WorkflowFixture } from '../test/support/workflow-fixture.ts'
import { defineSaga, defineWorkflow, orchestrate, sagas, wrapHandlers } from './index.ts'
import type { Step } from './index.ts'

type Run = (step: Step) => unknown

describe('a step as a handler', () => {
  const fixture = WorkflowFixture.share()
  const kinds = {
    saga(name: string, run: Run, options: object) {
      const saga = defineSaga<string>(name).step('pay', {
        run: (_, step) => run(step),
        compensate() {},
        ...options,
      })
      const start = () => sagas(fixture.test.app.context).start(saga, 'input', { id })
      return { module: () => orchestrate(saga), start }
    },
    workflow(name: string, run: Run, options: object) {
      const workflow = defineWorkflow(name, (flow, _input: string) =>
        flow.step('pay', run, { compensate() {}, ...options }),
      )
      const start = () => fixture.client.start(workflow, 'input', { id })
      return { module: () => orchestrate(workflow), start }
    },
  }

  for (const [kind, define] of Object.entries(kinds)) {
    it(`a wrapper sees each attempt and the compensation of a ${kind}`, async (t) => {
      const name = `wrapped-${kind}`
      const { module, start } = define(name, () => assert.fail('down'), { maxAttempts: 2 })
      const seen: unknown[] = []
      const wrapper = wrapHandlers((handler, next) => (seen.push(handler), next().catch(() => {})))
      await fixture.deploy(t, [module(), wrapper])
      await start()
      await fixture.advanceUntil(() => seen.length === 3)
      const shared = {
        kind: 'step',
        name: `${name}/pay`,
        id,
        payload: 'input',
        attempt: 1,
        isLastAttempt: false,
      }
      assert.deepEqual(seen, [
        shared,
        { ...shared, attempt: 2, isLastAttempt: true },
        { ...shared, name: `${name}/compensate pay` },
      ])
    })

    it(`shutdowns use no attempt of the step of a ${kind}`, async (t) => {
      const lastFlags: boolean[] = []
      const run: Run = ({ isLastAttempt }) =>
        lastFlags.push(isLastAttempt) <= 2 ? new Promise(() => {}) : assert.fail('down')
      const { module, start } = define(`stopped-${kind}`, run, { maxAttempts: 2 })
      for (const count of [1, 2, 4]) {
        const stop = await fixture.deploy(t, [module()], ['--job.drain-limit=1ms'])
        if (count === 1) await start()
        await fixture.advanceUntil(() => lastFlags.length === count)
        await stop()
      }
      assert.deepEqual(lastFlags, [false, false, false, true])
    })

    it(`the pivot of a ${kind} has no last attempt, because it must succeed`, async (t) => {
      const lastFlags: boolean[] = []
      const run: Run = ({ isLastAttempt }) => assert.ok(lastFlags.push(isLastAttempt) > 1)
      const options = { maxAttempts: 1, kind: 'pivot', compensate: undefined }
      const { module, start } = define(`pivot-${kind}`, run, options)
      await fixture.deploy(t, [module()])
      await start()
      await fixture.advanceUntil(() => lastFlags.length === 2)
      assert.deepEqual(lastFlags, [false, false])
    })
  }
})
