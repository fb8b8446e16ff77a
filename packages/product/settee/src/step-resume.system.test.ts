/** When a step runs again after `retryAfter`, and what its barriers and transactions do after progress. */
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { describe, it, type TestContext } from 'node:test'
import type { SetteeError } from '@settee/kit'
import { txError } from '@settee/tx/internal/resource'
import { startStepTest, stepKinds } from '../test/support/step-kinds.ts'
import { day, fail, WorkflowFixture } from '../test/support/workflow-fixture.ts'
import { barrier, defineWorkflow, retryAfter, transactions, type Step } from './index.ts'

for (const kind of stepKinds)
  it(`retryAfter sets the pause of a ${kind.name}'s step and compensation`, async (t) => {
    const times: number[] = []
    function run({ attempt }: Step): void {
      times.push(test.clock.now())
      if (attempt === 1) throw retryAfter(3000)
    }
    const test = await startStepTest(kind, { run, compensate: run })
    t.after(() => test.stop())
    await test.addWorker()
    await test.start('undone')
    assert.equal((await test.end('undone')).status, 'compensated')
    assert.deepEqual(
      [1, 3].map((i) => Math.round((times[i]! - times[i - 1]!) / 1000)),
      [3, 3],
    )
  })

describe('a repeated step', () => {
  const fixture = WorkflowFixture.share()

  /** Starts a workflow whose step handles three pages. */
  async function startLoop(
    t: TestContext,
    name: string,
    handle: (page: number, step: Step) => unknown,
  ) {
    const workflow = defineWorkflow(name, (flow) =>
      flow.step('copy', async (step) => {
        for (let page = step.progress ?? 0; page < 3; page++) {
          await handle(page, step)
          step.report(page + 1)
        }
      }),
    )
    await fixture.start(t, workflow)
    return workflow
  }

  function failAtSecond(page: number, { attempt }: Step): void {
    if (page === 1 && attempt === 1) throw retryAfter(0)
  }

  it('fails with the given error if the pause would end after retryForMs', async (t) => {
    const run = fail(retryAfter(day, Object.assign(new Error('busy'), { code: 'BUSY' })))
    const workflow = defineWorkflow('late', (flow) =>
      flow.step('ask', run, { retryForMs: 60_000 }).catch((error: SetteeError) => error.code),
    )
    await fixture.start(t, workflow)
    assert.equal(await fixture.result(workflow), 'BUSY')
  })

  it('commits each transaction with a key once, although its progress lags', async (t) => {
    const [tx, paid] = [transactions(fixture.test.app.context), [] as number[]]
    const workflow = await startLoop(t, 'keyed', async (page, step) => {
      await tx.run({ name: 'pay', key: page }, async () => paid.push(page))
      failAtSecond(page, step)
    })
    await fixture.result(workflow)
    assert.deepEqual(paid, [0, 1, 2])
  })

  it('commits a transaction once that has run again after a conflict, and refuses tx.begin', async (t) => {
    const [tx, runs] = [transactions(fixture.test.app.context), [] as number[]]
    const workflow = await startLoop(t, 'conflicting', async (page, step) => {
      await assert.rejects(tx.begin({ name: 'by hand' }), { code: 'SETTEE_TX_PROPAGATION' })
      await tx.run({ name: 'pay', key: page, retryOnConflict: true }, async () => {
        if (runs.push(page) === 2) throw txError('SETTEE_TX_LOCK_CONFLICT', 'the row is held')
      })
      failAtSecond(page, step)
    })
    await fixture.result(workflow)
    assert.deepEqual(runs, [0, 1, 1, 2])
  })

  it("does not take the first page's numbered transaction for that of a later page", async (t) => {
    const [tx, paid] = [transactions(fixture.test.app.context), [] as number[]]
    const workflow = await startLoop(t, 'numbered', async (page, step) => {
      failAtSecond(page, step)
      await tx.run({ name: 'pay', isOrderFixed: true }, async () => paid.push(page))
    })
    assert.match((await fixture.problemOf(workflow)).message, /give each tx\.run a key/)
    assert.deepEqual(paid, [0])
  })

  it('does not work its way through a loop that passes one barrier for every page', async (t) => {
    const db = new DatabaseSync(':memory:')
    t.after(() => db.close())
    const [once, pages] = [barrier(db), [] as number[]]
    const workflow = await startLoop(
      t,
      'unnamed',
      (page, step) => (pages.push(page), once(step, () => {})),
    )
    await fixture.advanceUntil(() => pages.length >= 4)
    assert.deepEqual(pages.slice(0, 4), [0, 1, 0, 1])
    assert.match((await fixture.problemOf(workflow)).message, /passes one barrier twice/)
  })
})
