/** Tries on Settee what users of other workflow engines have reported as bugs. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { until } from '@settee/test-support/until'
import { createLatch, day, fail, id, WorkflowFixture } from '../test/support/workflow-fixture.ts'
import { defineWorkflow, refuse, workflowEvent, type Flow } from './index.ts'

const fixture = WorkflowFixture.share()
const go = workflowEvent<unknown>('go')
const oops = fail(new TypeError('oops'))

const strayBranches: Record<string, (flow: Flow<unknown>) => Promise<unknown>> = {
  'at-once': async () => oops(),
  'after-a-step': async (flow) => {
    // An awaited value that is not a promise must not count as an `await` of the branch.
    await ((await flow.step('check', () => 1)) as unknown)
    oops()
  },
  'in-catch': async (flow) => await flow.step('check', fail(refuse('no'))).catch(oops),
  'in-then': (flow) => flow.step('check', () => 1).then(oops),
  'in-a-combinator': (flow) =>
    Promise.all([flow.step('check', () => 1).then(oops), flow.sleep(day)]),
}

// temporalio/sdk-typescript#1039
for (const [name, branch] of Object.entries(strayBranches)) {
  it(`a bug in a branch that nothing awaits is an incident of that workflow: ${name}`, async (t) => {
    const define = (run: typeof branch) =>
      defineWorkflow(`stray-${name}`, async (flow) => {
        void run(flow)
        await flow.waitFor(go)
        return flow.step('pay', () => 'paid')
      })
    const workflow = define(branch)
    const stop = await fixture.start(t, workflow)
    const { kind, message } = await fixture.problemOf(workflow)
    assert.equal(kind, 'bug')
    assert.match(message, /does not await was rejected.*oops/)
    if (name !== 'after-a-step') return
    await stop()
    await fixture.client.signal(workflow, id, go, undefined)
    await fixture.deploy(t, [define((flow) => flow.step('check', () => 1))])
    assert.equal(await fixture.result(workflow), 'paid')
  })
}

it('a branch may throw if it is awaited, and a refusal may be awaited later but not never', async (t) => {
  const workflow = defineWorkflow('late', async (flow, isAwaited: boolean) => {
    const throwAfterStep = async (error: Error) => {
      await flow.step('check', () => {})
      throw error
    }
    const caught = [
      throwAfterStep(new TypeError('caught')).catch(() => 1),
      Promise.allSettled([throwAfterStep(new TypeError('settled')), (async () => oops())()]),
      Promise.race([throwAfterStep(new TypeError('lost')), Promise.resolve()]),
      flow.sleep(0).then(oops).catch(String),
    ]
    const refused = throwAfterStep(refuse('over the limit'))
    await Promise.all([...caught, flow.sleep(1000)])
    return isAwaited ? refused.catch((error: Error) => error.message) : 'paid'
  })
  await fixture.start(t, workflow, { input: false })
  await fixture.client.start(workflow, true, { id: 'awaited' })
  assert.equal(await fixture.result(workflow, 'awaited'), 'over the limit')
  assert.match((await fixture.problemOf(workflow)).message, /does not await.*over the limit/)
})

it('a request outside a step that fails later does not end the process', async (t) => {
  const rejecters: ((error: Error) => void)[] = []
  const workflow = defineWorkflow('careless', async (flow) => {
    void (async () => await new Promise((_, reject) => rejecters.push(reject)))()
    return flow.waitFor(go)
  })
  await fixture.start(t, workflow)
  await fixture.suspendedAt(workflow, 'waitFor(go)#1')
  for (const reject of rejecters) reject(new Error('connection refused'))
  await fixture.client.signal(workflow, id, go, 'done')
  assert.equal(await fixture.result(workflow), 'done')
})

// temporalio/temporal#3977
it('a parent learns of a child that is terminated before it has run', async (t) => {
  const child = defineWorkflow('undeployed', async () => {})
  const parent = defineWorkflow('waiting', (flow) => flow.child(child, undefined, { id }))
  await fixture.start(t, parent)
  await fixture.suspendedAt(parent, 'child(undeployed)#1')
  const { job, id: firing } = await fixture.firingOf(child)
  await fixture.scheduler.writer.submit('cancel', { job: job.name, firing, isDeadOnly: false })
  assert.match(await fixture.ending(parent), /^failed: .*"undeployed".*ended as terminated/)
})

// temporalio/sdk-php#113
it('a parent fails if a workflow that has ended has the id of its child', async (t) => {
  const child = defineWorkflow('once', async () => 'done')
  const parent = defineWorkflow('twice', (flow) => flow.child(child, undefined, { id }))
  await fixture.start(t, parent, { others: [child] })
  assert.equal(await fixture.result(parent), 'done')
  await fixture.client.start(parent, undefined, { id: 'second' })
  assert.match(await fixture.ending(parent, 'second'), /^failed: .*exists already/)
})

// Azure/durabletask#285
it('a new generation has its own timers and children', async (t) => {
  const child = defineWorkflow('round', async (_, round: number) => round)
  const workflow = defineWorkflow('rounds', async (flow, round: number): Promise<number[]> => {
    const result = await flow.child(child, round)
    if (round === 0) {
      void flow.sleep(500)
      return flow.continueAsNew(1)
    }
    const startedAt = flow.now()
    await flow.sleep(2000)
    await flow.sleepUntil(startedAt)
    return [result, Number(flow.now()) - Number(startedAt)]
  })
  await fixture.start(t, workflow, { input: 0, others: [child] })
  const [result, sleptMs] = await fixture.result(workflow)
  assert.ok(result === 1 && sleptMs! >= 2000, `${result} after ${sleptMs} ms`)
})

// inngest/inngest#4897
it('the loser of a race of steps runs once, while the winner goes on', async (t) => {
  const [did, slow] = [[] as string[], createLatch()]
  const workflow = defineWorkflow('race', async (flow) => {
    const loser = flow.step('c', () => (did.push('c'), slow.run()))
    await Promise.race([flow.step('a', () => void did.push('a')), loser])
    await flow.step('b', () => void did.push('b'))
    await loser
  })
  await fixture.start(t, workflow)
  await until(() => did.includes('b'), { intervalMs: 0 })
  slow.release()
  await fixture.result(workflow)
  assert.deepEqual(did, ['c', 'a', 'b'])
})

// temporalio/temporal#11968
it('a signalWithStart that is repeated after the end starts nothing', async (t) => {
  const pay = t.mock.fn(() => {})
  const workflow = defineWorkflow('repeat', async (flow) => {
    await flow.waitFor(go)
    await flow.step('pay', pay)
  })
  await fixture.deploy(t, [workflow])
  const send = () => fixture.client.signalWithStart(workflow, id, go, 1, { signalId: 's' })
  assert.deepEqual(await send(), { hasStarted: true })
  await fixture.result(workflow)
  assert.deepEqual(await send(), { hasStarted: false })
  assert.equal(pay.mock.callCount(), 1)
})

// dbos-inc/dbos-transact-ts#1186 and #1200
it('a sleep of a year ends on time, and does not delay the stop of its worker', async (t) => {
  const workflow = defineWorkflow('year', async (flow) => {
    const startedAt = flow.now()
    await flow.sleep(365 * day)
    return Math.floor((Number(flow.now()) - Number(startedAt)) / day)
  })
  const stop = await fixture.start(t, workflow)
  await fixture.suspendedAt(workflow, 'sleep()#1')
  await stop()
  await fixture.deploy(t, [workflow])
  await fixture.test.jump(364 * day)
  assert.equal((await fixture.client.status(workflow, id)).status, 'running')
  await fixture.test.jump(2 * day)
  assert.equal(await fixture.result(workflow), 365)
})
