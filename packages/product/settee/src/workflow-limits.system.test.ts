import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { SetteeError } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { callCommand } from '../test/support/call-command.ts'
import { createLatch, fail, id, WorkflowFixture } from '../test/support/workflow-fixture.ts'
import { defineLimit, defineWorkflow, jobs, refuse, schedule, workflowEvent } from './index.ts'
import { createApp, orchestrate, workflows } from './index.ts'
import type { Limit, Workflow } from './index.ts'

const fixture = WorkflowFixture.share()
const soon = (check: () => unknown) => until(check, { intervalMs: 0, timeoutMs: 20_000 })
const queueOf = ({ name }: Limit) => fixture.scheduler.permits.owner!.arbiter.queues.get(name)
const untilFree = () =>
  soon(() => fixture.scheduler.permits.size + fixture.scheduler.state.claims.size === 0)

/** Deploys a workflow that holds one permit until the returned function is called. */
async function occupy(t: TestContext, limit: Limit): Promise<() => void> {
  const latch = createLatch()
  const workflow = defineWorkflow(`holds-${limit.name}`, (flow) =>
    flow.step('hold', latch.run, { limit }),
  )
  t.after(() => latch.release())
  await fixture.start(t, workflow)
  await latch.entered
  return latch.release
}

/** Waits until the workflow is suspended, and its summary names the limit. */
async function untilQueued(workflow: Workflow, { name }: Limit, key = id): Promise<void> {
  await soon(async () => {
    const { phase, history } = await fixture.firingOf(workflow, key)
    return phase === 'deferred' && history!.summary!.includes(`"limit":"${name}"`)
  })
}

it('the limit for each key and the total hold together, for steps and jobs', async (t) => {
  const limit = defineLimit('together', { concurrency: 3, perKey: 2 })
  const latch = createLatch()
  const started: string[] = []
  const call = (key: string) => (started.push(key), latch.run())
  const workflow = defineWorkflow('together', (flow, key: string) =>
    Promise.all([1, 2, 3].map(() => flow.step('call', () => call(key), { limit, key }))),
  )
  await fixture.deploy(t, [
    workflow,
    schedule<string>('shares', { limit }, (run) => call(run.payload)),
  ])
  await fixture.client.start(workflow, 'a', { id })
  await soon(() => started.length === 2)
  for (const key of 'abb')
    await jobs(fixture.test.app.context).enqueue('shares', key, { limitKey: key })
  await soon(() => queueOf(limit)?.waitingCount === 3 && started.length === 3)
  assert.deepEqual(started, ['a', 'a', 'b'])
  latch.release()
  await soon(() => started.length === 6)
  await untilFree()
})

it('keys are served in turn', async (t) => {
  const limit = defineLimit('turns', { concurrency: 1 })
  const release = await occupy(t, limit)
  const order: string[] = []
  const workflow = defineWorkflow('turns', (flow, name: string) =>
    flow.step('call', () => order.push(name), { limit, key: name[0]! }),
  )
  await fixture.deploy(t, [workflow])
  for (const name of ['a1', 'a2', 'a3', 'b1', 'b2', 'c1']) {
    await fixture.client.start(workflow, name, { id: name })
    await untilQueued(workflow, limit, name)
  }
  release()
  await untilFree()
  assert.deepEqual(order, ['a1', 'b1', 'c1', 'a2', 'b2', 'a3'])
})

it('an eager start does not bypass a limit', async (t) => {
  const limit = defineLimit('eager', { concurrency: 1 })
  const release = await occupy(t, limit)
  const call = t.mock.fn()
  const workflow = defineWorkflow('eager', (flow) => flow.step('call', call, { limit }))
  const app = await fixture.test.add(createApp({ name: 'eager' }).use(orchestrate(workflow)), [
    '--log.level=error',
  ])
  for (const key of 'abc') {
    await workflows(app.context).start(workflow, undefined, { id: key })
    await untilQueued(workflow, limit, key)
  }
  assert.equal(call.mock.callCount(), 0)
  release()
  await untilFree()
  assert.equal(call.mock.callCount(), 3)
})

it('the time in the queue does not count towards timeoutMs', async (t) => {
  const limit = defineLimit('patient', { concurrency: 1 })
  const release = await occupy(t, limit)
  const workflow = defineWorkflow('patient', (flow) =>
    flow.step('call', (step) => step.attempt, { limit, timeoutMs: 100, maxAttempts: 1 }),
  )
  await fixture.start(t, workflow)
  await untilQueued(workflow, limit)
  await fixture.test.advance(2000)
  release()
  assert.equal(await fixture.result(workflow), 1)
})

it("a step has no permit during its backoff, and an operator's retry waits for one", async (t) => {
  const limit = defineLimit('backoff', { concurrency: 1 })
  const backoff = { minMs: 3_600_000, maxMs: 3_600_000 }
  const workflow = defineWorkflow('backoff', (flow) =>
    flow.step('call', ({ attempt }) => (attempt > 1 ? attempt : fail(new Error('down'))()), {
      limit,
      backoff,
    }),
  )
  await fixture.start(t, workflow)
  await fixture.suspendedAt(workflow, 'call#1')
  const release = await occupy(t, limit)
  assert.equal(await fixture.act(workflow, { order: 'retry', key: 'call#1' }), undefined)
  await untilQueued(workflow, limit)
  release()
  assert.equal(await fixture.client.result(workflow, id), 2)
})

it('a compensation waits for a permit', async (t) => {
  const limit = defineLimit('undo', { concurrency: 1 })
  const [go, compensate] = [workflowEvent('go'), t.mock.fn()]
  const workflow = defineWorkflow('undo', async (flow) => {
    await flow.step('call', () => 1, { limit, compensate })
    await flow.waitFor(go)
    throw refuse('no')
  })
  await fixture.start(t, workflow)
  await fixture.suspendedAt(workflow, 'waitFor(go)#1')
  const release = await occupy(t, limit)
  await fixture.client.signal(workflow, id, go)
  await untilQueued(workflow, limit)
  assert.equal(compensate.mock.callCount(), 0)
  release()
  assert.equal(await fixture.ending(workflow), 'compensated: no')
})

it('a step leaves the queue after a lost race, the end of its scope, and a cancellation', async (t) => {
  const limit = defineLimit('leaves', { concurrency: 1 })
  const release = await occupy(t, limit)
  const [go, call] = [workflowEvent('go'), t.mock.fn()]
  const workflow = defineWorkflow('leaves', async (flow) => {
    await Promise.race([flow.step('raced', call, { limit }), flow.waitFor(go)])
    await flow.first({
      step: () => flow.step('scoped', call, { limit }),
      event: () => flow.waitFor(go),
    })
    await flow.step('cancelled', call, { limit })
  })
  await fixture.start(t, workflow)
  for (const step of ['raced', 'scoped', 'cancelled']) {
    await fixture.suspendedAt(workflow, `${step}#1`)
    assert.equal(queueOf(limit)!.waitingCount, 1)
    await (step === 'cancelled'
      ? fixture.client.cancel(workflow, id)
      : fixture.client.signal(workflow, id, go))
  }
  await soon(() => queueOf(limit)!.waitingCount === 0)
  release()
  await untilFree()
  assert.equal(call.mock.callCount(), 0)
})

it('a step gets its permit while another step of its workflow is running', async (t) => {
  const limit = defineLimit('beside', { concurrency: 1 })
  const release = await occupy(t, limit)
  const latch = createLatch<string>()
  const workflow = defineWorkflow('beside', (flow) =>
    Promise.all([
      flow.step('long', latch.run),
      flow.step('call', () => latch.release('called'), { limit }),
    ]),
  )
  await fixture.start(t, workflow)
  await latch.entered
  release()
  assert.equal((await fixture.client.result(workflow, id))[0], 'called')
})

it('no second has more starts than the rate', async (t) => {
  const limit = defineLimit('rate', { perSecond: 2 })
  const workflow = defineWorkflow('rate', (flow) =>
    Promise.all(
      [1, 2, 3, 4, 5].map(() => flow.step('call', () => fixture.test.clock.monotonic(), { limit })),
    ),
  )
  await fixture.start(t, workflow)
  for (const waitingCount of [3, 1]) {
    await soon(
      () => queueOf(limit)?.waitingCount === waitingCount && queueOf(limit)!.usedCount === 0,
    )
    await fixture.test.advance(1000)
  }
  const times = await fixture.client.result(workflow, id)
  assert.deepEqual(
    times.map((ms) => ms - times[0]!),
    [0, 0, 1000, 1000, 2000],
  )
})

for (const change of ['renames', 'removes']) {
  it(`a deployment that ${change} a limit leaves no claim behind`, async (t) => {
    const limit = defineLimit(change, { concurrency: 1 })
    const release = await occupy(t, limit)
    const define = (options: { limit?: Limit }) =>
      defineWorkflow(change, async (flow) => {
        await flow.step('call', () => 1, options)
        await flow.sleep(3_600_000)
      })
    const workflow = define({ limit })
    const stop = await fixture.start(t, workflow)
    await untilQueued(workflow, limit)
    await stop()
    release()
    await fixture.deploy(t, [
      define(change === 'renames' ? { limit: { ...limit, name: 'new' } } : {}),
    ])
    await fixture.suspendedAt(workflow, 'sleep()#1')
    await untilFree()
    assert.equal(queueOf(limit)?.usedCount ?? 0, 0)
  })
}

it('a claim that has failed is repeated', async (t) => {
  const limit = defineLimit('unreliable', { concurrency: 1 })
  const workflow = defineWorkflow('unreliable', (flow) =>
    flow.step('call', (step) => step.attempt, { limit }),
  )
  const { steps } = fixture.scheduler.permits
  const claim = steps.claim.bind(steps)
  const { mock } = t.mock.method(steps, 'claim')
  mock.mockImplementationOnce(async (...args) => {
    await claim(...args)
    throw new SetteeError('SETTEE_JOB_FULL', 'the disk is full', { retryable: true })
  })
  await fixture.start(t, workflow)
  assert.equal(await fixture.result(workflow), 1)
  await untilFree()
})

it('a retry from an earlier step gives up the claim of a later one', async (t) => {
  const limit = defineLimit('rewound', { concurrency: 1 })
  const release = await occupy(t, limit)
  let count = 0
  const workflow = defineWorkflow('rewound', async (flow) => {
    if ((await flow.step('count', () => ++count)) === 1) await flow.step('call', () => 1, { limit })
    await flow.sleep(3_600_000)
  })
  await fixture.start(t, workflow)
  await untilQueued(workflow, limit)
  assert.equal(await fixture.act(workflow, { order: 'retry', key: 'count#1' }), undefined)
  await fixture.suspendedAt(workflow, 'sleep()#1')
  assert.equal(queueOf(limit)!.waitingCount, 0)
  release()
  await untilFree()
})

it('operators see the queue of a limit, and why a step waits', async (t) => {
  const limit = defineLimit('seen', { concurrency: 1 })
  const release = await occupy(t, limit)
  const workflow = defineWorkflow('seen', (flow) =>
    flow.step('call', () => 1, { limit, key: 'ada' }),
  )
  await fixture.start(t, workflow)
  await untilQueued(workflow, limit)
  const url = fixture.test.urlOf('http', fixture.test.controlPlane)
  const settee = async (line: string) => (await callCommand(url, line)).render()
  assert.match(await settee('job limits'), /seen +1 of 1 +1 .*ada/)
  assert.match(await settee(`workflow show seen ${id}`), /a permit of the limit .?seen/)
  const metrics = await fetch(`${url}/metrics`)
  assert.match(await metrics.text(), /^settee_job_limit_waiting\{.*limit="seen".*\} 1$/m)
  release()
  await untilFree()
})

it('an invalid key is an incident, and undoes nothing', async (t) => {
  const [limit, compensate] = [defineLimit('invalid', { perKey: 1 }), t.mock.fn()]
  const workflow = defineWorkflow('invalid', async (flow) => {
    await flow.step('first', () => 1, { compensate })
    await flow.step('call', () => 1, { limit, key: 7 as never })
  })
  await fixture.start(t, workflow)
  assert.equal((await fixture.problemOf(workflow)).kind, 'bug')
  assert.equal(compensate.mock.callCount(), 0)
})

it('a workflow can begin more steps than it may queue', async (t) => {
  const limit = defineLimit('wide', { concurrency: 30 })
  const numbers = Array.from({ length: 250 }, (_, i) => i)
  const workflow = defineWorkflow('wide', (flow) =>
    Promise.all(numbers.map((i) => flow.step('call', () => i, { limit }))),
  )
  await fixture.start(t, workflow)
  assert.deepEqual(await fixture.client.result(workflow, id), numbers)
  await untilFree()
})
